package shoal.core.tracker;

import java.util.Locale;
import shoal.codec.base.MalformedException;

/** Why a peer announces. The order is that of the numbers in BEP 15. */
public enum AnnounceEvent {
    NONE,
    COMPLETED,
    STARTED,
    STOPPED;

    /** Partial seeds say "paused" (BEP 21), and WebTorrent says "update". @throws MalformedException for an unknown word */
    public static AnnounceEvent parse(String word) {
        return switch (word) {
            case "", "empty", "update", "paused" -> NONE;
            case "completed" -> COMPLETED;
            case "started" -> STARTED;
            case "stopped" -> STOPPED;
            default ->
                throw new MalformedException("event is '" + word + "', allowed are started, completed and stopped");
        };
    }

    public String word() {
        return this == NONE ? "" : name().toLowerCase(Locale.ROOT);
    }
}
