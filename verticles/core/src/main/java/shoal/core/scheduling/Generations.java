package shoal.core.scheduling;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.StopReason;

/** The generations that a {@link Scheduler} has accepted, and the ways in which they end. */
final class Generations {
    final Map<Long, Sequence> sequences = new HashMap<>();

    final OversizedSequences outgrown;

    /** Effects for the clients. */
    final List<SchedulerEffect> news = new ArrayList<>();

    private final AdmittedSequences admitted;

    Generations(AdmittedSequences admitted, Duration stall) {
        this.admitted = admitted;
        this.outgrown = new OversizedSequences(stall);
    }

    /** The positions that one sequence can have if it is alone. */
    long room() {
        return (long) admitted.pool.capacity() * KvPagePool.PAGE_POSITIONS;
    }

    void finish(Sequence sequence, StopReason reason) {
        sequence.whole = true;
        end(sequence);
        news.add(new SchedulerEffect.Finish(sequence.id(), reason));
    }

    void fail(Sequence sequence, ErrorCode code, String message) {
        end(sequence);
        news.add(new SchedulerEffect.Fail(sequence.id(), code, message));
    }

    /** Restarts the sequence from its first token, unless it has used up its recoveries. */
    void retry(Sequence sequence, ErrorCode code, String message) {
        if (++sequence.recoveries > sequence.request.maxRecoveries()) {
            fail(sequence, code, message);
        } else {
            sequence.wasRetried = true;
            admitted.recompute(sequence);
        }
    }

    /** One that was accepted for stages with more room runs as far as these hold it, since most answers end before their limit. */
    void setAsideWhatDoesNotFit(long nowNanos) {
        for (Sequence next = admitted.queue.peek(); next != null; next = admitted.queue.peek()) {
            if (next.hadMoreRoom && next.size() > room()) {
                admitted.queue.remove(next);
                outgrown.add(next, nowNanos);
            } else if (next.hadMoreRoom || !refuseIfTooLong(next)) {
                return;
            }
        }
    }

    boolean refuseIfTooLong(Sequence sequence) {
        long positions = (long) sequence.request.promptSize() + sequence.request.maxTokens();
        if (positions > room()) {
            fail(
                    sequence,
                    ErrorCode.CONTEXT,
                    "the request may take " + positions + " positions, the stages have room for " + room()
                            + ". Ask for fewer tokens, or give the nodes more compute.memoryBytes");
        }
        return sequence.over;
    }

    void giveUp(Sequence sequence) {
        if (sequence.generated() > 0 && sequence.size() == room() + 1) {
            finish(sequence, StopReason.LENGTH); // It has filled the context, as any answer may.
        } else {
            fail(
                    sequence,
                    ErrorCode.CONTEXT,
                    "the machines that are left hold a context of " + room() + " tokens, and this conversation has "
                            + sequence.size() + ". Add a machine, or begin a shorter conversation");
        }
    }

    private void end(Sequence sequence) {
        sequences.remove(sequence.id());
        outgrown.remove(sequence);
        admitted.end(sequence);
    }
}
