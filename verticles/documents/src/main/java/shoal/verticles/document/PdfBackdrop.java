package shoal.verticles.document;

import java.awt.geom.Point2D;
import java.awt.geom.Rectangle2D;
import java.util.ArrayList;
import java.util.List;
import org.apache.pdfbox.contentstream.operator.Operator;
import org.apache.pdfbox.cos.COSArray;
import org.apache.pdfbox.cos.COSBase;
import org.apache.pdfbox.cos.COSDictionary;
import org.apache.pdfbox.cos.COSName;
import org.apache.pdfbox.cos.COSNumber;
import org.apache.pdfbox.pdmodel.PDResources;
import org.apache.pdfbox.pdmodel.graphics.color.PDColor;
import org.apache.pdfbox.pdmodel.graphics.color.PDDeviceRGB;
import org.apache.pdfbox.pdmodel.graphics.state.PDGraphicsState;
import org.jspecify.annotations.Nullable;

/**
 * What a page has painted behind its text, as far as is needed to tell whether a glyph can be seen. Only grey, RGB and CMYK are followed,
 * and roughly, since PDFBox's own operators load the system's colour management. In doubt, a glyph is seen.
 */
final class PdfBackdrop {
    private static final float[] PAPER = {1, 1, 1};
    private static final PDColor UNKNOWN = new PDColor(new float[0], null);

    /** Of each component. #F7F7F7 on white cannot be read. */
    private static final float LEAST_CONTRAST = 0.04f;

    private static final int MAX_AREAS = 20_000;
    private static final List<COSName> PLAIN_SPACES = List.of(
            COSName.DEVICEGRAY,
            COSName.DEVICERGB,
            COSName.DEVICECMYK,
            COSName.ICCBASED,
            COSName.CALGRAY,
            COSName.CALRGB);

    /** @param isSolid whether it fills all of the box, and nothing shines through */
    private record Area(Rectangle2D box, float[] colour, boolean isSolid) {}

    private final List<Area> areas = new ArrayList<>();
    private final List<Rectangle2D> pictures = new ArrayList<>();

    /** Notes the colour of fills in the state, which saves and restores it. A space that is not followed is null there. */
    static void follow(
            Operator operator, List<COSBase> operands, PDGraphicsState state, @Nullable PDResources resources) {
        switch (operator.getName()) {
            case "g", "rg", "k" -> {
                state.setNonStrokingColorSpace(PDDeviceRGB.INSTANCE);
                state.setNonStrokingColor(rgb(operands));
            }
            case "cs" -> {
                boolean isPlain =
                        !operands.isEmpty() && operands.getFirst() instanceof COSName name && isPlain(name, resources);
                state.setNonStrokingColorSpace(isPlain ? PDDeviceRGB.INSTANCE : null);
                state.setNonStrokingColor(UNKNOWN);
            }
            case "sc", "scn" ->
                state.setNonStrokingColor(state.getNonStrokingColorSpace() == null ? UNKNOWN : rgb(operands));
            default -> {}
        }
    }

    private static boolean isPlain(COSName name, @Nullable PDResources resources) {
        COSBase space = resources != null
                        && resources.getCOSObject().getCOSDictionary(COSName.COLORSPACE) instanceof COSDictionary spaces
                        && spaces.containsKey(name)
                ? spaces.getDictionaryObject(name)
                : name;
        return (space instanceof COSArray array && array.size() > 0 ? array.getObject(0) : space)
                        instanceof COSName kind
                && PLAIN_SPACES.contains(kind);
    }

    private static PDColor rgb(List<COSBase> operands) {
        if (!List.of(1, 3, 4).contains(operands.size()) || !operands.stream().allMatch(COSNumber.class::isInstance)) {
            return UNKNOWN;
        }
        float[] rgb = new float[3];
        for (int i = 0; i < rgb.length; i++) {
            float own = share(operands.get(i % operands.size()));
            rgb[i] = operands.size() == 4 ? (1 - own) * (1 - share(operands.getLast())) : own;
        }
        return new PDColor(rgb, PDDeviceRGB.INSTANCE);
    }

    private static float share(COSBase number) {
        return Math.clamp(((COSNumber) number).floatValue(), 0, 1);
    }

    /** The first colour is a grey, which has one component. */
    private static float[] fillOf(PDGraphicsState state) {
        float[] colour = state.getNonStrokingColor().getComponents();
        return colour.length == 1 ? new float[] {colour[0], colour[0], colour[0]} : colour;
    }

    void fill(Rectangle2D box, PDGraphicsState state, boolean isSolid) {
        add(new Area(box, fillOf(state), isSolid));
    }

    /** Something of any colour, such as a gradient. */
    void paint(Rectangle2D box) {
        add(new Area(box, new float[0], false));
    }

    void picture(Rectangle2D box) {
        paint(box);
        if (pictures.size() < MAX_AREAS) {
            pictures.add(box);
        }
    }

    private void add(Area area) {
        if (areas.size() < MAX_AREAS) {
            areas.add(area);
        }
    }

    /** Whether what is filled now at this point has the colour of what lies behind it. */
    boolean swallows(Point2D point, PDGraphicsState state) {
        float[] colour = fillOf(state);
        for (Area area : areas.reversed()) {
            if (area.box().contains(point) && (area.isSolid() || !areAlike(colour, area.colour()))) {
                return areas.size() < MAX_AREAS && areAlike(colour, area.colour());
            }
        }
        return areas.size() < MAX_AREAS && areAlike(colour, PAPER);
    }

    private static boolean areAlike(float[] one, float[] other) {
        boolean areAlike = one.length == 3 && other.length == 3;
        for (int i = 0; areAlike && i < 3; i++) {
            areAlike = Math.abs(one[i] - other[i]) < LEAST_CONTRAST;
        }
        return areAlike;
    }

    /** A scan's recognised text is invisible, and lies above the picture or below it. */
    boolean hasPictureAt(Point2D point) {
        return pictures.stream().anyMatch(box -> box.contains(point));
    }
}
