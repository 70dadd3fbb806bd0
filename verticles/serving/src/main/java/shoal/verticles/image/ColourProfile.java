package shoal.verticles.image;

import java.awt.color.CMMException;
import java.awt.color.ColorSpace;
import java.awt.color.ICC_Profile;
import java.awt.image.ColorConvertOp;
import java.awt.image.DataBufferByte;
import java.awt.image.Raster;
import java.awt.image.WritableRaster;
import shoal.engine.vision.Pixels;

/** Brings pixels from the colours of an ICC profile, such as a phone's Display P3, to sRGB. */
final class ColourProfile {
    private ColourProfile() {}

    /** Changes the pixels in place. Like a browser, it passes over a profile that is damaged or not for RGB. */
    static void apply(byte[] stored, Pixels pixels) {
        if (stored.length == 0) {
            return;
        }
        try {
            ICC_Profile profile = ICC_Profile.getInstance(stored);
            if (profile.getColorSpaceType() == ColorSpace.TYPE_RGB) {
                WritableRaster raster = Raster.createInterleavedRaster(
                        new DataBufferByte(pixels.rgb(), pixels.rgb().length),
                        pixels.width(),
                        pixels.height(),
                        pixels.width() * Pixels.CHANNELS,
                        Pixels.CHANNELS,
                        new int[] {0, 1, 2},
                        null);
                new ColorConvertOp(new ICC_Profile[] {profile, ICC_Profile.getInstance(ColorSpace.CS_sRGB)}, null)
                        .filter(raster, raster);
            }
        } catch (IllegalArgumentException | CMMException unusable) {
            // The samples stay as they are.
        }
    }
}
