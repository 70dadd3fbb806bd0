package shoal.verticles.experts;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.core.expert.ExpertBudget;
import shoal.core.expert.ExpertSlots;
import shoal.core.holders.HolderTable;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertBuffer;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.ExpertSource;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.store.DownloadingFile;
import shoal.verticles.store.StoredFile;

/** The experts of one node: its stages' caches, which share its limit, and what it was told to hold. Safe for several threads. */
public final class NodeExperts {
    private static final Logger LOG = LoggerFactory.getLogger(NodeExperts.class);
    private static final int MOST_ORDERS = 1024;

    private final Profile.Compute profile;
    private final @Nullable ExpertShare ownShare;
    private final long limitBytes;
    private final Machine machine;
    private final Map<Hash256, Command.ShareExperts> orders = new ConcurrentHashMap<>();
    private final Map<Hash256, HolderTable> lastTables = new ConcurrentHashMap<>();
    private volatile @Nullable HolderNetwork network;

    private volatile Runnable changed = () -> {};

    /** Replaced, never changed, since event loops read it. */
    private volatile List<HeldStage> stages = List.of();

    /**
     * @param order of the kernels' sums
     * @param freeBytes what the stages that compute layers leave for experts
     */
    public record Machine(Kernels kernels, String order, long physicalBytes, LongSupplier freeBytes) {}

    /** What a new stage's experts get now, and at most. */
    public record Limits(long shareBytes, long mostBytes) {}

    public NodeExperts(Profile.Compute profile, Machine machine) {
        this.profile = profile;
        this.machine = machine;
        ownShare = profile.heldExperts();
        limitBytes = profile.expertBytes();
    }

    /**
     * Stages that open from now on use other holders too.
     *
     * @param listener is called on any thread when a stage or an order is added
     */
    public void connect(HolderNetwork holders, Runnable listener) {
        changed = listener;
        network = holders;
    }

    /** Whether the kernels can page experts, which those of a device cannot. */
    public boolean pages() {
        return machine.kernels().readsWeightsInPlace();
    }

    /** Null if this node cannot page experts. */
    public Result.@Nullable Paging paging() {
        return pages() ? new Result.Paging(limitBytes, ownShare) : null;
    }

    public String order() {
        return machine.order();
    }

    public Kernels kernels() {
        return machine.kernels();
    }

    String remoteExperts() {
        return profile.remoteExperts();
    }

    public List<HeldStage> stages() {
        return stages;
    }

    /** @throws CommandException if it has orders for too many files */
    public void obey(Command.ShareExperts order) {
        if (orders.size() >= MOST_ORDERS && !orders.containsKey(order.piecesRoot())) {
            throw new CommandException(
                    "this node shares the experts of " + MOST_ORDERS + " files already. Start it again.");
        }
        orders.put(order.piecesRoot(), order);
        changed.run();
    }

    public void forget(Hash256 root) {
        if (orders.remove(root) != null) {
            changed.run();
        }
    }

    public Collection<Command.ShareExperts> orders() {
        return orders.values();
    }

    public Command.@Nullable ShareExperts orderFor(Hash256 root) {
        return orders.get(root);
    }

    /** As {@code compute.holdExperts}. */
    public @Nullable ExpertShare ownShare() {
        return ownShare;
    }

    /** What this node keeps in memory for others. */
    public ExpertShare shareOf(Hash256 root) {
        Command.ShareExperts order = orders.get(root);
        return ownShare != null ? ownShare : order == null ? ExpertShare.NONE : order.share();
    }

    /** Whether the file's fetch is meant to bring an expert of a stage. */
    boolean willBeOnDisk(Hash256 root, ExpertId id) {
        Command.ShareExperts order = orders.get(root);
        return ownShare == null
                || ownShare.contains(id.expert())
                || order != null && order.privateLayers().contains(id.layer());
    }

    /** Whether a file's stages are paged however much memory there is. */
    public boolean isToldToPage(Hash256 root) {
        return pages() && (limitBytes > 0 || ownShare != null || !shareOf(root).isEmpty());
    }

    /** Whether so many bytes are more than the node has left. */
    public boolean lacksRoomFor(long bytes) {
        return pages() && bytes > machine.freeBytes().getAsLong();
    }

    /** @throws IllegalArgumentException if the node's limit is less than a token needs */
    public void requireRoom(ExpertRegistry experts) {
        if (limitBytes > 0) {
            ExpertSlots.requireRoom(experts, limitBytes);
        }
    }

