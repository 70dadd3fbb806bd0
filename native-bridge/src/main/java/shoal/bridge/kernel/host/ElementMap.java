package shoal.bridge.kernel.host;

/** What {@link HostOperations#map} makes of each value v of its output. shoal.h numbers them in this order. */
public enum ElementMap {
    /** a / (1 + exp(-v)) + b. */
    SIGMOID,
    SILU,
    EXP,
    SQUARED_RELU,
    /** v within a..b. */
    CLAMP,
    /** a * tanh(v / a). */
    SOFT_CAP,
    /** v * x. */
    MULTIPLY,
    /** fma(a, x, v). */
    ADD_SCALED,
    /** fma(x, y, v). */
    ADD_PRODUCTS,
    /** x / sqrt(the mean of its row's squares + a) * y. */
    RMS_NORM
}
