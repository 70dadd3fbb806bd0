package shoal.verticles.document;

import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Takes pictures and other files in base64 out of a text, such as a notebook's plots. A model cannot read them, and they fill its context. */
final class EmbeddedFiles {
    /** A data URL, or the first bytes of PNG, JPEG, GIF, WebP, PDF or ZIP. Long runs of letters alone may be a gene or a number. */
    private static final Pattern START =
            Pattern.compile("data:([\\w.+-]{1,40}/[\\w.+-]{1,80})(?:;[\\w-]{1,20}=[\\w-]{1,40})?;base64,"
                    + "|(?<![A-Za-z0-9+/])(?=(iVBORw0KGgo|/9j/|R0lGOD|UklGR)|JVBERi|UEsDB)");

    /** Letters, perhaps after a break in a line of text or in a string of JSON. A short word on the next line is no part of them. */
    private static final Pattern MORE = Pattern.compile(
            "[A-Za-z0-9+/=]++|\\\\/|(?:\\\\r)?\\\\n(?=[A-Za-z0-9+/])|\\r?\\n[ \\t]{0,16}(?=[A-Za-z0-9+/]{40}|[A-Za-z0-9+/]{2,40}=)");

    /** A shorter one is an example, of which the text may speak. */
    private static final int MIN_CHARS = 400;

    private EmbeddedFiles() {}

    static String removed(String text, Omissions omissions) {
        var rest = new StringBuilder();
        Matcher start = START.matcher(text);
        Matcher more = MORE.matcher(text);
        int copied = 0;
        for (int from = 0; from < text.length() && start.find(from); ) {
            int end = start.end();
            while (more.region(end, text.length()).lookingAt()) {
                end = more.end();
            }
            if (end - start.end() >= MIN_CHARS) {
                String type = Objects.toString(start.group(1), "");
                rest.append(text, copied, start.start())
                        .append(
                                type.startsWith("image/") || start.group(2) != null
                                        ? omissions.picture("")
                                        : omissions.add(UnreadContent.ATTACHMENT, type));
                copied = end;
            }
            from = Math.max(end, start.start() + 1);
        }
        return copied == 0 ? text : rest.append(text, copied, text.length()).toString();
    }
}
