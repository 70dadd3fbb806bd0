package shoal.bridge.kernel.group;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpUse;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;

/**
 * Looks ahead in a program at what becomes of a slot.
 *
 * @param ops the body and then the head
 * @param results the slots that are read after the last operation
 */
record SlotUses(List<Op> ops, List<Slot> results) {
    /** The operations from an index on that read the slot's present values. */
    List<Op> readers(Slot slot, int from) {
        return ops.subList(from, overwrittenAt(slot, from)).stream()
                .filter(op -> OpUse.of(op).reads().contains(slot))
                .toList();
    }

    boolean isLive(Slot slot, int from) {
        return results.contains(slot) || !readers(slot, from).isEmpty();
    }

    /** The index after the operation that next overwrites the slot, since that one may read it first. */
    private int overwrittenAt(Slot slot, int from) {
        for (int at = from; at < ops.size(); at++) {
            if (slot.equals(OpUse.of(ops.get(at)).overwritten())) {
                return at + 1;
            }
        }
        return ops.size();
    }

    /** The scale to which all readers round the slot, or null if one needs it in F32. */
    @Nullable ActivationScale roundedTo(Slot slot, int from) {
        ActivationScale found = null;
        for (Op op : readers(slot, from)) {
            if (!(op instanceof Op.MatMul product) || product.weights().type().blockValues() == 1) {
                return null;
            }
            ActivationScale scale = ActivationScale.of(product.weights().type());
            if (found != null && found != scale) {
                return null;
            }
            found = scale;
        }
        return results.contains(slot) ? null : found;
    }

    /** The cache part whose attention takes the slot head by head, or -1 if something mixes its heads before. */
    int attendedIn(Slot slot, int from) {
        for (Op op : readers(slot, from)) {
            Op.Attention attention = attention(op);
            if (attention != null) {
                return attention.queries().equals(slot) ? attention.layer() : -1;
            }
            if (op instanceof Op.Store store) {
                return store.layer();
            }
            if (runOf(op, slot) == 0) {
                return -1;
            }
        }
        return -1;
    }

    /** Whether all that happens to a slot before its attention stays within each of so many equal runs. */
    boolean keepsApart(Slot slot, int from, int runs) {
        for (Op op : readers(slot, from)) {
            if (attention(op) != null || op instanceof Op.Store) {
                break;
            }
            if (!keepsApart(op, slot, runs)) {
                return false;
            }
        }
        return slot.width() % runs == 0;
    }

    static boolean keepsApart(Op op, Slot slot, int runs) {
        int run = runOf(op, slot);
        return run > 0 && slot.width() / runs % run == 0;
    }

    /** How many neighbouring values of the slot an operation in place combines; 0 for any other operation. */
    private static int runOf(Op op, Slot slot) {
        return switch (op) {
            case Op.Rope rope -> rope.headSize();
            case RowOp.Rotate rotate -> rotate.values().equals(slot) ? rotate.headSize() : 0;
            case Op.RmsNormRuns norm -> norm.weight().length;
            case Op.Scale _, RowOp.ScaleByPosition _, RowOp.Apply _, RowOp.Affine _ -> 1;
            default -> 0;
        };
    }

    static Op.@Nullable Attention attention(Op op) {
        return switch (op) {
            case Op.Attention attention -> attention;
            case CacheOp.AttendSpans spans -> spans.attention();
            default -> null;
        };
    }

    /** The slots that an operation changes. */
    static List<Slot> written(Op op) {
        OpUse use = OpUse.of(op);
        Slot overwritten = use.overwritten();
        return switch (op) {
            case Op.Store _, CacheOp.StoreRows _ -> List.of();
            case Op.Add add -> List.of(add.sum());
            case Op.AddGated add -> List.of(add.sum());
            case Op.Gate gate -> List.of(gate.gate());
            case RowOp.Multiply multiply -> List.of(multiply.values());
            case RowOp.Rotate rotate -> List.of(rotate.values());
            default -> overwritten == null ? use.reads() : List.of(overwritten);
        };
    }
}
