package shoal.verticles.cli.common;

import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.progress.Progress;
import tools.jackson.databind.json.JsonMapper;

/**
 * All that a command shows while its user waits. A {@link Progress} is a bar on standard error, or one line of JSON a second on standard output.
 * A wait is a line with its seconds, which goes again. Bars and waits need a terminal. Any thread may call it.
 */
public final class ProgressDisplay implements AutoCloseable {
    /** This turns wrapping off (DECAWM of the VT100), because wrapped lines cannot be redrawn. */
    private static final String CUT = "\u001b[?7l";

    private static final String CLEAR = "\r\u001b[K";
    private static final String WRAP = "\u001b[?7h";
    private static final long JSON_NANOS = 1_000_000_000L;
    private static final long BAR_NANOS = 100_000_000L;
    private static final long RATE_NANOS = 5_000_000_000L;

    private final Environment environment;
    private final boolean json;
    private final boolean drawing;
    private final boolean cuts;
    private final long startNanos = System.nanoTime();
    private final ArrayDeque<Sample> samples = new ArrayDeque<>();
    private long toldNanos = Long.MIN_VALUE;
    private @Nullable String name;
    /** Redraws the last report; it is null after the last one. */
    private @Nullable Runnable again;

    private boolean heartbeats;
    private boolean drawn;
    private final Lifetime.Hook atExit;
    private String awaited = "";
    private @Nullable TerminalSize size;
    private boolean ended;

    private record Sample(long nanos, long done) {}

    public ProgressDisplay(Environment environment) {
        this(environment, false);
    }

    public ProgressDisplay(Environment environment, boolean json) {
        this.environment = environment;
        drawing = environment.isInteractive();
        cuts = environment.variables().get(Variable.TERM.name()) != null;
        this.json = json;
        // After Ctrl-C, the shell's prompt must start on a new line.
        atExit = drawing && !json ? environment.lifetime().atExit("progress", this::end) : () -> true;
    }

    public double seconds() {
        return (System.nanoTime() - startNanos) / 1e9;
    }

    /** Whether any transfer has been told of. */
    public synchronized boolean hasBegun() {
        return !samples.isEmpty();
    }

    /** Shows a status on a terminal while no data arrives. */
    public synchronized void tellIfIdle(String line) {
        if (toldNanos == Long.MIN_VALUE) {
            remark(line);
        }
    }

    /** Prints a line, on a terminal only. */
    public synchronized void remark(String line) {
        if (drawing && !json && !ended) {
            environment.note(line);
        }
    }

    public void tell(Progress progress) {
        tell(progress, Map.of());
    }

    /** @param bytes by source, for JSON; may be empty */
    public synchronized void tell(Progress progress, Map<String, Long> bytes) {
        if (ended) {
            return;
        }
        String file = progress.what();
        long done = progress.done();
        long total = progress.total();
        long now = System.nanoTime();
        if (!file.equals(name)) {
            endLine();
            name = file;
            samples.clear();
            toldNanos = Long.MIN_VALUE;
        }
        boolean unfinished = !progress.isDone();
        again = unfinished ? () -> tell(progress, bytes) : null;
        keepTicking();
        boolean early = toldNanos != Long.MIN_VALUE && now - toldNanos < (json ? JSON_NANOS : BAR_NANOS);
        if (early && unfinished) {
            return;
        }
        toldNanos = now;
        double rate = rate(now, done);
        Long left = rate < 1 || total < 0 ? null : Long.valueOf(Math.round((total - done) / rate));
        if (json) {
            var line = new LinkedHashMap<String, Object>();
            line.put("name", file);
            line.put("verified", done);
            line.put("size", total < 0 ? null : total);
            line.put("bytes_per_second", Math.round(rate));
            line.put("seconds_left", left);
            if (!bytes.isEmpty()) {
                line.put("bytes", bytes);
            }
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else if (drawing) {
            drawBar(BarText.of(ErrorLine.printable(file), done, total, rate, left));
        }
    }

    private void drawBar(String bar) {
        Terminal.control(environment.err(), cuts ? "\r" + CUT + bar + WRAP : "\r" + bar);
        drawn = true;
    }

    /** Shows what is awaited. @param what is cut to one line, and made printable; empty to show nothing any more */
    public synchronized void show(String what) {
        String printable = ErrorLine.printable(what);
        if (!ended && TerminalSize.isTerminal(environment) && !printable.equals(awaited)) {
            awaited = printable;
            drawWait();
            keepTicking();
        }
    }

    /** Prints lines that fit the terminal, above what is awaited. */
    public synchronized void println(String text) {
        if (!awaited.isEmpty()) {
            Terminal.control(environment.out(), CLEAR);
        }
        environment.println(size().wrap(text));
        if (!awaited.isEmpty()) {
            drawWait();
        }
    }

    /** The cursor stays at the line's beginning, so that a warning of the log takes its place. */
    private void drawWait() {
        String seconds = "  " + (System.nanoTime() - startNanos) / 1_000_000_000 + " s";
        int room = Math.max(1, size().columns() - seconds.length() - 2);
        String line = awaited.isEmpty()
                ? ""
                : (awaited.length() > room ? awaited.substring(0, room) + "…" : awaited) + seconds;
        Terminal.control(environment.out(), CLEAR + line + "\r");
    }

    /** Measuring starts a process, which a bar does not need. */
    private TerminalSize size() {
        if (size == null) {
            size = TerminalSize.now(environment);
        }
        return size;
    }

    private void keepTicking() {
        if (!heartbeats && (again != null || !awaited.isEmpty())) {
            heartbeats = true;
            Thread.ofPlatform().daemon().name("progress").start(this::heartbeat);
        }
    }

    /** Redraws periodically, so that a stalled transfer looks stalled. */
    private synchronized void heartbeat() {
        try {
            while (true) {
                TimeUnit.NANOSECONDS.timedWait(this, JSON_NANOS);
                if (again == null && awaited.isEmpty()) {
                    heartbeats = false;
                    return;
                }
                if (again != null) {
                    again.run();
                } else {
                    drawWait();
                }
            }
        } catch (InterruptedException ending) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the recent rate in bytes per second, so that a stalled transfer promises no early end. */
    private double rate(long now, long done) {
        samples.add(new Sample(now, done));
        while (samples.size() > 2 && now - samples.getFirst().nanos > RATE_NANOS) {
            samples.remove();
        }
        Sample first = samples.getFirst();
        return Math.max(0, done - first.done) / Math.max((now - first.nanos) / 1e9, 1e-3);
    }

    /** Stops drawing. */
    private synchronized void end() {
        show("");
        ended = true;
        endLine();
    }

    /** Ends this file's line, so that the next output starts on a new one. */
    public synchronized void endLine() {
        name = null;
        again = null;
        if (drawn) {
            environment.err().println();
            drawn = false;
        }
    }

    @Override
    public void close() {
        end();
        atExit.cancel();
    }
}
