package shoal.verticles.inferencestage;

import io.vertx.core.Context;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.Command;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.verticles.peer.FrameStream;

/** Tells a coordinator of one stage's paging, and takes its wishes. On the stage verticle's event loop. */
final class ExpertPagingReporter {
    private static final long INTERVAL_NANOS = 500_000_000;

    private final Context context;
    private final StageExpertPaging paging;
    private final Command.ExecuteTask task;
    private final FrameStream coordinator;
    private long lastNanos;

    private ExpertPagingReporter(
            Context context, StageExpertPaging paging, Command.ExecuteTask task, FrameStream coordinator) {
        this.context = context;
        this.paging = paging;
        this.task = task;
        this.coordinator = coordinator;
    }

    /** Sends the first report, by which the coordinator learns that the stage pages. Null if it does not. */
    static @Nullable ExpertPagingReporter begin(
            Context context, @Nullable StageExpertPaging paging, Command.ExecuteTask task, FrameStream coordinator) {
        if (paging == null) {
            return null;
        }
        var reports = new ExpertPagingReporter(context, paging, task, coordinator);
        reports.send(List.of(), 0);
        return reports;
    }

    /** A micro-batch is done, and this was sent for it. */
    void sent(@Nullable Frame result) {
        if (result instanceof BatchFrame.StageFailed failure) {
            paging.takeDeferral(failure.sessions())
                    .ifPresent(deferral ->
                            deferral.experts().thenRun(() -> context.runOnContext(_ -> send(deferral.sessions(), 0))));
        } else if (System.nanoTime() - lastNanos > INTERVAL_NANOS) {
            send(List.of(), 0);
        }
    }

    void take(ExpertFrame.ExpertWish wish) {
        if (!wish.announced().isEmpty()) {
            paging.cache().announce(wish.announced());
        }
        send(List.of(), wish.finished());
    }

    private void send(List<Long> resumed, long finished) {
        lastNanos = System.nanoTime();
        coordinator.send(new ExpertFrame.ExpertReport(
                task.pipeline(),
                task.epoch(),
                task.stage(),
                paging.cache().counts(),
                resumed,
                finished,
                finished == 0 ? List.of() : paging.takeUsage(finished)));
    }
}
