package shoal.bridge.kernel.ggml;

import shoal.codec.gguf.GgmlType;

/** Which products with weights get sums of F32's range. GPUs add the others in F16, at up to twice the rate. */
enum Sums {
    /** Only those with weights that need it in any model. */
    HALF,

    /** Also those whose input no norm has bounded, unless they are of routed experts. */
    WIDE_UNLESS_NORMALISED,

    WIDE;

    /** The scales of NVFP4 and F8_E4M3 come after the sum. F32 weights are few and small, and choose experts. */
    boolean areWide(Tensor matrix, Tensor in) {
        return this == WIDE
                || matrix.type() == GgmlType.NVFP4
                || matrix.type() == GgmlType.F8_E4M3
                || matrix.type() == GgmlType.F32
                || (this == WIDE_UNLESS_NORMALISED && matrix.size(2) == 1 && !in.isMadeBy(Fn.MUL));
    }
}
