package shoal.verticles.environment;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** How one command's log reads. Any thread may use it. */
public final class LogSettings {
    /** The logger of the line for each request. A log file has it by default, and a terminal does not. */
    public static final String REQUESTS = "shoal.requests";

    private volatile @Nullable String askedLevel;
    private volatile UnaryOperator<String> spelling = UnaryOperator.identity();
    private volatile boolean isSilent;
    private final Map<String, String> levels = new ConcurrentHashMap<>();

    /** The level of {@code --log-level}, which wins over a command's own choice; null without that option. */
    public @Nullable String askedLevel() {
        return askedLevel;
    }

    public void askFor(String level) {
        askedLevel = level;
    }

    /** @param logger the name of a class or of a package; empty for all */
    public void setLevel(String logger, String level) {
        levels.put(logger, level);
    }

    /** The level of the logger, or of the nearest package around it; null if the command has set none. */
    public @Nullable String levelOf(String logger) {
        String nearest = "";
        for (String each : levels.keySet()) {
            if (each.length() > nearest.length() && logger.startsWith(each)) {
                nearest = each;
            }
        }
        return levels.get(nearest);
    }

    /** From now on each message passes here, as for the names of a swarm's machines. */
    public void spellBy(UnaryOperator<String> given) {
        spelling = given;
    }

    public String spell(String message) {
        return spelling.apply(message);
    }

    /** Ends the log, before verticles report each other's end as a loss. */
    public void silence() {
        isSilent = true;
    }

    public boolean isSilent() {
        return isSilent;
    }
}
