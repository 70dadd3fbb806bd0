package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.ToIntFunction;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/** What a stage keeps on its back ends: weights, cache and graphs. Only the {@link GgmlThread} calls it. */
final class StageBuffers implements AutoCloseable {
    private static final System.Logger LOG = System.getLogger(StageBuffers.class.getName());

    /** A stage that lacks room looks after so many batches whether other programs have freed some. */
    private static final int BATCHES_BETWEEN_LOOKS = 256;

    /** Graphs and a cache that grows in large steps may each take this part of the free memory. */
    private static final int SPARE_PART = 4;

    final StageProgram program;
    final Backend host;
    final GraphCache graphs = new GraphCache();
    final KeptLogits logits = new KeptLogits();
    final PinnedMemory results;

    /** One is written while the other may still be on its way. */
    private final List<PinnedMemory> inputs;

    private final boolean leavesExperts;
    private Sums sums;
    private final Backend device;

    /** What it has of the device when it is alone there. */
    private MemoryPlan.Share whole;

    /** The positions that the shares leave room for. */
    private long positions;

    private final long capacity;
    private final Map<PreparedWeights, Boolean> staysOnHost = new HashMap<>();
    private final StageCache cache;
    private volatile MemoryPlan.Share share;
    private StageWeights weights;
    private StageWeights hostWeights;

    /** The room for which the share was planned. */
    private long offeredBytes;

    private volatile String placement = "";
    private volatile boolean displaced;
    private boolean banished;
    private long batches;
    private long reviewedPositions;
    private volatile boolean spilled;
    private int uploads;
    private volatile boolean listsCells;
    private volatile boolean isAlone;

    /**
     * @param host ggml's CPU back end, which may be the device too
     * @param leavesExperts whether that is fast enough to take experts, so that the cache gets their room
     */
    StageBuffers(StageProgram program, StageNeeds needs, Backend device, Backend host, boolean leavesExperts) {
        this.leavesExperts = leavesExperts;
        positions = needs.wantedContext();
        reviewedPositions = positions;
        sums = needs.overflowsHalfSums() ? Sums.WIDE_UNLESS_NORMALISED : Sums.HALF;
        this.program = program;
        this.device = device;
        this.host = host;
        results = new PinnedMemory(device);
        inputs = List.of(new PinnedMemory(device), new PinnedMemory(device));
        cache = new StageCache(program.cache(), this::dropGraphs);
        capacity = device.shares.measure();
        whole = new MemoryPlan(program, capacity, positions)
                .share(program.cache().layers());
        weights = emptyWeights(device);
        hostWeights = emptyWeights(host);
        offeredBytes = device.shares.roomBeside(this);
        share = shareOf(offeredBytes);
        device.shares.add(this);
    }

    private StageWeights emptyWeights(Backend backend) {
        return new StageWeights(
                backend, 8 * (program.body().size() + program.head().size()));
    }

    private boolean isEnough(long room) {
        return room >= Math.min(capacity, whole.bytes());
    }

    private MemoryPlan.Share shareOf(long room) {
        var plan = new MemoryPlan(program, room, positions);
        return isEnough(room) ? whole : plan.share(plan.layersThatFit(0, positions, true));
    }

    /** The back end of the first layer. */
    Backend main() {
        return share.layers() == 0 ? host : device;
    }

    long claimedBytes() {
        return share.fixedBytes() + Math.max(share.cacheBytes(), cache.bytesOn(device));
    }

    /** The most that fit when it is alone. */
    long mostPositions() {
        return Math.min(
                new MemoryPlan(program, capacity, positions).mostPositions(leavesExperts),
                StageCache.mostPositions(program.cache(), device.largestTensorBytes()));
    }

    Sums sums() {
        return sums;
    }

    /** Returns false if all sums are wide already. */
    boolean widenSums() {
        boolean changes = sums != Sums.WIDE;
        sums = Sums.WIDE;
        dropGraphs();
        return changes;
    }

