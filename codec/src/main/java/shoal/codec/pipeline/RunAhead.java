package shoal.codec.pipeline;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Slice;

/**
 * Pipelined speculative decoding, for stages that are far apart (ADR 41). A draft model keeps drafting without waiting for the stages, and
 * its guesses follow each other through them in small slices:
 *
 * <pre>
 *   known tokens … t │ a b c d e f g      guesses
 *   on their way:  [t a b] [c d] [e f g]
 * </pre>
 *
 * <p>The last stage samples after every token. If it chooses {@code x} in place of {@code d}, the last slice is ignored when it comes
 * back, and {@code [x …]} goes out at once and overwrites it in each stage. An answer thus pays one round trip for each wrong guess.
 */
final class RunAhead {
    /** The draft model keeps a context for each of them. With more answers the stages are busy anyway. */
    static final int MOST_SEQUENCES = 4;

    /** Guesses that are asked for at once. */
    private static final int CHUNK = 4;

    /**
     * A corrected token may queue behind one slice in a stage, so a slice takes at most this share of the link time.
     */
    private static final double SLICE_SHARE = 0.25;

    private final Residents residents;
    private final CostModel cost;
    private boolean enabled;
    private StageTraits traits = StageTraits.PLAIN;
    private long nowNanos;
    private long wakeNanos = Long.MAX_VALUE;

    /** When the slowest stage can take the next slice without a queue. */
    private long freeNanos;

    /** What the draft model's last answer took. */
    private long guessNanos = Long.MAX_VALUE;

    RunAhead(Residents residents, CostModel cost) {
        this.residents = residents;
        this.cost = cost;
    }

    void enable() {
        enabled = true;
    }

    void setTraits(StageTraits theirs) {
        traits = theirs;
    }

    /** Begins a round of scheduling. */
    void at(long now) {
        nowNanos = now;
        wakeNanos = Long.MAX_VALUE;
    }

    /** When something that was put off in this round is due. */
    long wakeNanos() {
        return wakeNanos;
    }

    boolean isEnabled() {
        return enabled;
    }

    /** Whether the draft model guesses for a sequence now. */
    boolean guessesFor(Sequence sequence) {
        return enabled
                && cost.isKnown()
                && cost.betweenMicros() >= Batching.SLOW_LINK_MICROS
                && residents.active().size() <= MOST_SEQUENCES
                && mayDraft(sequence);
    }

    boolean mayDraft(Sequence sequence) {
        return sequence.request.drafts() && (!traits.hasStrangers() || canHide(sequence));
    }

    /**
     * A last stage keeps sampling after a hidden draft token that was wrong. A grammar could find no token there, and
     * fail the whole micro-batch.
     */
    boolean canHide(Sequence sequence) {
        return traits.runsAhead() && sequence.request.sampling().grammar().isEmpty();
    }

    /**
     * Adds a request for each sequence that needs more guesses. They begin while the stages still prefill the prompt.
     */
    void ask(List<Scheduler.Effect> to) {
        if (!enabled) {
            return;
        }
        for (Sequence sequence : residents.active()) {
            Guesses ahead = sequence.ahead;
            int most = Math.min(ahead.reach(), sequence.mostGuesses()) - ahead.tokens.size();
            if (!ahead.asked && !ahead.exhausted && most > 0 && guessesFor(sequence)) {
                ahead.asked = true;
                ahead.askedNanos = nowNanos;
                to.add(new Scheduler.Effect.Guess(
                        sequence.id(),
                        ahead.line,
                        sequence.tokens(0, sequence.size() + ahead.tokens.size()),
                        sequence.size(),
                        Math.min(CHUNK, most),
                        sequence.request.sampling()));
            }
        }
    }

    /** Real tokens may have come while the draft model worked. Its guesses count from where they pass those, if they agree with them. */
    void guessed(Sequence sequence, Scheduler.Input.Guessed answer, long now) {
        Guesses ahead = sequence.ahead;
        ahead.asked = false;
        guessNanos = now - ahead.askedNanos;
        if (answer.line() != ahead.line) {
            return;
        }
        int end = sequence.size() + ahead.tokens.size();
        int position = answer.firstPosition();
        ahead.exhausted = answer.tokens().isEmpty() && position == end;
        for (int token : answer.tokens()) {
            if (position < end ? token != sequence.token(position) : ahead.tokens.size() >= sequence.mostGuesses()) {
                return;
            }
            if (position++ >= end) {
                ahead.tokens.add(token);
            }
        }
    }

    /** Whether a token waits a moment for its guesses, because a micro-batch of their own would cost more. */
    boolean holdsBack(Sequence sequence) {
        Guesses ahead = sequence.ahead;
        if (!ahead.asked || !ahead.tokens.isEmpty() || !guessesFor(sequence)) {
            return false;
        }
        long worthNanos = (long) (1000 * (canHide(sequence) ? cost.fixedMicros() : SLICE_SHARE * cost.betweenMicros()));
        return guessNanos < worthNanos && isPutOff(ahead.askedNanos + worthNanos);
    }

    /** The guesses that go with a real token. @param window how many, if no more can follow them */
    List<Integer> first(Sequence sequence, int window) {
        List<Integer> tokens = sequence.ahead.tokens;
        return List.copyOf(tokens.subList(0, Math.min(tokens.size(), canHide(sequence) ? sliceTokens() : window)));
    }

    /** Returns the next slice of draft tokens after those in flight, or null if there is none yet. */
    @Nullable Slice next(Sequence sequence) {
        Guesses ahead = sequence.ahead;
        int first = sequence.dispatched;
        int guessed = sequence.size() + ahead.tokens.size();
        if (!ahead.runsAhead
                || sequence.putBack
                || first < sequence.size()
                || first >= guessed
                || !guessesFor(sequence)
                || isPutOff(freeNanos)) {
            return null;
        }
        int end = Math.min(guessed, first + sliceTokens());
        return !residents.pool.grow(sequence.pages, end)
                ? null
                : new Slice(
                        sequence.id(),
                        first,
                        end - first,
                        true,
                        sequence.tokens(first + 1, end),
                        0,
                        false,
                        List.of(),
                        0,
                        first - sequence.computed);
    }

    /** A micro-batch of so many tokens has gone out. */
    void sent(int tokens) {
        if (enabled && cost.isKnown()) {
            freeNanos = nowNanos + (long) (1000 * cost.micros(tokens));
        }
    }

    private int sliceTokens() {
        return (int) Math.clamp(
                SLICE_SHARE * cost.betweenMicros() / Math.max(1, cost.perTokenMicros()), 1, Slice.MAX_DRAFTED);
    }

    private boolean isPutOff(long untilNanos) {
        if (nowNanos < untilNanos) {
            wakeNanos = Math.min(wakeNanos, untilNanos);
        }
        return nowNanos < untilNanos;
    }
}
