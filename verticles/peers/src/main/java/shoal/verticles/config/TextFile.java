package shoal.verticles.config;

import java.io.BufferedInputStream;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.Reader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.codec.base.MalformedException;

/** Text that people wrote, in editors of all kinds. */
public final class TextFile {
    private static final char BYTE_ORDER_MARK = '\uFEFF';

    private TextFile() {}

    /**
     * The whole text, without a byte-order mark: UTF-8, or UTF-16, as some shells of Windows write.
     *
     * @throws MalformedException if it is neither
     * @throws IOException if it can't be read; the message names the file
     */
    public static String read(Path file) throws IOException {
        if (Files.isDirectory(file)) {
            throw new IOException(file + " is a folder, not a file.");
        }
        try {
            return decode(Files.readAllBytes(file));
        } catch (CharacterCodingException otherText) {
            throw new MalformedException(file + " is no text in UTF-8. Save it as such.", otherText);
        }
    }

    /** Decodes as {@link #read} does. */
    public static String decode(byte[] bytes) throws CharacterCodingException {
        String text = charset(bytes).newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        return !text.isEmpty() && text.charAt(0) == BYTE_ORDER_MARK ? text.substring(1) : text;
    }

    /** Decodes a stream as {@link #read} does. It waits for no more than the first line, so a program can talk through a pipe. */
    public static BufferedReader reader(InputStream stream) throws IOException {
        var in = new BufferedInputStream(stream);
        in.mark(4);
        int first = in.read();
        boolean mayBeUtf16 = first == 0 || first >= 0xFE || first > '\r' && in.read() == 0;
        in.reset();
        Charset charset = mayBeUtf16 ? charset(in.readNBytes(4)) : StandardCharsets.UTF_8;
        in.reset();
        if (first < 0) { // A terminal reports its end only once.
            return new BufferedReader(Reader.nullReader());
        }
        var reader = new BufferedReader(new InputStreamReader(in, charset.newDecoder()));
        reader.mark(1);
        if (reader.read() != BYTE_ORDER_MARK) {
            reader.reset();
        }
        return reader;
    }

    private static Charset charset(byte[] bytes) {
        // UTF-16 without a mark shows in the zero bytes of its first two Latin characters.
        if (bytes.length >= 4
                && bytes.length % 2 == 0
                && (bytes[0] == 0) != (bytes[1] == 0)
                && bytes[bytes[0] == 0 ? 2 : 3] == 0) {
            return bytes[0] == 0 ? StandardCharsets.UTF_16BE : StandardCharsets.UTF_16LE;
        }
        int mark = bytes.length < 2 ? 0 : Byte.toUnsignedInt(bytes[0]) << 8 | Byte.toUnsignedInt(bytes[1]);
        return switch (mark) {
            case 0xFEFF -> StandardCharsets.UTF_16BE;
            case 0xFFFE -> StandardCharsets.UTF_16LE;
            default -> StandardCharsets.UTF_8;
        };
    }
}
