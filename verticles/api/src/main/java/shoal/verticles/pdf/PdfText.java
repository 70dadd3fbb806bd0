package shoal.verticles.pdf;

import java.io.IOException;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.regex.Pattern;
import org.apache.pdfbox.Loader;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.PDPage;
import org.apache.pdfbox.pdmodel.encryption.InvalidPasswordException;
import org.apache.pdfbox.pdmodel.font.FontMappers;
import org.apache.pdfbox.pdmodel.interactive.form.PDAcroForm;
import org.apache.pdfbox.pdmodel.interactive.form.PDField;
import org.apache.pdfbox.pdmodel.interactive.form.PDSignatureField;
import org.apache.pdfbox.pdmodel.interactive.form.PDTerminalField;
import org.apache.pdfbox.text.PDFTextStripper;

/** The text of a PDF, in the order in which it is drawn. Sorting it by position would mix the lines of columns. */
final class PdfText extends PDFTextStripper {
    /** Ligatures, and the Kangxi radicals that fonts name for the Chinese characters of the same shape. */
    private static final Pattern VARIANTS = Pattern.compile("[\\uFB00-\\uFB06\\u2F00-\\u2FD5]");

    private static final Pattern UNPRINTED = Pattern.compile("[\\p{Cc}&&[^\\t\\n]]|[ \\t]++(?=\\n)");

    private final StringWriter page = new StringWriter();
    private final StringJoiner all = new StringJoiner("\n\n");
    private boolean hasText;

    private PdfText() {
        setLineSeparator("\n");
    }

    static PdfReader.Reading of(byte[] file) {
        try {
            FontMappers.set(new OneFont());
            try (PDDocument document = Loader.loadPDF(file)) {
                return new PdfText().read(document);
            }
        } catch (InvalidPasswordException locked) {
            return PdfReader.Reading.of(PdfFault.ENCRYPTED);
        } catch (IOException | RuntimeException | StackOverflowError broken) {
            // PDFBox has no type for a file that is encrypted for a certificate.
            return PdfReader.Reading.of(
                    new String(file, StandardCharsets.ISO_8859_1).contains("/Adobe.PubSec")
                            ? PdfFault.ENCRYPTED
                            : PdfFault.DAMAGED);
        }
    }

    private PdfReader.Reading read(PDDocument pdf) throws IOException {
        int pages = pdf.getNumberOfPages();
        if (pages > PdfReader.MAX_PAGES || pages < 1) {
            return PdfReader.Reading.of(pages < 1 ? PdfFault.DAMAGED : PdfFault.PAGES);
        }
        setEndPage(pages);
        writeText(pdf, page);
        // What was typed into a form is on no page.
        if (pdf.getDocumentCatalog().getAcroForm(null) instanceof PDAcroForm form) {
            for (PDField field : form.getFieldTree()) {
                if (field instanceof PDTerminalField
                        && !(field instanceof PDSignatureField)
                        && !field.getValueAsString().isBlank()) {
                    add(Objects.requireNonNullElse(field.getAlternateFieldName(), field.getFullyQualifiedName()) + ": "
                            + field.getValueAsString());
                }
            }
        }
        if (all.length() > PdfReader.MAX_CHARS) {
            return PdfReader.Reading.of(PdfFault.TEXT);
        }
        return hasText ? new PdfReader.Reading(all.toString(), pages, null) : PdfReader.Reading.of(PdfFault.NO_TEXT);
    }

    @Override
    protected void endPage(PDPage ended) {
        // A model should know of a scanned page among the others.
        if (!add(page.toString())) {
            all.add("[Page " + getCurrentPageNo() + " has no text.]");
        }
        page.getBuffer().setLength(0);
        if (all.length() > PdfReader.MAX_CHARS) {
            setEndPage(0);
        }
    }

    /** Returns whether it has a letter or a digit. */
    private boolean add(String text) {
        if (text.codePoints().noneMatch(Character::isLetterOrDigit)
                && !VARIANTS.matcher(text).find()) {
            return false;
        }
        hasText = true;
        all.add(VARIANTS.matcher(UNPRINTED.matcher(text.replace('\r', '\n')).replaceAll(""))
                .replaceAll(found -> Normalizer.normalize(found.group(), Normalizer.Form.NFKC))
                .strip());
        return true;
    }
}
