package shoal.verticles.holders;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.TensorPlaces;
import shoal.codec.metainfo.Metainfo;
import shoal.core.expert.ExpertSlots;
import shoal.engine.expert.ExpertCache;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.HolderNetwork;
import shoal.verticles.experts.HolderSource;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.parts.PartialFileVerifier;
import shoal.verticles.store.StoredFile;

/** Brings the experts that this node is to have of one file to its disk and its memory. Its methods block, and run one at a time. */
final class ShareKeeper {
    private static final Logger LOG = LoggerFactory.getLogger(ShareKeeper.class);
    private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final String HOLDER = "experts for others";

    private final Hash256 root;
    private final HolderNetwork network;
    private final NodeExperts node;
    private final boolean mayFetch;
    private final Set<TransferMessage.Part> fetched = ConcurrentHashMap.newKeySet();
    private final Map<HeldStage, Pins> pinned = new HashMap<>();
    private @Nullable LayerRange layers;
    private @Nullable HolderStage holder;
    private int losses;
    private volatile boolean fetching;
    private volatile boolean troubled;
    private volatile long retryNanos = System.nanoTime();

    /** What a stage's pinned experts depend on. */
    private record Pins(ExpertShare share, int piecesHere, long limitBytes, boolean troubled) {}

    ShareKeeper(Hash256 root, HolderNetwork network, NodeExperts node, boolean mayFetch) {
        this.root = root;
        this.network = network;
        this.node = node;
        this.mayFetch = mayFetch;
    }

    /** Takes the next step; it is called again and again. */
    void tend() {
        try {
            Command.ShareExperts order = node.orderFor(root);
            int lossesNow = network.store().integrity().losses();
            StoredFile file = network.store().find(root).orElse(null);
            if (file == null || lossesNow != losses) {
                fetched.clear();
            }
            if (lossesNow != losses) {
                losses = lossesNow;
                close();
            }
            ExpertShare share = node.shareOf(root);
            boolean holds = order != null && !order.computes() && !share.isEmpty();
            if (!holds) {
                close();
            }
            if (isDue()) {
                fetchNext(file, order, holds);
            }
            if (holds && holder == null && file != null && isDue(file) && isSound(file)) {
                holder = HolderStage.open(node, file, layersOf(file));
                network.store().hold(root, HOLDER);
                LOG.info(
                        "this node holds experts {} of {}",
                        share,
                        file.metainfo().name());
            }
            pinned.keySet().retainAll(node.stages());
            stages().forEach(stage ->
                    pin(stage, share, file == null ? 0 : file.verified().count()));
        } catch (IOException | RuntimeException failure) {
            fail(failure);
        }
    }

    /** If it is not, its parts are fetched again. */
    private boolean isSound(StoredFile file) throws IOException {
        boolean sound = PartialFileVerifier.beforeUse(network.store(), root, new TransferMessage.Part.Header())
                        .verified()
                        .containsAll(file.verified())
                && PartialFileVerifier.beforeUse(network.store(), root, new TransferMessage.Part.Layers(layersOf(file)))
                        .verified()
                        .containsAll(file.verified());
        if (!sound) {
            fetched.clear();
        }
        return sound;
    }

    private boolean isDue() {
        return mayFetch && !fetching && System.nanoTime() - retryNanos >= 0;
    }

    /** Whether the trunk is here, and opening it has not just failed. */
    private boolean isDue(StoredFile file) {
        return file.isWhole()
                ? System.nanoTime() - retryNanos >= 0
                : layers != null && fetched.contains(new TransferMessage.Part.Trunk(layers));
    }

    private List<HeldStage> stages() {
        return node.stages().stream()
                .filter(stage -> stage.piecesRoot().equals(root) && stage.source() != null)
                .toList();
    }

