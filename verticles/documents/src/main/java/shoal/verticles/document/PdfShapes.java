package shoal.verticles.document;

import java.awt.geom.GeneralPath;
import java.awt.geom.Line2D;
import java.awt.geom.Path2D;
import java.awt.geom.Point2D;
import java.awt.geom.Rectangle2D;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.pdfbox.contentstream.PDFGraphicsStreamEngine;
import org.apache.pdfbox.contentstream.operator.Operator;
import org.apache.pdfbox.cos.COSBase;
import org.apache.pdfbox.cos.COSName;
import org.apache.pdfbox.pdmodel.PDPage;
import org.apache.pdfbox.pdmodel.graphics.blend.BlendMode;
import org.apache.pdfbox.pdmodel.graphics.form.PDTransparencyGroup;
import org.apache.pdfbox.pdmodel.graphics.image.PDImage;
import org.apache.pdfbox.util.Matrix;
import org.jspecify.annotations.Nullable;
import shoal.verticles.document.layout.Notation;
import shoal.verticles.document.layout.Sheet;

/** The part of a page's drawing that is no text: rules, tick boxes, pictures, and what hides text. */
abstract class PdfShapes extends PDFGraphicsStreamEngine {
    /** PDFBox would load the system's colour management for these. */
    private static final Set<String> COLOURS =
            Set.of("cs", "CS", "sc", "SC", "scn", "SCN", "k", "K", "g", "G", "rg", "RG");

    /** In points. */
    private static final double THICKEST_RULE = 2.5;

    private static final double LARGEST_BOX = 18;

    /** Of each kind, on a page. A map has more, and no table. */
    private static final int MAX_SHAPES = 20_000;

    /** @param isTick whether it is a few slanting strokes */
    private record Small(Rectangle2D box, boolean filled, boolean round, boolean isTick) {}

    final PdfBackdrop backdrop = new PdfBackdrop();

    private final List<Rectangle2D> rules = new ArrayList<>();
    private final List<Small> smalls = new ArrayList<>();
    private final List<Line2D> strokes = new ArrayList<>();
    private final Path2D path = new Path2D.Double();
    private Point2D pen = new Point2D.Double();
    private int curvesInPath;
    private int curves;
    private int groups;
    private boolean usesPatterns;
    private double pictureArea;

    PdfShapes(PDPage page) {
        super(page);
    }

    /** Whether what is drawn now lies in a layer that is switched off. */
    abstract boolean isHidden();

    /** An opaque box was painted over what is there, as to correct or to redact. */
    abstract void cover(Rectangle2D box);

    final List<Rectangle2D> rules() {
        return rules;
    }

    final double pictureArea() {
        return pictureArea;
    }

    final int curves() {
        return curves;
    }

    /** @param point in the PDF's own coordinates */
    final boolean isInSight(Point2D point, double reach) {
        for (Path2D clip : getGraphicsState().getCurrentClippingPaths()) {
            if (!clip.getBounds2D().intersects(point.getX() - reach, point.getY() - reach, 2 * reach, 2 * reach)) {
                return false;
            }
        }
        return true;
    }

    /** A printed form draws its boxes: an outline, or a box with a tick or a dot in it. */
    final List<Sheet.Entry> tickBoxes(List<Sheet.Glyph> glyphs) {
        var entries = new ArrayList<Sheet.Entry>();
        for (int i = 0; i < smalls.size(); i++) {
            Small outer = smalls.get(i);
            Rectangle2D box = outer.box();
            boolean ticked = smalls.subList(i + 1, Math.min(smalls.size(), i + 5)).stream()
                    .anyMatch(inner ->
                            box.contains(inner.box().getCenterX(), inner.box().getCenterY())
                                    && (inner.isTick()
                                            || inner.filled()
                                                    && inner.box().getWidth() < 0.75 * box.getWidth()
                                                    && inner.round() == outer.round()));
            if (!outer.isTick()
                    && box.getWidth() > 6
                    && Math.abs(box.getWidth() - box.getHeight()) < 1
                    && (ticked || !outer.filled())
                    && (entries.isEmpty() || !entries.getLast().box().intersects(box))
                    && glyphs.stream().anyMatch(glyph -> Math.abs(glyph.y() - box.getMaxY()) < glyph.size() / 2)
                    && glyphs.stream()
                            .noneMatch(glyph -> !glyph.text().isBlank()
                                    && box.contains(glyph.x() + glyph.width() / 2, glyph.y() - glyph.size() / 3))) {
                entries.add(new Sheet.Entry(box, Notation.box(ticked), ""));
            }
        }
        return entries;
    }

    @Override
    protected final void processOperator(Operator operator, List<COSBase> operands) throws IOException {
        String name = operator.getName();
        usesPatterns |= name.equals("scn") && !operands.isEmpty() && operands.getLast() instanceof COSName;
        if (name.equals("BI")
                || name.equals("Do")
                        && !operands.isEmpty()
                        && operands.getFirst() instanceof COSName object
                        && getResources().isImageXObject(object)) {
            drawImage(null); // Without decoding it.
        } else if (COLOURS.contains(name)) {
            PdfBackdrop.follow(operator, operands, getGraphicsState(), getResources());
        } else {
            super.processOperator(operator, operands);
        }
    }

    @Override
    public final void showTransparencyGroup(PDTransparencyGroup group) throws IOException {
        groups++;
        try {
            showForm(group);
        } finally {
            groups--;
        }
    }

