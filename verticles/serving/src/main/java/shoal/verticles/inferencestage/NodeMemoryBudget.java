package shoal.verticles.inferencestage;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.LongFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.ByteSize;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.command.CommandException;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.codec.wire.ErrorCode;
import shoal.core.expert.ExpertSlots;
import shoal.core.placement.MemoryAccount;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Stage;
import shoal.engine.model.StageMemory;
import shoal.engine.model.StageSettings;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.experts.NodeExperts;
import shoal.verticles.inferencestage.StageRegistry.Open;

/** Divides a node's memory among its stages, and refuses one that does not fit. Safe for several threads. */
public final class NodeMemoryBudget {
    private static final long MOST_RESERVED_BYTES = 8L << 30;

    /** The process's part of an offer has room for one model's vocabulary and buffers. Each further model's take about so much. */
    private static final long FURTHER_MODEL_BYTES = 40_000_000;

    private final int maxContext;

    /** A stage keeps room for a sequence of this length, as far as the memory allows. */
    private final int wantedContext;

    private final long memoryBytes;

    /** The part of that memory that is on GPUs, where no paged expert can lie. */
    private final long gpuBytes;

    /** Of the memory, what weights and caches may fill; others live on a machine that was not told how much to give. */
    private final long fillBytes;

    private final boolean holdsProcess;
    private volatile long draftBytes;
    private long reservedBytes; // of stages that are being opened

    /** @param dedicatedBytes that GPUs add to the machine's memory */
    NodeMemoryBudget(Profile.Compute compute, long dedicatedBytes) {
        maxContext = compute.contextLength() == 0 ? Integer.MAX_VALUE : compute.contextLength();
        wantedContext = MemoryAccount.wantedContext(maxContext, compute.contextLength());
        holdsProcess = compute.memoryBytes() >= MemoryAccount.leastWholeOffer();
        gpuBytes = compute.memoryBytes() == 0 ? dedicatedBytes : 0;
        memoryBytes = memoryBytes(compute) + gpuBytes;
        fillBytes = compute.memoryBytes() == 0 ? Profile.Compute.machineMemoryBytes() / 2 + gpuBytes : memoryBytes;
    }

    /** What stages may take in all under these settings: the machine's offer without the process itself. */
    public static long memoryBytes(Profile.Compute compute) {
        return MemoryAccount.usableBytes(
                compute.memoryBytes() == 0
                        ? withoutReserve(Profile.Compute.machineMemoryBytes())
                        : compute.memoryBytes());
    }

    /** The system and other programs keep a quarter of a machine that was not told how much to give. */
    static long withoutReserve(long machineBytes) {
        return machineBytes - Math.min(machineBytes / 4, MOST_RESERVED_BYTES);
    }

    long totalBytes() {
        return memoryBytes;
    }

    long freeBytes(List<Open> open) {
        return memoryBytes - open.stream().mapToLong(Open::takenBytes).sum();
    }

    /** As {@link #freeBytes}, without the memory of GPUs. */
    long freeMainBytes(List<Open> open) {
        return freeBytes(open) - gpuBytes;
    }

    int wantedContext() {
        return wantedContext;
    }

    /** With the context that this account reckons with. */
    StageSettings settings(Kernels kernels, CacheType cache) {
        return new StageSettings(kernels, maxContext, cache);
    }

    long draftBytes() {
        return draftBytes;
    }

    void leaveToDrafts(long bytes) {
        draftBytes = bytes;
    }

    /** A model's stages on this node hold equally long sequences, in what the other models leave them. */
    KvCapacity room(Open self, List<Open> all) {
        Stage stage = self.stage();
        Map<Boolean, List<Open>> isOwn = all.stream()
                .filter(other -> !self.replaces(other))
                .collect(Collectors.partitioningBy(other -> other.model().equals(self.model())));
        List<MemoryAccount.Stage> own = isOwn.getOrDefault(true, List.of()).stream()
                .map(known -> known.memory().inAccount())
                .toList();
        List<Open> others = isOwn.getOrDefault(false, List.of());
        long taken = others.stream().mapToLong(Open::takenBytes).sum();
        long sequences = taken
                - others.stream()
                        .mapToLong(known -> known.memory().weightsBytes())
                        .sum();
        int wanted = Math.min(wantedContext, stage.contextLength());
        LongFunction<MemoryAccount> within =
                bytes -> new MemoryAccount(bytes, own).beside(taken, Math.max(0, sequences), wanted);
        int context = Math.max(
                MemoryAccount.leastContext(wanted),
                within.apply(memoryBytes - draftBytes).longestContext(stage.contextLength()));
        long processBytes = holdsProcess
                ? FURTHER_MODEL_BYTES
                        * others.stream().map(Open::model).distinct().count()
                : 0;
        long share = within.apply(Math.min(fillBytes, memoryBytes - draftBytes - processBytes))
                .shareOf(self.memory().inAccount(), wanted);
        return KvCapacity.of(stage.memory(), share, context)
                .within(Math.max(wantedContext, stage.compiled().mostPositions()));
    }

