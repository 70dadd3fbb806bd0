package shoal.verticles.environment;

import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** How one command's log reads. Any thread may use it. */
public final class LogSettings {
    private volatile @Nullable String askedLevel;
    private volatile UnaryOperator<String> spelling = UnaryOperator.identity();
    private volatile boolean isSilent;

    /** The level of {@code --log-level}, which wins over a command's own choice; null without that option. */
    public @Nullable String askedLevel() {
        return askedLevel;
    }

    public void askFor(String level) {
        askedLevel = level;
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
