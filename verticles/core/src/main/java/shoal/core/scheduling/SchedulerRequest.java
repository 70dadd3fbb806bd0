package shoal.core.scheduling;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import java.util.Set;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

/**
 * One generation.
 *
 * @param session a unique id other than 0
 * @param tokens the prompt, followed by the generated tokens if the answer is resumed here
 * @param promptSize how many of the tokens belong to the prompt
 * @param state the sampler's state for the next token
 * @param maxTokens the limit on generated tokens, including those of a resumed answer
 * @param endTokens ids that end the generation; they are not emitted
 * @param maxRecoveries how many failovers the generation survives
 * @param user the fairness key: generations of one user share the capacity that other users leave
 * @param scorePrompt whether {@link SchedulerEffect.PromptPrefilled} carries the log probabilities of the prompt's tokens
 * @param drafts whether speculative decoding is allowed
 * @param pictures the prompt's images, in order
 */
public record SchedulerRequest(
        long session,
        List<Integer> tokens,
        int promptSize,
        SamplingState state,
        int maxTokens,
        Set<Integer> endTokens,
        Sampling sampling,
        int maxRecoveries,
        String user,
        boolean scorePrompt,
        boolean drafts,
        List<PictureSpan> pictures) {
    public SchedulerRequest {
        requireRange("prompt tokens", promptSize, 1, tokens.size());
        requireRange("tokens", tokens.size(), promptSize, BatchFrame.Activation.MAX_POSITION);
        requireRange("max tokens", maxTokens, 1 + tokens.size() - promptSize, GenerationFrame.Generate.MAX_TOKENS);
        if (session == Scheduler.CANARY) {
            throw new IllegalArgumentException("session is 0, allowed is any other number");
        }
        if (scorePrompt && tokens.size() > promptSize) {
            throw new IllegalArgumentException("a prompt can be scored only before its first token is generated");
        }
        tokens = List.copyOf(tokens);
        endTokens = Set.copyOf(endTokens);
        pictures = List.copyOf(pictures);
    }

    /** Stands for a user's prompt where the prefix cache is searched. */
    public static SchedulerRequest probe(String user, List<Integer> prompt) {
        return new SchedulerRequest(
                1,
                prompt,
                prompt.size(),
                SamplingState.START,
                1,
                Set.of(),
                Sampling.GREEDY,
                0,
                user,
                false,
                true,
                List.of());
    }
}
