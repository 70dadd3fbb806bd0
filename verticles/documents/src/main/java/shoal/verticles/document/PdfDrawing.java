package shoal.verticles.document;

import java.awt.geom.Point2D;
import java.awt.geom.Rectangle2D;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.apache.pdfbox.cos.COSDictionary;
import org.apache.pdfbox.cos.COSName;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.PDPage;
import org.apache.pdfbox.pdmodel.documentinterchange.markedcontent.PDPropertyList;
import org.apache.pdfbox.pdmodel.font.PDFont;
import org.apache.pdfbox.pdmodel.font.PDType3Font;
import org.apache.pdfbox.pdmodel.graphics.form.PDFormXObject;
import org.apache.pdfbox.pdmodel.graphics.optionalcontent.PDOptionalContentGroup;
import org.apache.pdfbox.pdmodel.graphics.optionalcontent.PDOptionalContentProperties;
import org.apache.pdfbox.pdmodel.graphics.state.RenderingMode;
import org.apache.pdfbox.util.Matrix;
import org.apache.pdfbox.util.Vector;
import org.jspecify.annotations.Nullable;
import shoal.verticles.document.layout.Sheet;

/** Goes through a page's drawing, and keeps what is seen of it. A PDF's y grows upward, so it is negated. */
final class PdfDrawing extends PdfShapes {
    /** A page with fewer glyphs on a large picture has only a stamp or a title. Recognised text has more, or is invisible. */
    private static final int STAMP_GLYPHS = 400;

    /** Shares of the page. A logo is not worth a note. */
    private static final double SCAN_AREA = 0.4;

    private static final double PICTURE_AREA = 0.03;

    /** A span of marked content. @param actual the text that stands for its glyphs, from {@code start} on */
    private record Marked(
            Sheet.@Nullable Tag tag,
            boolean hidden,
            @Nullable String actual,
            int start) {}

    private final PDDocument pdf;
    private final Map<Integer, Sheet.Tag> tags;
    private final List<Sheet.Glyph> glyphs = new ArrayList<>();
    private final Deque<Marked> marked = new ArrayDeque<>(List.of(new Marked(null, false, null, 0)));
    private final Map<PDFont, Double> ems = new IdentityHashMap<>();
    private final Map<PDFont, Boolean> monospaced = new IdentityHashMap<>();

    /** The middles of the glyphs that show no ink, by their origins. */
    private final Map<Point2D, Point2D> unseen = new HashMap<>();

    private boolean isRecognised;

    PdfDrawing(PDDocument pdf, PDPage page, Map<Integer, Sheet.Tag> tags) {
        super(page);
        this.pdf = pdf;
        this.tags = tags;
    }

    /** Its lists can be added to. */
    Sheet sheet() {
        return new Sheet(glyphs, rules(), tickBoxes(glyphs));
    }

    /** Call it when the page is drawn. It takes the text out that nobody sees, and names all that is not read. */
    Set<UnreadContent> finish() {
        var unread = EnumSet.noneOf(UnreadContent.class);
        unseen.values().removeIf(backdrop::hasPictureAt);
        Predicate<Sheet.Glyph> isUnseen = glyph -> unseen.containsKey(new Point2D.Double(glyph.x(), glyph.y()));
        if (glyphs.stream()
                .filter(isUnseen)
                .anyMatch(glyph -> glyph.text().codePoints().anyMatch(Character::isLetterOrDigit))) {
            unread.add(UnreadContent.HIDDEN);
        }
        glyphs.removeIf(isUnseen);
        double pictures = pictureArea()
                / getPage().getCropBox().getWidth()
                / getPage().getCropBox().getHeight();
        if (pictures > PICTURE_AREA && !isRecognised) {
            unread.add(
                    pictures > SCAN_AREA && glyphs.size() < STAMP_GLYPHS ? UnreadContent.SCAN : UnreadContent.PICTURE);
        }
        if (glyphs.stream().anyMatch(glyph -> glyph.text().equals(Symbols.UNKNOWN))) {
            unread.add(UnreadContent.CHARACTERS);
        }
        if (curves() > 2000 + 10 * glyphs.size()) {
            unread.add(UnreadContent.HANDWRITING);
        }
        return unread;
    }

    @Override
    boolean isHidden() {
        return marked.element().hidden();
    }

    @Override
    void cover(Rectangle2D box) {
        if (!isRecognised) {
            glyphs.removeIf(glyph -> glyph.degrees() == 0
                    && box.contains(
                            glyph.x() + glyph.width() / 4,
                            glyph.y() - glyph.size() / 2,
                            glyph.width() / 2,
                            glyph.size() / 2));
        }
    }

    private boolean isOff(@Nullable PDPropertyList layer) {
        return layer instanceof PDOptionalContentGroup group
                && pdf.getDocumentCatalog().getOCProperties() instanceof PDOptionalContentProperties layers
                && !layers.isGroupEnabled(group);
    }

    @Override
    public void showForm(PDFormXObject form) throws IOException {
        if (!isOff(form.getOptionalContent())) {
            super.showForm(form);
        }
    }

