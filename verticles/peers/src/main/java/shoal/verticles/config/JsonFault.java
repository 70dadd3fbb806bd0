package shoal.verticles.config;

import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;

/** What is wrong with a text that should be JSON, in one line for its author. */
public final class JsonFault {
    /** Jackson's own note on where something began, which speaks of its settings. */
    private static final Pattern SOURCE = Pattern.compile(" \\([^(]*\\[Source: .*?]\\)");

    private JsonFault() {}

    /** Such as "is no JSON at line 3, column 7: …"; goes behind the text's name. */
    public static String of(JacksonException fault) {
        var at = fault.getLocation();
        return "is no JSON"
                + (at == null || at.getLineNr() < 1
                        ? ""
                        : " at line " + at.getLineNr() + ", column " + at.getColumnNr())
                + ": " + SOURCE.matcher(fault.getOriginalMessage()).replaceAll("")
                + (fault.getOriginalMessage().contains("character escape") ? ". In JSON, write a backslash twice" : "");
    }
}
