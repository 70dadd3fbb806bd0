package shoal.bridge.kernel.ffm;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.HostSequence;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.scalar.IQ4_NL;
import shoal.bridge.kernel.scalar.MXFP4;
import shoal.codec.gguf.GgmlType;

/**
 * Checks kernels against the scalar results for a few random blocks before they are used, since a compiler or CPU may
 * be faulty. The expected results are stored as hashes, because running the scalar loops would dominate this check at
 * every start.
 */
final class SelfCheck {
    private static final int ROWS = 5;
    private static final int HEAD = 32;

    /** A batch for each {@link Layout}. Where the random values run out, tokens are zeros. */
    private static final int[] TOKENS = {1, 4, 5, 17};

    private static final int RANDOM_TOKENS = 9;
    private static final int COLUMNS = 768;
    private static final int ELEMENTS = 39;
    private static final int ELEMENTS_ANSWER = 0x1f43_7c4b;
    private static final int HYBRID_ANSWER = 0x94b7_5996;

    private final HostOperations operations;
    private final ComputePool pool;
    private final byte[] bytes = new byte[ROWS * COLUMNS * 4];
    private final float[] values = new float[RANDOM_TOKENS * COLUMNS];

    private SelfCheck(HostOperations operations, ComputePool pool) {
        this.operations = operations;
        this.pool = pool;
        Random random = new Random(7);
        random.nextBytes(bytes);
        for (int i = 0; i < values.length; i++) {
            values[i] = 8 * random.nextFloat() - 4;
        }
    }

    /** Describes the fault in these operations, or returns null if there is none. */
    static @Nullable String failure(HostOperations operations) {
        try (var pool = new ComputePool(1)) {
            return new SelfCheck(operations, pool).failure();
        }
    }

    private @Nullable String failure() {
        for (GgmlType type : NativeOperations.TYPES) {
            if (products(type) != answer(type)) {
                return type + " times some tokens is not what the plain loops give";
            }
        }
        if (elements() != ELEMENTS_ANSWER) {
            return "gates or sums of squares are not what the plain loops give";
        }
        if (HybridCheck.hash(operations, values, HEAD, 7) != HYBRID_ANSWER) {
            return "recurrences, latent attention or element-wise functions are not what the plain loops give";
        }
        for (CacheType type : CacheType.values()) {
            if (attention(type) != answer(type)) {
                return "attention over a cache of type " + type + " is not what the plain loops give";
            }
        }
        return null;
    }

    private static int answer(GgmlType type) {
        return switch (type) {
            case F32 -> 0x2caf_afc7;
            case F16 -> 0xbd45_e6c6;
            case BF16 -> 0x334c_5ce5;
            case F8_E4M3 -> 0xbe24_1aa1;
            case Q8_0 -> 0x152d_6a6d;
            case Q4_0 -> 0x89eb_acfc;
            case Q4_1 -> 0x5dcf_0a60;
            case Q5_0 -> 0x4693_b6fb;
            case Q5_1 -> 0x4c33_7d29;
            case Q2_K -> 0xad89_56fa;
            case Q3_K -> 0x312d_781d;
            case Q4_K -> 0x323c_ff2c;
            case Q5_K -> 0xa092_b1ad;
            case Q6_K -> 0xd718_7b24;
            case IQ4_NL -> 0xaa32_ded1;
            case IQ4_XS -> 0x2968_600c;
            case IQ3_S -> 0x8cb5_6d7c;
            case IQ3_XXS -> 0x33aa_4e8f;
            case IQ2_S -> 0x22b1_26b2;
            case IQ2_XS -> 0x4edc_3247;
            case IQ2_XXS -> 0xcd73_f081;
            case IQ1_M -> 0x4022_cb3c;
            case IQ1_S -> 0xa78a_a145;
            case MXFP4 -> 0x8b76_94e5;
            case NVFP4 -> 0x46fb_b419;
            case Q2_0 -> 0x1306_1132;
            case Q1_0 -> 0x964a_e77c;
            default -> throw new IllegalArgumentException(type + " has no answer");
        };
    }

