package shoal.bridge.kernel;

/** What bounds an expert's gate and up before they are multiplied. */
public sealed interface ExpertLimit {
    ExpertLimit NONE = new None();

    record None() implements ExpertLimit {}

    /** Bounds the gate from above, and the up on both sides. */
    record Clamp(float bound) implements ExpertLimit {}

    /** With cap(v) = cap * tanh(v / cap), the result is cap(gate) * sigmoid(gate) * cap(up), whatever the gating. */
    record SoftCap(float cap) implements ExpertLimit {}
}
