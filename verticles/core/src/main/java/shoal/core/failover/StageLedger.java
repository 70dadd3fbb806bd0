package shoal.core.failover;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Slice;

/**
 * One stage's record of its work: the epoch, the micro-batch numbers, and the positions that it holds of each sequence.
 * It ensures that nothing is computed twice, out of order, or for an outdated pipeline. This class is not thread-safe.
 */
public final class StageLedger {
    /** Duplicates are recognised this many micro-batch numbers back. */
    private static final int SEEN = 1024;

    private final long[] seen = new long[SEEN];
    private final Map<Long, Held> held = new HashMap<>();
    private @Nullable Epoch epoch;

    private static final class Held {
        private int length;
        private int confirmed;
        private int lastNumber;
        private boolean computedAny;
        private boolean restored;
    }

    /**
     * Moves the stage to this epoch, keeping what it holds.
     *
     * @return false if it already belongs to this or a newer one
     */
    public boolean join(Epoch newer) {
        if (epoch != null && newer.compareTo(epoch) <= 0) {
            return false;
        }
        epoch = newer;
        return true;
    }

    public boolean isOf(Epoch asked) {
        return asked.equals(epoch);
    }

    /** Accepts a micro-batch, and returns whether it is of this epoch and not a duplicate. */
    public boolean take(BatchHead head) {
        long mark = 1L + Integer.toUnsignedLong(head.number());
        int at = Math.floorMod(head.number(), SEEN);
        if (!isOf(head.epoch()) || seen[at] == mark) {
            return false;
        }
        seen[at] = mark;
        return true;
    }

    /** Returns the micro-batch's sequences for which earlier positions are missing here. */
    public List<Long> lacking(BatchHead head) {
        return lacking(head, (_, _) -> true);
    }

    /** @param resumes whether the memory of a session can resume from a position that it has passed */
    public List<Long> lacking(BatchHead head, BiPredicate<Long, Integer> resumes) {
        List<Long> lacking = List.of();
        for (Slice slice : head.slices()) {
            long source = slice.parent() == 0 ? slice.session() : slice.parent();
            if (isOvertaken(slice, head)
                    || length(source) < slice.firstPosition()
                    || slice.firstPosition() > 0 && !resumes.test(source, slice.firstPosition())) {
                lacking = lacking.isEmpty() ? new ArrayList<>() : lacking;
                lacking.add(slice.session());
            }
        }
        return lacking;
    }

    /** A guess that comes late must not replace what was sent after it was rejected. */
    private boolean isOvertaken(Slice slice, BatchHead head) {
        Held known = held.get(slice.session());
        return known != null && known.computedAny && head.number() - known.lastNumber < 0;
    }

    /** Positions held: 0..length-1. */
    public int length(long session) {
        Held known = held.get(session);
        return known == null ? 0 : known.length;
    }

    /** Returns the positions that are final, because the sequence has moved past them. */
    public int confirmed(long session) {
        Held known = held.get(session);
        return known == null ? 0 : known.confirmed;
    }

    /** Records that the stage has restored this many first positions of a sequence from a KV backup. */
    public void takenUp(long session, int positions) {
        Held known = held.computeIfAbsent(session, _ -> new Held());
        known.length = positions;
        known.confirmed = positions;
    }

    /** The stage holds a kept prefix, which any release drops until a micro-batch continues it. */
    public void restored(long session, int positions) {
        Held known = held.computeIfAbsent(session, _ -> new Held());
        known.length = positions;
        known.restored = true;
    }

    /** Discards what was computed of a sequence. */
    public void forget(long session) {
        held.remove(session);
    }

    public int sequences() {
        return held.size();
    }

    /** Records that the stage holds the micro-batch's positions. */
    public void computed(BatchHead head) {
        for (Slice slice : head.slices()) {
            Held known = held.computeIfAbsent(slice.session(), _ -> new Held());
            known.length = slice.end();
            known.confirmed = slice.firstPosition() - slice.unverified();
            known.computedAny = true;
            known.restored = false;
            known.lastNumber = head.number();
        }
    }

    /** Removes and returns the released sequences that no newer micro-batch has touched. */
    public List<Long> release(BatchFrame.Release release) {
        var dropped = new ArrayList<Long>();
        for (long session : release.sessions()) {
            Held known = held.get(session);
            if (known != null && (known.restored || known.lastNumber - release.beforeMicroBatch() < 0)) {
                held.remove(session);
                dropped.add(session);
            }
        }
        return dropped;
    }
}