    /**
     * Takes more of the device, if it lacks some and can get it.
     *
     * @param working whether a batch of a request comes next
     */
    void advance(boolean working) {
        DeviceShares all = device.shares;
        if (working) {
            all.noteBatch(this);
        }
        boolean looks = working && ++batches % BATCHES_BETWEEN_LOOKS == 0;
        if (looks && spilled) {
            cache.move(host, this::placeFor);
        }
        if (banished || isEnough(offeredBytes)) {
            return;
        }
        if (working) {
            all.makeRoom(this, () -> isEnough(all.roomBeside(this)));
        }
        long room = all.roomBeside(this);
        // An idle stage would be sent away again from a part of its place.
        if (working
                ? looks || room > offeredBytes
                : isEnough(room - Math.max(0, cache.bytesOn(host) - whole.cacheBytes()))) {
            all.measure();
            offeredBytes = Math.max(offeredBytes, all.roomBeside(this));
            move(shareOf(offeredBytes));
        }
    }

    /** Moves to the CPU until there is room again. Returns false if it is there, or the host has no memory for its cache. */
    boolean vacate() {
        try {
            boolean moves = share.layers() > 0;
            move(MemoryPlan.Share.NONE);
            offeredBytes = 0;
            return moves;
        } catch (DeviceException failure) {
            if (failure.lost()) {
                throw failure;
            }
            return false;
        }
    }

    /** After an allocation has failed, sends all idle stages away. Returns whether there were any. */
    boolean evictIdle() {
        renewWeights(); // Their tensors may point into buffers that ggml has freed again.

        return device.shares.makeRoom(this, () -> false);
    }

    /** Moves to the CPU for good. */
    void banish() {
        banished = true;
        move(MemoryPlan.Share.NONE);
    }

    /** If an allocation fails, the stage can still compute. */
    private void move(MemoryPlan.Share next) {
        if (next.equals(share)) {
            return;
        }
        cache.move(device, (part, _) -> part.layer() < next.layers() ? device : host);
        renewWeights();
        share = next;
        isAlone = false;
        describe(List.of());
        if (next.layers() > 0) {
            load(); // Weights go first, since a long cache can do without the device.
            cache.move(host, this::placeFor);
        }
        LOG.log(
                System.Logger.Level.INFO,
                device.device.id() + " now has " + (next.layers() == whole.layers() ? "all" : next.layers())
                        + " of a stage's " + whole.layers() + " layers");
    }

    /** Loads all weights, and makes the graph of a first decode step. */
    void load() {
        var shapes = new PassShapes(program);
        listsCells = device.ggml.has(Fn.FLASH_ATTN_EXT_ROWS)
                && !program.needsWholeTexts()
                && unsupported(shapes.first(true)) <= unsupported(shapes.first(false));
        StageGraph first = graph(shapes.first(listsCells), () -> {});
        describe(first.unsupported());
        isAlone = main() != host && first.isAlone();
    }

    /** How many later tokens each token of a picture sees, if any does. */
    Optional<HostRows> ahead() {
        if (program.pictures() == null) {
            return Optional.empty();
        }
        try (var probe = new StageGraph(this, new PassShapes(program).first(listsCells, true))) {
            return Optional.ofNullable(probe.ahead());
        }
    }

    private int unsupported(PassShape shape) {
        try (var probe = new StageGraph(this, shape)) {
            return probe.unsupported().size();
        }
    }

    /** Whether each sequence attends to a list of its own cells. Any thread may ask. */
    boolean listsCells() {
        return listsCells;
    }

    /** Whether a device computes all of the stage without the CPU. Any thread may ask. */
    boolean isAlone() {
        return isAlone && !spilled;
    }

    /** Waits for the pass that is running. */
    void finish() {
        device.finish();
        host.finish();
    }

    PinnedMemory nextInputs() {
        return inputs.get(uploads++ & 1);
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
        displaced = !banished && !share.equals(whole);
        placement = String.join("; ", notes);
    }

    /** Any thread may ask. */
    boolean isDisplaced() {
        return displaced;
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
        try (var probe = new Tensors(device.ggml, 5)) {
            return device.device.supports(probe.product(
                            probe.create(matrix.type(), matrix.columns(), matrix.rows() / stacked, stacked),
                            probe.create(GgmlType.F32, matrix.columns(), 1, stacked))
                    .address());
        }
    }

    int constants() {
        return weights.count()
                + hostWeights.count()
                + 2 * program.cache().parts().size();
    }

    PartTensors cache(int part) {
        return cache.part(part);
    }

