package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.group.MeshException;
import shoal.bridge.kernel.group.Packing;
import shoal.bridge.kernel.group.Step;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares.Span;

/**
 * The messages of one exchange. After its head, a member's message has its experts' results, its columns of the slots that all need, and last those that only
 * the leader needs. So the helpers' message is the beginning of the leader's.
 *
 * @param experts null if no experts' results travel
 */
record Parcels(
        HostInterpreter host, Step.Exchange exchange, HostExperts.@Nullable Work experts, Division division, int rows) {
    /** Is given each run of a member's values, in the order of the message. */
    private interface Run {
        void accept(float[] values, int from, int count, @Nullable ActivationScale packed);
    }

    /** Writes a member's message to the leader, and returns how many of its bytes the helpers get. */
    int write(int rank, Outbox out) {
        Run writer = (values, from, count, packed) -> {
            if (packed == null) {
                out.put(values, from, count);
            } else {
                int at = out.append(bytes(count, packed));
                host.operations.pack(values, from, count / Packing.BLOCK, packed, out.array(), at);
            }
        };
        visit(rank, true, writer);
        int forAll = out.size();
        if (rank > 0) {
            visit(rank, false, writer);
        }
        return forAll;
    }

    /** Whether a member sends anything to the leader, or to a helper. */
    boolean sends(int rank, boolean toLeader) {
        for (Step.Gathered slot : exchange.slots()) {
            if ((slot.toAll() || toLeader) && !columns(slot, rank).isEmpty()) {
                return true;
            }
        }
        boolean[] any = {false};
        visitExperts(rank, (_, _, _, _) -> any[0] = true);
        return any[0];
    }

    void read(int rank, boolean onLeader, ByteBuffer message) {
        MemorySegment bytes = MemorySegment.ofArray(message.array());
        Run reader = (values, from, count, packed) -> {
            if (message.remaining() < bytes(count, packed)) {
                throw new MeshException("member " + rank + " sent too few values");
            }
            int at = message.arrayOffset() + message.position();
            if (packed == null) {
                MemorySegment.copy(bytes, Outbox.FLOAT, at, values, from, count);
            } else {
                host.operations.unpack(message.array(), at, count / Packing.BLOCK, packed, values, from);
            }
            message.position(message.position() + bytes(count, packed));
            // The leader then computes them itself, and so finds out whether the model or the helper is at fault.
            if (onLeader && !isFinite(values, from, count)) {
                throw new MeshException("member " + rank + " sent values that are not finite");
            }
        };
        visit(rank, true, reader);
        if (onLeader) {
            visit(rank, false, reader);
        }
        if (message.hasRemaining()) {
            throw new MeshException("member " + rank + " sent too many values");
        }
    }

    /** The kernel's sum is faster than a look at each value, but large values overflow it too. */
    private boolean isFinite(float[] values, int from, int count) {
        return Float.isFinite(host.operations.sumOfSquares(values, from, count))
                || IntStream.range(from, from + count).allMatch(i -> Float.isFinite(values[i]));
    }

    private static int bytes(int values, @Nullable ActivationScale packed) {
        return packed == null ? Float.BYTES * values : values / Packing.BLOCK * Packing.BLOCK_BYTES;
    }

    private List<Span> columns(Step.Gathered slot, int rank) {
        return slot.cut().columns(division, rank, slot.slot().width());
    }

    private void visit(int rank, boolean toAll, Run run) {
        if (toAll) {
            visitExperts(rank, run);
        }
        for (Step.Gathered slot : exchange.slots()) {
            if (slot.toAll() == toAll) {
                int width = slot.slot().width();
                // This keeps the values, and makes room on a member that has computed none of them.
                float[] values = host.slots.overwrite(slot.slot(), rows);
                for (Span span : columns(slot, rank)) {
                    for (int t = 0; t < rows; t++) {
                        run.accept(values, t * width + span.first(), span.count(), slot.packed());
                    }
                }
            }
        }
    }

    private void visitExperts(int rank, Run run) {
        if (experts == null) {
            return;
        }
        int hidden = experts.layer().hidden();
        for (Span own : division.rows(rank, experts.layer().experts())) {
            for (long assignment : experts.order()) {
                long expert = assignment >> Integer.SIZE;
                if (own.first() <= expert && expert < own.end()) {
                    run.accept(experts.parts(), (int) assignment * hidden, hidden, null);
                }
            }
        }
    }
}
