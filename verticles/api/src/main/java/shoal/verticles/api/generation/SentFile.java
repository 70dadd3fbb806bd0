package shoal.verticles.api.generation;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import org.jspecify.annotations.Nullable;

/** Judges a file by its bytes, since clients give most files no better type than {@code application/octet-stream}. */
final class SentFile {
    /** Readers of PDF look so far for its header. */
    private static final int HEADER_BYTES = 1024;

    private SentFile() {}

    /** @param file base64 in either alphabet, or a data URL; anything else has no bytes */
    private static byte[] bytes(String file) {
        String base64 = file.startsWith("data:") ? file.substring(file.indexOf(',') + 1) : file;
        try {
            return Base64.getDecoder()
                    .decode(base64.replaceAll("\\s+", "").replace('-', '+').replace('_', '/'));
        } catch (IllegalArgumentException other) {
            return new byte[0];
        }
    }

    /** Null for any other file. */
    static byte @Nullable [] pdf(String file) {
        byte[] bytes = bytes(file);
        int header = new String(bytes, 0, Math.min(bytes.length, HEADER_BYTES), StandardCharsets.ISO_8859_1)
                .indexOf("%PDF-");
        // A text may speak of the header.
        return header == 0 || header > 0 && text(file) == null ? bytes : null;
    }

    /** Null for any other file. */
    static @Nullable String text(String file) {
        byte[] bytes = bytes(file);
        int start = bytes.length < 2 ? 0 : ByteBuffer.wrap(bytes).getChar();
        try {
            String text = (start == 0xFEFF || start == 0xFFFE ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8)
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes))
                    .toString()
                    .replaceFirst("^\\uFEFF", "");
            return bytes.length == 0 && !file.isEmpty() && !file.endsWith(",")
                            || text.stripLeading().startsWith("%PDF")
                            || text.indexOf(0) >= 0
                            || file.startsWith("data:application/pdf")
                    ? null
                    : text;
        } catch (CharacterCodingException binary) {
            return null;
        }
    }
}
