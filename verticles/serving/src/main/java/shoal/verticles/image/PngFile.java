package shoal.verticles.image;

import java.awt.image.BufferedImage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.zip.CRC32;
import java.util.zip.DataFormatException;
import java.util.zip.Inflater;

/** A PNG. The JDK's decoder gets only the chunks that make the pixels, because it refuses a file for any odd one. */
final class PngFile extends Container {
    private static final int HEADER_END = 33;
    private static final int GREY = 0;
    private static final int INDEXED = 3;
    private static final int MAX_PROFILE_BYTES = 4 << 20;

    PngFile(byte[] file) {
        super(file, ByteOrder.BIG_ENDIAN);
        width = bytes.getInt(16);
        height = bytes.getInt(20);
        int exif = find("eXIf");
        if (exif > 0) {
            readExif(exif + 8);
        }
    }

    /** Where the first chunk of a type begins; 0 if there is none. */
    private int find(String type) {
        for (int at = 8; isChunk(at); at = next(at)) {
            if (has(at + 4, type)) {
                return at;
            }
        }
        return 0;
    }

    private boolean isChunk(int at) {
        return at + 8 < bytes.limit() && !has(at + 4, "IEND");
    }

    private int next(int at) {
        return (int) Math.min(bytes.limit(), at + 12 + Integer.toUnsignedLong(bytes.getInt(at)));
    }

    private byte[] body(int at) {
        return Arrays.copyOfRange(bytes.array(), at + 8, (int)
                Math.min(bytes.limit(), at + 8 + Integer.toUnsignedLong(bytes.getInt(at))));
    }

    @Override
    BufferedImage decode() throws IOException {
        var plain = new ByteArrayOutputStream(bytes.limit());
        plain.write(bytes.array(), 0, 8);
        byte[] header = body(8);
        byte[] palette = header[9] == INDEXED ? body(find("PLTE")) : new byte[0];
        byte[] clear = find("tRNS") > 0 ? body(find("tRNS")) : new byte[0];
        if (header[9] == GREY && header[8] < Byte.SIZE && clear.length == 2) {
            // The JDK misses the transparent level where samples have less than a byte, but not a palette's entry.
            int levels = 1 << Math.max(1, header[8]);
            int key = clear[1] & levels - 1;
            header[9] = INDEXED;
            palette = new byte[3 * levels];
            for (int i = 0; i < palette.length; i++) {
                palette[i] = (byte) (i / 3 * 255 / (levels - 1));
            }
            clear = new byte[key + 1];
            Arrays.fill(clear, 0, key, (byte) 255);
        }
        write(plain, "IHDR", header);
        if (palette.length > 0) {
            write(plain, "PLTE", palette);
        }
        if (clear.length > 0
                && (header[9] == INDEXED || header[9] < INDEXED && clear.length == (header[9] == GREY ? 2 : 6))) {
            write(plain, "tRNS", clear);
        }
        for (int at = HEADER_END; isChunk(at); at = next(at)) {
            if (has(at + 4, "IDAT")) {
                write(plain, "IDAT", body(at));
            }
        }
        write(plain, "IEND", new byte[0]);
        return read("PNG", plain.toByteArray(), reader -> reader.read(0));
    }

    private static void write(ByteArrayOutputStream out, String type, byte[] body) {
        var chunk = ByteBuffer.allocate(12 + body.length)
                .putInt(body.length)
                .put(type.getBytes(StandardCharsets.US_ASCII))
                .put(body);
        var checksum = new CRC32();
        checksum.update(chunk.array(), 4, 4 + body.length);
        out.writeBytes(chunk.putInt((int) checksum.getValue()).array());
    }

    @Override
    byte[] profile() {
        int at = find("iCCP");
        byte[] body = at == 0 ? new byte[0] : body(at);
        int start = new String(body, StandardCharsets.ISO_8859_1).indexOf(0) + 2; // After a name and the method.
        if (start < 2 || start > body.length) {
            return super.profile();
        }
        try (var inflater = new Inflater()) {
            inflater.setInput(body, start, body.length - start);
            var profile = new byte[MAX_PROFILE_BYTES];
            return Arrays.copyOf(profile, inflater.inflate(profile));
        } catch (DataFormatException damaged) {
            return super.profile(); // Browsers show the samples as they are then.
        }
    }
}
