package shoal.verticles.inferencestage;

import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.function.LongSupplier;
import shoal.codec.command.Command;
import shoal.codec.wire.BatchFrame;
import shoal.verticles.peer.FrameStream;

/**
 * Tells coordinators that their stages' work goes on, while it takes long. A cold disk, a large model or a busy machine can make a step
 * take minutes, and a coordinator gives up only on one that makes no progress. Progress is the processor time of the computing thread,
 * which a thread that is stuck does not get. One event loop.
 */
final class StageProgressReporter {
    private static final long INTERVAL_MILLIS = 500;

    /** A driver may wait for a hung device by spinning, which looks like work. */
    private static final long LONGEST_NANOS = Duration.ofHours(1).toNanos();

    private final Vertx vertx;
    private final LongSupplier processorNanos;
    private final Set<Work> unfinished = new LinkedHashSet<>();
    private long toldNanos;
    private long finishedNanos = System.nanoTime();
    private boolean looks;

    /** What the computing thread has been handed for one stage. */
    final class Work {
        private final Command.ExecuteTask task;
        private final FrameStream coordinator;
        private boolean isOld;

        private Work(Command.ExecuteTask task, FrameStream coordinator) {
            this.task = task;
            this.coordinator = coordinator;
        }

        void end() {
            unfinished.remove(this);
            finishedNanos = System.nanoTime();
        }
    }

    /** @param processorNanos a clock that runs while the computing thread does */
    StageProgressReporter(Vertx vertx, LongSupplier processorNanos) {
        this.vertx = vertx;
        this.processorNanos = processorNanos;
    }

    Work begin(Command.ExecuteTask task, FrameStream coordinator) {
        var work = new Work(task, coordinator);
        unfinished.add(work);
        if (!looks) {
            looks = true;
            finishedNanos = System.nanoTime();
            vertx.setTimer(INTERVAL_MILLIS, _ -> look());
        }
        return work;
    }

    private void look() {
        if (unfinished.stream().anyMatch(work -> work.isOld)) {
            long used = processorNanos.getAsLong();
            if (used != toldNanos && System.nanoTime() - finishedNanos < LONGEST_NANOS) {
                tell();
            }
            toldNanos = used;
        }
        unfinished.forEach(work -> work.isOld = true);
        looks = !unfinished.isEmpty();
        if (looks) {
            vertx.setTimer(INTERVAL_MILLIS, _ -> look());
        }
    }

    private void tell() {
        var told = new HashSet<FrameStream>();
        for (Work work : unfinished) {
            if (told.add(work.coordinator)) {
                work.coordinator.send(new BatchFrame.Computing(work.task.pipeline(), work.task.epoch()));
            }
        }
    }
}
