package shoal.verticles.inferencestage;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.host.GroupLeader;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.ShardKeys;
import shoal.codec.gguf.TensorPlaces;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ErrorCode;
import shoal.core.placement.Offloading;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.Stage;
import shoal.engine.model.StageArithmetic;
import shoal.engine.model.StageMemory;
import shoal.engine.model.TensorSource;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.NodeExperts;

/** The registry of the stages that are open in this process, and of the kernels that they run on. Blocking; safe for several threads. */
public final class StageRegistry implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StageRegistry.class);

    /** It is short, because a request may come that waits for a stage. */
    private static final long SETTLING_NANOS = 50_000_000;

    private static final long IDLE_NANOS = 10_000_000_000L;

    private final Kernels kernels;
    private final String kernelsName;
    private final NodeDevices devices;
    private final int contextLength;
    private final CacheSetting cacheSetting;
    private final int threads;
    private final NodeMemoryBudget memory;
    private final SpeedMeter speedMeter;
    private final NodeExperts experts;
    private final PrefillSubStages sections = new PrefillSubStages();

    /** Replaced, never changed: it is read on event loops, which must not wait for a thread that opens a stage. */
    private volatile List<Open> open = List.of();

    private volatile ModelFileChangeGuard guard = new ModelFileChangeGuard(Set::of);

    /** Stages of which the first layers are here. Replaced, never changed. */
    private volatile List<Open> arriving = List.of();

    private volatile long helpedNanos = System.nanoTime();
    private volatile long workedNanos = System.nanoTime();
    private volatile long openedNanos = System.nanoTime();
    private boolean closed;

    /** By pieces root, made when a session needs one. */
    private final Map<Hash256, Tokenizer> tokenizers = new ConcurrentHashMap<>();

    /**
     * A stage and the file that its tensors lie in.
     *
     * @param kind of its weights
     * @param tokenBytes that a token passes
     * @param held null for a dense stage, and on a device
     */
    record Open(
            StageMessage.LoadedShard shard,
            ModelFile file,
            Stage stage,
            String kind,
            long tokenBytes,
            @Nullable HeldStage held) {
        /** Whether the other is another cut of the same layers, which is dropped once this one computes. */
        boolean replaces(Open other) {
            return other != this && overlaps(other.shard.piecesRoot(), other.stage.range());
        }

        Hash256 model() {
            return modelOf(file.header(), shard.piecesRoot());
        }

        boolean overlaps(Hash256 piecesRoot, LayerRange layers) {
            return shard.piecesRoot().equals(piecesRoot)
                    && stage.range().first() <= layers.last()
                    && layers.first() <= stage.range().last();
        }

        /** With the share of the node's limit for experts that it has now. */
        StageMemory memory() {
            return stage.memory().less(held == null ? 0 : held.yieldedBytes());
        }

        /** Otherwise a token's time says more about disks and holders than about this node, and a trial token would fetch experts. */
        boolean isResident() {
            ExpertCache cache = held == null ? null : held.cache();
            return cache == null
                    || cache.counts().residentBytes() == cache.registry().totalBytes();
        }

        long takenBytes() {
            return shard.memoryBytes() - (held == null ? 0 : held.yieldedBytes());
        }
    }

    /** Uses a stage while its layers come. Called on the thread that opens it. */
    interface Arriving {
        /** One more of its layers can be computed, or all. */
        void layersCame(Stage stage);

        /** The rest won't come. Returns once nothing is computed with the stage any more: its weights go. */
        void gone(Stage stage, String why);
    }

    /** @param notes directory in which it keeps how fast it was measured to be, null not to measure */
    public StageRegistry(Profile.Compute compute, @Nullable Path notes) {
        this(compute, notes, UnaryOperator.identity());
    }

    /** @param aroundKernels lets a test stand between the stages and their kernels */
    public StageRegistry(Profile.Compute compute, @Nullable Path notes, UnaryOperator<Kernels> aroundKernels) {
        var settings = new KernelSettings(
                provider(compute), compute.threadCount(), KernelSettings.deviceLayers(compute.deviceLayers()));
        KernelChoice.Opened opened = KernelChoice.open(settings);
        kernels = aroundKernels.apply(opened.kernels());
        kernelsName = opened.provider();
        devices = new NodeDevices(opened);
        LOG.info("kernels: {} ({})", kernelsName, opened.why());
        speedMeter = new SpeedMeter(
                notes == null ? null : new MeasuredSpeedStore(notes, kernelsName + " " + compute.threadCount()),
                devices,
                () -> open,
                this::requireSound);
        contextLength = compute.contextLength();
        cacheSetting = CacheSetting.of(compute.cache());
        threads = settings.threads();
        memory = new NodeMemoryBudget(compute, devices.dedicatedBytes());
        // Beside a device whose answers are inexact anyway, the CPU can take the stages that page their experts.
        Kernels paging = kernels.dependsOnBatch() ? kernels.onProcessor() : kernels;
        experts = new NodeExperts(
                compute,
                new NodeExperts.Machine(
                        paging,
                        StageArithmetic.of(paging).text(),
                        machineMemoryBytes(),
                        () -> memory.freeMainBytes(open)));
        if (cacheSetting.needsProcessor() && !CacheType.allowInt8(kernels)) {
            kernels.close();
            throw new ProfileException("compute.cache=" + compute.cache() + " needs the CPU, and " + kernelsName
                    + " is a device. Leave one of the two out.");
        }
        if (asksForPaging(compute) && !experts.pages()) {
            kernels.close();
            throw new ProfileException("compute.expertBytes and compute.holdExperts page experts on the CPU, and "
                    + kernelsName + " is a device. Leave one of the two out.");
        }
    }

    private static @Nullable String provider(Profile.Compute compute) {
        String named = KernelSettings.providerFor(compute.kernels(), compute.device());
        boolean needsProcessor =
                asksForPaging(compute) || CacheSetting.of(compute.cache()).needsProcessor();
        return needsProcessor && named == null ? KernelSettings.CPU : named;
    }

    private static boolean asksForPaging(Profile.Compute compute) {
        return compute.heldExperts() != null || compute.expertBytes() > 0;
    }

    public NodeExperts experts() {
        return experts;
    }

    /** What a coordinator must know to place a mixture here; null if this node cannot page experts. */
    public Result.@Nullable Paging paging() {
        return experts.paging();
    }

    /** The caches of the stages whose experts are paged. It does not block. */
    public List<ExpertCache> expertCaches() {
        return usable().stream()
                .map(Open::held)
                .filter(Objects::nonNull)
                .map(HeldStage::cache)
                .filter(Objects::nonNull)
                .toList();
    }

    /** Null if the stage's experts are not paged. It does not block. */
    public @Nullable ExpertCache expertCache(Stage stage) {
        for (Open known : usable()) {
            if (known.stage() == stage && known.held() != null) {
                return known.held().cache();
            }
        }
        return null;
    }

    /** What the machine has; layers are mapped, so the heap's bound is not theirs. */
    public static long machineMemoryBytes() {
        return Profile.Compute.machineMemoryBytes();
    }

    public Kernels kernels() {
        return kernels;
    }

    /** The device for pictures; null while any stage here is exact, since its answers would be so no longer. It blocks. */
    public @Nullable EncoderDevice encoderDevice() {
        List<Open> now = open;
        return !now.isEmpty()
                        && now.stream()
                                .allMatch(each -> each.stage().arithmetic().dependsOnBatch())
                ? kernels.encoderDevice()
                : null;
    }

    /** As {@link #find}, but only once all its layers are here. It does not block. */
    public @Nullable Stage findOpen(Hash256 hash, LayerRange layers) {
        Stage found = find(hash, layers);
        return found != null && isOpen(found) ? found : null;
    }

    /** The node has just computed rows for another node's stage. */
    public void helped() {
        helpedNanos = System.nanoTime();
    }

    /** The node has just computed for one of its own stages. */
    void worked() {
        workedNanos = System.nanoTime();
    }

    /** Whether the node has computed nothing for some seconds. It does not block. */
    public boolean isIdle() {
        long now = System.nanoTime();
        return now - workedNanos > IDLE_NANOS && now - helpedNanos > IDLE_NANOS;
    }

    /** Whether it has neither opened a stage nor computed for a request for so long. It does not block. */
    public boolean isQuietFor(Duration time) {
        long now = System.nanoTime();
        return now - workedNanos > time.toNanos() && now - openedNanos > time.toNanos();
    }

    long helpedNanos() {
        return helpedNanos;
    }

    public String kernelsName() {
        return kernelsName;
    }

    /** Devices that stages could run on beside the CPU. */
    public List<Result.ComputeDevice> devices() {
        return devices.all();
    }

    public Offloading offloading() {
        return devices.offloading();
    }

    /** Whether a stage computes with this file. It does not block. */
    boolean reads(Stage stage, Hash256 file) {
        return usable().stream()
                .anyMatch(known -> known.stage() == sections.wholeOf(stage)
                        && known.shard().files().contains(file));
    }

    boolean isOpen(Stage stage) {
        return open.stream().anyMatch(known -> known.stage() == sections.wholeOf(stage));
    }

    PrefillSubStages sections() {
        return sections;
    }

    /** As {@link PrefillSubStages#open}; also null if no open stage has these layers. */
    @Nullable Stage openSection(Hash256 piecesRoot, LayerRange layers) {
        return open.stream()
                .filter(known -> known.shard().piecesRoot().equals(piecesRoot)
                        && known.stage().range().contains(layers))
                .findFirst()
                .map(known -> sections.open(
                        known, layers, memory.settings(kernels, known.stage().cacheType()), memory.freeBytes(open)))
                .orElse(null);
    }

    /** Open stages that follow each other from a model's first layer to its last; empty if some are missing. */
    List<Stage> allLayersOf(Hash256 model) {
        List<Stage> own = open.stream()
                .filter(known -> known.shard().piecesRoot().equals(model)
                        || known.model().equals(model))
                .map(Open::stage)
                .sorted(Comparator.comparing((Stage stage) -> stage.range().first())
                        .thenComparing(stage -> -stage.range().count()))
                .toList();
        var chain = new ArrayList<Stage>();
        for (Stage stage : own) {
            if (chain.isEmpty() ? stage.isFirst() : chain.getLast().range().isFollowedBy(stage.range())) {
                chain.add(stage);
            }
        }
        return !chain.isEmpty() && chain.getLast().isLast() ? chain : List.of();
    }

    /** Whether a draft model runs in this process. It needs the cores between two steps. */
    boolean hasDraftModel() {
        return memory.draftBytes() > 0;
    }

    /** Leaves so much to this machine's draft models. Returns whether a stage's room changes by that. */
    boolean leaveToDrafts(long bytes) {
        List<Stage> stages = usable().stream().map(Open::stage).toList();
        List<KvCapacity> before = stages.stream().map(this::room).toList();
        memory.leaveToDrafts(bytes);
        return !before.equals(stages.stream().map(this::room).toList());
    }

    KvCapacity room(Stage stage) {
        if (sections.wholeOf(stage) != stage) {
            return sections.room(stage, room(sections.wholeOf(stage)));
        }
        List<Open> all = usable();
        if (!(all.stream().filter(known -> known.stage() == stage).findFirst().orElse(null) instanceof Open self)) {
            throw CommandException.notLoaded();
        }
        return memory.room(self, all);
    }

    /** The pieces root of the whole model that this file is, or is a shard of. */
    static Hash256 modelOf(Gguf header, Hash256 piecesRoot) {
        return header.text(ShardKeys.MODEL_ROOT) instanceof String root ? Hash256.parse(root) : piecesRoot;
    }

    /** @param f16Prefixes as {@link Result.KvCacheOffer} has them */
    public Result.KvCacheOffer cacheOffer(List<Hash256> f16Prefixes) {
        return new Result.KvCacheOffer(
                cacheSetting.label(), contextLength, offersInt8(), kernels.sharesMemoryWithSections(), f16Prefixes);
    }

    private boolean offersInt8() {
        return cacheSetting.allowsInt8() && CacheType.allowInt8(kernels);
    }

    private CacheType cacheType(ModelLayout layout, boolean int8) {
        return cacheSetting.format(layout, int8 && offersInt8());
    }

    /** Whether a stage's KV cache is the one that it would be opened with under this wish. It does not block. */
    boolean hasCache(Stage stage, boolean int8) {
        return cacheSetting.named() != null
                || stage.pooling() != null
                || stage.cacheType() == cacheType(stage.layout(), int8);
    }

    /** The open stages of a file that {@link #reopen} would replace. It does not block. */
    List<Stage> withOtherCache(Hash256 hash, boolean int8) {
        return open.stream()
                .filter(known -> known.shard().piecesRoot().equals(hash)
                        || known.shard().infoHash().equals(hash))
                .map(Open::stage)
                .filter(stage -> !hasCache(stage, int8))
                .toList();
    }

    /** The same layers for a prompt that another machine goes on with, in the KV cache that gives its bits. On the computing thread. */
    Stage withCache(Stage stage, boolean int8) {
        if (!isOpen(stage)) {
            throw CommandException.notLoaded();
        }
        CacheType format = int8 && CacheType.allowInt8(kernels)
                ? CacheSetting.AUTO.format(stage.layout(), true)
                : cacheSetting.format(stage.layout(), false);
        return format == stage.cacheType() ? stage : sections.twin(stage, memory.settings(kernels, format));
    }

    /** Replaces a stage by one of the same weights, whose KV cache follows this wish. Nothing may run on it. On the computing thread. */
    synchronized void reopen(Stage stage, boolean int8) {
        if (open.stream().filter(known -> known.stage() == stage).findFirst().orElse(null) instanceof Open old) {
            CacheType format = cacheType(stage.layout(), int8);
            Stage next = Architectures.open(stage.source(), stage.range(), memory.settings(kernels, format));
            var replacement = new Open(old.shard(), old.file(), next, old.kind(), old.tokenBytes(), old.held());
            open = open.stream()
                    .map(known -> known == old ? replacement : known)
                    .toList();
            closeLayers(old);
            if (old.held() != null) {
                old.held().computeWith(next);
            }
            LOG.info("layers {}: the KV cache is {} from now on", stage.range(), format.label());
        }
    }

    /** What stages may take in all. */
    public long memoryBytes() {
        return memory.totalBytes();
    }

    /**
     * Opens the layers that lie in a shard file, if they aren't open yet. Of a file that is still coming, each layer is taken over as
     * soon as its bytes are here: this waits, on a thread that may.
     *
     * @throws IOException if the file can't be read, or the rest of it won't come
     * @throws shoal.codec.base.MalformedException if it is no shard that can run here
     * @throws CommandException with {@link ErrorCode#MEMORY} if there is too little; the message names both numbers
     */
    public StageMessage.LoadedShard open(StageMessage.OpenStage wish) throws IOException {
        return open(wish, null);
    }

    /** @param early the user of its first layers while later ones arrive; null for none */
    StageMessage.LoadedShard open(StageMessage.OpenStage wish, @Nullable Arriving early) throws IOException {
        StageMessage.LoadedShard known = known(wish);
        if (known != null) {
            return known;
        }
        openedNanos = System.nanoTime();
        ModelFile file = openFile(wish);
        long needed = 0;
        HeldStage held = null;
        try {
            ExpertRegistry mixture = ExpertRegistry.of(file.header()).within(wish.layers());
            OverlaidModel overlaid = OverlaidModel.of(file, wish.overlayFiles());
            CacheType format = cacheType(Architectures.layout(overlaid.header()), wish.int8Cache());
            NodeMemoryBudget.Reserved reserved = reserve(overlaid.header(), format, wish, mixture);
            needed = reserved.bytes();
            Kernels computing = reserved.limits() == null ? kernels : experts.kernels();
            held = computing.readsWeightsInPlace() ? experts.open(wish, file, reserved.limits()) : null;
            ExpertCache cache = held == null ? null : held.cache();
            file.willSettle(
                    wish.file(),
                    LayerWeights.passed(file.header(), wish.layers()).stream()
                            .filter(tensor -> cache == null || !mixture.holds(tensor))
                            .toList());
            StageMessage.PendingBytes coming = wish.coming();
            DownloadingTensors tensors = coming == null
                    ? null
                    : new DownloadingTensors(
                            file, wish.layers(), coming, early != null && computing.readsWeightsInPlace());
            TensorSource source = tensors == null ? file : tensors;
            Stage stage = Architectures.open(
                    overlaid.over(cache == null ? source : new PagedModel(source, cache)),
                    wish.layers(),
                    memory.settings(computing, format));
            stage.passedOver().forEach(note -> LOG.info("{}", note));
            if (tensors != null && early != null && !tensors.isWhole()) {
                return arrive(opened(wish, file, stage, needed, held), tensors, early);
            }
            if (stage.compiled().mostPositions() < stage.contextLength()
                    && memory.wantedContext() < stage.contextLength()) {
                LOG.warn(
                        "the GPU's memory limits the context to {} tokens. --context asks for more, at a lower speed.",
                        Math.max(memory.wantedContext(), stage.compiled().mostPositions()));
            }
            if (!stage.placement().isEmpty()) {
                LOG.info("layers {}, counted from 0: {}", wish.layers(), stage.placement());
            }
            return addNow(opened(wish, file, stage, needed, held));
        } catch (UncheckedIOException notComing) {
            close(held, file);
            throw notComing.getCause();
        } catch (IOException | RuntimeException | Error failure) {
            close(held, file);
            throw failure;
        } finally {
            memory.release(needed);
        }
    }

    /** The stage can be found once its first layer is here, and is open with its last. */
    private StageMessage.LoadedShard arrive(Open coming, DownloadingTensors tensors, Arriving early) {
        Stage stage = coming.stage();
        try {
            tensors.await(layers -> {
                stage.arrived(layers);
                find(coming);
                early.layersCame(stage);
            });
            StageMessage.LoadedShard known = add(coming);
            if (known != coming.shard()) {
                dismiss(coming, early, "another load has opened them");
                close(coming.held(), coming.file());
            }
            return known;
        } catch (RuntimeException | Error failure) {
            dismiss(coming, early, String.valueOf(failure.getMessage()));
            throw failure;
        }
    }

    private StageMessage.LoadedShard addNow(Open whole) {
        StageMessage.LoadedShard known;
        try {
            known = add(whole);
        } catch (IllegalStateException stops) {
            whole.stage().close();
            throw stops;
        }
        if (known != whole.shard()) {
            close(whole);
        }
        return known;
    }

    private void close(Open known) {
        closeLayers(known);
        close(known.held(), known.file());
    }

    private void closeLayers(Open known) {
        sections.close(known.stage());
        if (known.held() != null) {
            known.held().retire();
        }
        known.stage().close();
    }

    private void close(@Nullable HeldStage held, ModelFile file) {
        if (held != null) {
            experts.close(held);
        }
        file.close();
    }

    private synchronized void find(Open coming) {
        if (!arriving.contains(coming)) {
            arriving = with(arriving, coming);
        }
    }

    private void dismiss(Open coming, Arriving early, String why) {
        forget(coming);
        early.gone(coming.stage(), why);
        coming.stage().close();
    }

    private synchronized void forget(Open coming) {
        arriving = arriving.stream().filter(other -> other != coming).toList();
    }

    private static List<Open> with(List<Open> some, Open another) {
        var more = new ArrayList<>(some);
        more.add(another);
        return List.copyOf(more);
    }

    private StageMessage.@Nullable LoadedShard known(StageMessage.OpenStage wish) {
        for (Open known : open) {
            if (known.shard().piecesRoot().equals(wish.stageRoot())
                    && known.shard().layers().equals(wish.layers())) {
                return known.shard();
            }
        }
        return null;
    }

    /** The lock keeps stages from coming and going while they are counted. */
    private synchronized NodeMemoryBudget.Reserved reserve(
            Gguf header, CacheType format, StageMessage.OpenStage wish, ExpertRegistry mixture) {
        return memory.reserve(header, format, wish, mixture, open, experts);
    }

    /** It is open from now on, unless another load has opened the same meanwhile: then it is that. */
    private synchronized StageMessage.LoadedShard add(Open whole) {
        if (closed) {
            throw new IllegalStateException("the process stops");
        }
        for (Open known : open) {
            if (known.shard().piecesRoot().equals(whole.shard().piecesRoot())
                    && known.shard().layers().equals(whole.shard().layers())) {
                return known.shard();
            }
        }
        open = with(open, whole);
        if (whole.held() != null) {
            whole.held().computeWith(whole.stage());
        }
        forget(whole);
        return whole.shard();
    }

    private Open opened(
            StageMessage.OpenStage wish, ModelFile file, Stage stage, long needed, @Nullable HeldStage held) {
        return new Open(
                new StageMessage.LoadedShard(
                        wish.shardId(),
                        wish.layers(),
                        wish.stageRoot(),
                        wish.stageInfoHash(),
                        wish.file(),
                        needed,
                        kernelsName,
                        wish.roots()),
                file,
                stage,
                LayerWeights.kind(file.header()),
                LayerWeights.tokenBytes(file.header(), wish.layers()),
                held);
    }

    /** Call it before a stage is opened. @param overwritten as for {@link ModelFileChangeGuard} */
    public void guardBy(Supplier<Set<Hash256>> overwritten) {
        guard = new ModelFileChangeGuard(overwritten);
    }

    /** Call it on the computing thread, before the stage computes. */
    void requireSound(Stage stage) {
        if (!guard.isSound(sections.wholeOf(stage), this::usable)) {
            throw new CommandException(
                    ErrorCode.DAMAGED, "the model's file was changed while it was loaded. Pull it again.");
        }
    }

    boolean hasStages() {
        return !open.isEmpty();
    }

    /** A stage whose new group is still slow for want of compiled code, or null. */
    @Nullable Stage withColdGroup() {
        return open.stream()
                .map(Open::stage)
                .filter(stage -> GroupLeader.needsWarmUp(stage.compiled()))
                .findFirst()
                .orElse(null);
    }

    /** Runs a few throw-away tokens through that stage; on the computing thread. */
    void warmGroup() {
        Stage cold = withColdGroup();
        if (cold != null) {
            requireSound(cold);
            StageSpeedProbe.tokenNanos(cold);
        }
    }

    /** Whether {@link #settle} would do something now. */
    boolean isUnsettled(long nowNanos) {
        return kernels.keepsSumOrder() // else it is not this memory that they read
                && open.stream().anyMatch(known -> known.file().isUnsettled(nowNanos));
    }

    /** Has weights come to memory in large pages, for some milliseconds; on the computing thread. */
    void settle() {
        for (Open known : open) {
            if (known.file().isUnsettled(System.nanoTime())) {
                known.file().settle(SETTLING_NANOS);
                return;
            }
        }
    }

    int threads() {
        return threads;
    }

    public SpeedMeter speedMeter() {
        return speedMeter;
    }

    private static ModelFile openFile(StageMessage.OpenStage wish) throws IOException {
        List<ByteRange> here = wish.here();
        StageMessage.PendingBytes coming = wish.coming();
        if (coming != null) {
            return ModelFile.openSparse(wish.file(), coming::holds);
        }
        if (here == null) {
            return ModelFile.open(wish.file());
        }
        return ModelFile.openSparse(
                wish.file(),
                (offset, size) -> size == 0
                        || here.stream().anyMatch(range -> range.offset() <= offset && offset + size <= range.end()));
    }

    private List<Open> usable() {
        List<Open> coming = arriving; // first: what is open in between is found twice, not never
        if (coming.isEmpty()) {
            return open;
        }
        var all = new ArrayList<>(open);
        coming.stream().filter(stage -> !all.contains(stage)).forEach(all::add);
        return all;
    }

    /**
     * The stage of a shard, by its pieces root or its info-hash, or null. It is open, or its first layers are here and the others come.
     */
    @Nullable Stage find(Hash256 hash, LayerRange layers) {
        for (Open known : usable()) {
            if ((known.shard().piecesRoot().equals(hash)
                            || known.shard().infoHash().equals(hash))
                    && known.shard().layers().equals(layers)) {
                return known.stage();
            }
        }
        return null;
    }

    /**
     * The vocabulary that comes with a shard, or null if the shard is not open. Every shard carries all of the model's metadata.
     *
     * @throws shoal.codec.base.MalformedException if it is no vocabulary that is known here
     */
    @Nullable Tokenizer tokenizer(Hash256 hash, LayerRange layers) {
        for (Open known : usable()) {
            if ((known.shard().piecesRoot().equals(hash)
                            || known.shard().infoHash().equals(hash))
                    && known.shard().layers().equals(layers)) {
                return tokenizers.computeIfAbsent(
                        known.shard().piecesRoot(),
                        _ -> Tokenizers.of(known.file().header()));
            }
        }
        return null;
    }

    /** The open shards. */
    public List<StageMessage.LoadedShard> loaded() {
        return open.stream().map(Open::shard).toList();
    }

    /** Closes a stage; nothing may run on it. Says whether it was open. */
    synchronized boolean close(Hash256 piecesRoot, LayerRange layers) {
        for (Open known : open) {
            if (known.shard().piecesRoot().equals(piecesRoot)
                    && known.shard().layers().equals(layers)) {
                open = open.stream().filter(other -> other != known).toList();
                tokenizers.remove(piecesRoot);
                close(known);
                return true;
            }
        }
        return false;
    }

    /** Where a layer range's file header says it begins and ends. */
    public static LayerRange layersOf(Path shard) throws IOException {
        try (ModelFile file = ModelFile.open(shard)) {
            return TensorPlaces.layersIn(file.header());
        }
    }

    @Override
    public synchronized void close() {
        closed = true;
        List<Open> closing = open;
        open = List.of();
        closing.forEach(this::close);
        kernels.close();
    }
}
