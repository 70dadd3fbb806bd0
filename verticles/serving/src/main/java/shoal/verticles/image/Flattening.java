package shoal.verticles.image;

import java.awt.color.ColorSpace;
import java.awt.image.BufferedImage;
import java.awt.image.ColorModel;
import java.awt.image.IndexColorModel;
import java.util.Arrays;
import shoal.engine.vision.Pixels;

/** Turns a decoded image of any colour model into RGB. Transparent parts become white, so that black ink on them stays visible. */
final class Flattening {
    private static final int FULL = 255;

    private Flattening() {}

    /** @param left where the image lies on the canvas, which is white around it */
    static Pixels pixels(BufferedImage image, int left, int top, Orientation orientation) {
        int width = image.getWidth();
        var rgb = new byte[orientation.width() * orientation.height() * Pixels.CHANNELS];
        Arrays.fill(rgb, (byte) FULL);
        var argb = new int[width];
        var samples = new int[width * image.getRaster().getNumBands()];
        for (int y = 0; y < image.getHeight(); y++) {
            readRow(image, y, samples, argb);
            for (int x = 0; x < width; x++) {
                int alpha = argb[x] >>> 24;
                int at = orientation.place(left + x, top + y) * Pixels.CHANNELS;
                for (int shift = 16; shift >= 0; shift -= 8) {
                    rgb[at++] = (byte) (((argb[x] >> shift & FULL) * alpha + FULL * (FULL - alpha) + FULL / 2) / FULL);
                }
            }
        }
        return new Pixels(orientation.width(), orientation.height(), rgb);
    }

    /** Samples are taken as they are. The JDK's conversion would treat grey as linear light, and brighten it. */
    private static void readRow(BufferedImage image, int y, int[] samples, int[] argb) {
        ColorModel model = image.getColorModel();
        int extraBits = model.getComponentSize(0) - Byte.SIZE;
        if (model instanceof IndexColorModel || extraBits < 0) {
            image.getRGB(0, y, argb.length, 1, argb, 0, argb.length);
            return;
        }
        image.getRaster().getPixels(0, y, argb.length, 1, samples);
        int bands = samples.length / argb.length;
        boolean isGrey = model.getColorSpace().getType() == ColorSpace.TYPE_GRAY;
        for (int x = 0, at = 0; x < argb.length; x++, at += bands) {
            int pixel = model.hasAlpha() ? samples[at + bands - 1] >> extraBits : FULL;
            for (int colour = 0; colour < Pixels.CHANNELS; colour++) {
                pixel = pixel << 8 | samples[at + (isGrey ? 0 : colour)] >> extraBits;
            }
            argb[x] = pixel;
        }
    }
}