    @Override
    public final void drawImage(@Nullable PDImage image) {
        Matrix at = getGraphicsState().getCurrentTransformationMatrix();
        if (!isHidden()) {
            pictureArea += Math.abs(at.getScaleX() * at.getScaleY() - at.getShearX() * at.getShearY());
            backdrop.picture(flipped(at.createAffineTransform()
                    .createTransformedShape(new Rectangle2D.Double(0, 0, 1, 1))
                    .getBounds2D()));
        }
    }

    private static Rectangle2D flipped(Rectangle2D box) {
        return new Rectangle2D.Double(box.getX(), -box.getMaxY(), box.getWidth(), box.getHeight());
    }

    @Override
    public final void appendRectangle(Point2D first, Point2D second, Point2D third, Point2D fourth) {
        moveTo((float) first.getX(), (float) first.getY());
        Stream.of(second, third, fourth, first).forEach(corner -> lineTo((float) corner.getX(), (float) corner.getY()));
    }

    @Override
    public final void moveTo(float x, float y) {
        pen = new Point2D.Double(x, y);
        path.moveTo(x, -y);
    }

    @Override
    public final void lineTo(float x, float y) {
        if (pen.distance(x, y) > 0 && strokes.size() < MAX_SHAPES) {
            strokes.add(new Line2D.Double(pen.getX(), -pen.getY(), x, -y));
        }
        drawTo(x, y);
    }

    @Override
    public final void curveTo(float x1, float y1, float x2, float y2, float x, float y) {
        curves++;
        curvesInPath++;
        drawTo(x1, y1);
        drawTo(x2, y2);
        drawTo(x, y);
    }

    private void drawTo(float x, float y) {
        if (path.getCurrentPoint() == null) {
            path.moveTo(x, -y);
        }
        path.lineTo(x, -y);
        pen = new Point2D.Double(x, y);
    }

    @Override
    public final Point2D getCurrentPoint() {
        return pen;
    }

    @Override
    public final void closePath() {
        if (path.getCurrentPoint() != null) {
            path.closePath();
            lineTo((float) path.getCurrentPoint().getX(), (float)
                    -path.getCurrentPoint().getY());
        }
    }

    @Override
    public final void clip(int windingRule) {
        Rectangle2D box = path.getBounds2D();
        if (path.getCurrentPoint() != null) {
            getGraphicsState().intersectClippingPath(new GeneralPath(flipped(box)));
        }
    }

    @Override
    public final void endPath() {
        path.reset();
        strokes.clear();
        curvesInPath = 0;
    }

    @Override
    public final void strokePath() {
        double width = transformWidth(getGraphicsState().getLineWidth());
        if (width > THICKEST_RULE) { // Such a line can be a heading's bar.
            Rectangle2D box = path.getBounds2D();
            backdrop.paint(new Rectangle2D.Double(
                    box.getX() - width, box.getY() - width, box.getWidth() + 2 * width, box.getHeight() + 2 * width));
        }
        paint(false);
    }

    @Override
    public final void fillPath(int windingRule) {
        paint(true);
    }

    @Override
    public final void fillAndStrokePath(int windingRule) {
        backdrop.fill(path.getBounds2D(), getGraphicsState(), false);
        strokePath();
    }

    @Override
    public final void shadingFill(COSName name) {
        backdrop.paint(
                flipped(getGraphicsState().getCurrentClippingPaths().getLast().getBounds2D()));
    }

    private void paint(boolean filled) {
        Rectangle2D box = path.getBounds2D();
        List<Rectangle2D> edges = strokes.stream()
                .map(Line2D::getBounds2D)
                .filter(edge -> Math.min(edge.getWidth(), edge.getHeight()) < 0.2)
                .toList();
        boolean isStraight = edges.size() == strokes.size();
        boolean isSolid = filled && isStraight && curvesInPath == 0 && edges.size() <= 4 && isOpaque(box);
        if (filled && !isHidden()) {
            backdrop.fill(box, getGraphicsState(), isSolid);
        }
        if (isHidden() || rules.size() > MAX_SHAPES || smalls.size() > MAX_SHAPES) {
            endPath();
            return;
        }
        if (Math.min(box.getWidth(), box.getHeight()) < THICKEST_RULE) {
            // Only a line by itself has a thickness, and can strike text out.
            rules.add(new Rectangle2D.Double(box.getX(), box.getY(), box.getWidth() + 0.1, box.getHeight() + 0.1));
        } else if (Math.max(box.getWidth(), box.getHeight()) < LARGEST_BOX) {
            smalls.add(new Small(
                    box,
                    filled,
                    curvesInPath > 0,
                    !isStraight && curvesInPath == 0 && strokes.size() <= (filled ? 8 : 2)));
        } else {
            rules.addAll(edges);
            if (isSolid) {
                cover(box);
            }
        }
        endPath();
    }

    /** Only a clip's bounds are known, so a box that reaches them may show just its rim, as a browser's rounded borders do. */
    private boolean isOpaque(Rectangle2D box) {
        var state = getGraphicsState();
        return groups == 0
                && !usesPatterns
                && state.getNonStrokeAlphaConstant() == 1
                && state.getSoftMask() == null
                && BlendMode.NORMAL.equals(state.getBlendMode())
                && !state.isNonStrokingOverprint()
                && state.getCurrentClippingPaths().stream()
                        .allMatch(clip -> clip.getBounds2D()
                                .contains(box.getX() - 1, -box.getMaxY() - 1, box.getWidth() + 2, box.getHeight() + 2));
    }
}
