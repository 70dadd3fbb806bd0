package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;

/**
 * A chosen token.
 *
 * @param position of the token in its sequence
 * @param top the likeliest tokens, as many as were asked for, likeliest first
 * @param state with which the next token is chosen, here or elsewhere
 */
public record SessionToken(
        long session, int position, int token, float logProbability, List<TokenLogprob> top, SamplingState state) {
    public SessionToken {
        requireRange("position", position, 0, BatchFrame.Activation.MAX_POSITION);
        requireRange("token", token, 0, Integer.MAX_VALUE);
        requireRange("top log probabilities", top.size(), 0, Sampling.MAX_LOGPROBS);
        top = List.copyOf(top);
    }
}
