package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpUse;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.ProgramCut;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;

/** Shares a device's memory: first go the buffers of a pass, then each layer with its cache, and the routed experts last. */
final class MemoryPlan {

    private static final int SNAPSHOTS = 8;

    private final StageProgram program;
    private final long room;
    private final long positions;

    /**
     * What a program has on the device.
     *
     * @param layers its first ones
     * @param operations of those, counted through the body and the head
     * @param expertsOnHost of those, layer by layer
     * @param fixedBytes of weights and buffers
     * @param cacheBytes for the planned context
     * @param passTokens the most that the buffers are planned for
     */
    record Share(
            int layers,
            int operations,
            List<List<PreparedWeights>> expertsOnHost,
            long fixedBytes,
            long cacheBytes,
            int passTokens) {
        static final Share NONE = new Share(0, 0, List.of(), 0, 0, Passes.USUAL_TOKENS);

        long bytes() {
            return fixedBytes + cacheBytes;
        }
    }

    /** @param positions that the cache must hold before any expert gets room */
    MemoryPlan(StageProgram program, long deviceRoom, long positions) {
        this.positions = positions;
        this.program = program;
        room = deviceRoom - workspace(program);
    }

    /** An estimate. A long prompt's experts are copied to the device, two stacks at a time. */
    private static long workspace(StageProgram program) {
        return workspace(program, Passes.USUAL_TOKENS);
    }

    private static long workspace(StageProgram program, int tokens) {
        long logits = program.givesLogits() ? program.output().width() : 0;
        // A program that was cut keeps the slots of the layers and the head that it has lost.
        long values = program.body().stream()
                .flatMap(op -> OpUse.of(op).reads().stream())
                .distinct()
                .mapToLong(Slot::width)
                .sum();
        long inner = 0;
        long stack = 0;
        for (Op op : program.body()) {
            inner = Math.max(
                    inner,
                    switch (op) {
                        case Op.Experts each ->
                            each.used()
                                    * 2L
                                    * (each.out().width()
                                            + each.down().weights().columns());
                        case ProductOp.Mixture each ->
                            each.used() * 2L * (each.out().width() + each.down().columns());
                        default -> 0;
                    });
            stack = Math.max(
                    stack,
                    experts(op).stream().mapToLong(MemoryPlan::bytes).max().orElse(0));
        }
        return Float.BYTES * (tokens * (values + inner) + 2 * Passes.MOST_LOGIT_ROWS * logits)
                + 2L * Short.BYTES * tokens * Passes.MASK_VALUES_A_TOKEN
                + 2 * stack;
    }

    /**
     * How many first layers the device should take.
     *
     * @param followingBytes the memory of the devices that take the others
     * @param longestContext for up to so many positions, it leaves them layers that it has room for itself
     * @param leavesExperts whether a layer may do without its experts. Even then, beyond its share of the layers, a device leaves such a one
     *     to those that follow
     */
    int layersThatFit(long followingBytes, long longestContext, boolean leavesExperts) {
        var cut = new ProgramCut(program);
        int layers = program.cache().layers();
        long followingRoom = Math.max(0, followingBytes - workspace(program));
        int balanced = 0;
        long longest = positions - 1;
        for (int own = layers; own > 0 && followingRoom > 0; own--) {
            long held = Math.min(
                    positionsHeld(cut, 0, own, room),
                    own == layers ? Long.MAX_VALUE : positionsHeld(cut, own, layers, followingRoom));
            if (Math.min(held, longestContext) > longest) {
                longest = Math.min(held, longestContext);
                balanced = own;
            }
        }
        if (balanced > 0) {
            return balanced;
        }
        long share = followingRoom == 0 ? layers : (long) ((double) layers * room / (room + followingRoom));
        while (layers > 0
                && trunk(cut, layers) + (layers > share || !leavesExperts ? expertBytes(cut, layers) : 0) > room) {
            layers--;
        }
        return layers;
    }

