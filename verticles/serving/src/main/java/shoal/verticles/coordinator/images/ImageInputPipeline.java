package shoal.verticles.coordinator.images;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.EmbeddingFrame;
import shoal.core.serving.ImageRows;
import shoal.core.serving.Users;
import shoal.engine.vision.Picture;
import shoal.engine.vision.PictureFeed;
import shoal.engine.vision.PicturePrompt;
import shoal.engine.vision.Pixels;
import shoal.engine.vision.ProjectorConfig;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.driver.FairWorkerQueue;
import shoal.verticles.environment.Environment;
import shoal.verticles.peer.PeerNetwork;

/** Brings the images of requests from their URLs to their vectors, before the requests are scheduled. One event loop. */
public final class ImageInputPipeline {
    private static final int READERS = 4;
    private static final int MAX_DAMAGED = 1024;
    private static final long MAX_CACHE_BYTES = 2L << 30;

    private final Environment environment;
    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final Profile profile;
    private final ProjectorFinder finder;
    private final CoordinatorDriver driver;
    private final ImageEmbeddingCache cache = new ImageEmbeddingCache(
            Math.min(MAX_CACHE_BYTES, Runtime.getRuntime().maxMemory() / 3));
    private final WorkerExecutor readers;

    /** Damage shows only when an image is decoded. Its client will send it again as history, where a note must stand for it. */
    private final Map<ImageCacheKey, String> damaged = Collections.synchronizedMap(new LinkedHashMap<>() {
        @Override
        protected boolean removeEldestEntry(Map.Entry<ImageCacheKey, String> eldest) {
            return size() > MAX_DAMAGED;
        }
    });

    /** It has one thread, because a decoded photo can take half a gigabyte. */
    private final WorkerExecutor decoder;

    private final FairWorkerQueue reading = new FairWorkerQueue(READERS);
    private final FairWorkerQueue decoding = new FairWorkerQueue(1);
    private final FairWorkerQueue encoding = new FairWorkerQueue(1);

    /** The node encodes one image at a time. */
    private Future<?> lastEncoding = Future.succeededFuture();

    /**
     * The images of one request.
     *
     * @param decoded fails if a file is damaged
     * @param progress null while other requests' images are ahead, and once all are encoded
     * @param release is to run once, when the request is over
     */
    public record Held(
            Future<?> decoded, Future<ImageRows> rows, Supplier<@Nullable Looking> progress, Runnable release) {}

    /** @param percent of all the request's images that were not encoded before */
    public record Looking(NodeId node, int percent) {}

    private record Rows(PictureFeed feed, boolean isExact) implements ImageRows {
        @Override
        public void rows(int from, int to, Sink sink) {
            feed.rows(from, to, sink::accept);
        }
    }

    public ImageInputPipeline(
            Environment environment,
            Vertx vertx,
            PeerNetwork endpoint,
            Profile profile,
            ProjectorFinder finder,
            CoordinatorDriver driver) {
        this.environment = environment;
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.profile = profile;
        this.finder = finder;
        this.driver = driver;
        profile.api().allowedImageOrigins(); // A wrong entry is refused at the start.
        readers = vertx.createSharedWorkerExecutor("picture-reader", READERS);
        decoder = vertx.createSharedWorkerExecutor("picture-decoder", 1);
    }

    /** Tokenizes a conversation that {@link ImageChat#hasPictures}.  */
    public Future<ImageChat> read(
            ServedModel model, JobMessage.@Nullable Variant variant, JobMessage.Prompt chat, String user) {
        return finder.of(model, variant).compose(projector -> {
            return reading.run(
                    user,
                    () -> readers.executeBlocking(
                            () -> new ImageChat(
                                    environment,
                                    (JobMessage.Prompt.Chat) chat,
                                    model,
                                    projector,
                                    profile,
                                    damaged,
                                    Users.scope(user)),
                            false));
        });
    }

    /** Starts on the images whose vectors are not here; null if there is no room for them now. */
    public @Nullable Held hold(ImageChat chat, String user) {
        ProjectorFinder.Found projector = chat.projector();
        ProjectorConfig config = projector.config();
        PicturePrompt prompt = chat.prompt();
        long pixelBytes = (long) Pixels.CHANNELS * config.tokenSide() * config.tokenSide();
        if (driver.ready() != null && !RemoteImageEncoding.mayUseGpu(driver)) {
            cache.dropInexact();
        }
        Map<Picture, ImageEmbeddingCache.Entry> entries = cache.hold(
                Users.scope(user) + " " + projector.file().piecesRoot().toHex(),
                prompt.pictures(),
                (long) Float.BYTES * config.vectorWidth() + pixelBytes,
                chat::fileBytes);
        if (entries == null) {
            return null;
        }
        var decoded = new ArrayList<Future<Void>>();
        var vectors = new HashMap<Picture, Future<float[]>>();
        entries.forEach((image, entry) -> {
            if (entry.decoded == null) {
                entry.decoded = decoding.run(user, () -> decoder.executeBlocking(() -> chat.pixels(image), false))
                        .onComplete(_ -> entry.dropFile())
                        .onSuccess(pixels -> encoding.run(user, () -> encode(projector, image, pixels, entry)))
                        .onFailure(entry.vectors::fail)
                        .mapEmpty();
            }
            decoded.add(entry.decoded);
            vectors.put(image, entry.vectors.future());
        });
        List<ImageEmbeddingCache.Entry> fresh = entries.values().stream()
                .filter(entry -> !entry.vectors.future().isComplete())
                .toList();
        return new Held(
                Future.all(decoded),
                Future.all(List.copyOf(vectors.values()))
                        .map(_ -> new Rows(
                                new PictureFeed(
                                        prompt,
                                        image -> Objects.requireNonNull(vectors.get(image))
                                                .result()),
                                entries.values().stream().allMatch(entry -> entry.isExact))),
                () -> looking(fresh),
                () -> entries.values().forEach(ImageEmbeddingCache.Entry::release));
    }

    private static @Nullable Looking looking(List<ImageEmbeddingCache.Entry> images) {
        int done = (int) images.stream()
                .filter(entry -> entry.vectors.future().isComplete())
                .count();
        for (ImageEmbeddingCache.Entry entry : images) {
            if (entry.encoding instanceof RemoteImageEncoding remote && remote.node() instanceof NodeId node) {
                return new Looking(node, (100 * done + remote.percent()) / images.size());
            }
        }
        return null;
    }

    private Future<?> encode(
            ProjectorFinder.Found projector, Picture image, Pixels pixels, ImageEmbeddingCache.Entry entry) {
        var frame = new EmbeddingFrame.EncodePicture(
                projector.file(), pixels.width(), pixels.height(), ByteBuffer.wrap(pixels.rgb()));
        int values = image.grid().tokens() * projector.config().vectorWidth();
        var remote = new RemoteImageEncoding(endpoint, driver, frame, values);
        entry.encoding = remote;
        lastEncoding = lastEncoding
                .transform(_ -> remote.run(vertx, entry::isHeld))
                .andThen(_ -> {
                    entry.isExact = remote.isExact();
                    entry.encoding = null;
                })
                .onComplete(entry.vectors);
        return lastEncoding;
    }
}
