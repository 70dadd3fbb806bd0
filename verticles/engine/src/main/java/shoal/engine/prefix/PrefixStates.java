package shoal.engine.prefix;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.IntConsumer;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.StateKind;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/** Computes, saves and checks the state of a prefix. */
public final class PrefixStates {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    private PrefixStates() {}

    /** What a file holds of each of these layers. */
    public static List<PrefixHeader.Part> parts(LayerRange layers, CacheShape shape) {
        return shape.parts().stream()
                .map(part -> new PrefixHeader.Part(
                        layers.first() + part.layer(),
                        part.pool() == CachePart.Pool.PAGES ? part.blockBytes(shape.type()) : 0,
                        part.snapshotBytes(shape.type())))
                .toList();
    }

    /**
     * Has a stage with all layers compute the tokens from the sequence's length up to an end.
     *
     * @param progress receives the length
     */
    public static void read(Stage stage, SequenceMemory memory, int[] tokens, int end, IntConsumer progress) {
        for (int from = memory.length(); from < end; from = memory.length()) {
            int[] chunk = Arrays.copyOfRange(tokens, from, Math.min(end, from + PrefillMessage.CHUNK));
            stage.run(Batch.ofTokens(memory, from, chunk, Batch.Wanted.NONE), MemorySegment.ofArray(new float[0]));
            progress.accept(memory.length());
        }
    }

    /** The header for a sequence that no other thread writes to, and that ends with the last of these pages. */
    public static PrefixHeader describe(
            StateKind kind, LayerRange layers, PageHashes pages, List<Integer> tokens, SequenceMemory memory) {
        List<Integer> lengths = IntStream.concat(Arrays.stream(memory.snapshots()), IntStream.of(pages.positions()))
                .filter(length -> memory.shape().needsSnapshots() && length % PAGE == 0)
                .distinct()
                .boxed()
                .toList();
        List<Integer> latest =
                lengths.subList(Math.max(0, lengths.size() - PrefixHeader.MAX_SNAPSHOTS), lengths.size());
        return new PrefixHeader(kind, layers, pages, latest, parts(layers, memory.shape()), tokens, Hash256.ZERO);
    }

    /** Writes all that the writer's header describes. Only the copies out of the sequence take the stage's time. */
    public static void save(SharedStage shared, SequenceMemory memory, PrefixWriter writer) throws IOException {
        save(shared, memory, 0, writer);
    }

    /** The same for a file that continues others from this position on. */
    public static void save(SharedStage shared, SequenceMemory memory, int from, PrefixWriter writer)
            throws IOException {
        CacheShape shape = memory.shape();
        PrefixHeader header = writer.header();
        KvPageCopyEndpoints.copy(
                shape,
                KvPageCopyEndpoints.reader(shared, memory),
                writer.pagesFrom(from),
                from,
                from + header.positions(),
                _ -> {});
        try (Arena arena = Arena.ofShared()) {
            MemorySegment snapshot = arena.allocate(shape.snapshotBytes(), 64);
            for (int length : header.snapshots()) {
                shared.export(() -> memory.copySnapshotTo(from + length, snapshot));
                for (int part = 0; part < shape.parts().size(); part++) {
                    if (header.parts().get(part).snapshotBytes() > 0) {
                        writer.write(
                                part,
                                header.blockOfSnapshot(length),
                                1,
                                KvStagingBuffer.snapshotOf(shape, part, snapshot));
                    }
                }
            }
        }
    }

    /**
     * Checks a published file: all checksums, that its hashes are those of its tokens, and pages that are computed again from the
     * file's own earlier ones. A state that cannot be cut allows that only from the start.
     *
     * @param sampled how many pages are computed again: the first one, and random others
     * @return how many were compared
     * @throws DamagedPrefixException if anything differs
     */
    public static int check(Path path, PrefixHeader header, Stage stage, int sampled, RandomGenerator random)
            throws IOException {
        int[] tokens = header.tokens().stream().mapToInt(Integer::intValue).toArray();
        if (!PageHashes.of(tokens, tokens.length).equals(header.pages())
                || Arrays.stream(tokens)
                        .anyMatch(token -> token >= stage.config().vocabulary())) {
            throw new DamagedPrefixException(path, "its tokens are not those that it is named for");
        }
        int pages = header.pages().hashes().size();
        int count = Math.min(sampled, pages);
        IntStream chosen = header.needsSnapshots()
                ? IntStream.range(0, count)
                : IntStream.concat(IntStream.of(0), random.ints(0, pages))
                        .distinct()
                        .limit(count);
        try (var view = new PrefixView(List.of(new PrefixChoice.Share<>(path, stage.range())), header.positions());
                SequenceMemory told = view.load(SharedStage.alone(stage));
                SequenceMemory own = stage.openSequence()) {
            for (int page : chosen.toArray()) {
                int first = page * PAGE;
                try (SequenceMemory again = header.needsSnapshots() ? null : told.fork(first)) {
                    SequenceMemory computed = again == null ? own : again;
                    read(stage, computed, tokens, first + PAGE, _ -> {});
                    if (!haveSamePage(told, computed, first)
                            || computed.length() == told.length() && !haveSameState(told, computed)) {
                        throw new DamagedPrefixException(
                                path, "page " + page + " is not what this model computes from its tokens");
                    }
                }
            }
        }
        return count;
    }

    private static boolean haveSamePage(SequenceMemory one, SequenceMemory other, int first) {
        try (Arena arena = Arena.ofConfined()) {
            KeyValuePages left = new KvStagingBuffer(one.shape(), PAGE, arena).at(first, first + PAGE);
            KeyValuePages right = new KvStagingBuffer(one.shape(), PAGE, arena).at(first, first + PAGE);
            one.copyTo(left);
            other.copyTo(right);
            return Arrays.stream(KvStagingBuffer.pagedParts(one.shape()))
                    .allMatch(part -> left.layer(part).mismatch(right.layer(part)) < 0);
        }
    }

    private static boolean haveSameState(SequenceMemory one, SequenceMemory other) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment left = arena.allocate(one.shape().snapshotBytes());
            MemorySegment right = arena.allocate(one.shape().snapshotBytes());
            one.copySnapshotTo(one.length(), left);
            other.copySnapshotTo(other.length(), right);
            return left.mismatch(right) < 0;
        }
    }
}
