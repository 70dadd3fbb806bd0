package shoal.verticles.document;

import java.awt.geom.Rectangle2D;
import java.io.IOException;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pdfbox.cos.COSDictionary;
import org.apache.pdfbox.cos.COSName;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.PDPage;
import org.apache.pdfbox.pdmodel.common.PDRectangle;
import org.apache.pdfbox.pdmodel.interactive.annotation.PDAnnotation;
import org.apache.pdfbox.pdmodel.interactive.annotation.PDAnnotationMarkup;
import org.apache.pdfbox.pdmodel.interactive.annotation.PDAnnotationStrikeout;
import org.apache.pdfbox.pdmodel.interactive.form.PDAcroForm;
import org.apache.pdfbox.pdmodel.interactive.form.PDButton;
import org.apache.pdfbox.pdmodel.interactive.form.PDChoice;
import org.apache.pdfbox.pdmodel.interactive.form.PDField;
import org.apache.pdfbox.pdmodel.interactive.form.PDListBox;
import org.apache.pdfbox.pdmodel.interactive.form.PDPushButton;
import org.apache.pdfbox.pdmodel.interactive.form.PDSignatureField;
import org.apache.pdfbox.pdmodel.interactive.form.PDTextField;
import org.apache.pdfbox.pdmodel.interactive.form.PDVariableText;
import org.jspecify.annotations.Nullable;
import shoal.verticles.document.layout.Layout;
import shoal.verticles.document.layout.Notation;
import shoal.verticles.document.layout.Sheet;

/** What lies over a PDF's pages: the fields of a form, typed text, stamps and comments. */
final class PdfAnnotations {
    private final PDDocument pdf;
    private final Map<COSDictionary, PDField> byWidget = new IdentityHashMap<>();
    private final Set<PDField> unplaced = new LinkedHashSet<>();

    PdfAnnotations(PDDocument pdf) {
        this.pdf = pdf;
        if (pdf.getDocumentCatalog().getAcroForm(null) instanceof PDAcroForm form) {
            for (PDField field : form.getFieldTree()) {
                field.getWidgets().forEach(widget -> byWidget.put(widget.getCOSObject(), field));
                unplaced.add(field);
            }
        }
    }

    /** Puts what has a place on the sheet, and returns the comments. */
    List<String> addTo(Sheet sheet, PDPage page, Set<UnreadContent> unread) throws IOException {
        var comments = new ArrayList<String>();
        for (PDAnnotation annotation : page.getAnnotations()) {
            PDField field = byWidget.get(annotation.getCOSObject());
            unplaced.remove(field);
            if (annotation.isHidden()
                    || annotation.isNoView()
                    || !(annotation.getRectangle() instanceof PDRectangle place)) {
                continue;
            }
            var box = new Rectangle2D.Double(
                    place.getLowerLeftX(), -place.getUpperRightY(), place.getWidth(), place.getHeight());
            String contents =
                    Objects.requireNonNullElse(annotation.getContents(), "").strip();
            String text = "";
            switch (String.valueOf(annotation.getSubtype())) {
                case "Widget" -> text = shown(field, annotation, page);
                case "FreeText" -> text = contents.isEmpty() ? drawn(annotation, page) : contents;
                case "Stamp", "Watermark" -> {
                    text = drawn(annotation, page);
                    if (text.isBlank()) {
                        text = "[picture]";
                        unread.add(UnreadContent.PICTURE);
                    }
                }
                case "Ink" -> {
                    text = "[handwriting]";
                    unread.add(UnreadContent.HANDWRITING);
                }
                case "StrikeOut" -> strike((PDAnnotationStrikeout) annotation, box, sheet);
                case "FileAttachment" -> unread.add(UnreadContent.ATTACHMENT);
                default -> {}
            }
            if (!text.isBlank()) {
                sheet.entries()
                        .removeIf(printed -> printed.text().equals(Notation.box(false))
                                && box.contains(
                                        printed.box().getCenterX(),
                                        printed.box().getCenterY()));
                sheet.entries()
                        .add(new Sheet.Entry(
                                box,
                                text,
                                field == null ? "" : Objects.requireNonNullElse(field.getAlternateFieldName(), "")));
            } else if (annotation instanceof PDAnnotationMarkup && !contents.isEmpty()) {
                comments.add("[Comment: " + contents + "]");
            }
        }
        return comments;
    }

