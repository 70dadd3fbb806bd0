package shoal.verticles.driver;

import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.Throttle;

/**
 * Bounds the log lines that peers and trackers can cause at will. After a burst it writes one line a minute, and the others only at
 * DEBUG. For one thread.
 */
public final class RateLimitedLog {
    private static final int BURST = 20;

    private final Logger log;
    private final Throttle<Level> lines = new Throttle<>(1 / 60.0, BURST);
    private int leftOut;

    public RateLimitedLog(Class<?> source) {
        log = LoggerFactory.getLogger(source);
    }

    public void warn(String format, Object... arguments) {
        write(Level.WARN, format, arguments);
    }

    public void info(String format, Object... arguments) {
        write(Level.INFO, format, arguments);
    }

    /** Does the work for each. One that throws is reported, and does not cost the others their turn. */
    public <T> void forEach(Collection<? extends T> all, Consumer<T> work) {
        for (T each : List.<T>copyOf(all)) {
            try {
                work.accept(each);
            } catch (RuntimeException fault) {
                fault(each, fault);
            }
        }
    }

    /** Reports a mistake of ours, with its stack trace. */
    public void fault(Object subject, RuntimeException fault) {
        write(Level.ERROR, "a fault in Shoal has hit {}; please report it", subject, fault);
    }

    private void write(Level level, String format, Object... arguments) {
        if (!lines.allows(level, System.nanoTime())) {
            leftOut++;
            log.debug(format, arguments);
            return;
        }
        log.atLevel(level)
                .log(
                        leftOut == 0 ? format : format + " (" + leftOut + " more lines were logged only at DEBUG)",
                        arguments);
        leftOut = 0;
    }
}
