package shoal.verticles.bus;

/** The times of a response's first and last token. */
public final class ResponseTiming {
    private final long begunNanos;
    private long firstNanos;
    private long lastNanos;

    public ResponseTiming(long begunNanos) {
        this.begunNanos = begunNanos;
    }

    public void token() {
        lastNanos = System.nanoTime();
        if (firstNanos == 0) {
            firstNanos = lastNanos;
        }
    }

    public long firstMicros() {
        return ((firstNanos == 0 ? System.nanoTime() : firstNanos) - begunNanos) / 1000;
    }

    public long totalMicros() {
        return lastNanos == 0 ? firstMicros() : (lastNanos - begunNanos) / 1000;
    }
}
