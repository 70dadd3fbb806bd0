package shoal.verticles.document;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.BitSet;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.pdfbox.Loader;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.PDDocumentCatalog;
import org.apache.pdfbox.pdmodel.PDPage;
import org.apache.pdfbox.pdmodel.encryption.InvalidPasswordException;
import org.apache.pdfbox.pdmodel.font.FontMappers;
import org.apache.pdfbox.pdmodel.interactive.form.PDAcroForm;
import shoal.verticles.document.layout.Layout;
import shoal.verticles.document.layout.Sheet;

/** The text of a PDF, as its pages look. */
final class PdfText {
    /** Ligatures, Arabic letters in their joined shapes, and the Kangxi radicals that fonts name for Chinese characters. */
    private static final Pattern VARIANTS = Pattern.compile("[\\uFB00-\\uFDFF\\uFE70-\\uFEFC\\u2F00-\\u2FD5]");

    private static final Pattern UNPRINTED = Pattern.compile("[\\p{Cc}&&[^\\t\\n]]");

    private final PDDocument pdf;
    private final PdfTags tags;
    private final Layout layout = new Layout();
    private final StringJoiner all = new StringJoiner("\n\n");
    private final Map<UnreadContent, BitSet> unread = new EnumMap<>(UnreadContent.class);
    private boolean hasText;

    private PdfText(PDDocument pdf) {
        this.pdf = pdf;
        tags = new PdfTags(pdf);
    }

    static Document of(byte[] file, Pages chosen) {
        try {
            FontMappers.set(new OneFont());
            try (PDDocument document = Loader.loadPDF(file)) {
                return new PdfText(document).read(chosen);
            }
        } catch (InvalidPasswordException locked) {
            return Document.of(DocumentFault.ENCRYPTED);
        } catch (IOException | RuntimeException | StackOverflowError broken) {
            // PDFBox has no type for a file that is encrypted for a certificate.
            return Document.of(
                    new String(file, StandardCharsets.ISO_8859_1).contains("/Adobe.PubSec")
                            ? DocumentFault.ENCRYPTED
                            : DocumentFault.DAMAGED);
        }
    }

    private Document read(Pages chosen) throws IOException {
        int pages = pdf.getNumberOfPages();
        PDDocumentCatalog catalog = pdf.getDocumentCatalog();
        if (pages < 1) {
            return Document.of(DocumentFault.DAMAGED);
        }
        if (catalog.getAcroForm(null) instanceof PDAcroForm form
                && form.hasXFA()
                && (form.xfaIsDynamic() || catalog.getCOSObject().getBoolean("NeedsRendering", false))) {
            return Document.of(DocumentFault.DYNAMIC_FORM);
        }
        int[] numbers = chosen.of(pages).limit(DocumentReader.MAX_PAGES + 1).toArray();
        if (numbers.length > DocumentReader.MAX_PAGES) {
            return new Document("", pages, List.of(), DocumentFault.PAGES);
        }
        var annotations = new PdfAnnotations(pdf);
        for (int i = 0; i < numbers.length && all.length() <= DocumentReader.MAX_CHARS; i++) {
            readPage(numbers[i], annotations);
        }
        if (numbers.length == pages) {
            annotations.unplaced().forEach(this::add);
        }
        if (catalog.getNames() != null && catalog.getNames().getEmbeddedFiles() != null) {
            tell(UnreadContent.ATTACHMENT);
        }
        List<String> warnings = unread.entrySet().stream()
                .map(each -> each.getKey().on(each.getValue().stream().toArray()))
                .toList();
        return hasText || numbers.length == 0
                ? Document.of(all.toString(), pages, chosen, warnings)
                : Document.of(DocumentFault.NO_TEXT);
    }

    private void readPage(int number, PdfAnnotations annotations) throws IOException {
        PDPage page = pdf.getPage(number - 1);
        var drawing = new PdfDrawing(pdf, page, tags.of(page));
        drawing.processPage(page);
        Set<UnreadContent> lacking = drawing.finish();
        Sheet sheet = drawing.sheet();
        List<String> comments = annotations.addTo(sheet, page, lacking);
        if (!add(layout.of(sheet))) {
            lacking = Set.of(lacking.contains(UnreadContent.HIDDEN) ? UnreadContent.HIDDEN : UnreadContent.BLANK);
        }
        comments.forEach(this::add);
        lacking.forEach(kind -> tell(kind, number));
    }

    private void tell(UnreadContent kind, int... pages) {
        all.add("[" + kind.on(pages) + "]");
        IntStream.of(pages).forEach(unread.computeIfAbsent(kind, _ -> new BitSet())::set);
    }

    /** Returns whether it has a letter or a digit. */
    private boolean add(String text) {
        String plain = VARIANTS.matcher(
                        UNPRINTED.matcher(text.replace('\r', '\n')).replaceAll(""))
                .replaceAll(found -> Normalizer.normalize(found.group(), Normalizer.Form.NFKC));
        if (plain.codePoints().noneMatch(Character::isLetterOrDigit)) {
            return false;
        }
        hasText = true;
        all.add(Normalizer.normalize(plain, Normalizer.Form.NFC));
        return true;
    }
}