    private static int answer(CacheType type) {
        return switch (type) {
            case F32 -> 0x3015_08fb;
            case F16 -> 0x7037_62ae;
            case Q8_0 -> 0x6a3d_61b7;
            case INT8 -> 0x4595_e019;
        };
    }

    private int products(GgmlType type) {
        int columns = type.blockValues() == 256
                ? COLUMNS
                : type.blockValues() > 1 ? Math.ceilDiv(34 * 32, type.blockValues()) * type.blockValues() : 35;
        var weights = new HostWeights(type, ROWS, columns, blocks(type, ROWS * columns));
        int hash = 0;
        for (int tokens : TOKENS) {
            var x = HostBuffer.of(columns, Arrays.copyOf(values, tokens * columns));
            float[] out = new float[tokens * ROWS];
            operations.prepare(weights, x, tokens, pool, 1);
            operations.multiply(weights, 0, ROWS, x, tokens, out, ROWS, 0);
            hash = 31 * hash + Arrays.hashCode(out);
        }
        return hash;
    }

    private int elements() {
        int hash = Float.hashCode(operations.sumOfSquares(values, 1, ELEMENTS - 1));
        float[] up = Arrays.copyOfRange(values, ELEMENTS, 2 * ELEMENTS);
        for (Op.Gating gating : Op.Gating.values()) {
            float[] gated = Arrays.copyOf(values, ELEMENTS);
            operations.gate(gated, up, gating, 1, ELEMENTS);
            hash = 31 * hash + Arrays.hashCode(gated);
        }
        return hash;
    }

    /** Two heads over one KV head, more positions than a page has. Keys and values are what the first head asks for. */
    private int attention(CacheType type) {
        int tokens = HostSequence.PAGE_POSITIONS + 3;
        var program = new StageProgram.Builder();
        Slot queries = program.slot("queries", 2 * HEAD);
        Slot keys = program.slot("keys", HEAD);
        Slot out = program.slot("out", 2 * HEAD);
        float[] first = new float[HEAD * 2 * HEAD];
        for (int i = 0; i < HEAD; i++) {
            first[i * 2 * HEAD + i] = 1;
        }
        float[] result = new float[tokens * 2 * HEAD];
        try (var kernels = new HostKernels("check", operations, 1)) {
            PreparedWeights weights = kernels.prepare(GgmlType.F32, HEAD, 2 * HEAD, MemorySegment.ofArray(first));
            program.add(new Op.MatMul(weights, null, queries, keys))
                    .add(new Op.Store(0, keys, keys))
                    .add(new Op.Attention(0, queries, 2, Op.Scores.scaled(0.2f), out));
            try (CompiledStage stage = kernels.compile(program.build(queries, out, new CacheShape(1, 1, HEAD, type)));
                    SequenceMemory sequence = stage.openSequence(tokens)) {
                stage.run(new StageBatch(
                        List.of(new StageBatch.Slice(sequence, 0, tokens)),
                        null,
                        MemorySegment.ofArray(values),
                        new int[0],
                        MemorySegment.ofArray(result)));
            }
        }
        return Arrays.hashCode(result);
    }

    /** Random bytes, but for scales, which are below 2. */
    private MemorySegment blocks(GgmlType type, int count) {
        byte[] blocks = Arrays.copyOf(bytes, (int) type.sizeBytes(count));
        for (int at = 0; at < blocks.length; at += type.blockBytes()) {
            for (int exponent : exponents(type)) {
                blocks[at + exponent] &= type == GgmlType.MXFP4 ? 0x7f : (byte) 0xbf;
            }
        }
        return MemorySegment.ofArray(blocks);
    }

    /** The bytes of a block that hold the exponents of its scales. */
    private static int[] exponents(GgmlType type) {
        return switch (type) {
            case F32 -> new int[] {3};
            case Q4_1, Q5_1, Q4_K, Q5_K -> new int[] {1, 3};
            case Q2_K -> new int[] {81, 83};
            case Q3_K -> new int[] {109};
            case Q6_K -> new int[] {209};
            case IQ1_M -> new int[] {55};
            case MXFP4 -> new int[] {0};
            case NVFP4, F8_E4M3 -> new int[0];

            default -> new int[] {1};
        };
    }
}
