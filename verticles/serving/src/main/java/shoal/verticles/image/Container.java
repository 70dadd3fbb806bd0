package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import javax.imageio.ImageIO;
import javax.imageio.ImageReader;
import javax.imageio.stream.MemoryCacheImageInputStream;
import shoal.codec.base.MalformedException;

/**
 * The segments of an image file, read without decoding: its size and orientation, and what would make decoding unbounded. A
 * constructor throws {@link IndexOutOfBoundsException} if the file is cut off.
 */
abstract sealed class Container permits BmpFile, GifFile, JpegFile, PngFile, WebpFile {
    private static final int ORIENTATION_TAG = 0x0112;

    final ByteBuffer bytes;

    /** Of the canvas, before it is turned. */
    int width;

    int height;

    /** Where the first frame lies on the canvas. */
    int left;

    int top;

    /** As EXIF numbers it, 1 to 8. */
    int orientation = 1;

    interface Reading<T> {
        T from(ImageReader reader) throws IOException;
    }

    Container(byte[] file, ByteOrder order) {
        bytes = ByteBuffer.wrap(file).order(order);
    }

    static Container of(byte[] file) {
        if (has(file, 0, "\u0089PNG")) {
            return new PngFile(file);
        }
        if (has(file, 0, "\u00ff\u00d8")) {
            return new JpegFile(file);
        }
        if (has(file, 0, "GIF8")) {
            return new GifFile(file);
        }
        if (has(file, 0, "RIFF") && has(file, 8, "WEBP")) {
            return new WebpFile(file);
        }
        if (has(file, 0, "BM")) {
            return new BmpFile(file);
        }
        String found = has(file, 4, "ftyp")
                ? "HEIC, AVIF or a video"
                : has(file, 0, "%PDF")
                        ? "a PDF"
                        : has(file, 0, "<") ? "SVG or a web page" : "no picture that Shoal reads";
        throw new MalformedException("it is " + found + "; save it as PNG, JPEG, WebP or GIF");
    }

    /** The first frame, with its samples as they are stored. */
    abstract BufferedImage decode() throws IOException;

    /** The ICC profile of its RGB samples; empty for none. */
    byte[] profile() {
        return new byte[0];
    }

    /** Runs one of the JDK's decoders. */
    static <T> T read(String format, byte[] file, Reading<T> reading) throws IOException {
        ImageReader reader = ImageIO.getImageReadersByFormatName(format).next();
        try (var in = new MemoryCacheImageInputStream(new ByteArrayInputStream(file))) {
            reader.setInput(in, true, true);
            return reading.from(reader);
        } finally {
            reader.dispose();
        }
    }

    void readExif(int start) {
        int at = has(start, "Exif") ? start + 6 : start;
        try {
            ByteBuffer tiff = bytes.slice(at, bytes.limit() - at)
                    .order(has(at, "II") ? ByteOrder.LITTLE_ENDIAN : ByteOrder.BIG_ENDIAN);
            int directory = tiff.getInt(4);
            for (int i = 0; i < tiff.getChar(directory); i++) {
                int entry = directory + 2 + 12 * i;
                int value = tiff.getChar(entry + 8);
                if (tiff.getChar(entry) == ORIENTATION_TAG && value >= 1 && value <= 8) {
                    orientation = value;
                }
            }
        } catch (IndexOutOfBoundsException damaged) {
            // Viewers show an image with damaged metadata as it is stored.
        }
    }

    int unsigned(int at) {
        return bytes.get(at) & 0xFF;
    }

    boolean has(int at, String text) {
        return has(bytes.array(), at, text);
    }

    private static boolean has(byte[] file, int at, String text) {
        return at + text.length() <= file.length
                && text.equals(new String(file, at, text.length(), StandardCharsets.ISO_8859_1));
    }
}
