package shoal.bridge.kernel.group;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Slot;

/** One step of a {@link GroupSchedule}. All members go through the same steps. */
public sealed interface Step {
    /** Every member runs the whole operation, since that is cheaper than an exchange. */
    record Everywhere(Op op) implements Step {}

    /** Only the leader runs the operation: it alone has its input, its table or its state. */
    record OnLeader(Op op) implements Step {}

    /** Each member computes its own part. */
    sealed interface Divided extends Step {}

    record Product(Op.MatMul op, Cut cut) {}

    /** Products of the same input. */
    record Products(Slot in, List<Product> products) implements Divided {}

    /** An operation in place that treats each head by itself. It also passes over the other members' heads, which are zero. */
    record OnHeads(Op op) implements Divided {}

    record Gate(Op.Gate op) implements Divided {}

    /** Each member caches its own KV heads. */
    record Store(Op.Store op) implements Divided {}

    record Attend(CacheOp.AttendSpans op) implements Divided {}

    /** Each member runs those of the chosen experts that it holds. */
    record Experts(Op op) implements Divided {}

    /**
     * A slot whose parts travel.
     *
     * @param toAll whether all members need it, or only the leader
     * @param packed null to send F32; otherwise only quantised products read the slot, so it travels in their 8 bits
     */
    record Gathered(
            Slot slot, Cut cut, boolean toAll, @Nullable ActivationScale packed) {}

    /**
     * An all-gather: each member sends its parts to all that need them. The leader then caches the other members' KV heads, and everyone sums
     * the experts' results.
     *
     * @param divided the steps since the last exchange. Their inputs are still intact, so the leader can repeat them for a lost helper
     */
    record Exchange(List<Gathered> slots, List<Divided> divided) implements Step {}

    /** Nothing writes the cache from here on, so only the tokens whose logits are wanted go on. */
    record Narrow(List<Slot> everywhere, List<Slot> onLeader) implements Step {}

    /** The body ends, and the head begins. */
    record Head() implements Step {}
}
