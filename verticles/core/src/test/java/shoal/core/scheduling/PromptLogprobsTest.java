package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;

final class PromptLogprobsTest {
    private static PromptLogprobs scores(int promptTokens, int alternatives, int known) {
        PromptLogprobs scores = sequence(
                        "",
                        Collections.nCopies(promptTokens, 1),
                        promptTokens,
                        Sampling.GREEDY.withLogprobs(alternatives),
                        true)
                .scores;
        IntStream.rangeClosed(1, known).forEach(position -> scores.add(score(position)));
        return scores;
    }

    private static SessionToken score(int position) {
        return new SessionToken(1, position, 1, -1, List.of(), SamplingState.START);
    }

    @Test
    void aScoreThatComesAgainAfterAFailoverCountsOnce() {
        PromptLogprobs scores = scores(4, 0, 2);
        scores.add(score(2));
        assertFalse(scores.areComplete());
        scores.add(score(3));
        assertTrue(scores.areComplete());
        assertEquals(List.of(score(1), score(2), score(3)), scores.all());
    }

    @Test
    void scoresAreCopiedOnlyForCommonTokensAndAsManyAlternatives() {
        PromptLogprobs scores = scores(20, 3, 2);
        PromptLogprobs other = scores(20, 3, 10);
        assertEquals(
                List.of(2, 5, 10),
                Stream.of(1, 6, 15)
                        .map(common -> scores.knownWith(other, common))
                        .toList());
        assertEquals(2, scores.knownWith(scores(20, 4, 10), 15));
        scores.copyFrom(other, 5);
        assertEquals(other.all().subList(0, 5), scores.all());
    }

    @Test
    void aFinishedSequenceKeepsABoundedNumberOfLogProbabilities() {
        PromptLogprobs scores = scores(5000, 15, 4999);
        scores.trim();
        assertEquals(65_536 / 16, scores.size());
    }
}