    /** @param limits null if its experts are mapped */
    record Reserved(long bytes, NodeExperts.@Nullable Limits limits) {}

    /** Keeps what the layers need for them while they are opened. */
    synchronized Reserved reserve(
            Gguf header,
            CacheType cache,
            StageMessage.OpenStage wish,
            ExpertRegistry mixture,
            List<Open> open,
            NodeExperts experts) {
        LayerRange layers = wish.layers();
        StageMemory needs = Architectures.memory(header, layers, cache);
        int wanted = Math.min(wantedContext, Architectures.config(header).contextLength());
        int least = MemoryAccount.leastContext(wanted);
        // Another cut of the same layers maps the same bytes, and is dropped once this one computes.
        List<Open> staying = open.stream()
                .filter(stage -> !stage.overlaps(wish.stageRoot(), layers))
                .toList();
        long taken =
                reservedBytes + staying.stream().mapToLong(Open::takenBytes).sum();
        taken += experts.bytesBeside(
                open.stream().map(Open::held).filter(Objects::nonNull).toList(), wish.piecesRoot());
        // Experts are paged before the context is shortened.
        long pageable =
                mixture.isEmpty() || !experts.pages() ? 0 : mixture.totalBytes() - ExpertSlots.leastBytes(mixture);
        int context = Math.max(
                least,
                new MemoryAccount(
                                memoryBytes - taken,
                                List.of(needs.less(pageable).inAccount()))
                        .longestContext(wanted));
        if (pageable > 0 && needs.inAccount().bytes(context) > memoryBytes - taken) {
            // Paged experts fill all that is left, so a long request would find no room later.
            long affordable = Math.min(
                            (memoryBytes - taken) / 4,
                            (memoryBytes
                                            - taken
                                            - needs.less(pageable).inAccount().bytes(0))
                                    / 2)
                    / Math.max(1, needs.cacheBytesPerToken());
            context = Math.max(
                    context,
                    Math.clamp(
                            affordable,
                            0,
                            Math.min(
                                    ContextLengths.AGENT,
                                    Math.min(
                                            maxContext,
                                            Architectures.config(header).contextLength()))));
        }
        long needed = needs.inAccount().bytes(context);
        long trunk = needed - mixture.totalBytes();
        NodeExperts.Limits limits =
                experts.limitsFor(wish, mixture, memoryBytes - taken - trunk, memoryBytes - gpuBytes - taken - trunk);
        if (limits != null) {
            needed = trunk + limits.shareBytes();
            taken -= experts.yieldedBytes(wish, limits);
        }
        // The model's other stages make do with the least context too.
        taken -= staying.stream()
                .filter(stage -> stage.model().equals(StageRegistry.modelOf(header, wish.stageRoot())))
                .mapToLong(stage -> Math.max(
                        0, stage.takenBytes() - stage.memory().inAccount().bytes(least)))
                .sum();
        if (needed > memoryBytes - taken) {
            throw new CommandException(
                    ErrorCode.MEMORY,
                    String.format(
                            Locale.ROOT,
                            "layers %s need %s for weights and a context of %,d tokens, and this machine has %s left of %s. "
                                    + "Add a machine, offer more (shoal config set memory), or shorten the context (shoal config set context).",
                            layers,
                            ByteSize.text(needed),
                            context,
                            ByteSize.text(Math.max(0, memoryBytes - taken)),
                            ByteSize.text(memoryBytes)));
        }
        reservedBytes += needed;
        return new Reserved(needed, limits);
    }

    synchronized void release(long bytes) {
        reservedBytes -= bytes;
    }
}
