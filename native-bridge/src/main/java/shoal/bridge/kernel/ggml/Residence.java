package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.function.ToIntFunction;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/** What a stage keeps on its back ends: weights, cache and graphs. Only the {@link GgmlThread} calls it. */
final class Residence implements AutoCloseable {
    private static final System.Logger LOG = System.getLogger(Residence.class.getName());

    /** Drafts and concurrent answers vary the size of a step, so several small graphs are kept. Of the large ones, the last is. */
    private static final int MOST_GRAPHS = 8;

    /** The cache grows to so many times what it needs. */
    static final double GROWTH = 1.25;

    private static final int SMALL_TOKENS = 16;
    private static final int PAGE_STEP = Pass.CELL_STEP / CacheShape.PAGE_POSITIONS;

    final StageProgram program;
    final Backend main;
    final Backend host;
    final StageWeights weights;
    private final StageWeights hostWeights;
    private final Map<PreparedWeights, Boolean> staysOnHost = new HashMap<>();
    private final Map<Integer, PartTensors> cache = new HashMap<>();
    private final SequencedMap<Pass.Shape, StageGraph> graphs = new LinkedHashMap<>();
    private final List<String> notes = new ArrayList<>();
    private boolean spilled;
    private int graphsBuilt;

    /** @param host ggml's CPU back end, which may be the main one too */
    Residence(StageProgram program, Backend main, Backend host) {
        this.program = program;
        this.main = main;
        this.host = host;
        int constants = 8 * (program.body().size() + program.head().size());
        weights = new StageWeights(main, constants);
        hostWeights = new StageWeights(host, constants);
        List<List<PreparedWeights>> experts = new MemoryPlan(program, main.room()).expertsOnHost();
        experts.forEach(layer -> layer.forEach(stack -> staysOnHost.put(stack, true)));
        if (!experts.isEmpty()) {
            notes.add("the experts of " + experts.size() + " layers on the CPU, since " + main.device.id()
                    + " has no room for them");
        }
    }

    /** Loads all weights, and returns the graph of a first decode step. */
    StageGraph load() {
        var cells = new Pass.Range(0, Pass.CELL_STEP);
        StageGraph first =
                graph(new Pass.Shape(1, 1, false, cells, cells, Pass.CELL_STEP, List.of(new Pass.Range(0, 1))));
        List<String> unsupported = first.unsupported();
        if (!unsupported.isEmpty()) {
            notes.add(String.join(", ", unsupported) + " on the CPU, where " + main.device.id()
                    + " has no kernel for this model's sizes or types");
        }
        return first;
    }

    String placement() {
        return String.join("; ", notes);
    }

    Tensor matrix(PreparedWeights matrix, int stacked) {
        return (staysOnHost.computeIfAbsent(matrix, _ -> !multiplies(matrix, stacked)) ? hostWeights : weights)
                .matrix((Matrix) matrix, stacked);
    }

    private boolean multiplies(PreparedWeights matrix, int stacked) {
        try (var probe = new Tensors(main.ggml, 3)) {
            return main.device.supports(probe.product(
                            probe.create(matrix.type(), matrix.columns(), matrix.rows() / stacked, stacked),
                            probe.create(GgmlType.F32, matrix.columns(), 1, stacked))
                    .address());
        }
    }

    int constants() {
        return weights.count() + hostWeights.count() + 2 * cache.size();
    }

    PartTensors cache(int part) {
        return Objects.requireNonNull(cache.get(part));
    }

    boolean isOnHost(int part) {
        return cache(part).backend() == host;
    }

    /** Grows each part of the cache to the blocks that its pool has handed out. */
    void grow(ToIntFunction<CachePart.Pool> needed) {
        for (int index = 0; index < program.cache().parts().size(); index++) {
            CachePart part = program.cache().part(index);
            PartTensors before = cache.get(index);
            int blocks = Math.max(1, needed.applyAsInt(part.pool()));
            if (before == null || before.blocks() < blocks) {
                dropGraphs();
                int step = part.pool() == CachePart.Pool.STATES ? 2 : PAGE_STEP;
                PartTensors after = allocate(part, Math.ceilDiv((int) (blocks * GROWTH), step) * step);
                cache.put(index, after);
                if (before != null) {
                    before.copyTo(0, after, 0, before.blocks());
                    before.close();
                }
            }
        }
    }

    private PartTensors allocate(CachePart part, int blocks) {
        CacheType type = program.cache().type();
        boolean fits = blocks * part.blockBytes(type) <= main.room();
        if (!fits && !spilled) {
            spilled = true;
            LOG.log(
                    System.Logger.Level.WARNING,
                    main.device.id()
                            + " is full, so some layers now attend on the CPU. A shorter context, or fewer models at once, is faster.");
        }
        return PartTensors.allocate(fits ? main : host, part, type, blocks);
    }

    void clearCache() {
        cache.values().forEach(PartTensors::clear);
    }

    /** Returns a residence on the CPU with a copy of the cache, and closes this one. */
    Residence moveToHost() {
        dropGraphs();
        var moved = new Residence(program, host, host);
        cache.forEach((index, part) -> {
            moved.cache.put(index, moved.allocate(program.cache().part(index), part.blocks()));
            part.copyTo(0, moved.cache(index), 0, part.blocks());
        });
        close();
        return moved;
    }

    StageGraph graph(Pass.Shape shape) {
        StageGraph graph = graphs.remove(shape);
        if (graph == null) {
            for (Pass.Shape older : List.copyOf(graphs.keySet())) {
                if (graphs.size() >= MOST_GRAPHS || Math.min(older.tokens(), shape.tokens()) > SMALL_TOKENS) {
                    Objects.requireNonNull(graphs.remove(older)).close();
                }
            }
            graph = build(shape);
        }
        graphs.put(shape, graph);
        return graph;
    }

    private StageGraph build(Pass.Shape shape) {
        var graph = new StageGraph(this, shape);
        try {
            weights.load();
            hostWeights.load();
            graph.allocate();
        } catch (DeviceException full) {
            graph.close();
            throw full;
        }
        graphsBuilt++;
        return graph;
    }

    GgmlStage.Counts counts() {
        StageGraph last = graphs.lastEntry().getValue();
        return new GgmlStage.Counts(last.nodes(), last.splits(), graphsBuilt, weights.mappedBytes());
    }

    private void dropGraphs() {
        graphs.values().forEach(StageGraph::close);
        graphs.clear();
    }

    @Override
    public void close() {
        dropGraphs();
        cache.values().forEach(PartTensors::close);
        weights.close();
        hostWeights.close();
    }
}
