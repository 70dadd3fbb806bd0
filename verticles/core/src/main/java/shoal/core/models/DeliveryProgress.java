package shoal.core.models;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** How far a pull's layers have come, and whether they are still worth its client's wait. The fetches go on without it. */
public final class DeliveryProgress {
    private static final long PERIOD_NANOS = 15_000_000_000L;

    /** Less than 1 MB/s for all machines together: those that are left are off, or far slower than a home's network. */
    private static final long LEAST_BYTES_A_PERIOD = 15_000_000;

    private static final Delivery.Brought UNKNOWN = new Delivery.Brought(0, 0);

    private final Map<ModelFiles.Share, Delivery.Brought> stages = new LinkedHashMap<>();
    private long periodBeganNanos;
    private long bytesInPeriod;

    public DeliveryProgress(List<ModelFiles.Share> plan, long nowNanos) {
        plan.forEach(stage -> stages.put(stage, UNKNOWN));
        periodBeganNanos = nowNanos;
    }

    /** The stages that are still to come. */
    public List<ModelFiles.Share> open() {
        return stages.entrySet().stream()
                .filter(stage -> !stage.getValue().isDone())
                .map(Map.Entry::getKey)
                .toList();
    }

    /** A machine that has its layers from the start is no part of the progress. */
    public void heard(ModelFiles.Share stage, Delivery.Brought now, long nowNanos) {
        Delivery.Brought before = stages.replace(stage, now);
        if (before == null) {
            return;
        }
        if (before.totalBytes() > 0) {
            bytesInPeriod += Math.max(0, now.bytes() - before.bytes());
        } else if (now.isDone()) {
            stages.remove(stage);
        }
        if (bytesInPeriod >= LEAST_BYTES_A_PERIOD) {
            bytesInPeriod = 0;
            periodBeganNanos = nowNanos;
        }
    }

    /** The machine refuses, or does not answer. */
    public void failed(ModelFiles.Share stage) {
        stages.remove(stage);
    }

    public boolean isWorthWaiting(long nowNanos) {
        return !open().isEmpty() && nowNanos - periodBeganNanos < PERIOD_NANOS;
    }

    public long bytes() {
        return stages.values().stream().mapToLong(Delivery.Brought::bytes).sum();
    }

    public long totalBytes() {
        return stages.values().stream().mapToLong(Delivery.Brought::totalBytes).sum();
    }
}
