package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.function.ToIntFunction;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.codec.gguf.GgmlType;

/** The parts of a stage's cache, each on the back end that has room for it. Only the {@link GgmlThread} calls it. */
final class StageCache implements AutoCloseable {
    /** It grows to so many times what it needs. */
    static final double GROWTH = 1.25;

    private static final int PAGE_STEP = Pass.CELL_STEP / CacheShape.PAGE_POSITIONS;

    private static final int FIRST_PAGES = 32 * PAGE_STEP;
    private static final int FIRST_STATES = 16;

    private final CacheShape shape;
    private final Map<CachePart.Pool, Integer> held = new EnumMap<>(CachePart.Pool.class);
    private final Runnable beforeChange;
    private final Map<Integer, PartTensors> parts = new HashMap<>();

    interface Placing {
        Backend of(CachePart part, long bytes);
    }

    /** @param beforeChange drops the graphs, which refer to its tensors */
    StageCache(CacheShape shape, Runnable beforeChange) {
        this.shape = shape;
        this.beforeChange = beforeChange;
    }

    PartTensors part(int index) {
        return Objects.requireNonNull(parts.get(index));
    }

    long bytesOn(Backend place) {
        return parts.values().stream()
                .filter(part -> part.backend() == place)
                .mapToLong(PartTensors::bytes)
                .sum();
    }

    /** The positions for which no tensor of the pages grows beyond so many bytes. */
    static long mostPositions(CacheShape shape, long tensorBytes) {
        long planeBytes = shape.parts().stream()
                .filter(part -> part.pool() == CachePart.Pool.PAGES)
                .mapToLong(part -> part.blockBytes(shape.type()) / PartTensors.planeCount(part))
                .max()
                .orElse(1);
        return (long) ((tensorBytes / planeBytes - PAGE_STEP) / GROWTH * CacheShape.PAGE_POSITIONS);
    }

    /**
     * Grows each part to the blocks that its pool has handed out.
     *
     * @param spareBytes of the device. Each growth costs all graphs, so it doubles the cache while that takes few of them
     */
    void grow(ToIntFunction<CachePart.Pool> needed, LongSupplier spareBytes, Placing placing) {
        for (CachePart.Pool pool : CachePart.Pool.values()) {
            int blocks = Math.max(1, needed.applyAsInt(pool));
            if (blocks > held.getOrDefault(pool, 0)) {
                int step = pool == CachePart.Pool.STATES ? 2 : PAGE_STEP;
                int ample = Math.max(2 * blocks, pool == CachePart.Pool.STATES ? FIRST_STATES : FIRST_PAGES);
                boolean isAmple = ample * shape.blockBytes(pool) <= spareBytes.getAsLong();
                grow(pool, blocks, Math.ceilDiv(isAmple ? ample : (int) (blocks * GROWTH), step) * step, placing);
            }
        }
    }

    private void grow(CachePart.Pool pool, int needed, int grown, Placing placing) {
        int least = Integer.MAX_VALUE;
        for (int index = 0; index < shape.parts().size(); index++) {
            CachePart part = shape.part(index);
            if (part.pool() == pool) {
                if (!parts.containsKey(index) || part(index).blocks() < needed) {
                    beforeChange.run();
                    replace(index, placing.of(part, grown * part.blockBytes(shape.type())), grown);
                }
                least = Math.min(least, part(index).blocks());
            }
        }
        held.put(pool, least);
    }

    /** Places the parts on one back end anew. Blocks keep their numbers, so sequences notice nothing. */
    void move(Backend from, Placing placing) {
        new TreeMap<>(parts).forEach((index, part) -> {
            if (part.backend() == from) {
                Backend to = placing.of(shape.part(index), part.bytes());
                if (to != from) {
                    beforeChange.run();
                    replace(index, to, part.blocks());
                }
            }
        });
    }

    private void replace(int index, Backend place, int blocks) {
        var after = PartTensors.allocate(place, shape.part(index), shape.type(), blocks);
        if (parts.put(index, after) instanceof PartTensors before) {
            before.copyTo(0, after, 0, before.blocks());
            before.close();
        }
    }

    /** Lets pages change places, without a way through the host. */
    void swap(CachePart.Pool pool, List<PageLayout.Swap> swaps, Backend main, Backend host, Workspaces workspaces) {
        int[] from = swaps.stream()
                .flatMapToInt(swap -> IntStream.of(swap.low(), swap.high()))
                .toArray();
        long[] to = IntStream.range(0, from.length).mapToLong(i -> from[i ^ 1]).toArray();
        try (var graph = new OneOffGraph(main, host, 8 * parts.size() + 2)) {
            Tensor sources = graph.input(GgmlType.I32, MemorySegment.ofArray(from), from.length);
            Tensor targets = graph.input(GgmlType.I64, MemorySegment.ofArray(to), to.length);
            new TreeMap<>(parts).forEach((index, part) -> {
                if (shape.part(index).pool() == pool) {
                    part.move(graph, sources, targets, part.backend() == host);
                }
            });
            graph.compute(workspaces, () -> {});
        }
    }

    void clear() {
        parts.values().forEach(PartTensors::clear);
    }

    @Override
    public void close() {
        parts.values().forEach(PartTensors::close);
    }
}
