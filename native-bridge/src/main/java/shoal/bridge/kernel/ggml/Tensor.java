package shoal.bridge.kernel.ggml;

import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** A tensor of ggml's. Its shape and origin are kept here, since no function of ggml tells them. */
final class Tensor {
    private final long address;
    private final GgmlType type;
    private final long[] shape = {1, 1, 1, 1};
    private final Fn origin;
    private final Object[] operands;

    /** @param shape the innermost dimension first */
    Tensor(long address, GgmlType type, long[] shape, Fn origin, Object[] operands) {
        this.address = address;
        this.type = type;
        System.arraycopy(shape, 0, this.shape, 0, shape.length);
        this.origin = origin;
        this.operands = operands;
    }

    long address() {
        return address;
    }

    GgmlType type() {
        return type;
    }

    long[] shape() {
        return shape.clone();
    }

    long size(int dimension) {
        return shape[dimension];
    }

    long count() {
        return shape[0] * shape[1] * shape[2] * shape[3];
    }

    long bytes() {
        return type.sizeBytes(count());
    }

    /** Returns the tensor whose memory a reshaped one shares, or else this one. */
    Tensor unshaped() {
        return origin == Fn.RESHAPE_4D ? (Tensor) operands[0] : this;
    }

    boolean isMadeBy(Fn function) {
        return unshaped().origin == function;
    }

    /** Undoes an operation that one of ggml's fused operations includes. */
    Tensor operand(Fn function, int index) {
        return (Tensor) operands(function)[index];
    }

    float number(Fn function, int index) {
        return (float) operands(function)[index];
    }

    private Object[] operands(Fn function) {
        if (!isMadeBy(function)) {
            throw new IllegalStateException(
                    "a result of " + function + " is expected, and this is one of " + unshaped().origin);
        }
        return unshaped().operands;
    }

    /** The same columns of each row of a contiguous tensor, in values. */
    record Columns(Tensor rows, long rowStride, long first) {}

    /** Where the values lie that this tensor has copied out of so many wider rows, or null if it is something else. */
    @Nullable Columns copiedColumns(long rowCount) {
        Tensor view = isMadeBy(Fn.CONT) ? operand(Fn.CONT, 0) : this;
        if (view == this || view.origin != Fn.VIEW_4D || view.size(1) != 1 || view.size(2) != rowCount) {
            return null;
        }
        return new Columns(
                (Tensor) view.operands[0],
                (long) view.operands[6] / Float.BYTES,
                (long) view.operands[8] / Float.BYTES);
    }
}