    /**
     * Null if a new stage's experts are mapped. The last two parameters are those of {@link ExpertBudget#automatic}.
     *
     * @throws IllegalArgumentException if the limit is less than a token needs
     */
    public synchronized @Nullable Limits limitsFor(
            StageMessage.OpenStage wish, ExpertRegistry experts, long spareBytes, long fillBytes) {
        if (experts.isEmpty() || !pages()) {
            return null;
        }
        if (limitBytes == 0) {
            Presence here = presence(wish);
            boolean pagedAnyway = isToldToPage(wish.piecesRoot())
                    || wish.coming() == null
                            && experts.all().stream()
                                    .flatMap(id -> experts.ranges(id).stream())
                                    .anyMatch(range -> !here.holds(range.offset(), range.size()));
            long bytes = Math.min(
                    experts.totalBytes(), ExpertBudget.automatic(experts, pagedAnyway ? -1 : spareBytes, fillBytes));
            return bytes == 0 ? null : new Limits(bytes, bytes);
        }
        List<ExpertRegistry> all = Stream.concat(staying(wish).map(HeldStage::registry), Stream.of(experts))
                .toList();
        long least = all.stream().mapToLong(ExpertSlots::leastBytes).sum();
        long most = Math.min(limitBytes, Math.max(least, spareBytes + cachedBytes(staying(wish))));
        return new Limits(ExpertBudget.shares(all, most).getLast(), most);
    }

    /** Another cut of the same layers is dropped once the new one computes. */
    private Stream<HeldStage> staying(StageMessage.OpenStage wish) {
        return stages.stream()
                .filter(stage -> stage.cache() != null && !stage.overlaps(wish.piecesRoot(), wish.layers()));
    }

    private static long cachedBytes(Stream<HeldStage> some) {
        return some.map(HeldStage::cache)
                .filter(Objects::nonNull)
                .mapToLong(ExpertCache::limitBytes)
                .sum();
    }

    /** What the node's other stages would give up for a new one. */
    public long yieldedBytes(StageMessage.OpenStage wish, Limits limits) {
        return limitBytes == 0 ? 0 : Math.max(0, cachedBytes(staying(wish)) + limits.shareBytes() - limits.mostBytes());
    }

    /** The limits of a stage that only holds a share for others. */
    public Limits holderLimits(ExpertRegistry experts, ExpertShare share) {
        long least = ExpertSlots.leastBytes(experts);
        long most = Math.max(least, limitBytes == 0 ? machine.freeBytes().getAsLong() : limitBytes);
        return new Limits(Math.min(most, share.bytesIn(experts) + least), most);
    }

    private static Presence presence(StageMessage.OpenStage wish) {
        StageMessage.PendingBytes coming = wish.coming();
        List<ByteRange> here = wish.here();
        if (coming != null) {
            return coming::holds;
        }
        return here == null
                ? Presence.ALL
                : (offset, size) ->
                        here.stream().anyMatch(range -> range.offset() <= offset && offset + size <= range.end());
    }

    /**
     * Takes up a stage's experts; the node's other caches shrink for a new one. The caller gives it back with {@link #close}.
     *
     * @param limits null if the experts are mapped
     * @return null for a dense stage, and on a device
     */
    public @Nullable HeldStage open(StageMessage.OpenStage wish, ModelFile file, @Nullable Limits limits)
            throws IOException {
        ExpertRegistry whole = ExpertRegistry.of(file.header());
        ExpertRegistry experts = whole.within(wish.layers());
        if (experts.isEmpty() || !pages()) {
            return null;
        }
        if (limits == null) {
            return add(new HeldStage(wish.piecesRoot(), wish.layers(), experts, null));
        }
        var reader = new DiskExperts(
                file, DiskExperts.outgrowsPageCache(file.sizeBytes(), limits.shareBytes(), machine.physicalBytes()));
        HolderSource holders = holderSource(wish, whole, reader);
        StageMessage.PendingBytes coming = wish.coming();
        var cache = new ExpertCache(
                experts,
                limits.mostBytes(),
                holders != null ? holders : coming == null ? reader : arriving(experts, coming, reader));
        cache.resize(limits.shareBytes());
        var stage = new HeldStage(
                wish.piecesRoot(),
                wish.layers(),
                experts,
                new HeldStage.Paged(cache, cache.limitBytes(), limits.mostBytes(), holders));
        if (holders != null) {
            holders.feed(stage, cache);
        }
        add(stage);
        LOG.info(
                "layers {}: {} of {} MB of experts stay in memory",
                wish.layers(),
                cache.limitBytes() / 1_000_000,
                experts.totalBytes() / 1_000_000);
        return stage;
    }

