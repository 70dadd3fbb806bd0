package shoal.verticles.web;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rest of a download by several connections, where a server or a long path gives each only a part of the line. The ranges wait in
 * memory and are appended in order, so the partial file stays a beginning that any version can resume. Only the download's thread calls it.
 */
final class ParallelRanges {
    /** As many as Ollama uses. */
    private static final int MOST_CONNECTIONS = 16;

    /** One connection is measured for so long. Its slow start is over by then. */
    private static final long PERIOD_NANOS = 1_000_000_000L;

    /** A rest that one connection brings within so many seconds is not worth new handshakes. */
    private static final int LEAST_SECONDS_LEFT = 3;

    /** With less gain, one connection costs the server and the household less. */
    private static final double LEAST_GAIN = 1.25;

    /** A range of the trial is what one connection brings in this time. On a full line, all of them then take four seconds. */
    private static final double TRIAL_SECONDS = 0.25;

    private static final int LEAST_RANGE_BYTES = 64 << 10;

    /** A range of each connection, and half as many that wait for an earlier one, take a quarter of the heap at most. */
    private static final int MOST_RANGE_BYTES =
            Math.clamp(Runtime.getRuntime().maxMemory() / (6 * MOST_CONNECTIONS), LEAST_RANGE_BYTES, 4 << 20);

    /** A server that takes one connection at a time keeps the probe waiting, and the first connection waits meanwhile. */
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);

    private static final int ATTEMPTS_PER_RANGE = 3;
    private static final long TELL_MILLIS = 200;

    private final HttpRangeReader remote;
    private final Duration timeout;
    private final LongSupplier clock;
    private int connections = MOST_CONNECTIONS;
    private long periodNanos;
    private long periodOffset;

    /** Of one connection, in bytes a second. */
    private double rate;

    /** Another trial is due if one connection falls below this rate. */
    private double trialRate = Double.MAX_VALUE;

    /** Takes the file's next bytes. It is also called without any while they are late, so that the download can be cancelled. */
    interface Sink {
        void take(byte[] bytes) throws IOException;
    }

    /** The file's version, and its size. */
    private record Version(String validator, long size) {}

    ParallelRanges(HttpRangeReader remote, Duration timeout, LongSupplier clock) {
        this.remote = remote;
        this.timeout = timeout;
        this.clock = clock;
    }

    /** One connection begins to bring the file from this offset. */
    void measureFrom(long offset) {
        periodNanos = clock.getAsLong();
        periodOffset = offset;
    }

    /** Whether more connections should be tried, now that the one has come so far. */
    boolean areDue(long offset, long size) {
        long nanos = clock.getAsLong() - periodNanos;
        if (nanos < PERIOD_NANOS) {
            return false;
        }
        rate = (offset - periodOffset) * 1e9 / nanos;
        measureFrom(offset);
        return connections > 1 && rate < trialRate && size - offset > LEAST_SECONDS_LEFT * rate;
    }

    /** Asks for one byte while the first connection is still open, since a server without ranges could not continue that. */
    boolean areOffered(ResumableDownload.Resume from, long size) throws InterruptedIOException {
        trialRate = rate / 2;
        try {
            read(new Version(from.validator(), size), from.offset(), 1, PROBE_TIMEOUT);
            return true;
        } catch (IOException refused) {
            if (Thread.currentThread().isInterrupted()) {
                throw new InterruptedIOException("interrupted");
            }
            return false;
        }
    }

    /** No further trial is due. */
    void giveUp() {
        connections = 1;
    }

    /** The network was gone, so earlier failures say nothing of the server. */
    void forgetFailures() {
        connections = MOST_CONNECTIONS;
        trialRate = Double.MAX_VALUE;
    }

    /**
     * Reads until the file ends, more connections prove no faster, or a range fails. One connection then goes on, and judges the failure.
     *
     * @throws HttpStatusException if the server asks for a pause
     */
    void copy(ResumableDownload.Resume from, long size, Sink sink) throws IOException {
        var version = new Version(from.validator(), size);
        var running = new Semaphore(connections, true);
        var ahead = new ArrayDeque<FutureTask<byte[]>>();
        long begunNanos = clock.getAsLong();
        long asked = from.offset();
        long taken = 0;
        long end = size;
        try {
            for (int ranges = 0; asked < end || !ahead.isEmpty(); ranges++) {
                double together = taken * 1e9 / Math.max(1, clock.getAsLong() - begunNanos);
                if (ranges == connections && together < LEAST_GAIN * rate) {
                    end = asked;
                }
                // After the trial a range lasts a second, so that its request's round trip costs little.
                double wanted = ranges < connections ? rate * TRIAL_SECONDS : Math.max(rate, together / connections);
                int most = Math.clamp((long) wanted, LEAST_RANGE_BYTES, MOST_RANGE_BYTES);
                while (asked < end && ahead.size() < connections * 3 / 2) {
                    int count = (int) Math.min(most, end - asked);
                    ahead.add(start(version, asked, count, running));
                    asked += count;
                }
                if (ahead.isEmpty() || !(await(ahead.getFirst(), sink) instanceof byte[] bytes)) {
                    return;
                }
                ahead.remove();
                taken += bytes.length;
                sink.take(bytes);
            }
        } finally {
            ahead.forEach(range -> range.cancel(true));
        }
    }

    /** On a virtual thread, where an interrupt closes the socket. */
    private FutureTask<byte[]> start(Version version, long offset, int count, Semaphore running) {
        var range = new FutureTask<>(() -> {
            running.acquire();
            try {
                return readPatiently(version, offset, count);
            } finally {
                running.release();
            }
        });
        Thread.ofVirtual().name("download-range").start(range);
        return range;
    }

    /** Null if the range has failed. */
    private byte @Nullable [] await(FutureTask<byte[]> range, Sink sink) throws IOException {
        while (true) {
            try {
                return range.get(TELL_MILLIS, TimeUnit.MILLISECONDS);
            } catch (TimeoutException late) {
                sink.take(new byte[0]);
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("interrupted");
            } catch (ExecutionException failed) {
                // Servers that limit a client's connections refuse the others, or close them.
                connections /= 2;
                trialRate = Double.MAX_VALUE;
                if (failed.getCause() instanceof HttpStatusException refusal && refusal.isTransient()) {
                    throw refusal;
                }
                return null;
            }
        }
    }

    private byte[] readPatiently(Version version, long offset, int count) throws IOException {
        for (int attempt = 1; ; attempt++) {
            try {
                return read(version, offset, count, timeout);
            } catch (HttpStatusException | PermanentFailureException refused) {
                throw refused;
            } catch (IOException broken) {
                if (attempt == ATTEMPTS_PER_RANGE || Thread.currentThread().isInterrupted()) {
                    throw broken;
                }
            }
        }
    }

    private byte[] read(Version version, long offset, int count, Duration silence) throws IOException {
        String range = offset + "-" + (offset + count - 1);
        Map<String, String> headers = new ResumableDownload.Resume(offset, version.validator).headers(range);
        try (HttpDownloadResponse response = remote.get(headers, silence)) {
            if (response.status() != 206
                    || !response.header("Content-Range").equals("bytes " + range + "/" + version.size)
                    || !response.continues(version.validator)) {
                throw new PermanentFailureException("the server gives no range of this file");
            }
            var bytes = new byte[count];
            if (response.body().readNBytes(bytes, 0, count) < count) {
                throw new IOException("the connection ended early");
            }
            return bytes;
        }
    }
}
