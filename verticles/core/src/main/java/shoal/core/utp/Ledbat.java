package shoal.core.utp;

import java.util.ArrayDeque;

/**
 * The congestion window of LEDBAT (RFC 6817) with BEP 29's constants. It shrinks when packets wait in a queue for longer than the
 * target, which happens before a loss would tell TCP.
 */
final class Ledbat {
    static final int TARGET_MICROS = 100_000;

    private static final int GAIN_BYTES_PER_ROUND_TRIP = 3_000;
    private static final int FIRST_PACKETS = 4;
    private static final int MIN_PACKETS = 2;
    private static final int BASE_MINUTES = 10;
    private static final int CURRENT_SAMPLES = 4;
    private static final long MINUTE_NANOS = 60_000_000_000L;

    private final int packetBytes;
    private final int maxBytes;

    /** The least delay of each of the last minutes. Their minimum stands for the path with empty queues. */
    private final ArrayDeque<Integer> minima = new ArrayDeque<>();

    private final ArrayDeque<Integer> samples = new ArrayDeque<>();
    private long minuteEndsNanos;
    private int queuedMicros;
    private double window;
    private double slowStartUntil;

    Ledbat(int packetBytes, int maxBytes) {
        this.packetBytes = packetBytes;
        this.maxBytes = maxBytes;
        window = (double) FIRST_PACKETS * packetBytes;
        slowStartUntil = maxBytes;
    }

    int windowBytes() {
        return (int) window;
    }

    /** @param delayMicros one way, with the offset between the clocks in it; so only differences mean anything */
    void measured(int delayMicros, long nowNanos) {
        if (minima.isEmpty() || nowNanos >= minuteEndsNanos) {
            minuteEndsNanos = nowNanos + MINUTE_NANOS;
            keep(minima, delayMicros, BASE_MINUTES);
        } else if (delayMicros - minima.getLast() < 0) {
            minima.removeLast();
            minima.addLast(delayMicros);
        }
        keep(samples, delayMicros, CURRENT_SAMPLES);
        queuedMicros = Math.max(0, least(samples) - least(minima));
    }

    private static void keep(ArrayDeque<Integer> last, int value, int count) {
        last.addLast(value);
        if (last.size() > count) {
            last.removeFirst();
        }
    }

    private static int least(ArrayDeque<Integer> wrapping) {
        int least = wrapping.getFirst();
        for (int each : wrapping) {
            least = each - least < 0 ? each : least;
        }
        return least;
    }

    /**
     * @param filled whether the window held the sender back; else it has proven nothing, and may not grow
     * @param roundTripNanos bounds the delay, which the drift between the clocks would otherwise inflate
     */
    void acknowledged(int bytes, boolean filled, long roundTripNanos) {
        double queued = Math.min(queuedMicros, roundTripNanos / 1e3);
        if (queued > TARGET_MICROS / 2.0) {
            slowStartUntil = Math.min(slowStartUntil, window);
        }
        double offTarget = (TARGET_MICROS - queued) / TARGET_MICROS;
        double change =
                window < slowStartUntil ? bytes : GAIN_BYTES_PER_ROUND_TRIP * offTarget * Math.min(1, bytes / window);
        if (filled || change < 0) {
            window = Math.clamp(window + change, (double) MIN_PACKETS * packetBytes, maxBytes);
        }
    }

    /** Shrinks the window. Call it once for all losses of a round trip. */
    void lost() {
        window = Math.max((double) MIN_PACKETS * packetBytes, window / 2);
        slowStartUntil = window;
    }

    void timedOut() {
        slowStartUntil = Math.max((double) MIN_PACKETS * packetBytes, window / 2);
        window = packetBytes;
    }
}