    @Override
    public void beginMarkedContentSequence(COSName name, @Nullable COSDictionary given) {
        COSDictionary properties = given == null ? new COSDictionary() : given;
        Marked outer = marked.element();
        marked.push(new Marked(
                tags.getOrDefault(properties.getInt(COSName.MCID), outer.tag()),
                outer.hidden() || isOff(PDPropertyList.create(properties)),
                properties.getString(COSName.ACTUAL_TEXT),
                glyphs.size()));
    }

    @Override
    public void endMarkedContentSequence() {
        if (marked.size() > 1
                && marked.pop() instanceof Marked ended
                && ended.actual instanceof String actual
                && ended.start < glyphs.size()) {
            List<Sheet.Glyph> replaced = glyphs.subList(ended.start, glyphs.size());
            Sheet.Glyph first = replaced.stream()
                    .filter(glyph -> glyph.width() > 0)
                    .findFirst()
                    .orElse(replaced.getFirst());
            double width = replaced.stream().mapToDouble(Sheet.Glyph::width).sum();
            replaced.clear();
            add(new Sheet.Glyph(
                    Symbols.plain(actual, ""),
                    first.x(),
                    first.y(),
                    width,
                    first.size(),
                    first.degrees(),
                    first.monospaced(),
                    ended.tag));
        }
    }

    @Override
    protected void showGlyph(Matrix at, PDFont font, int code, Vector advance) throws IOException {
        double across = Math.hypot(at.getScaleX(), at.getShearY());
        double size = Math.abs(at.getScaleX() * at.getScaleY() - at.getShearX() * at.getShearY()) / across * em(font);
        var state = getGraphicsState().getTextState();
        double spacing = state.getCharacterSpacing() / state.getFontSize();
        double width =
                font.isVertical() ? size : Math.abs(advance.getX() + (Math.abs(spacing) < 0.12 ? spacing : 0)) * across;
        Point2D middle = at.transformPoint(advance.getX() / 2, (float) (0.3 * em(font)));
        if (isHidden() || !(size > 0.5 && size < 1e4) || !isInSight(middle, size / 4)) {
            return;
        }
        isRecognised |= state.getRenderingMode() == RenderingMode.NEITHER;

        var origin = new Point2D.Double(at.getTranslateX(), -at.getTranslateY());
        var centre = new Point2D.Double(middle.getX(), -middle.getY());
        if (showsInk(font, centre) || Symbols.of(font, code).isBlank()) {
            unseen.remove(origin); // Maps draw a white halo first.
        } else {
            unseen.put(origin, centre);
        }
        double degrees = Math.toDegrees(Math.atan2(-at.getShearY(), at.getScaleX())) + (font.isVertical() ? 90 : 0);
        add(new Sheet.Glyph(
                Symbols.of(font, code),
                at.getTranslateX(),
                -at.getTranslateY(),
                width,
                size,
                degrees,
                monospaced.computeIfAbsent(
                        font,
                        _ -> String.valueOf(font.getName())
                                .matches("(?i).*(mono(?!type)|courier|consol|menlo|cmtt|monl).*")),
                marked.element().tag()));
    }

    /** An outline has another colour, and a glyph of type 3 may bring its own. Text that clips shows what is painted next. */
    private boolean showsInk(PDFont font, Point2D centre) {
        var state = getGraphicsState();
        return switch (state.getTextState().getRenderingMode()) {
            case NEITHER -> false;
            case FILL ->
                state.getNonStrokeAlphaConstant() > 0.02
                        && (font instanceof PDType3Font || !backdrop.swallows(centre, state));
            default -> true;
        };
    }

    private void add(Sheet.Glyph glyph) {
        if (glyph.text().isEmpty()) {
            return;
        }
        // Browsers and office programs write Chinese and Japanese downward by placing each upright glyph.
        if (!glyphs.isEmpty() && glyph.degrees() == 0 && isBelow(glyph, glyphs.getLast())) {
            glyphs.add(downward(glyphs.removeLast()));
            glyphs.add(downward(glyph));
        } else {
            glyphs.add(glyph);
        }
    }

    private static boolean isBelow(Sheet.Glyph glyph, Sheet.Glyph above) {
        return glyph.text().charAt(0) >= '⺀'
                && above.text().charAt(0) >= '⺀'
                && Math.abs(glyph.x() - above.x()) < 0.1 * glyph.size()
                && Math.abs(glyph.y() - above.y() - glyph.size()) < 0.08 * glyph.size();
    }

    private static Sheet.Glyph downward(Sheet.Glyph glyph) {
        return new Sheet.Glyph(glyph.text(), glyph.x(), glyph.y(), glyph.size(), glyph.size(), 90, false, glyph.tag());
    }

    /** A font of type 3 has a scale of its own, which only its glyphs' widths betray. */
    private double em(PDFont font) {
        return ems.computeIfAbsent(font, _ -> {
            double em = font instanceof PDType3Font
                    ? 2
                            * Math.abs(font.getAverageFontWidth()
                                    * font.getFontMatrix().getScaleX())
                    : 1;
            return em > 3 || em > 0 && em < 0.3 ? em : 1;
        });
    }
}
