package shoal.verticles.inferencestage;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.DryRun;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.engine.model.Stage;
import shoal.verticles.peer.PeerNetwork;

/**
 * Makes a spare ready to take over at once: runs throw-away tokens through its layers, so that their weights are in memory and the
 * code is compiled, and opens connections to its future neighbours. On a node that computes answers, the tokens wait until these
 * are done; the spare can take over meanwhile, only more slowly.
 */
final class SpareWarmUp {
    private static final Logger LOG = LoggerFactory.getLogger(SpareWarmUp.class);
    private static final int CHUNK = 16;
    private static final int MAX_TOKENS = 256;
    private static final long ENOUGH_NANOS = 1_000_000_000;

    private static final long WARM_LOG_BYTES = 1 << 20;

    /** Names that no coordinator gives. */
    private static final long PIPELINE = 0;

    private static final long SESSION = 1;

    private final PeerNetwork endpoint;
    private final StageRegistry host;
    private final ComputeThread compute;
    private final IdleSpeedSampler slices;
    private final Set<Stage> warmed = Collections.newSetFromMap(new WeakHashMap<>());

    SpareWarmUp(PeerNetwork endpoint, StageRegistry host, ComputeThread compute, IdleSpeedSampler slices) {
        this.slices = slices;
        this.endpoint = endpoint;
        this.host = host;
        this.compute = compute;
    }

    /** Completes when all is done that could be; a neighbour that can't be reached now is no failure. */
    Future<Result.StandsBy> ready(Command.StandBy wish) {
        Stage stage = host.find(wish.infoHash(), wish.layers());
        if (stage == null || stage.layersHere() < stage.range().count()) {
            return Future.failedFuture(CommandException.notLoaded());
        }
        var doing = new ArrayList<Future<?>>();
        for (Contact neighbour : wish.neighbours()) {
            if (!neighbour.id().equals(endpoint.nodeId())) {
                doing.add(endpoint.connect(neighbour)
                        .onFailure(failure -> LOG.debug("stands by without a neighbour: {}", failure.getMessage())));
            }
        }
        if (warmed.add(stage)) { // What is compiled stays so.
            doing.add(warm(wish));
        }
        return Future.join(doing).transform(_ -> Future.succeededFuture(new Result.StandsBy(wish.shardId())));
    }

    /** Completes when the layers are warm, or that is put off. */
    private Future<Void> warm(Command.StandBy wish) {
        Stage stage = host.findOpen(wish.infoHash(), wish.layers());
        return stage == null || putOff(wish)
                ? Future.succeededFuture()
                : warm(stage, wish).onFailure(failure -> LOG.warn("layers {}: {}", wish.layers(), failure.toString()));
    }

    /** Returns whether answers go first. The warm-up begins anew after them. */
    private boolean putOff(Command.StandBy wish) {
        boolean isNeeded = slices.isNeededForAnswers();
        if (isNeeded) {
            slices.afterAnswers(() -> warm(wish));
        }
        return isNeeded;
    }

    private Future<Void> warm(Stage stage, Command.StandBy wish) {
        if (stage.pooling() != null) { // An encoder samples nothing, and cannot continue a sequence.
            return compute.run(() -> StageSpeedProbe.tokenNanos(stage)).mapEmpty();
        }
        var runs = new PipelineStage(
                stage,
                () -> {
                    throw new IllegalStateException("choosing the likeliest token needs no vocabulary");
                },
                WARM_LOG_BYTES,
                new KvBackupStore(0),
                _ -> {});
        return compute.run(() -> runs.join(Epoch.FIRST))
                .compose(_ -> step(runs, wish, 0, 0, 0))
                .transform(done -> compute.run(() -> {
                            runs.close();
                            return null;
                        })
                        .transform(_ -> done.succeeded()
                                ? Future.<Void>succeededFuture()
                                : Future.<Void>failedFuture(done.cause())));
    }

    /** One computation, then the next: a chunk as of a prompt, then single tokens as of an answer. */
    private Future<Void> step(PipelineStage runs, Command.StandBy wish, int number, int position, long spentNanos) {
        Stage stage = runs.stage();
        if (position + 1 >= Math.min(MAX_TOKENS, stage.contextLength())
                || spentNanos >= ENOUGH_NANOS
                || host.find(wish.infoHash(), wish.layers()) != stage
                || putOff(wish)) {
            return Future.succeededFuture();
        }
        int count = position == 0 ? Math.min(CHUNK, stage.contextLength()) : 1;
        return compute.run(() -> {
                    long begun = System.nanoTime();
                    if (host.find(wish.infoHash(), wish.layers())
                            == stage) { // It may have been closed while this waited.
                        host.requireSound(stage);
                        DryRun.of(() -> run(runs, wish, number, position, count));
                    }
                    return System.nanoTime() - begun;
                })
                .compose(nanos -> step(runs, wish, number + 1, position + count, spentNanos + nanos));
    }

    /** As of a pipeline, on the whole way from one frame to the next. */
    private void run(PipelineStage runs, Command.StandBy wish, int number, int position, int count) {
        Stage stage = runs.stage();
        var task = new Command.ExecuteTask(
                PIPELINE,
                Epoch.FIRST,
                0,
                wish.shardId(),
                wish.layers(),
                wish.infoHash(),
                null,
                endpoint.contact(),
                ActivationType.F32,
                stage.contextLength(),
                false,
                new Command.Term(wish.infoHash(), 1),
                Command.Senders.NONE,
                false,
                false);
        if (position == 0 && stage.isLast()) {
            runs.open(new BatchFrame.OpenSequence(
                    PIPELINE, Epoch.FIRST, 0, SESSION, 1, SamplingState.START, Sampling.GREEDY));
        }
        var head =
                new BatchHead(PIPELINE, Epoch.FIRST, number, 0, 1, List.of(new Slice(SESSION, position, count, true)));
        int hidden = stage.inputWidth();
        Frame made = stage.isFirst()
                ? runs.run(task, new BatchFrame.TokenBatch(head, Collections.nCopies(count, 0)))
                : runs.run(
                        task,
                        new BatchFrame.Activation(
                                head,
                                ActivationType.F32,
                                hidden,
                                List.of(),
                                ByteBuffer.allocateDirect(ActivationType.F32.sizeBytes(count * hidden))));
        if (made instanceof BatchFrame.Activation activation) {
            runs.rows().giveBack(activation.values());
        }
    }
}
