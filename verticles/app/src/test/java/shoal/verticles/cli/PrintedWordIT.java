package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.Normalizer;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.pdfbox.Loader;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.text.PDFTextStripper;
import org.apache.pdfbox.text.TextPosition;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.verticles.document.RandomWord;

/** {@code shoal read} gives the numbers and words that LibreOffice prints of a generated Word document. */
@Tag("deep")
@Tag("documents")
final class PrintedWordIT {
    @TempDir
    static Path folder;

    static LongStream seeds() {
        return new Random(Long.getLong("shoal.seed", 1)).longs(20);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void theTextIsWhatLibreOfficePrints(long seed) throws Exception {
        assumeTrue(BrowserPrograms.succeeds(List.of("soffice", "--version")), "LibreOffice is not installed");
        Path file = Files.write(folder.resolve("made.docx"), new RandomWord(seed).bytes());
        run(List.of("soffice", "--headless", "--convert-to", "pdf", file.toString()));
        String read = run(Checkout.command("read", file.toString()));

        assertFalse(read.contains("Not read"), read);
        try (PDDocument pdf = Loader.loadPDF(folder.resolve("made.pdf").toFile())) {
            String printed = printed(pdf, 1, pdf.getNumberOfPages());
            assertEquals(body(printed), body(read));
            assertEquals(margins(printed), margins(read));
            assertEquals(
                    body(printed(pdf, 3, 3)),
                    body(run(Checkout.command("read", file.toString(), "--pages=3"))
                            .replace("[Only page 3 of " + pdf.getNumberOfPages() + ".]", "")));
        }
    }

    private static String run(List<String> command) throws IOException, InterruptedException {
        return ClientPrograms.run(folder, folder, Map.of(), command);
    }

    /** The PDF names the key that was typed, and its font tells whether that shows as a Greek letter. */
    private static String printed(PDDocument pdf, int first, int last) throws IOException {
        var stripper = new PDFTextStripper() {
            @Override
            protected void writeString(String text, List<TextPosition> glyphs) throws IOException {
                for (TextPosition glyph : glyphs) {
                    String key = glyph.getUnicode();
                    writeString(
                            glyph.getFont().getName().contains("Symbol")
                                    ? key.replace('m', 'μ').replace('a', 'α')
                                    : key);
                }
            }
        };
        stripper.setStartPage(first);
        stripper.setEndPage(last);
        return stripper.getText(pdf);
    }

    private static Stream<String> words(String text) {
        return Stream.of(Normalizer.normalize(text, Normalizer.Form.NFKC)
                .toLowerCase(Locale.ROOT)
                .replace("[as left]", "")
                .split("(\\s|\\||<br>)+"));
    }

    /** A cell that spans rows is printed once. Spaces do not count, since a PDF has none between a label and its text. */
    private static String body(String text) {
        var cells = new HashSet<String>();
        return words(text)
                .filter(word -> !word.startsWith(RandomWord.MARGIN))
                .filter(word -> !word.startsWith(RandomWord.CELL) || cells.add(word))
                .collect(Collectors.joining())
                .replace(";", ";\n");
    }

    private static Set<String> margins(String text) {
        return words(text)
                .filter(word -> word.startsWith(RandomWord.MARGIN))
                .collect(Collectors.toCollection(TreeSet::new));
    }
}
