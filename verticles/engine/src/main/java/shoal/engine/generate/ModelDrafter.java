package shoal.engine.generate;

import java.util.Arrays;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.grammar.GrammarMatcher;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.draft.DraftPolicy;
import shoal.core.draft.Proposal;
import shoal.engine.sampling.SampledToken;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/**
 * Lets a smaller model with the same vocabulary guess (speculative decoding: Leviathan et al. 2023). It draws with the same random
 * numbers as the large one, so that its guesses are right as often as can be. The generator stays the caller's.
 */
public final class ModelDrafter implements Drafter {
    private static final System.Logger LOG = System.getLogger(ModelDrafter.class.getName());

    /** A token less likely than this is not worth checking. */
    private static final double LEAST_PROBABILITY = 0.3;

    /** Files of one family fill up their vocabularies to different sizes; llama.cpp allows as much. */
    static final int MAX_SIZE_DIFFERENCE = 128;

    /** A window keeps the text's first tokens, on which attention rests (Xiao et al. 2023). */
    private static final int SINKS = 4;

    private final LocalGenerator model;
    private final LocalGenerator.Context context;
    private final Tokenizer large;
    private Sampler sampler;
    private boolean damaged;

    /** How many ids both vocabularies have. */
    private final int common;

    /**
     * @param large the vocabulary that the draft is for
     * @param sampling as the large model samples; its grammar and mirostat are left out
     * @throws IllegalArgumentException if the vocabularies differ in more than a few last tokens, saying where
     */
    public ModelDrafter(LocalGenerator model, Tokenizer large, Sampling sampling) {
        requireSame(model.tokenizer(), large);
        this.common = Math.min(model.tokenizer().size(), large.size());

        this.model = model;
        this.context = model.openContext();
        this.large = large;
        this.sampler = samplerLike(sampling, large);
    }

    private static Sampler samplerLike(Sampling sampling, Tokenizer large) {
        return Sampler.of(
                sampling.withGrammar("").withMirostat(null).withLogprobs(1).banning(large.suppressed()), large);
    }

    /** Guesses for another generation from now on. What was computed of a common beginning stays. */
    public void sampleLike(Sampling sampling) {
        sampler = samplerLike(sampling, large);
    }

    /** @throws IllegalArgumentException as the constructor does */
    static void requireSame(Tokenizer draft, Tokenizer large) {
        if (Math.abs(draft.size() - large.size()) > MAX_SIZE_DIFFERENCE) {
            throw new IllegalArgumentException("the draft model's vocabulary has " + draft.size()
                    + " tokens, the model's has " + large.size() + "; a draft model needs the same vocabulary");
        }
        for (int id = 0; id < Math.min(draft.size(), large.size()); id++) {
            if (!Arrays.equals(draft.bytes(id, true), large.bytes(id, true))) {
                throw new IllegalArgumentException("token " + id + " of the draft model's vocabulary is not that of the"
                        + " model's; a draft model needs the same vocabulary");
            }
        }
        if (!draft.endOfGeneration().equals(large.endOfGeneration())) {
            throw new IllegalArgumentException(
                    "the draft model ends its texts with the tokens " + draft.endOfGeneration() + ", the model with "
                            + large.endOfGeneration() + "; a draft model needs the same vocabulary");
        }
    }

    @Override
    public int[] draft(TokenHistory history, int most) {
        return draft(history, history.size(), most, LEAST_PROBABILITY);
    }

    /**
     * Guesses on after earlier guesses, unlikely tokens too: where a round trip takes long, checking them costs next to nothing.
     *
     * @param sure how many tokens of the history are no guesses
     */
    public int[] guessOn(TokenHistory history, int sure, int most) {
        return draft(history, sure, most, 0);
    }

    private int[] draft(TokenHistory history, int sure, int most, double leastProbability) {

        int size = history.size();
        int possible = Math.min(most, model.longestDraft());
        int[] draft = new int[Math.max(0, possible)];
        int count = 0;
        try {
            while (count < draft.length) {
                Proposal guess = next(history, sure, null);
                if (guess == null || guess.confidence() < leastProbability) {
                    break;
                }
                draft[count++] = guess.token();
                history.add(guess.token());
            }
        } finally {
            history.truncate(size);
        }
        return Arrays.copyOf(draft, count);
    }

    /** The next token with its probability; null at the text's end. @param grammar has read the history */
    @Nullable Proposal next(TokenHistory history, int sure, @Nullable GrammarMatcher grammar) {
        try {
            return damaged ? null : draw(history, sure, grammar);
        } catch (MalformedException | IllegalArgumentException noNumbers) {
            damaged = true;
            LOG.log(
                    System.Logger.Level.WARNING,
                    "the draft model is passed over, and the text stays the same: " + noNumbers.getMessage());
            return null;
        }
    }

    private @Nullable Proposal draw(TokenHistory history, int sure, @Nullable GrammarMatcher grammar) {
        int[] seen = window(history, sure);
        if (seen.length >= model.contextLength() || Arrays.stream(seen).anyMatch(id -> id >= common)) {
            return null;
        }
        float[] logits = context.logitsBehind(seen, sure - (history.size() - seen.length));
        SampledToken guess = sampler.sample(logits, history, SamplingState.START);
        if (grammar != null && !grammar.allows(guess.id())) {
            BitSet allowed = grammar.allowed();
            if (allowed.isEmpty()) {
                return null;
            }
            for (int id = allowed.nextClearBit(0); id < logits.length; id = allowed.nextClearBit(id + 1)) {
                logits[id] = Float.NEGATIVE_INFINITY;
            }
            guess = sampler.sample(logits, history, SamplingState.START);
        }
        return guess.id() >= common || large.endOfGeneration().contains(guess.id())
                ? null
                : new Proposal(guess.id(), Proposal.Source.MODEL, Math.exp(guess.logprob()));
    }

    /** How many tokens of this text it would not have to prefill again. */
    public int hasRead(int[] text) {
        return context.reusable(window(new TokenHistory(text), text.length));
    }

    private int[] window(TokenHistory history, int sure) {
        int skipped = DraftPolicy.windowStart(
                sure, Math.clamp(model.contextLength() * 3L / 4, 4 * SINKS, DraftPolicy.MODEL_WINDOW));
        int[] seen = new int[history.size() - skipped];
        Arrays.setAll(seen, i -> history.get(i < SINKS ? i : i + skipped));
        return seen;
    }

    @Override
    public void close() {
        context.close();
    }
}
