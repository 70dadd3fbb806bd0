package shoal.verticles.document;

import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/** What a file is by its bytes. Names mislead, and clients give most files no better type than {@code application/octet-stream}. */
public enum FileKind {
    PDF,
    /** Also a Word document. */
    ZIP,
    /** Older office files, newer ones with a password, and RTF. */
    OFFICE,
    /** Also one that no model is shown, such as HEIC. */
    PICTURE,
    /** Text, if anything. */
    OTHER;

    /** Readers of PDF look so far for its header. */
    private static final int HEADER_BYTES = 1024;

    private static final Pattern PICTURE_START = Pattern.compile(
            "(?s)\\x89PNG|\\xff\\xd8\\xff|GIF8[79]a|RIFF....WEBP|BM....\0\0|II\\*\0|MM\0\\*|....ftyp(hei|hev|mif1|avi)");

    public static FileKind of(byte[] file) {
        int length = Math.min(file.length, HEADER_BYTES);
        String head = new String(file, 0, length, StandardCharsets.ISO_8859_1);
        if (head.startsWith("PK\3\4")) {
            return ZIP;
        }
        // A text may speak of the header.
        if (head.stripLeading().startsWith("%PDF")
                || head.contains("%PDF-")
                        && new String(file, file.length - length, length, StandardCharsets.ISO_8859_1)
                                .matches("(?s).*startxref\\s+\\d+\\s+%%EOF.*")) {
            return PDF;
        }
        if (head.startsWith("\u00d0\u00cf\u0011\u00e0") || head.startsWith("{\\rtf")) {
            return OFFICE;
        }
        return PICTURE_START.matcher(head).lookingAt() ? PICTURE : OTHER;
    }

    /** Whether a process of its own reads it. */
    public boolean isPacked() {
        return this == PDF || this == ZIP;
    }
}
