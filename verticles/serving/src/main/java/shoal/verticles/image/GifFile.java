package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.io.IOException;
import java.nio.ByteOrder;

/** A GIF. Browsers enlarge a canvas that is too small for the first frame. */
final class GifFile extends Container {
    private static final int EXTENSION = 0x21;
    private static final int FRAME = 0x2C;

    GifFile(byte[] file) {
        super(file, ByteOrder.LITTLE_ENDIAN);
        int at = 13 + (unsigned(10) < 0x80 ? 0 : 6 << (unsigned(10) & 7));
        while (unsigned(at) == EXTENSION) {
            at += 2;
            while (unsigned(at) != 0) {
                at += 1 + unsigned(at);
            }
            at++;
        }
        if (unsigned(at) != FRAME) {
            throw new IndexOutOfBoundsException("there is no frame");
        }
        left = bytes.getChar(at + 1);
        top = bytes.getChar(at + 3);
        width = Math.max(bytes.getChar(6), left + bytes.getChar(at + 5));
        height = Math.max(bytes.getChar(8), top + bytes.getChar(at + 7));
    }

    @Override
    BufferedImage decode() throws IOException {
        return read("GIF", bytes.array(), reader -> reader.read(0));
    }
}
