package shoal.verticles.coordinator.images;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Engine;
import shoal.core.serving.Pipeline;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;

/** The encoding of one image at the node with the first layers. If that node is lost, the one that takes its place starts again. One event loop. */
final class RemoteImageEncoding {
    private static final long CHECK_MILLIS = 250;

    /** A minute without a node or any progress towards one, as long as a generation waits for one. */
    private static final int MAX_IDLE_CHECKS = 240;

    private final PeerNetwork endpoint;
    private final CoordinatorDriver driver;
    private final EmbeddingFrame.EncodePicture image;
    private final FloatBuffer vectors;
    private final Promise<float[]> done = Promise.promise();
    private @Nullable Future<FrameStream> attempt;
    private @Nullable NodeId node;
    private boolean isExact;
    private int percent;
    private int idleChecks;
    private long advancedNanos;

    RemoteImageEncoding(
            PeerNetwork endpoint, CoordinatorDriver driver, EmbeddingFrame.EncodePicture image, int values) {
        this.endpoint = endpoint;
        this.driver = driver;
        this.image = image;
        vectors = FloatBuffer.allocate(values);
    }

    /** @param wanted the work stops once this is false */
    Future<float[]> run(Vertx vertx, BooleanSupplier wanted) {
        long timer = vertx.setPeriodic(0, CHECK_MILLIS, _ -> check(wanted.getAsBoolean()));
        return done.future().andThen(_ -> {
            vertx.cancelTimer(timer);
            abandon();
        });
    }

    /** A node encodes on its GPU only if its stage is there. */
    static boolean mayUseGpu(CoordinatorDriver driver) {
        return driver.engine() instanceof Engine engine && engine.dependsOnBatch();
    }

    /** Whether the node that was asked last has encoded on its CPU for sure. */
    boolean isExact() {
        return isExact;
    }

    int percent() {
        return percent;
    }

    /** Null while no node has the picture. */
    @Nullable NodeId node() {
        return attempt == null ? null : node;
    }

    private void check(boolean wanted) {
        Contact first = driver.ready() instanceof Pipeline ready
                ? ready.hops().getFirst().node()
                : null;
        if (driver.state() instanceof Coordinator state && state.reconciler().advancedNanos() != advancedNanos) {
            advancedNanos = state.reconciler().advancedNanos();
            idleChecks = 0;
        }
        if (!wanted) {
            done.tryFail(new CommandException(ErrorCode.CANCELLED.sentence()));
        } else if (attempt == null && ++idleChecks > MAX_IDLE_CHECKS) {
            done.tryFail(new CommandException("no node has taken the picture for a minute. Ask again."));
        } else if (first != null && (attempt == null || !first.id().equals(node))) {
            abandon();
            ask(first);
        }
    }

    private void ask(Contact first) {
        Future<FrameStream> opened = endpoint.connect(first).compose(peer -> peer.open(StreamKind.PICTURE));
        attempt = opened;
        node = first.id();
        isExact = !mayUseGpu(driver);
        vectors.clear();
        percent = 0;
        Runnable lost = () -> {
            if (attempt == opened) {
                abandon();
            }
        };
        opened.compose(stream -> stream.onClose(lost)
                        .onFrame(frame -> {
                            if (attempt == opened) {
                                heard(frame);
                            }
                        })
                        .send(image))
                .onFailure(_ -> lost.run());
    }

    private void heard(Frame frame) {
        switch (frame) {
            case EmbeddingFrame.PictureVectors(ByteBuffer values)
            when values.remaining() / Float.BYTES <= vectors.remaining() -> {
                vectors.put(values.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer());
                if (!vectors.hasRemaining()) {
                    done.tryComplete(vectors.array());
                }
            }
            case ConnectionFrame.Refused(ErrorCode code, String message)
            when code == ErrorCode.WAITING ->
                percent = message.matches("\\d{1,2}") ? Integer.parseInt(message) : percent;
            case ConnectionFrame.Refused refusal when refusal.code() == ErrorCode.LOST -> abandon();
            case ConnectionFrame.Refused refusal ->
                done.tryFail(new CommandException("the node with the first layers: " + refusal.message()));
            default ->
                done.tryFail(new CommandException(
                        "the node with the first layers sent vectors that do not fit the picture"));
        }
    }

    private void abandon() {
        Future<FrameStream> last = attempt;
        attempt = null;
        if (last != null) {
            last.onSuccess(FrameStream::reset);
        }
    }
}
