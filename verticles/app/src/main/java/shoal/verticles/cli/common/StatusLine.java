package shoal.verticles.cli.common;

import shoal.verticles.environment.Environment;

/** Prints lines that fit the terminal. Below them it shows what is awaited, and for how many seconds. Any thread may call it. */
public final class StatusLine {
    private static final String CLEAR = "\r\u001b[K";

    private final Environment environment;
    private final TerminalSize size;
    private final long sinceNanos = System.nanoTime();
    private String awaited = "";
    private boolean ticks;

    public StatusLine(Environment environment) {
        this.environment = environment;
        size = TerminalSize.now(environment);
    }

    /** @param what is cut to one line, and made printable; empty to show nothing any more */
    public synchronized void show(String what) {
        if (!TerminalSize.isTerminal(environment)) {
            return;
        }
        awaited = ErrorLine.printable(what);
        draw();
        if (!ticks && !awaited.isEmpty()) {
            ticks = true;
            Thread.ofPlatform().daemon().name("status line").start(this::tick);
        }
    }

    public synchronized void println(String text) {
        if (!awaited.isEmpty()) {
            Terminal.control(environment.out(), CLEAR);
        }
        environment.println(size.wrap(text));
        if (!awaited.isEmpty()) {
            draw();
        }
    }

    private synchronized void tick() {
        try {
            while (!awaited.isEmpty()) {
                draw();
                wait(500);
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
        ticks = false;
    }

    /** The cursor stays at the line's beginning, so that a warning of the log takes its place. */
    private void draw() {
        String seconds = "  " + (System.nanoTime() - sinceNanos) / 1_000_000_000 + " s";
        int room = Math.max(1, size.columns() - seconds.length() - 2);
        String line = awaited.isEmpty()
                ? ""
                : (awaited.length() > room ? awaited.substring(0, room) + "…" : awaited) + seconds;
        Terminal.control(environment.out(), CLEAR + line + "\r");
    }
}
