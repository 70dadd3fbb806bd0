package shoal.bridge.kernel.device;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpMatrices;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.StageProgram;

/** The device memory that a program needs, counted before anything is uploaded. */
final class StagePlan {
    /** As portable.h has them. */
    private static final int MAX_HEAD = 512;

    private static final int MAX_EXPERTS = 1_024;

    /** The tokens for which room is left when as many layers as fit are offloaded. */
    private static final int ROOMY_TOKENS = 512;

    private static final int ROOMY_SNAPSHOTS = 8;

    /** This part of the free memory stays for what else grows with the context: rotary angles and attention's partitions. */
    private static final int SCRATCH_PART = 8;

    private final StageProgram program;
    private final Device device;
    private final ResidentMatrices resident;

    StagePlan(StageProgram program, Device device, ResidentMatrices resident) {
        this.resident = resident;
        this.program = program;
        this.device = device;
    }

    /** Where a matrix's bytes lie: one that is named twice is uploaded once. */
    record Place(@Nullable Object heap, long address, long bytes) {
        static Place of(DeviceWeights matrix) {
            MemorySegment bytes = matrix.bytes();
            return new Place(bytes.heapBase().orElse(null), bytes.address(), bytes.byteSize());
        }
    }

    /** @throws IllegalArgumentException with the remedy, if kernels have no room for a head or a layer's experts */
    void checkBounds() {
        for (Op any : allOperations(program)) {
            Op op = any instanceof CacheOp.AttendSpans spans ? spans.attention() : any;
            if (op instanceof Op.Attention attention && attention.out().width() / attention.heads() > MAX_HEAD) {
                throw new IllegalArgumentException(
                        "heads have " + attention.out().width() / attention.heads()
                                + " values, device kernels take at most " + MAX_HEAD + "; use --device cpu");
            }
            for (DeviceWeights matrix : matricesOf(op)) {
                long bytes = matrix.bytes().byteSize();
                if (bytes > device.info().largestBufferBytes()) {
                    throw new IllegalArgumentException("a matrix of " + mib(bytes) + " is more than "
                            + device.info().id() + " (" + device.info().name() + ") takes in one piece, "
                            + mib(device.info().largestBufferBytes()) + "; use --device cpu");
                }
            }
            int experts = switch (op) {
                case Op.Experts each -> each.experts();
                case ProductOp.Mixture each -> each.experts();
                default -> 0;
            };
            if (experts > MAX_EXPERTS) {
                throw new IllegalArgumentException("a layer has " + experts + " experts, device kernels take at most "
                        + MAX_EXPERTS + "; use --device cpu");
            }
        }
    }

    static List<Op> allOperations(StageProgram program) {
        List<Op> all = new ArrayList<>(program.body());
        all.addAll(program.head());
        return all;
    }

    /** @throws IllegalArgumentException with the numbers, if the weights do not fit what is free */
    void checkMemory() {
        long freeBytes = device.freeBytes();
        List<Long> needed = neededBytes(
                program.cache().pageBytes() + program.cache().snapshotBytes() + program.valuesPerToken() * Float.BYTES,
                0);
        int layers = needed.size() - 1;
        if (needed.getLast() > freeBytes) {
            throw new IllegalArgumentException("this stage takes " + mib(needed.getLast()) + " of device memory, "
                    + device.info().id() + " (" + device.info().name() + ") has " + mib(freeBytes) + " free of "
                    + mib(device.info().memoryBytes()) + ": the first " + fitting(needed, freeBytes) + " of its "
                    + layers
                    + " layers would fit; use --device-layers auto, give this node fewer layers, or use --device cpu");
        }
    }

    /** How many of the first layers fit, with room for so many positions and a prompt; all of them only if what follows fits too. */
    int layersThatFit(int positions) {
        int layers = Math.max(1, program.cache().layers());
        long perLayer = (program.cache().bytesPerPosition() * positions
                        + program.cache().snapshotBytes() * ROOMY_SNAPSHOTS)
                / layers;
        // One layer's cache exists twice while it grows.
        List<Long> needed = neededBytes(withScratch(activationBytes() + perLayer), withScratch(perLayer));
        return needed.getLast() <= device.freeBytes()
                ? needed.size() - 1
                : Math.min(needed.size() - 2, fitting(needed, device.freeBytes()));
    }

    private static long withScratch(long bytes) {
        return bytes + Math.ceilDiv(bytes, SCRATCH_PART - 1);
    }

    /** The positions that the cache can grow to. Call it once the weights are on the device. */
    long mostPositions() {
        CacheShape cache = program.cache();
        long largestPart = cache.parts().stream()
                .filter(part -> part.pool() != CachePart.Pool.STATES)
                .mapToLong(part -> part.blockBytes(cache.type()))
                .max()
                .orElse(0);
        if (largestPart == 0) {
            return Integer.MAX_VALUE;
        }
        long free = device.freeBytes();
        long room = free - free / SCRATCH_PART - activationBytes() - cache.snapshotBytes() * ROOMY_SNAPSHOTS;
        long pages = Math.clamp(
                room / (cache.pageBytes() + largestPart), 0, device.info().largestBufferBytes() / largestPart);
        return pages * CacheShape.PAGE_POSITIONS;
    }

    private long activationBytes() {
        return ROOMY_TOKENS * program.valuesPerToken() * Float.BYTES;
    }

    private static int fitting(List<Long> needed, long freeBytes) {
        int fits = 0;
        for (int layers = 0; layers < needed.size() - 1; layers++) {
            if (needed.get(layers) <= freeBytes) {
                fits = layers;
            }
        }
        return fits;
    }

    /** Entry n: what comes before layer n, for n below the count of layers; last: all of the program. */
    private List<Long> neededBytes(long beside, long perLayer) {
        long needed = beside;
        List<Long> before = new ArrayList<>();
        Map<Place, Boolean> seen = new HashMap<>();
        Set<Integer> starts = Set.copyOf(program.layerStarts());
        int index = 0;
        for (Op op : allOperations(program)) {
            if (starts.isEmpty() ? op instanceof Op.Store : starts.contains(index++)) {
                before.add(needed);
                needed += perLayer;
            }
            for (DeviceWeights matrix : matricesOf(op)) {
                long bytes = matrix.bytes().byteSize();
                // A matrix that the device cannot take in one piece counts as more than it has.
                needed += bytes > device.info().largestBufferBytes()
                        ? device.info().memoryBytes()
                        : 0;
                if (seen.put(Place.of(matrix), true) == null && !resident.has(Place.of(matrix))) {
                    needed += bytes;
                }
            }
        }
        before.add(needed);
        return before;
    }

    private static String mib(long bytes) {
        return String.format(Locale.ROOT, "%,.1f MiB", bytes / (double) (1 << 20));
    }

    /** The matrices that an operation reads. */
    static List<DeviceWeights> matricesOf(Op op) {
        return OpMatrices.of(op).stream().map(DeviceWeights.class::cast).toList();
    }
}
