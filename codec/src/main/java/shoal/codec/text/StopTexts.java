package shoal.codec.text;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Ends a text before any stop string. It holds back text that may begin one, so no part of it is ever shown. An
 * instance serves one generation on one thread.
 */
public final class StopTexts {
    private final List<String> stops;
    private String held = "";
    private @Nullable String found;

    /** @throws IllegalArgumentException if one is empty */
    public StopTexts(List<String> stops) {
        if (stops.contains("")) {
            throw new IllegalArgumentException("a stop text is empty");
        }
        this.stops = List.copyOf(stops);
    }

    /** What can be shown now that this piece has come; nothing once a stop text came. */
    public String next(String piece) {
        if (stopped()) {
            return "";
        }
        String text = held + piece;
        int end = text.length();
        for (String stop : stops) {
            int at = text.indexOf(stop);
            if (at >= 0 && at < end) {
                end = at;
                found = stop;
            }
        }
        if (stopped()) {
            held = "";
            return text.substring(0, end);
        }
        int shown = text.length();
        for (String stop : stops) {
            for (int from = Math.max(0, text.length() - stop.length() + 1); from < shown; from++) {
                if (stop.startsWith(text.substring(from))) {
                    shown = from;
                    break;
                }
            }
        }
        held = text.substring(shown);
        return text.substring(0, shown);
    }

    /** Whether a stop text came. */
    public boolean stopped() {
        return found != null;
    }

    /** The stop text that came, or null. */
    public @Nullable String found() {
        return found;
    }

    /** What was held back and turned out to be no stop text, at the end. */
    public String end() {
        String rest = stopped() ? "" : held;
        held = "";
        return rest;
    }
}
