package shoal.verticles.picture;

import com.twelvemonkeys.imageio.plugins.webp.WebPImageReaderSpi;
import com.twelvemonkeys.imageio.stream.ByteArrayImageInputStream;
import java.io.IOException;
import javax.imageio.ImageIO;
import javax.imageio.ImageReader;
import shoal.bridge.vision.Picture;
import shoal.bridge.vision.Pixels;
import shoal.bridge.vision.ProjectorConfig;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;

/**
 * A picture file whose size is checked but which is not decoded yet. Its format is told by its content. Every failure is a
 * {@link MalformedException} whose message can follow the picture's name. Blocking.
 */
public final class PictureFile {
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

    private interface Reading<T> {
        T from(ImageReader reader) throws IOException;
    }

    public PictureFile(byte[] bytes) {
        requireBytes(bytes.length);
        this.bytes = bytes;
        try {
            container = new Container(bytes);
        } catch (IndexOutOfBoundsException cutOff) {
            throw damaged(cutOff);
        }
        orientation = read(reader -> new Orientation(container.orientation(), reader.getWidth(0), reader.getHeight(0)));
        requireSize(width(), height());
    }

    public static void requireBytes(long size) {
        if (size > MAX_BYTES) {
            throw new MalformedException(
                    "it has more than " + (MAX_BYTES >> 20) + " MiB; scale it down, or save it as JPEG");
        }
    }

    static void requireSize(int width, int height) {
        if (Math.min(width, height) < 1 || Math.max(width, height) > MAX_SIDE || (long) width * height > MAX_PIXELS) {
            throw new MalformedException("it has " + width + " × " + height + " pixels, allowed are "
                    + MAX_PIXELS / 1_000_000 + " million and 1.." + MAX_SIDE + " a side; scale it down");
        }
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
        return new Picture(Hash256.sha256(bytes), projector.grid(width(), height(), maxTokens));
    }

    /** Its first frame, upright and on white. */
    public Pixels decode() {
        return read(reader -> Flattening.pixels(reader.read(0), orientation));
    }

    private <T> T read(Reading<T> reading) {
        try (var in = new ByteArrayImageInputStream(bytes)) {
            ImageReader reader = container.format == Container.Format.WEBP
                    ? new WebPImageReaderSpi().createReaderInstance()
                    : ImageIO.getImageReadersByFormatName(container.format.name())
                            .next();
            try {
                reader.setInput(in, false, true);
                return reading.from(reader);
            } finally {
                reader.dispose();
            }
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
