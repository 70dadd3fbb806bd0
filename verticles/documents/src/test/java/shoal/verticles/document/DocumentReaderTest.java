package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.verticles.document.MadePdf.line;
import static shoal.verticles.document.MadePdf.stream;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.DeflaterOutputStream;
import org.apache.pdfbox.Loader;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.encryption.AccessPermission;
import org.apache.pdfbox.pdmodel.encryption.StandardProtectionPolicy;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
final class DocumentReaderTest {
    private static final String PICTURE = "BI /W 1 /H 1 /BPC 8 /CS/G ID x EI\n";

    @Test
    void columnsLigaturesAndJapaneseAreReadAsWritten() throws Exception {
        String columns = line(72, 700, "The \1rst")
                + line(72, 686, "column.")
                + line(320, 700, "Caf\u00e9")
                + line(320, 686, "next.");
        assertEquals(
                new Document(
                        "The first\ncolumn.\nCafé\nnext.\n\n[Page 2 has no text.]\n\n日本語",
                        3,
                        List.of("Page 2 has no text."),
                        null),
                DocumentReader.read(
                        MadePdf.of(List.of(columns, PICTURE, "BT /J 12 Tf 72 700 Td <65E5672C8A9E> Tj ET")),
                        Pages.ALL));
    }

    @Test
    void whatWasTypedIntoAFormIsRead() {
        byte[] form = MadePdf.of(
                List.of(stream("", line(72, 700, "Order"))),
                "/AcroForm<</Fields[3 0 R 4 0 R]>>",
                "",
                List.of("<</FT/Tx /T(f1) /TU(Town) /V(Oslo)>>", "<</FT/Tx /T(f2)>>"));
        assertEquals("Order\n\nTown: Oslo", PdfText.of(form, Pages.ALL).text());
    }

    @Test
    void eachFileWithoutTextSaysWhy() throws Exception {
        byte[] whole = MadePdf.saying("Tide");
        assertEquals(
                DocumentFault.NO_TEXT,
                PdfText.of(MadePdf.of(List.of(PICTURE)), Pages.ALL).fault());
        assertEquals(
                DocumentFault.DAMAGED,
                PdfText.of(Arrays.copyOf(whole, 40), Pages.ALL).fault());
        assertEquals(
                DocumentFault.ENCRYPTED,
                PdfText.of(encrypted(whole, "secret"), Pages.ALL).fault());
        assertEquals("Tide", PdfText.of(encrypted(whole, ""), Pages.ALL).text());
        assertEquals(
                DocumentFault.SIZE,
                DocumentReader.read(new byte[DocumentReader.MAX_BYTES + 1], Pages.ALL)
                        .fault());
        String page = line(72, 700, "a");
        assertEquals(
                1000,
                PdfText.of(MadePdf.of(Collections.nCopies(1000, page)), Pages.ALL)
                        .pages());
        assertEquals(
                DocumentFault.PAGES,
                PdfText.of(MadePdf.of(Collections.nCopies(1001, page)), Pages.ALL)
                        .fault());
        String wordy = "/Span<</ActualText(" + "a".repeat(DocumentReader.MAX_CHARS / 2) + ")>> BDC " + page + "EMC";
        assertEquals(
                DocumentFault.TEXT,
                PdfText.of(MadePdf.of(List.of(wordy, wordy, page)), Pages.ALL).fault());
    }

    private static byte[] encrypted(byte[] file, String password) throws IOException {
        try (PDDocument document = Loader.loadPDF(file)) {
            document.protect(new StandardProtectionPolicy("owner", password, new AccessPermission()));
            var out = new ByteArrayOutputStream();
            document.save(out);
            return out.toByteArray();
        }
    }

    @Test
    void aSmallFileThatUnpacksToMuchMeetsTheLimitOfMemory() throws Exception {
        var packed = new ByteArrayOutputStream();
        try (var out = new DeflaterOutputStream(packed)) {
            out.write('(');
            out.write(new byte[48 << 20]);
        }
        byte[] file = MadePdf.of(
                List.of(stream("/Filter/FlateDecode", packed.toString(StandardCharsets.ISO_8859_1))),
                "",
                "",
                List.of());
        assertEquals(
                DocumentFault.MEMORY,
                DocumentReader.inProcess(file, Pages.ALL, Duration.ofSeconds(60), 32)
                        .fault());
    }

    @Test
    void aFileThatWouldTakeYearsIsStopped() throws Exception {
        // Each form draws the next one ten times.
        List<Integer> ids = IntStream.range(3, 23).boxed().toList();
        byte[] file = MadePdf.of(
                List.of(stream("", "/X3 Do")),
                "",
                ids.stream()
                        .map(id -> "/X" + id + " " + id + " 0 R ")
                        .collect(Collectors.joining("", "/XObject<<", ">>")),
                ids.stream()
                        .map(id -> stream(
                                "/Subtype/Form /BBox[0 0 1 1]",
                                id == 22 ? "q Q" : ("/X" + (id + 1) + " Do ").repeat(10)))
                        .toList());
        List<ProcessHandle> before = ProcessHandle.current().children().toList();
        assertEquals(
                DocumentFault.TIME,
                DocumentReader.inProcess(file, Pages.ALL, Duration.ofSeconds(1), 256)
                        .fault());
        assertEquals(before, ProcessHandle.current().children().toList());
    }
}
