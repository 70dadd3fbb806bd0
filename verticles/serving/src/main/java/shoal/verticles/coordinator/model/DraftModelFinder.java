package shoal.verticles.coordinator.model;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.KernelSettings;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Urgency;
import shoal.core.draft.SiblingSize;
import shoal.engine.generate.DraftModels;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;

/** Keeps the smallest {@link DraftModels sibling} among the swarm's models open as the draft model, while there is room for it. One event loop. */
public final class DraftModelFinder {
    private static final Logger LOG = LoggerFactory.getLogger(DraftModelFinder.class);

    private static final long FIRST_RETRY_NANOS = Duration.ofSeconds(5).toNanos();
    private static final long NO_SIBLING = Long.MAX_VALUE;

    private final Vertx vertx;
    private final CommandBus bus;
    private final Profile.Compute compute;
    private final ServedModel model;
    private final DraftThread drafts;
    /** The memory that each file would take, once its header has been read. */
    private final Map<Hash256, Long> needs = new HashMap<>();

    private final Map<Hash256, Setback> setbacks = new HashMap<>();

    private @Nullable FileEntry open;
    private boolean busy;

    private record Setback(long atNanos, long pauseNanos) {}

    public DraftModelFinder(
            Vertx vertx, CommandBus bus, Profile.Compute compute, ServedModel model, DraftThread drafts) {
        this.vertx = vertx;
        this.bus = bus;
        this.compute = compute;
        this.model = model;
        this.drafts = drafts;
    }

    /** Takes the next step, if one is due. No answer waits for it. @param spareBytes what loaded weights leave of this machine's memory */
    public void look(List<FileEntry> models, long spareBytes) {
        FileEntry best = models.stream()
                .filter(file ->
                        SiblingSize.isSmallEnough(file.size(), model.manifest().modelSize()))
                .filter(file -> SiblingSize.fits(needs.getOrDefault(file.piecesRoot(), file.size()), spareBytes))
                .filter(file -> !(setbacks.get(file.piecesRoot()) instanceof Setback(long at, long pause)
                        && System.nanoTime() - at < pause))
                .min(Comparator.comparingLong(FileEntry::size))
                .orElse(null);
        if (open != null && (best == null || !models.contains(open))) {
            LOG.info("{} drafts no more", open.name());
            drafts.use(null);
            open = null;
        }
        if (best == null || busy || best.equals(open)) {
            return;
        }
        busy = true;
        Future<?> step = needs.containsKey(best.piecesRoot()) ? open(best) : examine(best);
        step.onComplete(_ -> busy = false).onFailure(failure -> {
            LOG.info("{} cannot draft now: {}", best.name(), failure.getMessage());
            setbacks.compute(
                    best.piecesRoot(),
                    (_, last) ->
                            new Setback(System.nanoTime(), last == null ? FIRST_RETRY_NANOS : 2 * last.pauseNanos()));
        });
    }

    private Future<?> examine(FileEntry file) {
        return fetch(file, new TransferMessage.Part.Header())
                .compose(path -> vertx.executeBlocking(
                        () -> {
                            try (ModelFile sparse = ModelFile.openSparse(path, Presence.ALL)) {
                                return DraftModels.speaks(sparse.header(), model.tokenizer())
                                        ? DraftModel.memoryBytes(sparse.header(), compute)
                                        : NO_SIBLING;
                            }
                        },
                        false))
                .onSuccess(bytes -> needs.put(file.piecesRoot(), bytes));
    }

    /** It runs on the processor, since a device's memory is the large model's. */
    private Future<?> open(FileEntry file) {
        return fetch(file, new TransferMessage.Part.Whole())
                .compose(path -> vertx.executeBlocking(
                        () -> DraftModel.open(path, compute, KernelSettings.CPU, model.tokenizer()), false))
                .onSuccess(opened -> {
                    drafts.use(opened);
                    open = file;
                    LOG.info("{} drafts for {}", file.name(), model.name());
                });
    }

    private Future<Path> fetch(FileEntry file, TransferMessage.Part part) {
        return bus.ask(
                        BusAddresses.FETCH,
                        TransferMessage.FetchFile.of(file, part).as(Urgency.SPEEDUP))
                .map(fetched -> fetched.path());
    }
}
