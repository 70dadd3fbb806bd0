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
    final Backend host;
    private final Backend device;

    /** What it has of the device when it is alone there. */
    private final MemoryPlan.Share whole;

    private final long capacity;
    private final Map<PreparedWeights, Boolean> staysOnHost = new HashMap<>();
    private final Map<Integer, PartTensors> cache = new HashMap<>();
    private final SequencedMap<Pass.Shape, StageGraph> graphs = new LinkedHashMap<>();
    private MemoryPlan.Share share;
    private StageWeights weights;
    private StageWeights hostWeights;

    /** The room for which the share was planned. */
    private long offeredBytes;

    private volatile String placement = "";
    private boolean banished;
    private boolean spilled;
    private int graphsBuilt;

    /** @param host ggml's CPU back end, which may be the device too */
    Residence(StageProgram program, Backend device, Backend host) {
        this.program = program;
        this.device = device;
        this.host = host;
        capacity = device.residents.measure();
        whole = new MemoryPlan(program, capacity).share(program.cache().layers());
        weights = emptyWeights(device);
        hostWeights = emptyWeights(host);
        offeredBytes = device.residents.roomBeside(this);
        share = shareOf(offeredBytes);
        device.residents.add(this);
    }

    private StageWeights emptyWeights(Backend backend) {
        return new StageWeights(
                backend, 8 * (program.body().size() + program.head().size()));
    }

    private boolean isEnough(long room) {
        return room >= Math.min(capacity, whole.bytes());
    }

    private MemoryPlan.Share shareOf(long room) {
        var plan = new MemoryPlan(program, room);
        return isEnough(room) ? whole : plan.share(plan.layersThatFit(0));
    }

    /** The back end of the first layer. */
    Backend main() {
        return share.layers() == 0 ? host : device;
    }

    long claimedBytes() {
        return share.fixedBytes()
                + Math.max(
                        share.cacheBytes(),
                        cache.values().stream()
                                .filter(part -> part.backend() == device)
                                .mapToLong(PartTensors::bytes)
                                .sum());
    }

    /** The most cache that fits when it is alone. */
    long cacheRoom() {
        return (long) (Math.max(0, capacity - whole.fixedBytes()) / GROWTH);
    }

    /** Takes more of the device, if it lacks some and can get it. @param working whether a batch of a request comes next */
    void advance(boolean working) {
        Residents all = device.residents;
        if (working) {
            all.noteBatch(this);
        }
        if (banished || isEnough(offeredBytes)) {
            return;
        }
        if (working) {
            all.makeRoom(this, () -> isEnough(all.roomBeside(this)));
        }
        // An idle stage would be sent away again from a part of its place.
        if (all.roomBeside(this) > offeredBytes && (working || isEnough(all.roomBeside(this)))) {
            all.measure();
            offeredBytes = all.roomBeside(this);
            move(shareOf(offeredBytes));
        }
    }

    /** Moves to the CPU until there is room again. */
    void vacate() {
        offeredBytes = 0;
        move(MemoryPlan.Share.NONE);
    }

    /** Moves to the CPU for good. */
    void banish() {
        banished = true;
        vacate();
    }

    /** Blocks keep their numbers, so sequences notice nothing. */
    private void move(MemoryPlan.Share next) {
        if (next.equals(share)) {
            return;
        }
        dropWeights();
        weights = emptyWeights(device);
        hostWeights = emptyWeights(host);
        share = next;
        if (next.layers() > 0) {
            load(); // Weights go first, since a long cache can do without the device.
            dropGraphs();
        } else {
            describe(List.of());
        }
        for (int index : List.copyOf(cache.keySet())) {
            if (isOnHost(index) == belongsOnDevice(program.cache().part(index))) {
                replace(index, cache(index).blocks());
            }
        }
        LOG.log(
                System.Logger.Level.INFO,
                next.layers() + " of a stage's " + whole.layers() + " layers are now on " + device.device.id());
    }

    /** Loads all weights, and returns the graph of a first decode step. */
    StageGraph load() {
        var cells = new Pass.Range(0, Pass.CELL_STEP);
        StageGraph first =
                graph(new Pass.Shape(1, 1, false, cells, cells, Pass.CELL_STEP, List.of(new Pass.Range(0, 1))));
        describe(first.unsupported());
        return first;
    }

    private void describe(List<String> unsupported) {
        String id = device.device.id();
        List<String> notes = new ArrayList<>();
        if (share.layers() < whole.layers()) {
            notes.add((whole.layers() - share.layers()) + " layers on the CPU, "
                    + (banished ? "since " + id + " has failed" : "while others fill " + id));
        }
        if (!share.expertsOnHost().isEmpty()) {
            notes.add("the experts of " + share.expertsOnHost().size() + " layers on the CPU, since " + id
                    + " has no room for them");
        }
        if (!unsupported.isEmpty()) {
            notes.add(String.join(", ", unsupported) + " on the CPU, where " + id
                    + " has no kernel for this model's sizes or types");
        }
        placement = String.join("; ", notes);
    }

    /** Any thread may ask. */
    String placement() {
        return placement;
    }

    StageWeights weightsOf(int operation) {
        return operation < share.operations() ? weights : hostWeights;
    }

    /** @param usual where its operation has its other constants */
    Tensor matrix(StageWeights usual, PreparedWeights matrix, int stacked) {
        boolean onHost = usual == hostWeights
                || staysOnHost.computeIfAbsent(
                        matrix,
                        _ -> share.expertsOnHost().stream().anyMatch(layer -> layer.contains(matrix))
                                || !multiplies(matrix, stacked));
        return (onHost ? hostWeights : weights).matrix((Matrix) matrix, stacked);
    }

    private boolean multiplies(PreparedWeights matrix, int stacked) {
        try (var probe = new Tensors(device.ggml, 3)) {
            return device.device.supports(probe.product(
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
                replace(index, Math.ceilDiv((int) (blocks * GROWTH), step) * step);
            }
        }
    }

    private void replace(int index, int blocks) {
        PartTensors after = allocate(program.cache().part(index), blocks);
        if (cache.put(index, after) instanceof PartTensors before) {
            before.copyTo(0, after, 0, before.blocks());
            before.close();
        }
    }

    private boolean belongsOnDevice(CachePart part) {
        return part.layer() < share.layers();
    }

    private PartTensors allocate(CachePart part, int blocks) {
        CacheType type = program.cache().type();
        boolean fits = belongsOnDevice(part)
                && device.residents.makeRoom(this, () -> blocks * part.blockBytes(type) <= device.room());
        if (belongsOnDevice(part) && !fits && !spilled) {
            spilled = true;
            LOG.log(
                    System.Logger.Level.WARNING,
                    device.device.id()
                            + " is full, so some layers now attend on the CPU. A shorter context, or fewer models at once, is faster.");
        }
        return PartTensors.allocate(fits ? device : host, part, type, blocks);
    }

    void clearCache() {
        cache.values().forEach(PartTensors::clear);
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

    private void dropWeights() {
        dropGraphs();
        weights.close();
        hostWeights.close();
        staysOnHost.clear();
    }

    void dropGraphs() {
        graphs.values().forEach(StageGraph::close);
        graphs.clear();
    }

    @Override
    public void close() {
        device.residents.remove(this);
        dropWeights();
        cache.values().forEach(PartTensors::close);
    }
}
