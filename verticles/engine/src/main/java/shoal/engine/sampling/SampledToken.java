package shoal.engine.sampling;

import java.util.List;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.TokenLogprob;

/**
 * @param logprob natural logarithm of the token's probability by the model, before any sampling parameter. It takes an
 *     exponential of every logit, so it is 0 unless the parameters ask for log probabilities
 * @param top the likeliest tokens by the model, as many as the parameters ask for, likeliest first
 * @param next the state with which the following token is chosen
 */
public record SampledToken(int id, float logprob, List<TokenLogprob> top, SamplingState next) {
    public SampledToken {
        top = List.copyOf(top);
    }

    /** Without log probabilities. */
    static SampledToken of(int id, SamplingState next) {
        return new SampledToken(id, 0, List.of(), next);
    }
}