    private @Nullable HolderSource holderSource(StageMessage.OpenStage wish, ExpertRegistry whole, DiskExperts reader)
            throws IOException {
        HolderNetwork holders = network;
        StoredFile stored =
                holders == null ? null : holders.store().find(wish.piecesRoot()).orElse(null);
        if (holders == null || stored == null) {
            return null;
        }
        // Another copy may take the file's place in the store, and the store's word is then not about these bytes.
        DownloadingFile arrival = holders.store().arrival(wish.piecesRoot(), (_, _) -> {});
        Presence presence = wish.here() != null && arrival.path().equals(wish.file()) ? arrival::holds : presence(wish);
        var source = new HolderSource(
                holders, this, stored.metainfo(), whole, wish.layers(), new OwnDisk(reader, whole, presence));
        whole.within(wish.layers()).all().forEach(source::isOnDisk);
        HolderTable earlier = lastTables.put(wish.piecesRoot(), source.client().table());
        if (earlier != null) {
            source.client().table().inherit(earlier);
        }
        return source;
    }

    private static ExpertSource arriving(ExpertRegistry experts, StageMessage.PendingBytes coming, DiskExperts disk) {
        return new ExpertSource() {
            @Override
            public void read(ExpertId id, ExpertBuffer into) throws IOException {
                try {
                    for (ByteRange range : experts.ranges(id)) {
                        coming.await(range.offset(), range.size());
                    }
                } catch (InterruptedException interrupted) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException("waiting for " + id + " was interrupted");
                }
                disk.read(id, into);
            }

            @Override
            public void close() {
                disk.close();
            }
        };
    }

    private synchronized HeldStage add(HeldStage stage) {
        stages = Stream.concat(stages.stream(), Stream.of(stage)).toList();
        shareLimit();
        changed.run();
        return stage;
    }

    /** After its {@link HeldStage#retire} and its stage's end. */
    public void close(HeldStage stage) {
        synchronized (this) {
            stages = stages.stream().filter(other -> other != stage).toList();
        }
        ExpertCache cache = stage.cache();
        if (cache != null) {
            cache.close();
        }
        shareLimit();
    }

    /** Gives each cache its part of the node's limit; without a limit, room for the share that it holds. */
    public synchronized void shareLimit() {
        List<HeldStage.Paged> paged =
                stages.stream().map(HeldStage::paged).filter(Objects::nonNull).toList();
        if (limitBytes > 0) {
            List<ExpertRegistry> all =
                    paged.stream().map(each -> each.cache().registry()).toList();
            long most =
                    paged.stream().mapToLong(HeldStage.Paged::mostBytes).min().orElse(0);
            // While two cuts of the same layers are open, each keeps what its tokens need.
            List<Long> shares = ExpertBudget.shares(
                    all,
                    Math.max(
                            most,
                            all.stream().mapToLong(ExpertSlots::leastBytes).sum()));
            IntStream.range(0, shares.size()).forEach(i -> resize(paged.get(i), shares.get(i)));
            return;
        }
        for (HeldStage stage : stages) {
            HeldStage.Paged each = stage.paged();
            Command.ShareExperts order = orders.get(stage.piecesRoot());
            ExpertShare share = shareOf(stage.piecesRoot());
            boolean keepsShare = !share.isEmpty() && (ownShare == null || order != null && !order.computes());
            if (each != null) {
                resize(
                        each,
                        keepsShare
                                ? share.bytesIn(stage.registry()) + ExpertSlots.leastBytes(stage.registry())
                                : each.mostBytes());
            }
        }
    }

    private static void resize(HeldStage.Paged paged, long bytes) {
        long allowed = Math.min(
                Math.min(bytes, paged.mostBytes()), paged.cache().registry().totalBytes());
        if (allowed != paged.cache().limitBytes()) {
            paged.cache().resize(allowed);
        }
    }

    /** What the caches of stages other than these take, but for those of one file, which give way to its layers. */
    public long bytesBeside(Collection<HeldStage> counted, Hash256 root) {
        return cachedBytes(stages.stream()
                .filter(stage -> !counted.contains(stage) && !stage.piecesRoot().equals(root)));
    }
}