    /** The positions that fit beside the layers first..end-1 with all their experts. */
    private long positionsHeld(ProgramCut cut, int first, int end, long bytes) {
        long weights =
                matrixBytes(cut, end) - matrixBytes(cut, first) + expertBytes(cut, end) - expertBytes(cut, first);
        CacheShape cache = program.cache().slice(first, end - first);
        return Math.floorDiv(bytes - weights - SNAPSHOTS * cache.snapshotBytes(), positionBytes(cache));
    }

    /** A position also has its place in each token's mask. */
    private static long positionBytes(CacheShape cache) {
        return (long) (StageCache.GROWTH * (cache.bytesPerPosition() + Short.BYTES * Passes.USUAL_TOKENS));
    }

    private long expertBytes(ProgramCut cut, int layers) {
        return program.body().stream()
                .limit(cut.start(layers))
                .flatMap(op -> experts(op).stream())
                .mapToLong(MemoryPlan::bytes)
                .sum();
    }

    private long cacheBytes(int layers) {
        CacheShape cache = program.cache().slice(0, layers);
        return positions * positionBytes(cache) + SNAPSHOTS * cache.snapshotBytes();
    }

    private long trunk(ProgramCut cut, int layers) {
        return cacheBytes(layers) + matrixBytes(cut, layers);
    }

    /** Without the routed experts. */
    private long matrixBytes(ProgramCut cut, int layers) {
        return Stream.concat(
                        program.body().stream().limit(cut.start(layers)),
                        layers == program.cache().layers() ? program.head().stream() : Stream.empty())
                .mapToLong(any -> switch (any) {
                    case Op.MatMul op -> bytes(op.weights());
                    case ProductOp.PerHead op -> bytes(op.stacked());
                    case Op.Experts op -> bytes(op.router().weights());
                    default -> 0;
                })
                .sum();
    }

    /** The device takes so many layers whether they fit or not, and of their experts those that do. */
    Share share(int layers) {
        if (layers == 0) {
            return Share.NONE;
        }
        var cut = new ProgramCut(program);
        int tokens = passTokens(cut, layers);
        long taken = trunk(cut, layers) + workspace(program, tokens) - workspace(program);
        List<List<PreparedWeights>> onHost = new ArrayList<>();
        for (Op op : program.body().subList(0, cut.start(layers))) {
            long bytes = experts(op).stream().mapToLong(MemoryPlan::bytes).sum();
            if (bytes > 0 && taken + bytes > room) {
                onHost.add(experts(op));
            } else {
                taken += bytes;
            }
        }
        return new Share(
                layers,
                cut.start(layers)
                        + (layers == program.cache().layers() ? program.head().size() : 0),
                onHost,
                workspace(program) + taken - cacheBytes(layers),
                cacheBytes(layers),
                tokens);
    }

    /** Experts that stay on the host cross the bus once a pass, so longer passes get up to a third of what the others would take. */
    private int passTokens(ProgramCut cut, int layers) {
        long left = room - trunk(cut, layers);
        int tokens = Passes.USUAL_TOKENS;
        while (expertBytes(cut, layers) > left
                && tokens < Passes.MOST_TOKENS
                && workspace(program, 2 * tokens) - workspace(program) <= left / 3) {
            tokens *= 2;
        }
        return tokens;
    }

    /** The positions that all layers hold. @param leavesExperts whether the experts leave for them */
    long mostPositions(boolean leavesExperts) {
        var cut = new ProgramCut(program);
        int layers = program.cache().layers();
        long freed = leavesExperts ? expertBytes(cut, layers) : 0;
        return Math.max(0, positionsHeld(cut, 0, layers, Math.min(room, Long.MAX_VALUE - freed) + freed));
    }

    private static List<PreparedWeights> experts(Op any) {
        return switch (any) {
            case Op.Experts op ->
                List.of(op.gate().weights(), op.up().weights(), op.down().weights());
            case ProductOp.Mixture op -> op.matrices();
            default -> List.of();
        };
    }

    private static long bytes(PreparedWeights matrix) {
        return ((Matrix) matrix).bytes().byteSize();
    }
}
