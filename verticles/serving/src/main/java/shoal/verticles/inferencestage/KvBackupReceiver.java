package shoal.verticles.inferencestage;

import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.engine.model.Stage;
import shoal.verticles.peer.FrameStream;

/** A spare's end of one stream of KV backups. On that stream's context. */
final class KvBackupReceiver {
    /** A failover has taken a lost stage's backups up by then, and nobody else will release them. */
    private static final long EXPIRY_MILLIS = Duration.ofMinutes(10).toMillis();

    private final FrameStream stream;
    private final StageRegistry host;
    private final ComputeThread compute;
    private final KvBackupStore store;
    private final Predicate<Stage> isInUse;
    private final Consumer<KvMessage.Window> tell;
    private @Nullable KvBackupSource source;

    KvBackupReceiver(
            FrameStream stream,
            StageRegistry host,
            ComputeThread compute,
            KvBackupStore store,
            Predicate<Stage> isInUse) {
        this.isInUse = isInUse;
        this.stream = stream;
        this.host = host;
        this.compute = compute;
        this.store = store;
        tell = window -> stream.context().runOnContext(_ -> stream.send(window.toFrame()));
    }

    /**
     * Returns false for a frame that is no part of a backup.
     *
     * @param done runs once the bytes of any other are not needed any more
     */
    boolean take(Frame frame, Runnable done) {
        NodeId sender = stream.peer().id();
        if (frame instanceof KvCacheFrame.KeyValues pages) {
            shelve(pages.shard(), pages.layers(), pages.order(), done, stage -> store.put(stage, sender, pages));
        } else if (frame instanceof KvCacheFrame.SnapshotPart part) {
            shelve(part.shard(), part.layers(), part.order(), done, stage -> store.put(stage, sender, part));
        } else if (KvMessage.isIn(frame) && KvMessage.of(frame) instanceof KvMessage.BeginBackup begin) {
            done.run();
            begin(begin, sender);
        } else {
            return false;
        }
        return true;
    }

    /** A greeting that comes before the layers is no reason to refuse the stream. */
    private void begin(KvMessage.BeginBackup begin, NodeId sender) {
        var named = new KvBackupSource(begin.pipeline(), begin.layers(), sender);
        if (source != null && !source.equals(named)) {
            stream.refuse(ErrorCode.MALFORMED, "a stream carries the KV backups of one stage");
        } else if (begin.session() != 0 || host.find(begin.shard(), begin.layers()) != null) {
            source = named;
            shelve(
                    begin.shard(),
                    begin.layers(),
                    begin.order(),
                    () -> {},
                    stage -> store.begin(stage, sender, begin, tell));
        }
    }

    /** Backups of another arithmetic are refused. A spare gets no task, so its KV cache follows that of its stage here. */
    private void shelve(Hash256 shard, LayerRange layers, String order, Runnable done, Consumer<Stage> put) {
        Stage stage = host.find(shard, layers);
        boolean int8 = Arithmetic.parse(order).cache().equals(Arithmetic.INT8);
        boolean switches = stage != null
                && !host.hasCache(stage, int8)
                && order.equals(stage.arithmetic()
                        .withCache(int8 ? Arithmetic.INT8 : Arithmetic.F16)
                        .text())
                && stream.peer().isTrusted()
                && !isInUse.test(stage);
        if (stage == null || !switches && !isOf(stage, order)) {
            done.run();
            stream.refuse(
                    ErrorCode.UNSUPPORTED,
                    stage == null
                            ? "layers " + layers + " are not loaded here"
                            : "the arithmetic here is '" + stage.arithmetic().text() + "', not '" + order + "'");
            return;
        }
        compute.run(() -> {
                    if (switches && host.isOpen(stage)) {
                        store.drop(stage);
                        host.reopen(stage, int8);
                    }
                    if (host.findOpen(shard, layers) instanceof Stage now && isOf(now, order)) {
                        put.accept(now);
                    }
                    return null;
                })
                .onComplete(_ -> done.run())
                .onFailure(failure -> stream.refuse(
                        ErrorCode.MALFORMED,
                        Bounds.abridge(String.valueOf(failure.getMessage()), Frame.MAX_MESSAGE_CHARACTERS)));
    }

    private boolean isOf(Stage stage, String order) {
        return order.equals(stage.arithmetic().text());
    }

    /** The stage sends nothing more. */
    void end() {
        if (source instanceof KvBackupSource ended) {
            source = null;
            compute.execute(() -> store.disconnected(tell));
            expireLater(stream.context().owner(), compute, store, ended);
        }
    }

    /** It is static, so that the timer does not keep the closed stream and its connection. */
    private static void expireLater(Vertx vertx, ComputeThread compute, KvBackupStore store, KvBackupSource ended) {
        vertx.setTimer(EXPIRY_MILLIS, _ -> compute.execute(() -> store.expire(ended)));
    }
}
