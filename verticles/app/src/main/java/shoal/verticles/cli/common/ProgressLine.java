package shoal.verticles.cli.common;

import java.util.Locale;

/** How far a long write has come, on one line of standard error that is written over; nothing where that is no terminal. */
public final class ProgressLine {
    private static final long STEP_BYTES = 64L << 20;

    private final String what;
    private final boolean shown = System.console() != null && System.console().isTerminal();
    private long next = STEP_BYTES;

    public ProgressLine(String what) {
        this.what = what;
    }

    public void bytes(long done) {
        if (shown && done >= next) {
            next = done + STEP_BYTES;
            Terminal.control(
                    System.err, String.format(Locale.ROOT, "\r%s: %,d MiB", ErrorLine.printable(what), done >> 20));
        }
    }

    public void end() {
        if (shown && next > STEP_BYTES) {
            Terminal.control(System.err, "\r" + " ".repeat(what.length() + 24) + "\r");
        }
    }
}
