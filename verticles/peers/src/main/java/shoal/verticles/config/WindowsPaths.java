package shoal.verticles.config;

import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Escapes the backslashes of paths that were pasted into JSON as Windows shows them. A parser can't do that: {@code "C:\new\table"}
 * is valid JSON with a line feed and a tab, and {@code "C:\models\"} does not end.
 */
final class WindowsPaths {
    private static final Pattern STRING = Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"(\\s*+:)?");
    private static final Pattern VALUE_UP_TO_FIRST_QUOTE =
            Pattern.compile("\"([^\"\\n]*+)\"(?=\\s*+(?:,\\s*+\"|[}\\]]))");

    /** The escapes that a JSON writer uses in a path. Any other backslash shows that none was meant as an escape. */
    private static final Pattern ESCAPED = Pattern.compile("(?:[^\\\\]++|\\\\[\\\\/]|\\\\u\\p{XDigit}{4})*+");

    private WindowsPaths() {}

    /** @param pathKeys the keys whose values are paths or lists of paths; all other strings stay as they are */
    static String escape(String json, Set<String> pathKeys) {
        var escaped = new StringBuilder();
        Matcher string = STRING.matcher(json);
        Matcher path = VALUE_UP_TO_FIRST_QUOTE.matcher(json);
        String key = "";
        int done = 0;
        for (int quote = json.indexOf('"'); quote >= 0; quote = json.indexOf('"', done)) {
            if (pathKeys.contains(key)
                    && path.region(quote, json.length()).lookingAt()
                    && !ESCAPED.matcher(path.group(1)).matches()) {
                escaped.append(json, done, quote).append(path.group().replace("\\", "\\\\"));
                done = path.end();
            } else if (string.region(quote, json.length()).lookingAt()) {
                key = string.group(2) == null ? key : string.group(1);
                escaped.append(json, done, string.end());
                done = string.end();
            } else {
                break; // The parser reports the string that does not end.
            }
        }
        return escaped.append(json, done, json.length()).toString();
    }
}
