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
    /** One that a browser has saved or a program has made. HTML that somebody wrote is code, and so text. */
    WEB_PAGE,
    /** Mail that is encoded, or a web page in the same wrapping (MHTML). */
    MAIL,
    /** Text, if anything. */
    OTHER;

    /** Readers of PDF look so far for its header. */
    private static final int HEADER_BYTES = 1024;

    private static final Pattern PICTURE_START = Pattern.compile(
            "(?s)\\x89PNG|\\xff\\xd8\\xff|GIF8[79]a|RIFF....WEBP|BM....\0\0|II\\*\0|MM\0\\*|....ftyp(hei|hev|mif1|avi)");

    /** Mail's headers, and the head of a web page, end within so many bytes. */
    private static final int HEAD_BYTES = 1 << 16;

    /** The first line of a patch looks like that of a mailbox, but has a commit's hash. */
    private static final Pattern MAIL_START = Pattern.compile("From (?!\\p{XDigit}{40})\\S+ .*\\R|[\\w-]+:");

    private static final Pattern MAIL_HEADER = Pattern.compile("(?im)^(From|MIME-Version):");
    private static final Pattern MAIL_ENCODING = Pattern.compile(
            "(?im)^Content-Transfer-Encoding:\\s*(base64|quoted)|^Content-Type:\\s*(multipart/|text/html)"
                    + "|=\\?[\\w-]{1,40}\\?[BQ]\\?|charset=\"?iso-2022");
    private static final Pattern HTML_START =
            Pattern.compile("(?is)\\s*+(?>(?:<!--.*?-->|<\\?xml.*?>)\\s*+){0,9}+<(!doctype\\s+html|html)\\b");

    /** What Chromium, Firefox and SingleFile write into a page that they save, and what a program signs its page with. */
    private static final Pattern SAVED = Pattern.compile(
            "(?i)<!-- saved from url=|Page saved with SingleFile|<meta name=\"?generator|(src|href)=\"[^\"/]{1,300}_files/");

    /** Sites serve lines with so many tags or blocks, and nobody writes them by hand. A small file costs little as source. */
    private static final int SERVED_LINE_SIGNS = 100;

    /** A site's menus and footer have so many links, and a page's source gets them from templates. */
    private static final int SERVED_LINKS = 50;

    private static final Pattern LINK = Pattern.compile("(?i)<a\\s[^<>]{0,500}href=[\"']?(https?:|/)");

    private static final int SERVED_BYTES = 20_000;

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
        if (PICTURE_START.matcher(head).lookingAt()) {
            return PICTURE;
        }
        String start = new String(
                        file,
                        0,
                        Math.min(file.length, HEAD_BYTES),
                        head.matches("(?s)(\\xff\\xfe|\\xfe\\xff).*")
                                ? StandardCharsets.UTF_16
                                : StandardCharsets.UTF_8)
                .replaceFirst("^\uFEFF", "");
        if (HTML_START.matcher(start).lookingAt()) {
            return SAVED.matcher(start).find() || isServed(file) ? WEB_PAGE : OTHER;
        }
        return !head.contains("\0")
                        && MAIL_START.matcher(start).lookingAt()
                        && MAIL_HEADER.matcher(start.split("\r?\n\r?\n", 2)[0]).find()
                        && MAIL_ENCODING.matcher(start).find()
                ? MAIL
                : OTHER;
    }

    private static boolean isServed(byte[] html) {
        if (html.length <= SERVED_BYTES) {
            return false;
        }
        if (LINK.matcher(new String(html, StandardCharsets.ISO_8859_1))
                        .results()
                        .limit(SERVED_LINKS)
                        .count()
                == SERVED_LINKS) {
            return true;
        }
        int signs = 0;
        for (int i = 0; i < html.length && signs < SERVED_LINE_SIGNS; i++) {
            signs = html[i] == '\n' ? 0 : html[i] == '<' || html[i] == '{' ? signs + 1 : signs;
        }
        return signs >= SERVED_LINE_SIGNS;
    }

    /** Whether a process of its own reads it. */
    public boolean isPacked() {
        return this == PDF || this == ZIP || this == WEB_PAGE || this == MAIL;
    }
}
