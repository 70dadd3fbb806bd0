package shoal.verticles.cli.common;

import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/**
 * Shows a transfer's progress: as one JSON line a second on standard output, or on a terminal as a bar of 80 columns on
 * standard error. It is safe for several threads.
 */
public final class TransferProgress {
    /** A line of this length does not wrap on a terminal of 80 columns. */
    static final int COLUMNS = 79;

    private static final int NAME_COLUMNS = 24;
    private static final int CELLS = 16;
    private static final int MAX_DAYS = 999;
    /** This turns wrapping off (DECAWM of the VT100), because wrapped lines cannot be redrawn. */
    private static final String CUT = "\u001b[?7l";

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
    private boolean ended;

    private record Sample(long nanos, long done) {}

    public TransferProgress(Environment environment, boolean json) {
        this.environment = environment;
        drawing = environment.isInteractive();
        cuts = environment.variables().get(Variable.TERM.name()) != null;
        this.json = json;
        if (drawing && !json) {
            environment
                    .lifetime()
                    .atExit("progress", this::end); // After Ctrl-C, the shell's prompt must start on a new line.
        }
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

    /**
     * @param size -1 while it is unknown
     * @param bytes by source, for JSON; may be empty
     */
    public synchronized void tell(String file, long done, long size, Map<String, Long> bytes) {
        if (ended) {
            return;
        }
        long now = System.nanoTime();
        if (!file.equals(name)) {
            endLine();
            name = file;
            samples.clear();
            toldNanos = Long.MIN_VALUE;
        }
        boolean unfinished = size < 0 || done < size;
        again = unfinished ? () -> tell(file, done, size, bytes) : null;
        if (again != null && !heartbeats) {
            heartbeats = true;
            Thread.ofPlatform().daemon().name("progress").start(this::heartbeat);
        }
        boolean early = toldNanos != Long.MIN_VALUE && now - toldNanos < (json ? JSON_NANOS : BAR_NANOS);
        if (early && unfinished) {
            return;
        }
        toldNanos = now;
        double rate = rate(now, done);
        Long left = rate < 1 || size < 0 ? null : Long.valueOf(Math.round((size - done) / rate));
        if (json) {
            var line = new LinkedHashMap<String, Object>();
            line.put("name", file);
            line.put("verified", done);
            line.put("size", size < 0 ? null : size);
            line.put("bytes_per_second", Math.round(rate));
            line.put("seconds_left", left);
            if (!bytes.isEmpty()) {
                line.put("bytes", bytes);
            }
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else if (drawing) {
            String bar = bar(ErrorLine.printable(file), done, size, rate, left);
            Terminal.control(environment.err(), cuts ? "\r" + CUT + bar + WRAP : "\r" + bar);
            drawn = true;
        }
    }

    /** Redraws periodically, so that a stalled transfer looks stalled. */
    private synchronized void heartbeat() {
        try {
            while (true) {
                TimeUnit.NANOSECONDS.timedWait(this, JSON_NANOS);
                if (again == null) {
                    heartbeats = false;
                    return;
                }
                again.run();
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

    /** One line of {@link #COLUMNS}: name, share, rate, time left where that is known, and last the bar, which a narrow terminal cuts. */
    static String bar(String file, long done, long size, double rate, @Nullable Long left) {
        if (size < 0) {
            return fitted(
                    String.format(Locale.ROOT, "%s %,.1f MB %,8.1f MB/s", shortened(file), done / 1e6, rate / 1e6));
        }
        int cells = size == 0 ? CELLS : (int) (CELLS * (double) done / size);
        String line = String.format(
                Locale.ROOT,
                "%s %3d %% %s %-13s [%s%s]",
                shortened(file),
                size == 0 ? 100 : (int) (100.0 * done / size),
                String.format(
                        Locale.ROOT, rate < 1e11 ? "%,8.1f MB/s" : "%,.0f GB/s", rate / (rate < 1e11 ? 1e6 : 1e9)),
                left == null ? "" : time(left),
                "#".repeat(cells),
                "-".repeat(CELLS - cells));
        return fitted(line);
    }

    private static String fitted(String line) {
        return line.length() > COLUMNS ? line.substring(0, COLUMNS) : line + " ".repeat(COLUMNS - line.length());
    }

    /** The ends of long names tell them apart: {@code qwen3-235b-…f-00005.gguf}. */
    private static String shortened(String file) {
        int tail = NAME_COLUMNS / 2;
        return file.length() <= NAME_COLUMNS
                ? file
                : file.substring(0, NAME_COLUMNS - tail - 1) + "…" + file.substring(file.length() - tail);
    }

    private static String time(long seconds) {
        if (seconds >= 100 * 3600) {
            return seconds / 86_400 > MAX_DAYS ? "" : seconds / 86_400 + " days left";
        }
        return seconds < 3600
                ? String.format(Locale.ROOT, "%d:%02d left", seconds / 60, seconds % 60)
                : String.format(Locale.ROOT, "%d:%02d:%02d left", seconds / 3600, seconds / 60 % 60, seconds % 60);
    }

    /** Stops drawing. */
    private synchronized void end() {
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
}
