package shoal.verticles.cli.model;

import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.ContextLengths;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.Gguf;
import shoal.core.draft.DraftPolicy;
import shoal.core.draft.SiblingSize;
import shoal.core.expert.ExpertSlots;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.arch.Architectures;
import shoal.engine.model.StageMemory;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileException;
import shoal.verticles.inferencestage.StageRegistry;

/** The memory limit of a model, which is checked before the model is loaded. */
public final class MemoryOptions {

    /** The program's own memory: classes, heap, and the device libraries that it probes. */
    private static final long PROGRAM_BYTES = 200_000_000;

    /** This many prompt tokens are prefilled together, and each holds some rows of activations. */
    private static final int BATCH = 512;

    @Option(
            names = "--max-memory",
            paramLabel = "BYTES",
            description = "Most that weights, KV cache and buffers may take, such as 6G; else what the machine has.")
    private @Nullable String maxMemory;

    /** The model whose experts are paged, and how many bytes of them stay out of memory. */
    private final Map<String, Long> pagedOut = new HashMap<>();

    private long draftBytes;

    /** So many were found to fit beside the draft model. */
    private int leastPositions;

    /**
     * Decides what a model's experts may take. From then on they count with that.
     *
     * @param asked by the user; 0 to page them only if the model does not fit otherwise
     * @return 0 if they are not paged
     * @throws IllegalArgumentException if what was asked is less than a token needs
     */
    long limitExperts(Gguf header, long asked, long positions, CacheType cache) {
        ExpertRegistry experts = ExpertRegistry.of(header);
        long limit = asked;
        if (experts.isEmpty() || (asked == 0 && spareBytes(header, positions, cache) >= 0)) {
            return 0;
        } else if (asked == 0) {
            // The system and other programs keep a quarter of a machine that was not told how much to give.
            long spare = spareBytes(header, Math.max(positions, ContextLengths.USUAL), cache)
                    - (maxMemory == null ? limitBytes() / 4 : 0);
            limit = Math.max(ExpertSlots.leastBytes(experts), experts.totalBytes() + spare);
        }
        ExpertSlots.requireRoom(experts, limit);
        pagedOut.put(identity(header), Math.max(0, experts.totalBytes() - limit));
        return limit;
    }

    /** In bytes. @throws ProfileException if it is no size */
    long limitBytes() {
        return maxMemory == null ? StageRegistry.machineMemoryBytes() : Amounts.bytes("--max-memory", maxMemory);
    }

    /**
     * Checks the memory for a whole model with this many positions, or as many as it allows.
     *
     * @throws ProfileException if there is not enough
     */
    void requireWholeModel(Gguf header, long positions, CacheType cache) {
        require("the model needs", need(header, positions, cache));
    }

    /**
     * Checks the memory for a draft model beside its target model. From then on it leaves fewer positions.
     *
     * @throws ProfileException if there is not enough
     */
    void requireDraftFor(Gguf model, Gguf draft, long positions, CacheType cache) {
        require(
                "the model and its draft need",
                need(model, positions, cache)
                        .and(need(draft, Math.min(positions, DraftPolicy.MODEL_WINDOW), CacheType.F16)));
        draftBytes = asDraft(draft);
        leastPositions = (int) positions;
    }

    boolean hasRoomForSibling(Gguf model, Gguf sibling, CacheType cache) {
        return SiblingSize.fits(asDraft(sibling), spareBytes(model, 0, cache));
    }

    private long asDraft(Gguf header) {
        Need need = need(header, DraftPolicy.MODEL_WINDOW, CacheType.F16);
        return need.weights + need.cache + need.buffers;
    }

    /** How many positions there is memory for, in a cache of that type beside the model and its snapshots. */
    int mostPositions(Gguf header, CacheType cache, int snapshots) {
        long perToken = Math.max(1, memory(header, cache).cacheBytesPerToken());
        long left = spareBytes(header, 0, cache)
                - draftBytes
                - (snapshots - SnapshotPlan.RESERVED) * memory(header, cache).snapshotBytes();
        return Math.clamp(left / perToken, leastPositions, Integer.MAX_VALUE);
    }

    /** How many snapshots a context may keep. The optional ones get half of the memory that so many positions leave. */
    int mostSnapshots(Gguf header, long positions, CacheType cache) {
        long optional = spareBytes(header, positions, cache)
                / 2
                / Math.max(1, memory(header, cache).snapshotBytes());
        return (int) Math.min(SnapshotPlan.MOST + SnapshotPlan.MOST_DRAFTED, SnapshotPlan.RESERVED + optional);
    }

    private long spareBytes(Gguf header, long positions, CacheType cache) {
        Need need = need(header, positions, cache);
        return limitBytes() - need.weights - need.cache - need.buffers - PROGRAM_BYTES;
    }

    /** An arriving model's header is read twice, so the object does not tell it from its draft. */
    private static String identity(Gguf header) {
        return header.architecture() + " " + header.dataEnd();
    }

    private StageMemory memory(Gguf header, CacheType cache) {
        return Architectures.memory(header, Architectures.config(header).allLayers(), cache)
                .less(pagedOut.getOrDefault(identity(header), 0L));
    }

    private Need need(Gguf header, long most, CacheType cache) {
        var config = Architectures.config(header);
        StageMemory memory = memory(header, cache);
        long rows = 6L * config.hidden() + 3L * config.heads() * config.headSize() + 3L * config.feedForward();
        long positions = Math.min(most, config.contextLength());
        return new Need(
                memory.weightsBytes(),
                memory.cacheBytesPerToken() * positions + SnapshotPlan.LEAST_STATES * memory.snapshotBytes(),
                positions,
                Float.BYTES * (BATCH * rows + config.vocabulary()));
    }

    /** All fields but the positions are in bytes. */
    private record Need(long weights, long cache, long positions, long buffers) {
        Need and(Need other) {
            return new Need(weights + other.weights, cache + other.cache, positions, buffers + other.buffers);
        }
    }

    /** @throws ProfileException with all numbers if that much is not there */
    private void require(String subject, Need need) {
        long buffers = PROGRAM_BYTES + need.buffers;
        long needed = need.weights + need.cache + buffers;
        long limit = limitBytes();
        if (needed > limit) {
            throw new ProfileException(String.format(
                    Locale.ROOT,
                    "%s %,d bytes: %,d of weights, %,d of KV cache for %,d positions, and about %,d of buffers;"
                            + " %s %,d. Ask for fewer tokens, take a smaller model or type, or %s.",
                    subject,
                    needed,
                    need.weights,
                    need.cache,
                    need.positions,
                    buffers,
                    maxMemory == null ? "the machine has" : "--max-memory allows",
                    limit,
                    maxMemory == null ? "share it with other machines" : "allow more"));
        }
    }
}
