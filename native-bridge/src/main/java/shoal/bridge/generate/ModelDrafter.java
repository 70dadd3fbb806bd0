package shoal.bridge.generate;

import java.util.Arrays;
import shoal.bridge.model.sampling.SampledToken;
import shoal.bridge.model.sampling.Sampler;
import shoal.bridge.model.sampling.TokenHistory;
import shoal.bridge.model.text.Tokenizer;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

/**
 * Lets a smaller model with the same vocabulary guess (speculative decoding: Leviathan et al. 2023). It draws with the same random
 * numbers as the large one, so that its guesses are right as often as can be. The generator stays the caller's.
 */
public final class ModelDrafter implements Drafter {
    /** A token less likely than this is not worth checking. */
    private static final double LEAST_PROBABILITY = 0.3;

    /** Files of one family fill up their vocabularies to different sizes; llama.cpp allows as much. */
    private static final int MAX_SIZE_DIFFERENCE = 128;

    private final LocalGenerator model;
    private final LocalGenerator.Context context;
    private final Tokenizer large;
    private Sampler sampler;

    /** How many ids both vocabularies have. */
    private final int common;

    /** Whether the text may hold ids that the draft model does not know. */
    private final boolean lacks;

    /**
     * @param large the vocabulary that the draft is for
     * @param sampling as the large model samples; its grammar and mirostat are left out
     * @throws IllegalArgumentException if the vocabularies differ in more than a few last tokens, saying where
     */
    public ModelDrafter(LocalGenerator model, Tokenizer large, Sampling sampling) {
        requireSame(model.tokenizer(), large);
        this.common = Math.min(model.tokenizer().size(), large.size());
        this.lacks = common < large.size();
        this.model = model;
        this.context = model.openContext();
        this.large = large;
        this.sampler = samplerLike(sampling, large);
    }

    private static Sampler samplerLike(Sampling sampling, Tokenizer large) {
        return Sampler.of(sampling.withGrammar("").withMirostat(null).withLogprobs(0), large);
    }

    /** Guesses for another generation from now on. What was computed of a common beginning stays. */
    public void sampleLike(Sampling sampling) {
        sampler = samplerLike(sampling, large);
    }

    private static void requireSame(Tokenizer draft, Tokenizer large) {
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
        if (lacks && Arrays.stream(history.toArray()).anyMatch(id -> id >= common)) {
            return new int[0];
        }
        int size = history.size();
        int possible = Math.min(Math.min(most, model.longestDraft()), model.contextLength() - size);
        int[] draft = new int[Math.max(0, possible)];
        int count = 0;
        try {
            while (count < draft.length) {
                float[] logits = context.logitsBehind(history.toArray(), sure);
                SampledToken guess = sampler.sample(logits, history, SamplingState.START);
                if (guess.id() >= common
                        || Math.exp(guess.logprob()) < leastProbability
                        || model.tokenizer().endOfGeneration().contains(guess.id())) {
                    break;
                }
                draft[count++] = guess.id();
                history.add(guess.id());
            }
        } finally {
            history.truncate(size);
        }
        return Arrays.copyOf(draft, count);
    }

    @Override
    public void close() {
        context.close();
    }
}
