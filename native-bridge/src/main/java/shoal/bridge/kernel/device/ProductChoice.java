package shoal.bridge.kernel.device;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.Map;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.gguf.GgmlType;

/**
 * Chooses the product kernels of a device. Its vendor-specific kernels are used for a type if they match the portable
 * ones on the first matrix of that type. Kernels that differ are disabled, which is logged once.
 */
final class ProductChoice {
    private static final System.Logger LOG = System.getLogger(ProductChoice.class.getName());
    private static final int PART = 32;
    private static final int WARP = 32;

    /** The test covers each code path: one token, a few, and more than a tile. */
    private static final int[] TOKENS = {1, 5, 67};

    private static final int MOST_ROWS = 70;

    /** The bits that a BF16 has. */
    private static final int COARSE = 0xffff_0000;

    private static final double TOLERANCE = 1e-4;

    private final Device device;
    private boolean commonAlone;
    private final Map<GgmlType, ProductKernels> chosen = new EnumMap<>(GgmlType.class);

    ProductChoice(Device device) {
        this.device = device;
    }

    ProductKernels of(GgmlType type) {
        return chosen.getOrDefault(type, ProductKernels.COMMON);
    }

    /** Disables the vendor-specific kernels. */
    void useCommonAlone() {
        commonAlone = true;
        chosen.clear();
    }

    /** Tests the types that this program is the first to use. Its weights must be uploaded. */
    void check(StageProgram program, StageResources room) {
        for (Op op : StagePlan.allOperations(program)) {
            if (!(op instanceof Op.Embed || op instanceof ProductOp.Lookup || op instanceof CacheOp.EmbedNgrams)) {
                StagePlan.matricesOf(op)
                        .forEach(matrix -> check(new Uploaded(matrix, room.matrix(matrix), room.nothing())));
            }
        }
    }

    /** @param nothing a placeholder for absent kernel arguments */
    record Uploaded(DeviceWeights matrix, DeviceBuffer buffer, DeviceBuffer nothing) {}

    /** Tests a matrix's type, unless that has been done. */
    void check(Uploaded uploaded) {
        ProductKernels own = commonAlone ? ProductKernels.COMMON : device.products();
        GgmlType type = uploaded.matrix().type();
        // Where the portable kernels multiply this matrix anyway, another one of its type may be a better test.
        if (chosen.containsKey(type) || own != ProductKernels.COMMON && !isLookedAt(own, uploaded.matrix())) {
            return;
        }
        String difference = own == ProductKernels.COMMON ? null : difference(own, uploaded);
        chosen.put(type, difference == null ? own : ProductKernels.COMMON);
        if (difference != null) {
            LOG.log(
                    System.Logger.Level.WARNING,
                    "{0}: {1} kernels multiply {2} otherwise than the common ones ({3}); the common ones are used",
                    device.info().id(),
                    own.name(),
                    type,
                    difference);
        }
    }

    /** Whether the two have different kernels for a matrix. */
    private static boolean isLookedAt(ProductKernels own, DeviceWeights matrix) {
        return Arrays.stream(TOKENS)
                .anyMatch(tokens -> !own.dense(matrix.type(), 1, matrix.columns(), tokens)
                        .equals(ProductKernels.COMMON.dense(matrix.type(), 1, matrix.columns(), tokens)));
    }

    /** Describes the first difference between the two results, or returns null if there is none. */
    private @Nullable String difference(ProductKernels own, Uploaded uploaded) {
        DeviceWeights matrix = uploaded.matrix();
        int rows = Math.min(MOST_ROWS, matrix.rows());
        for (int tokens : TOKENS) {
            if (own.dense(matrix.type(), rows, matrix.columns(), tokens)
                    .equals(ProductKernels.COMMON.dense(matrix.type(), rows, matrix.columns(), tokens))) {
                continue;
            }
            float[] expected = multiplied(ProductKernels.COMMON, uploaded, rows, tokens);
            float[] found = multiplied(own, uploaded, rows, tokens);
            double scale = 1e-30;
            for (float value : expected) {
                scale = Math.max(scale, Math.abs(value));
            }
            for (int i = 0; i < expected.length; i++) {
                if (!(Math.abs(expected[i] - found[i]) <= TOLERANCE * scale)) {
                    return "with " + tokens + " tokens " + expected[i] + " is " + found[i];
                }
            }
        }
        return null;
    }

