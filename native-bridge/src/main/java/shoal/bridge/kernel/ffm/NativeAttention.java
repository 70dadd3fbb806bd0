package shoal.bridge.kernel.ffm;

import java.lang.foreign.MemorySegment;
import java.lang.ref.Reference;
import java.util.List;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.AttentionBlock;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostSequence;
import shoal.bridge.kernel.host.Int8Attention;

/** Attention in C: a block on one thread, or a few long blocks on many. Both give the same bits. */
final class NativeAttention {
    private static final int PAGE = HostSequence.PAGE_POSITIONS;
    private static final int RUN_PAGES = 4;
    private static final int SCORE_PIECES_PER_THREAD = 16;

    /** As shoal.h has them. */
    enum Phase {
        ALL,
        SCORES,
        SHARES,
        VALUES,
        SEGMENTS,
        MERGE
    }

    record Part(Phase phase, int from, int to, MemorySegment shared) {
        static final Part WHOLE = new Part(Phase.ALL, 0, 0, MemorySegment.NULL);
    }

    private final KernelSymbols symbols;
    private final InstructionSet level;
    private final long callProducts;
    private final ThreadLocal<Scratch> scratch;
    private final ThreadLocal<Scratch> scores = ThreadLocal.withInitial(Scratch::new);

    NativeAttention(KernelSymbols symbols, InstructionSet level, long callProducts, ThreadLocal<Scratch> scratch) {
        this.symbols = symbols;
        this.level = level;
        this.callProducts = callProducts;
        this.scratch = scratch;
    }

    void store(Int8Page.Row row) {
        symbols.store(level, row, scratch.get().room(2L * Float.BYTES * row.size()));
    }

    void attend(AttentionBlock block) {
        int rows = block.rows();
        if (rows > 1 && 2L * size(block) * pages(block) * PAGE * block.count() > callProducts) {
            attend(block.part(0, rows / 2));
            attend(block.part(rows / 2, rows));
        } else {
            call(block, Part.WHOLE);
        }
    }

    void attendTogether(List<AttentionBlock> blocks, ComputePool pool) {
        long[] starts = new long[blocks.size() + 1];
        for (int i = 0; i < blocks.size(); i++) {
            starts[i + 1] = starts[i] + Math.ceilDiv(bytes(blocks.get(i), pages(blocks.get(i))), 64) * 64;
        }
        MemorySegment shared = scores.get().room(starts[blocks.size()]);
        List<Phase> phases = type(blocks.getFirst()) == CacheType.INT8
                ? List.of(Phase.SEGMENTS, Phase.MERGE)
                : List.of(Phase.SCORES, Phase.SHARES, Phase.VALUES);
        for (Phase phase : phases) {
            int[] firsts = new int[blocks.size() + 1];
            for (int i = 0; i < blocks.size(); i++) {
                firsts[i + 1] = firsts[i] + units(phase, blocks.get(i));
            }
            // Neighbouring columns share their cache lines, so each thread takes one wide piece of them.
            pool.ranges(
                    firsts[blocks.size()],
                    pool.threads() * (phase == Phase.VALUES ? 1 : SCORE_PIECES_PER_THREAD),
                    (from, to) -> {
                        for (int i = 0; i < blocks.size() && firsts[i] < to; i++) {
                            if (from < firsts[i + 1]) {
                                call(
                                        blocks.get(i),
                                        new Part(
                                                phase,
                                                Math.max(0, from - firsts[i]),
                                                Math.min(to, firsts[i + 1]) - firsts[i],
                                                shared.asSlice(starts[i])));
                            }
                        }
                    });
        }
    }

    private static int units(Phase phase, AttentionBlock block) {
        return switch (phase) {
            case ALL, MERGE -> 1;
            case SEGMENTS ->
                Math.ceilDiv(block.end(block.count() - 1), Int8Attention.SEGMENT)
                        - block.first(0) / Int8Attention.SEGMENT;
            case SCORES -> Math.ceilDiv(pages(block), RUN_PAGES);
            case SHARES -> block.count();
            case VALUES -> size(block) / ReductionOrder.LANES;
        };
    }

    private static CacheType type(AttentionBlock block) {
        return block.sequence().format();
    }

    private static int size(AttentionBlock block) {
        return block.sequence().headSize(block.layer());
    }

    private static int pages(AttentionBlock block) {
        return Math.ceilDiv(block.end(block.count() - 1), PAGE) - block.first(0) / PAGE;
    }

    private long bytes(AttentionBlock block, int pages) {
        return symbols.attendBytes(type(block), size(block), block.count(), pages * PAGE);
    }

    private void call(AttentionBlock block, Part part) {
        float[] sinks = block.rule().sinks();
        symbols.attend(
                level,
                block,
                MemorySegment.ofArray(block.sequence().pageAddresses(block.layer()))
                        .asSlice((long) Long.BYTES * (block.first(0) / PAGE), (long) Long.BYTES * pages(block)),
                NativeOperations.slice(block.queries(), block.start()),
                NativeOperations.slice(block.out(), block.start()),
                sinks == null ? MemorySegment.NULL : NativeOperations.slice(sinks, block.firstHead()),
                scratch.get().room(bytes(block, part.phase() == Phase.ALL ? pages(block) : 0)),
                part);
        Reference.reachabilityFence(block.sequence());
    }
}
