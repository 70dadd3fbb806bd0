package shoal.codec.base;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/** Undoes what mail, web pages and the clipboard do to a link. */
public final class LinkText {
    private static final Pattern AMPERSAND = Pattern.compile("(?i)&(?:amp;|#0*38;|#x26;)++");
    private static final Pattern LINE_BREAK = Pattern.compile("[\\r\\n]\\s*+");
    private static final Pattern STRAY_PERCENT = Pattern.compile("%(?!\\p{XDigit}{2})");
    private static final String OPENING = "<\"'“";
    private static final String CLOSING = ">\"'”";

    private LinkText() {}

    /** Removes blanks, quotes or angle brackets around a link and line breaks in it (RFC 3986, appendix C), and reads {@code &amp;}. */
    public static String clean(String pasted) {
        String link = strip(pasted);
        int bracket = link.length() < 2 ? -1 : OPENING.indexOf(link.charAt(0));
        if (bracket >= 0 && link.charAt(link.length() - 1) == CLOSING.charAt(bracket)) {
            link = strip(link.substring(1, link.length() - 1));
        }
        return AMPERSAND.matcher(LINE_BREAK.matcher(link).replaceAll("")).replaceAll("&");
    }

    /** Decodes percent-encoded UTF-8. A plus sign and a stray percent sign stand for themselves. */
    public static String decode(String encoded) {
        return URLDecoder.decode(escapeStrayPercent(encoded).replace("+", "%2B"), StandardCharsets.UTF_8);
    }

    /** Percent-encodes a path segment or a parameter's value. */
    public static String encode(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }

    static String escapeStrayPercent(String text) {
        return STRAY_PERCENT.matcher(text).replaceAll("%25");
    }

    private static String strip(String text) {
        int start = 0;
        int end = text.length();
        while (start < end && isInvisible(text.charAt(start))) {
            start++;
        }
        while (start < end && isInvisible(text.charAt(end - 1))) {
            end--;
        }
        return text.substring(start, end);
    }

    private static boolean isInvisible(char c) {
        return Character.isWhitespace(c) || Character.isSpaceChar(c) || Character.getType(c) == Character.FORMAT;
    }
}