    private void fetchNext(@Nullable StoredFile file, Command.@Nullable ShareExperts order, boolean holds)
            throws IOException {
        if (file != null && file.isWhole() || file == null && order == null) {
            return;
        }
        for (TransferMessage.Part part : wanted(file, order, holds)) {
            if (!fetched.contains(part)) {
                String name = file != null
                        ? file.metainfo().name()
                        : Metainfo.checkName(Objects.requireNonNull(order).file());
                fetching = true;
                network.bus()
                        .ask(
                                BusAddresses.FETCH,
                                new TransferMessage.FetchFile(
                                        root, name, List.of(), part, order == null ? 0 : order.size(), null))
                        .onSuccess(_ -> {
                            fetched.add(part);
                            troubled &= !(part instanceof TransferMessage.Part.Experts);
                        })
                        .onFailure(this::fail)
                        .onComplete(_ -> fetching = false);
                return;
            }
        }
    }

    /** In the order in which they are fetched. */
    private List<TransferMessage.Part> wanted(
            @Nullable StoredFile file, Command.@Nullable ShareExperts order, boolean holds) throws IOException {
        var parts = new ArrayList<TransferMessage.Part>();
        ExpertShare own = node.ownShare();
        if (holds || own != null && !own.isEmpty() && order != null) {
            parts.add(new TransferMessage.Part.Header());
            if (file != null && fetched.contains(parts.getFirst())) {
                parts.add(new TransferMessage.Part.Trunk(layersOf(file)));
                parts.add(new TransferMessage.Part.Experts(layersOf(file), node.shareOf(root)));
            }
        }
        for (HeldStage stage : stages()) {
            if (holder == null || stage != holder.held()) {
                // No other machine may learn which experts a private layer uses, so all of them come.
                (order == null ? List.<Integer>of() : order.privateLayers())
                        .stream()
                                .filter(stage.layers()::contains)
                                .forEach(layer -> parts.add(new TransferMessage.Part.Experts(
                                        new LayerRange(layer, layer), ExpertShare.ALL)));
                if (own == null) {
                    parts.add(new TransferMessage.Part.Experts(stage.layers(), ExpertShare.ALL));
                }
            }
        }
        return parts;
    }

    private LayerRange layersOf(StoredFile file) throws IOException {
        if (layers == null) {
            try (ModelFile model = ModelFile.openSparse(file.path(), file::holds)) {
                layers = TensorPlaces.layersIn(model.header());
            }
        }
        return layers;
    }

    private void fail(Throwable failure) {
        retryNanos = System.nanoTime() + RETRY_NANOS;
        if (!troubled) {
            troubled = true;
            LOG.warn(
                    "not all of this node's experts are here, so other holders are asked for them: {}",
                    failure.getMessage());
        }
    }

    /** An expert waits for the own disk, so that it does not travel twice, unless that has failed. */
    private void pin(HeldStage stage, ExpertShare share, int piecesHere) {
        ExpertCache cache = Objects.requireNonNull(stage.cache());
        HolderSource source = Objects.requireNonNull(stage.source());
        ExpertRegistry experts = stage.registry();
        // A stage that runs tokens is faster with what they use than with a fixed share, unless the coordinator has
        // made room for that.
        boolean fits = holder != null && stage == holder.held()
                || node.ownShare() == null
                        && Math.min(experts.totalBytes(), share.bytesIn(experts) + ExpertSlots.leastBytes(experts))
                                <= cache.limitBytes();
        var now = new Pins(fits ? share : ExpertShare.NONE, piecesHere, cache.limitBytes(), troubled);
        Pins before = pinned.put(stage, now);
        // Reads from other holders may have failed, so they are asked for again.
        if (now.equals(before) && (!troubled || now.share().isEmpty())) {
            return;
        }
        List<ExpertId> wanted = experts.all().stream()
                .filter(id -> (source.isOnDisk(id) || troubled) && now.share().contains(id.expert()))
                .toList();
        if (!now.share().isEmpty() || before != null && !before.share().isEmpty()) {
            cache.pin(wanted);
        }
    }

    /** Closes the stage that only holds experts, if there is one. */
    void close() throws IOException {
        HolderStage open = holder;
        if (open != null) {
            holder = null;
            open.close(node);
            network.store().release(root, HOLDER);
        }
    }
}
