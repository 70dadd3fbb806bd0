package shoal.verticles.inferencestage;

import java.util.List;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Threads;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.base.Bounds;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.codec.wire.TokenLogprob;
import shoal.core.audit.Choosing;
import shoal.engine.sampling.SampledToken;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/**
 * Samples one sequence's tokens on its last stage: it has the tokens before, where sampling looks back at them, and the state that
 * goes from token to token. On the computing thread alone.
 */
final class SequenceSampler {
    /** More than a sequence can run ahead. */
    private static final int REMEMBERED = 2 * Slice.MAX_UNVERIFIED;

    private final Sampling settings;
    private final Sampler sampler;
    private final Sampler greedy;
    private final int deciding;
    private final int promptSize;
    private final boolean looksBack;
    private final TokenHistory history;
    private final SamplingState opened;

    /** The state before each of the last positions. What was sampled after a wrong guess is sampled again. */
    private final SamplingState[] states = new SamplingState[REMEMBERED];

    private final int[] positions = new int[REMEMBERED];

    /** @param tokenizer may be null where sampling needs none */
    SequenceSampler(BatchFrame.OpenSequence open, @Nullable Tokenizer tokenizer, Threads threads) {
        sampler =
                (tokenizer == null ? Sampler.of(open.sampling()) : Sampler.of(open.sampling(), tokenizer)).on(threads);
        greedy = Sampler.of(
                        Sampling.GREEDY.withLogprobs(Math.max(1, open.sampling().logprobs())))
                .on(threads);
        settings = open.sampling();
        deciding = sampler.deciding();
        promptSize = open.promptSize();
        looksBack = open.sampling().needsHistory();
        history = new TokenHistory(open.promptSize());
        opened = open.state();
    }

    /**
     * Tokens of the sequence, told by the coordinator.
     *
     * @throws IllegalArgumentException if tokens before them are missing, or the sequence is longer than it may be
     */
    void learn(BatchFrame.SequenceTokens told, int contextLength) {
        Bounds.requireRange("first position of the tokens", told.firstPosition(), 0, history.size());
        Bounds.requireRange(
                "tokens of the sequence",
                (long) told.firstPosition() + told.tokens().size(),
                1,
                contextLength);
        history.truncate(told.firstPosition());
        told.tokens().forEach(history::add);
    }

    /** Whether all tokens before a position are known, as far as they need to be. */
    boolean knows(int position) {
        return !looksBack || history.size() >= position;
    }

    boolean scores(Slice slice) {
        return slice.scores(promptSize);
    }

    /** Whether the coordinator has told the token at this position. */
    boolean hasToken(int position) {
        return position < history.size();
    }

    /** The log probability of the prompt's token at a position, by the logits of the position before. */
    SessionToken score(long session, float[] logits, int position) {
        int token = history.get(position);
        Bounds.requireRange("token", token, 0, logits.length - 1);
        SampledToken best = greedy.sample(logits, position, history, SamplingState.START);
        double logprob = (double) logits[token] - logits[best.id()] + best.logprob();
        // A token that is also among the likeliest must have the same value in both places, to the last bit.
        float told = best.top().stream()
                .filter(likely -> likely.token() == token)
                .map(TokenLogprob::logprob)
                .findFirst()
                .orElse((float) logprob);
        return new SessionToken(
                session, position, token, told, settings.logprobs() == 0 ? List.of() : best.top(), opened);
    }

    boolean isGenerated(int position) {
        return position >= promptSize;
    }

    /** How the token at a position was just chosen. */
    Choosing choosing(int position) {
        List<Integer> known = IntStream.range(0, looksBack ? position : 0)
                .mapToObj(history::get)
                .toList();
        return new Choosing(settings, promptSize, position, before(position), known);
    }

    /** As {@link Sampler#deciding}. */
    int deciding() {
        return deciding;
    }

    /**
     * The token at a position.
     *
     * @param top as many logits as {@link #deciding} says; null if the stage has given the whole row
     */
    SessionToken sample(long session, @Nullable TopLogits top, Supplier<float[]> whole, int position) {
        if (looksBack) {
            history.truncate(position);
        }
        SamplingState state = before(position);
        return told(
                session,
                position,
                top == null
                        ? sampler.sample(whole.get(), position, history, state)
                        : sampler.sample(top, whole, position, history, state));
    }

    /** No position is 0, so an unused slot matches none. */
    SamplingState before(int position) {
        return positions[position % REMEMBERED] == position ? states[position % REMEMBERED] : opened;
    }

    private SessionToken told(long session, int position, SampledToken chosen) {
        SamplingState state = chosen.next();
        positions[(position + 1) % REMEMBERED] = position + 1;
        states[(position + 1) % REMEMBERED] = state;
        if (looksBack) {
            history.add(chosen.id());
        }
        return new SessionToken(session, position, chosen.id(), chosen.logprob(), chosen.top(), state);
    }
}