    boolean isOnHost(int part) {
        return cache(part).backend() == host;
    }

    void grow(ToIntFunction<CachePart.Pool> needed) {
        long wanted = (long) needed.applyAsInt(CachePart.Pool.PAGES) * CacheShape.PAGE_POSITIONS;
        if (wanted > reviewedPositions && leavesExperts && !banished && share.equals(whole)) {
            reviewedPositions = 2 * wanted;
            sendExpertsAway(reviewedPositions);
        }
        cache.grow(needed, () -> Math.min(spareBytes(), device.largestTensorBytes()), this::placeFor);
    }

    /** The host's memory is planned elsewhere, so a device that shares it has none to spare. */
    private long spareBytes() {
        return device.device.hasOwnMemory() && main() == device ? device.room() / SPARE_PART : 0;
    }

    void copyBlock(CachePart.Pool pool, int fromSlot, int toSlot) {
        for (int part = 0; part < program.cache().parts().size(); part++) {
            if (program.cache().part(part).pool() == pool) {
                cache(part).copyTo(fromSlot, cache(part), toSlot, 1);
            }
        }
    }

    /** Attention on the CPU costs a token more than experts there do. The weights are loaded anew for this, so the room doubles each time. */
    private void sendExpertsAway(long forPositions) {
        MemoryPlan.Share next = new MemoryPlan(program, capacity, forPositions).share(whole.layers());
        if (next.expertsOnHost().size() > whole.expertsOnHost().size()) {
            positions = forPositions;
            whole = next;
            move(next);
        }
    }

    /** Any thread may ask. */
    int passTokens() {
        return share.passTokens();
    }

    private Backend placeFor(CachePart part, long bytes) {
        if (part.layer() >= share.layers() || bytes / PartTensors.planeCount(part) > device.largestTensorBytes()) {
            return host;
        }
        BooleanSupplier fits = () -> bytes <= device.room();
        if (!spilled && !fits.getAsBoolean()) {
            freeGraphs();
        }
        device.shares.makeRoom(this, fits);
        if (fits.getAsBoolean()) {
            return device;
        }
        if (!spilled) {
            spilled = true;
            LOG.log(
                    System.Logger.Level.WARNING,
                    device.device.id()
                            + " is full, so some layers now attend on the CPU. A shorter context, or fewer models at once, is faster.");
        }
        return host;
    }

    /** Returns false if the device has no memory for that now. */
    boolean swap(CachePart.Pool pool, List<PageLayout.Swap> swaps) {
        try {
            cache.swap(pool, swaps, main(), host, graphs.workspaces);
            return true;
        } catch (DeviceException failure) {
            if (failure.lost()) {
                throw failure;
            }
            return false;
        }
    }

    void clearCache() {
        cache.clear();
    }

    /** @param beforeMemory runs once all is done that a running pass cannot be harmed by */
    StageGraph graph(PassShape shape, Runnable beforeMemory) {
        if (graphs.get(shape) instanceof StageGraph kept) {
            beforeMemory.run();
            return kept;
        }
        var graph = new StageGraph(this, shape);
        try {
            beforeMemory.run();
            graphs.makeWay(shape, spareBytes());
            weights.load();
            hostWeights.load();
            graph.allocate();
        } catch (DeviceException full) {
            graph.close();
            throw full;
        }
        graphs.add(shape, graph);
        return graph;
    }

    GgmlStage.Counts counts() {
        StageGraph last = graphs.last();
        return new GgmlStage.Counts(last.nodes(), last.splits(), graphs.built(), weights.mappedBytes());
    }

    private void renewWeights() {
        dropWeights();
        weights = emptyWeights(device);
        hostWeights = emptyWeights(host);
    }

    private void dropWeights() {
        freeGraphs();
        weights.close();
        hostWeights.close();
        staysOnHost.clear();
    }

    private void dropGraphs() {
        finish();
        logits.save(host);
        graphs.drop();
    }

    void freeGraphs() {
        dropGraphs();
        graphs.workspaces.free();
    }

    @Override
    public void close() {
        device.shares.remove(this);
        logits.close();
        dropWeights();
        cache.close();
        results.close();
        inputs.forEach(PinnedMemory::close);
    }
}
