package shoal.verticles.document;

import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The text of a mail's calendar part (RFC 5545). It leaves out what only programs need, and passes on whatever it does not know. */
final class Invitation {
    private static final Pattern FOLD = Pattern.compile("\\R[ \\t]");
    private static final Pattern LINE = Pattern.compile("([\\w-]++)((?:\"[^\"]*+\"|[^\":]++){0,50}):(.*)");
    private static final Pattern PARAMETER = Pattern.compile("(?i);(?:CN|TZID|PARTSTAT)=(\"[^\"]*\"|[^;]*)");
    private static final Pattern TIME = Pattern.compile("(\\d{4})(\\d\\d)(\\d\\d)(?:T(\\d\\d)(\\d\\d)\\d\\d(Z?))?");
    private static final Pattern FOR_PROGRAMS = Pattern.compile(
            "BEGIN|END|VERSION|PRODID|CALSCALE|UID|DTSTAMP|CREATED|LAST-MODIFIED|SEQUENCE|CLASS|TRANSP|PRIORITY|X-.*");

    /** The rules of a time zone, whose name stands beside each time, and the reminders. */
    private static final Set<String> SKIPPED_BLOCKS = Set.of("VTIMEZONE", "VALARM");

    private static final Map<String, String> LABELS =
            Map.of("DTSTART", "Start", "DTEND", "End", "SUMMARY", "Title", "RRULE", "Repeats", "EXDATE", "Except on");

    private Invitation() {}

    static String text(String calendar) {
        var text = new StringBuilder("[Calendar invitation]");
        String skipped = "";
        for (String line : FOLD.matcher(calendar).replaceAll("").lines().toList()) {
            Matcher property = LINE.matcher(line);
            if (!property.matches()) {
                text.append(line.isBlank() ? "" : "\n" + line);
                continue;
            }
            String name = property.group(1).toUpperCase(Locale.ROOT);
            String value = property.group(3).strip();
            if (!skipped.isEmpty()) {
                skipped = name.equals("END") && value.equals(skipped) ? "" : skipped;
            } else if (name.equals("BEGIN") && SKIPPED_BLOCKS.contains(value)) {
                skipped = value;
            } else if (!value.isEmpty() && !FOR_PROGRAMS.matcher(name).matches()) {
                text.append("\n"
                        + LABELS.getOrDefault(
                                name, name.charAt(0) + name.substring(1).toLowerCase(Locale.ROOT)) + ": "
                        + shown(value));
                PARAMETER
                        .matcher(property.group(2))
                        .results()
                        .forEach(found -> text.append(" (" + found.group(1).replace("\"", "") + ")"));
            }
        }
        return text.toString();
    }

    private static String shown(String value) {
        Matcher time = TIME.matcher(value);
        if (time.matches()) {
            return time.replaceFirst(
                    time.group(4) == null
                            ? "$1-$2-$3"
                            : "$1-$2-$3 $4:$5" + (time.group(6).isEmpty() ? "" : " UTC"));
        }
        return Pattern.compile("\\\\([\\\\;,nN])")
                .matcher(value.replaceFirst("(?i)^mailto:", ""))
                .replaceAll(escape -> escape.group(1).equalsIgnoreCase("n") ? "\n" : "$1")
                .strip();
    }
}
