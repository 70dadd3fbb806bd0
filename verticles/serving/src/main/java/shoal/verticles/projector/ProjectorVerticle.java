package shoal.verticles.projector;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.WorkerExecutor;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.EncoderDevice;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.engine.model.ModelFile;
import shoal.engine.vision.Pixels;
import shoal.engine.vision.Projector;
import shoal.verticles.bus.AuxiliaryFileFetch;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Answers {@link EmbeddingFrame.EncodePicture}. The projector is fetched for the first image, and is mapped only while it runs. It has
 * threads of its own, so that other answers go on during the seconds or minutes that an image takes.
 */
public final class ProjectorVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ProjectorVerticle.class);
    private static final int MAX_WAITING = 8;
    private static final int MAX_MESSAGE = 300;
    private static final long PROGRESS_MILLIS = 1000;

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final Supplier<@Nullable EncoderDevice> device;
    private volatile boolean stopped;
    private int waiting;

    public ProjectorVerticle(
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            ModelFileStore store,
            Supplier<@Nullable EncoderDevice> device) {
        this.device = device;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
    }

    @Override
    public Future<?> start() {
        WorkerExecutor worker = vertx.createSharedWorkerExecutor("projector", 1, 1, TimeUnit.DAYS);
        endpoint.onStream(
                StreamKind.PICTURE,
                stream -> stream.onFrame(frame -> {
                    if (!stream.peer().isCoordinatorOf(profile.cluster().name())) {
                        stream.refuse(ErrorCode.NOT_ALLOWED, "only coordinators of this cluster may send pictures");
                    } else if (waiting >= MAX_WAITING) {
                        stream.refuse(ErrorCode.BUSY, MAX_WAITING + " pictures wait here already; ask again later");
                    } else if (frame instanceof EmbeddingFrame.EncodePicture image) {
                        answer(stream, image, worker);
                    } else {
                        stream.refuse(ErrorCode.UNSUPPORTED, "a node takes ENCODE_PICTURE here, not " + frame.type());
                    }
                }));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        stopped = true;
        return Future.succeededFuture();
    }

    private void answer(FrameStream stream, EmbeddingFrame.EncodePicture image, WorkerExecutor worker) {
        var gone = new AtomicBoolean();
        stream.onClose(() -> gone.set(true)).onEnd(() -> gone.set(true));
        waiting++;
        var running = new AtomicReference<@Nullable Projector>();
        long timer = vertx.setPeriodic(PROGRESS_MILLIS, _ -> {
            if (running.get() instanceof Projector projector) {
                stream.send(new ConnectionFrame.Refused(
                        ErrorCode.WAITING, String.valueOf((int) (100 * projector.progress()))));
            }
        });
        bring(image.projector())
                .compose(file ->
                        worker.executeBlocking(() -> encode(file, image, running::set, () -> stopped || gone.get())))
                .andThen(_ -> vertx.cancelTimer(timer))
                .compose(vectors -> send(stream, vectors, 0))
                .onComplete(_ -> waiting--)
                .onFailure(failure -> {
                    String message = image.projector().name() + ": " + failure.getMessage();
                    stream.refuse(
                            stopped ? ErrorCode.LOST : ErrorCode.INTERNAL,
                            message.substring(0, Math.min(MAX_MESSAGE, message.length())));
                });
    }

    private Future<Path> bring(FileEntry file) {
        if (profile.torrent().enabled()) {
            return AuxiliaryFileFetch.whole(bus, file);
        }
        return vertx.executeBlocking(() -> {
            store.adoption()
                    .scan(
                            store.shardsDirectory(),
                            (path, failure) -> LOG.warn("{} is passed over: {}", path, failure.getMessage()));
            return store.find(file.piecesRoot())
                    .filter(StoredFile::isWhole)
                    .map(StoredFile::path)
                    .orElseThrow(() -> new IOException(
                            "this node may not fetch it; copy it beside the node's shards, or pass --enable-torrent"));
        });
    }

    private float[] encode(
            Path path, EmbeddingFrame.EncodePicture image, Consumer<Projector> opened, BooleanSupplier cancelled)
            throws IOException {
        long begun = System.nanoTime();
        try (ModelFile file = ModelFile.open(path);
                var projector = new Projector(file, profile.compute().threads())) {
            projector.use(device.get());
            opened.accept(projector);
            float[] vectors =
                    projector.encode(new Pixels(image.width(), image.height(), Frame.copy(image.rgb())), cancelled);
            LOG.info(
                    "a picture of {} tokens took {} ms on the {}",
                    vectors.length / projector.config().vectorWidth(),
                    (System.nanoTime() - begun) / 1_000_000,
                    projector.usesDevice() ? "GPU" : "CPU");
            return vectors;
        }
    }

    private static Future<Void> send(FrameStream stream, float[] vectors, int from) {
        int count = Math.min(vectors.length - from, EmbeddingFrame.PictureVectors.MAX_BYTES / Float.BYTES);
        if (count == 0) {
            return stream.end();
        }

        return stream.send(new EmbeddingFrame.PictureVectors(Frame.floats(vectors, from, count)))
                .compose(_ -> send(stream, vectors, from + count));
    }
}
