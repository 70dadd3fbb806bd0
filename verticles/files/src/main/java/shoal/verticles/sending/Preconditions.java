package shoal.verticles.sending;

import io.vertx.core.MultiMap;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/** If-Match and If-None-Match on GET and HEAD (RFC 9110, section 13.2.2). The server sends no dates, so it ignores conditions on them. */
final class Preconditions {
    private static final Pattern TAG = Pattern.compile("(?:W/)?\"[^\"]*\"");

    private Preconditions() {}

    /**
     * @param tag the strong entity tag of what is asked for, with its quotes
     * @return 412, 304, or 200 if the request is to be carried out
     */
    static int status(MultiMap headers, String tag) {
        if (headers.contains("If-Match") && !lists(headers.getAll("If-Match"), Set.of(tag))) {
            return 412;
        }
        return lists(headers.getAll("If-None-Match"), Set.of(tag, "W/" + tag)) ? 304 : 200;
    }

    private static boolean lists(List<String> lines, Set<String> tags) {
        String field = String.join(",", lines).strip();
        return field.equals("*") || TAG.matcher(field).results().anyMatch(found -> tags.contains(found.group()));
    }
}
