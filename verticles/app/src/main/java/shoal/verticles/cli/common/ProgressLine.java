package shoal.verticles.cli.common;

import java.util.Locale;
import shoal.verticles.environment.Environment;

/** How far a long write has come, on one line of standard error that is written over; nothing where that is no terminal. */
public final class ProgressLine {
    private static final long STEP_BYTES = 64L << 20;

    private final Environment environment;
    private final String what;
    private final boolean shown;
    private long next = STEP_BYTES;

    public ProgressLine(Environment environment, String what) {
        this.environment = environment;
        shown = environment.isInteractive();
        this.what = what;
    }

    public void bytes(long done) {
        if (shown && done >= next) {
            next = done + STEP_BYTES;
            Terminal.control(
                    environment.err(),
                    String.format(Locale.ROOT, "\r%s: %,d MiB", ErrorLine.printable(what), done >> 20));
        }
    }

    public void end() {
        if (shown && next > STEP_BYTES) {
            Terminal.control(environment.err(), "\r" + " ".repeat(what.length() + 24) + "\r");
        }
    }
}