    private float[] multiplied(ProductKernels kernels, Uploaded uploaded, int rows, int tokens) {
        DeviceWeights matrix = uploaded.matrix();
        float[] values = new float[tokens * matrix.columns()];
        var random = new SplittableRandom(tokens);
        for (int i = 0; i < values.length; i++) {
            int bits = Float.floatToRawIntBits((float) random.nextDouble(-1, 1));
            values[i] = Float.intBitsToFloat(bits & COARSE); // No kernel has to round such a value.
        }
        float[] results = new float[tokens * rows];
        Arrays.fill(results, Float.NaN);
        var in = new DeviceSlot(device, matrix.columns());
        try (DeviceBuffer out = device.allocate((long) results.length * Float.BYTES)) {
            device.write(in.overwrite(tokens), 0, MemorySegment.ofArray(values));
            device.write(out, 0, MemorySegment.ofArray(results));
            roundFor(kernels, matrix, in, tokens);
            launch(
                    kernels,
                    matrix,
                    rows,
                    uploaded.buffer(),
                    in,
                    uploaded.nothing(),
                    0,
                    out,
                    tokens,
                    uploaded.nothing());
            device.read(out, 0, MemorySegment.ofArray(results));
        } finally {
            in.close();
        }
        return results;
    }

    /** Rounds activations for a dense product by some kernels, if that was not done yet. */
    void roundFor(ProductKernels kernels, DeviceWeights weights, DeviceSlot in, int tokens) {
        quantiseFor(weights, in, tokens);
        String rounding = kernels.rounding(weights.type(), weights.columns(), tokens);
        if (!rounding.isEmpty() && in.wantsHalves(weights.type(), tokens)) {
            device.launch(
                    device.function(new KernelUnit.Products(weights.type()), rounding),
                    tokens,
                    1,
                    WARP,
                    1,
                    new Argument.Memory(in.values()),
                    new Argument.Memory(in.halves()),
                    new Argument.Memory(in.halfScales()),
                    new Argument.Whole(weights.columns()));
        }
    }

    /** Rounds activations to 8 bits if the matrix wants that and it was not done yet. */
    void quantiseFor(DeviceWeights weights, DeviceSlot in, int rows) {
        var scale = ActivationScale.of(weights.type());
        if (weights.quantised() && in.wantsQuantising(scale, rows)) {
            int parts = rows * (in.width() / PART);
            int items = 128;
            device.launch(
                    device.function(new KernelUnit.Layers(), "quantise"),
                    Math.ceilDiv(parts, items),
                    1,
                    items,
                    1,
                    new Argument.Memory(in.values()),
                    new Argument.Memory(in.levels()),
                    new Argument.Memory(in.scales()),
                    new Argument.Memory(in.sums()),
                    new Argument.Whole(scale.ordinal()),
                    new Argument.Whole(parts));
        }
    }

    /** As products.cl has them. */
    static final int HAS_BIAS = 1;

    static final int ADDS = 2;

    /**
     * Multiplies the first rows of a matrix with activations that were rounded if they have to be.
     *
     * @param flags {@link #HAS_BIAS}, and {@link #ADDS} if the result is to be added to what stands in out
     */
    void launch(
            ProductKernels kernels,
            DeviceWeights weights,
            int rows,
            DeviceBuffer matrix,
            DeviceSlot in,
            DeviceBuffer bias,
            int flags,
            DeviceBuffer out,
            int tokens,
            DeviceBuffer nothing) {
        ProductKernels.Launch launch = kernels.dense(weights.type(), rows, weights.columns(), tokens);
        boolean halves =
                !kernels.rounding(weights.type(), weights.columns(), tokens).isEmpty();
        device.launch(
                device.function(new KernelUnit.Products(weights.type()), launch.kernel()),
                launch.groups0(),
                launch.groups1(),
                launch.items0(),
                launch.items1(),
                new Argument.Memory(matrix),
                new Argument.Memory(in.values()),
                new Argument.Memory(weights.quantised() ? in.levels() : halves ? in.halves() : nothing),
                new Argument.Memory(weights.quantised() ? in.scales() : halves ? in.halfScales() : nothing),
                new Argument.Memory(weights.quantised() ? in.sums() : nothing),
                new Argument.Memory(bias),
                new Argument.Memory(out),
                new Argument.Whole(rows),
                new Argument.Whole(weights.columns()),
                new Argument.Whole(tokens),
                new Argument.Whole(flags));
    }
}
