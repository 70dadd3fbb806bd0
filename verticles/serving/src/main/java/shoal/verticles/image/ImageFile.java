package shoal.verticles.image;

import java.io.IOException;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.engine.vision.Picture;
import shoal.engine.vision.Pixels;
import shoal.engine.vision.ProjectorConfig;

/**
 * An image file whose size is checked but which is not decoded yet. Its format is told by its content. Every failure is a
 * {@link MalformedException} whose message can follow the image's name. Blocking.
 */
public final class ImageFile {
    public static final int MAX_BYTES = 20 << 20;
    static final int MAX_PIXELS = 1 << 26;
    static final int MAX_SIDE = 1 << 15;

    static {
        // On macOS the image classes would otherwise put the process into the Dock.
        System.setProperty("java.awt.headless", "true");
    }

    private final byte[] bytes;
    private final Container container;
    private final Orientation orientation;

    public ImageFile(byte[] bytes) {
        requireBytes(bytes.length);
        this.bytes = bytes;
        try {
            container = Container.of(bytes);
        } catch (IndexOutOfBoundsException cutOff) {
            throw damaged(cutOff);
        }
        orientation = new Orientation(container.orientation, container.width, container.height);
        requireSize(width(), height());
    }

    static void requireBytes(long size) {
        if (size > MAX_BYTES) {
            throw new MalformedException(
                    "it has more than " + (MAX_BYTES >> 20) + " MiB; scale it down, or save it as JPEG");
        }
    }

    private static void requireSize(int width, int height) {
        if (Math.min(width, height) < 1 || Math.max(width, height) > MAX_SIDE || (long) width * height > MAX_PIXELS) {
            throw new MalformedException("it has " + width + " × " + height + " pixels, allowed are "
                    + MAX_PIXELS / 1_000_000 + " million and 1.." + MAX_SIDE + " a side; scale it down");
        }
    }

    public int sizeBytes() {
        return bytes.length;
    }

    /** When it is upright. */
    public int width() {
        return orientation.width();
    }

    public int height() {
        return orientation.height();
    }

    /** @param maxTokens as for {@link ProjectorConfig#grid} */
    public Picture seenBy(ProjectorConfig projector, int maxTokens) {
        return projector.picture(Hash256.sha256(bytes), width(), height(), maxTokens);
    }

    /** Its first frame, upright, in sRGB and on white. */
    public Pixels decode() {
        try {
            Pixels pixels = Flattening.pixels(container.decode(), container.left, container.top, orientation);
            ColourProfile.apply(container.profile(), pixels);
            return pixels;
        } catch (IOException | RuntimeException failure) { // The decoders throw all kinds on damaged input.
            throw damaged(failure);
        } catch (OutOfMemoryError tooLarge) {
            throw new MalformedException("this machine has too little memory to decode it; scale it down");
        }
    }

    private static MalformedException damaged(Exception cause) {
        return new MalformedException("it is cut off or damaged; save it again as PNG or JPEG", cause);
    }
}
