package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.codec.gguf.GgmlType;

/** A context of ggml, which describes tensors and holds none of their data. Strides and offsets count values here, not bytes. */
final class Tensors implements AutoCloseable {
    private static final int PRECISION_F32 = 10;
    private static final int PRECISION_BF16 = 15;

    final Ggml ggml;
    final long address;
    private int count;
    private @Nullable Tensor one;

    Tensors(Ggml ggml, int capacity) {
        this.ggml = ggml;
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment parameters = arena.allocate(NativeFunction.INIT_PARAMETERS);
            parameters.set(
                    ValueLayout.JAVA_LONG,
                    0,
                    capacity * ggml.call(Fn.TENSOR_OVERHEAD) + ggml.call(Fn.GRAPH_OVERHEAD_CUSTOM, capacity, false));
            parameters.set(ValueLayout.JAVA_BOOLEAN, 2 * Long.BYTES, true);
            address = ggml.call(Fn.INIT, parameters);
        }
    }

    /** How many tensors were asked for. */
    int count() {
        return count;
    }

    /** Pads to four dimensions. */
    static long[] shape(long... sizes) {
        long[] all = {1, 1, 1, 1};
        System.arraycopy(sizes, 0, all, 0, sizes.length);
        return all;
    }

    Tensor make(Fn function, GgmlType type, long[] shape, Object... operands) {
        count++;
        return new Tensor(ggml.call(function, prepend(address, operands)), type, shape, function, operands);
    }

    /** For an operation whose result has the shape and type of its first operand. */
    Tensor apply(Fn function, Tensor first, Object... others) {
        return make(function, first.type(), first.shape(), prepend(first, others));
    }

    private static Object[] prepend(Object first, Object[] others) {
        Object[] all = new Object[others.length + 1];
        all[0] = first;
        System.arraycopy(others, 0, all, 1, others.length);
        return all;
    }

    Tensor create(GgmlType type, long... sizes) {
        return sized(Fn.NEW_TENSOR_4D, type, type.id(), shape(sizes));
    }

    private Tensor sized(Fn function, GgmlType type, Object first, long[] shape) {
        return make(function, type, shape, first, shape[0], shape[1], shape[2], shape[3]);
    }

    /** Adds no node that is not needed, since back ends fuse only neighbouring nodes. */
    Tensor reshape(Tensor tensor, long... sizes) {
        long[] shape = shape(sizes);
        Tensor nearest = Arrays.equals(tensor.shape(), shape) ? tensor : tensor.unshaped();
        return Arrays.equals(nearest.shape(), shape) ? nearest : sized(Fn.RESHAPE_4D, tensor.type(), nearest, shape);
    }

    Tensor repeat(Tensor tensor, long... sizes) {
        return sized(Fn.REPEAT_4D, tensor.type(), tensor, shape(sizes));
    }

    Tensor view(Tensor of, long[] shape, long rowStride, long planeStride, long offset) {
        return view(of, shape, rowStride, planeStride, planeStride * shape[2], offset);
    }

    Tensor view(Tensor of, long[] shape, long rowStride, long planeStride, long cubeStride, long offset) {
        GgmlType type = of.type();
        return make(
                Fn.VIEW_4D,
                type,
                shape,
                of.unshaped(),
                shape[0],
                shape[1],
                shape[2],
                shape[3],
                type.sizeBytes(rowStride),
                type.sizeBytes(planeStride),
                type.sizeBytes(cubeStride),
                type.sizeBytes(offset));
    }

    /** Views consecutive values in another shape. */
    Tensor part(Tensor of, long offset, long... sizes) {
        long[] shape = shape(sizes);
        return view(of, shape, shape[0], shape[0] * shape[1], offset);
    }

    /** Views the rows as columns. */
    Tensor transpose(Tensor tensor) {
        return make(
                Fn.TRANSPOSE,
                tensor.type(),
                shape(tensor.size(1), tensor.size(0), tensor.size(2), tensor.size(3)),
                tensor);
    }

    /** Returns the target, once it has the values. */
    Tensor copyInto(Tensor values, Tensor target) {
        return make(Fn.CPY, target.type(), target.shape(), values, target);
    }

    /** Views some values of each row. */
    Tensor columns(Tensor of, long first, long width) {
        return view(of, shape(width, of.size(1), of.size(2)), of.size(0), of.size(0) * of.size(1), first);
    }

    /** Makes a view contiguous and aligned, as most operations need it. */
    Tensor copy(Tensor view) {
        return apply(Fn.CONT, view);
    }

    /** Swaps a dimension, 0 or 1, with the next. */
    Tensor swap(Tensor tensor, int dimension) {
        long[] shape = tensor.shape();
        shape[dimension] = tensor.size(dimension + 1);
        shape[dimension + 1] = tensor.size(dimension);
        return shape[dimension] == 1 || shape[dimension + 1] == 1
                ? reshape(tensor, shape)
                : copy(make(Fn.PERMUTE, tensor.type(), shape, tensor, 1 - dimension, 2 * dimension, 2 - dimension, 3));
    }

    Tensor concat(List<Tensor> parts, int dimension) {
        return parts.stream()
                .reduce((first, second) -> {
                    long[] shape = first.shape();
                    shape[dimension] += second.size(dimension);
                    return make(Fn.CONCAT, first.type(), shape, first, second, dimension);
                })
                .orElseThrow();
    }

    Tensor cast(Tensor tensor, GgmlType type) {
        return make(Fn.CAST, type, tensor.shape(), tensor, type.id());
    }

    Tensor rows(Tensor table, Tensor indices) {
        return make(
                Fn.GET_ROWS,
                GgmlType.F32,
                shape(table.size(0), indices.size(0), indices.size(1), indices.size(2)),
                table,
                indices);
    }

    Tensor sumRows(Tensor tensor) {
        return make(Fn.SUM_ROWS, GgmlType.F32, shape(1, tensor.size(1), tensor.size(2)), tensor);
    }

    /** The indices of each row's highest values, the highest first. */
    Tensor highest(Tensor tensor, int wanted) {
        return make(Fn.ARGSORT_TOP_K, GgmlType.I32, shape(wanted, tensor.size(1), tensor.size(2)), tensor, wanted);
    }

    Tensor linear(Tensor tensor, float factor, float term) {
        return factor == 1 && term == 0 ? tensor : apply(Fn.SCALE_BIAS, tensor, factor, term);
    }

    Tensor softCap(Tensor tensor, float cap) {
        return linear(apply(Fn.TANH, linear(tensor, 1 / cap, 0)), cap, 0);
    }

    /** Older versions clamp in place, and others may still read the tensor. */
    Tensor clamp(Tensor tensor, float least, float most) {
        return apply(Fn.CLAMP, copy(tensor), least, most);
    }

    Tensor product(Tensor matrix, Tensor rows) {
        return product(matrix, rows, Sums.WIDE);
    }

    Tensor product(Tensor matrix, Tensor rows, Sums sums) {
        long[] shape = shape(matrix.size(1), rows.size(1), rows.size(2));
        Tensor node = needsScale(matrix)
                ? make(Fn.MUL_MAT_EXT, GgmlType.F32, shape, matrix, rows, one(), 0L)
                : make(Fn.MUL_MAT, GgmlType.F32, shape, matrix, rows);
        return sums.areWide(matrix, rows) ? precise(node, Fn.MUL_MAT_SET_PREC) : node;
    }

    /** @param chosen (used, tokens), the matrices of the stack that each token takes */
    Tensor product(Tensor stack, Tensor rows, Tensor chosen, Sums sums) {
        long[] shape = shape(stack.size(1), chosen.size(0), chosen.size(1));
        Tensor node = needsScale(stack)
                ? make(Fn.MUL_MAT_ID_EXT, GgmlType.F32, shape, stack, rows, chosen, one(), 0L)
                : make(Fn.MUL_MAT_ID, GgmlType.F32, shape, stack, rows, chosen);
        return sums.areWide(stack, rows) ? precise(node, null) : node;
    }

    /** A ggml with these functions aborts in the plain ones for such a matrix. Its version does not tell: 1.1.1 exists in both kinds. */
    private boolean needsScale(Tensor matrix) {
        return (matrix.type() == GgmlType.NVFP4 || matrix.type() == GgmlType.F8_E4M3) && ggml.has(Fn.MUL_MAT_EXT);
    }

    /** The program applies a matrix's scale itself. */
    private Tensor one() {
        one = one == null ? apply(Fn.FILL, create(GgmlType.F32, 1), 1f) : one;
        return one;
    }

    /** Asks for sums with F32's range. */
    Tensor precise(Tensor node, @Nullable Fn olderWay) {
        Fn way = ggml.has(Fn.PREC_SET_ACC) ? Fn.PREC_SET_ACC : olderWay;
        if (way != null) {
            ggml.call(
                    way,
                    node,
                    way == Fn.PREC_SET_ACC && olderWay != Fn.FLASH_ATTN_EXT_SET_PREC ? PRECISION_BF16 : PRECISION_F32);
        }
        return node;
    }

    Tensor gate(Tensor gate, Tensor up, Op.Gating gating) {
        return switch (gating) {
            case SILU -> apply(Fn.SWIGLU_SPLIT, gate, up);
            case GELU -> apply(Fn.GEGLU_SPLIT, gate, up);
            case CLAMPED_SILU -> apply(Fn.SWIGLU_OAI, gate, up, 1.702f, 7f);
        };
    }

    @Override
    public void close() {
        ggml.call(Fn.FREE, address);
    }
}
