package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.io.IOException;
import java.nio.ByteOrder;
import shoal.codec.base.MalformedException;

/** A Windows or OS/2 bitmap. */
final class BmpFile extends Container {
    private static final int OS2_HEADER = 12;
    private static final int EMBEDDED_JPEG = 4;
    private static final int EMBEDDED_PNG = 5;

    BmpFile(byte[] file) {
        super(file, ByteOrder.LITTLE_ENDIAN);
        boolean isOs2 = bytes.getInt(14) == OS2_HEADER;
        width = isOs2 ? bytes.getChar(18) : bytes.getInt(18);
        height = isOs2 ? bytes.getChar(20) : Math.abs(bytes.getInt(22));
        if (!isOs2 && (bytes.getInt(30) == EMBEDDED_JPEG || bytes.getInt(30) == EMBEDDED_PNG)) {
            // The inner file has a size of its own, which would go unchecked.
            throw new MalformedException("it is a BMP around another picture; save it as PNG or JPEG");
        }
    }

    @Override
    BufferedImage decode() throws IOException {
        return read("BMP", bytes.array(), reader -> reader.read(0));
    }
}