    /** The filled fields that no page has shown, each with its name. */
    Stream<String> unplaced() {
        return unplaced.stream()
                .filter(field -> !value(field).isBlank())
                .map(field -> Objects.requireNonNullElse(field.getAlternateFieldName(), field.getFullyQualifiedName())
                        + ": " + value(field));
    }

    private static void strike(PDAnnotationStrikeout annotation, Rectangle2D box, Sheet sheet) {
        if (annotation.getQuadPoints() instanceof float[] corners) {
            for (int i = 0; i + 8 <= corners.length; i += 8) {
                strike(corners[i], corners[i + 2], -corners[i + 1], -corners[i + 5], sheet);
            }
        } else {
            strike(box.getMinX(), box.getMaxX(), box.getMinY(), box.getMaxY(), sheet);
        }
    }

    private static void strike(double left, double right, double top, double bottom, Sheet sheet) {
        sheet.glyphs().stream()
                .filter(glyph -> glyph.x() >= left - 1
                        && glyph.x() < right
                        && Math.abs(glyph.y() - glyph.size() / 3 - (top + bottom) / 2) < glyph.size() / 2)
                .findFirst()
                .ifPresent(glyph -> sheet.rules()
                        .add(new Rectangle2D.Double(left, glyph.y() - glyph.size() / 3, right - left, 0.1)));
    }

    /** @param field null if merging has lost the file's list of fields */
    private String shown(@Nullable PDField field, PDAnnotation widget, PDPage page) throws IOException {
        if (field instanceof PDPushButton) {
            return "";
        }
        if (field instanceof PDSignatureField signature) {
            return signature.getSignature() == null ? "" : "[signed] " + drawn(widget, page);
        }
        if (widget.getAppearanceState() instanceof COSName state && !(field instanceof PDVariableText)) {
            return Notation.box(!state.equals(COSName.Off));
        }
        if (field instanceof PDButton button) {
            return Notation.box(!button.getValue().equals("Off")
                    && (field.getWidgets().size() == 1
                            || widget.getCOSObject().getObjectFromPath("AP/N/" + button.getValue()) != null));
        }
        String value = field == null ? widget.getCOSObject().getString(COSName.V, "") : value(field);
        // A script may show 0.05 as 5 %. Otherwise the value is better: it is never cut off, nor out of date.
        boolean isFormatted = field == null
                || field.getActions() != null && field.getActions().getF() != null;
        String drawn = isFormatted || value.isEmpty() && !(field instanceof PDListBox) ? drawn(widget, page) : "";
        return drawn.isBlank() ? value : drawn;
    }

    private static String value(PDField field) {
        return switch (field) {
            case PDTextField text -> text.isPassword() ? "" : text.getValue();
            case PDChoice choice -> {
                List<String> codes = choice.getOptionsExportValues();
                List<String> names = choice.getOptionsDisplayValues();
                yield choice.getValue().stream()
                        .map(code -> codes.contains(code) && names.size() == codes.size()
                                ? names.get(codes.indexOf(code))
                                : code)
                        .collect(Collectors.joining(", "));
            }
            case PDButton button -> button.getValue().equals("Off") ? "" : button.getValue();
            default -> "";
        };
    }

    private String drawn(PDAnnotation annotation, PDPage page) throws IOException {
        // An empty page sets the engine up.
        var blank = new PDPage(page.getCropBox());
        blank.setResources(page.getResources());
        var drawing = new PdfDrawing(pdf, blank, Map.of());
        drawing.processPage(blank);
        drawing.showAnnotation(annotation);
        return new Layout().of(new Sheet(drawing.sheet().glyphs(), List.of(), List.of()));
    }
}
