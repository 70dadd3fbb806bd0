package shoal.core.draft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.wire.Sampling;

class DraftPolicyTest {
    private static final DraftPolicy.Step STEP = DraftPolicy.Step.alone(16);

    @Test
    void theLongestMatchWinsOverTheLatest() {
        int[] text = {1, 2, 3, 4, 5, 6, 70, 9, 2, 3, 4, 5, 6, 80, 1, 2, 3, 4, 5, 6};
        assertEquals(70, LongestMatch.propose(text, text.length).token());
        assertEquals(80, LongestMatch.propose(new int[] {6, 70, 6, 80, 6}, 5).token());
        assertNull(LongestMatch.propose(text, 8));
    }

    /** The level triples on the way, each time varies by a third, and one step in fifty meets a pause. */
    @ParameterizedTest
    @ValueSource(doubles = {0.03, 0.2, 1})
    void ratiosAreLearntThroughDriftAndPauses(double perToken) {
        var random = new Random(1);
        var costs = new StepCosts();
        for (int step = 0; step < 600; step++) {
            int tokens = 1 + random.nextInt(step % 2 == 0 ? 3 : 16);
            costs.learn(
                    tokens,
                    0,
                    (30_000 + 100 * step)
                            * (1 + perToken * (tokens - 1))
                            * (1 + random.nextDouble(0.33))
                            * (step % 50 == 7 ? 10 : 1));
        }
        for (int tokens : List.of(2, 4, 8, 16)) {
            double ratio = 1 + perToken * (tokens - 1);
            assertEquals(ratio, costs.micros(tokens) / costs.micros(1), 0.1 * ratio);
        }
    }

    @Test
    void aCopyIsDraftedInLongRuns() {
        int[] file = IntStream.range(0, 400).toArray();
        assertTrue(answer(new DraftPolicy(), file, file, false, 0).steps() < 40);
    }

    @Test
    void aShortAnswerDoesNotPayForPrefillingALongPromptButSeveralDo() {
        var policy = new DraftPolicy();
        int[] prompt = IntStream.range(0, 1000).toArray();
        int[] reply = IntStream.range(1000, 1008).toArray();
        List<Integer> questions = IntStream.range(0, 8)
                .mapToObj(_ -> answer(policy, prompt, reply, true, 1).questions())
                .toList();
        assertTrue(questions.getFirst() == 0 && questions.getLast() > 0, questions::toString);
    }

    @Test
    void aUselessModelIsDroppedAndTakenUpAgainWhenItHelps() {
        var policy = new DraftPolicy();
        int[] reply = IntStream.range(1, 101).toArray();
        assertTrue(IntStream.range(0, 10)
                        .map(_ -> answer(policy, new int[1], reply, true, 0).questions())
                        .sum()
                < 100);
        IntStream.range(0, 10).forEach(_ -> answer(policy, new int[1], reply, true, 1));
        assertTrue(answer(policy, new int[1], reply, true, 1).steps() < 30);
    }

    /** On a GPU, each try of the block makes CUDA record its graphs anew. */
    @Test
    void aBlockThatNeverHitsIsSeldomTriedAndTakenUpAgainWhenItDoes() {
        var policy = new DraftPolicy();
        stepsWithBlock(policy, false);
        int tries = stepsWithBlock(policy, false);
        assertTrue(tries > 0 && tries <= 8, tries + " tries");
        stepsWithBlock(policy, true);
        assertEquals(2048, stepsWithBlock(policy, true));
    }

    /** Of 2,048 steps. A step takes 4 ms, and each drafted token a quarter of that. */
    private static int stepsWithBlock(DraftPolicy policy, boolean hits) {
        var draft = new Draft(new int[1], Set.of(), Sampling.GREEDY);
        int drafting = 0;
        int next = 1;
        for (int step = 0; step < 2048; step++) {
            draft.clear();
            int depth = policy.blockDepth(draft, DraftPolicy.Step.alone(1));
            if (depth > 0) {
                drafting++;
                policy.offer(
                        draft, List.of(new Proposal(hits ? next : 0, Proposal.Source.BLOCK)), LongestMatch::propose);
            }
            policy.learn(1 + depth, depth > 0, depth, 4000 + 1000 * depth);
            draft.isRejectedBy(next++);
        }
        return drafting;
    }

    private record Work(int steps, int questions) {}

    /** A step takes 45 ms and 5 for each token. @param offset what the draft model adds to the last token; the replies count up */
    private static Work answer(DraftPolicy policy, int[] prompt, int[] reply, boolean hasModel, int offset) {
        var draft = new Draft(prompt, Set.of(), Sampling.GREEDY);
        var sources = new DraftPolicy.Sources(LongestMatch::propose, false, hasModel);
        int steps = 0;
        int questions = 0;
        for (int done = 0; done < reply.length; steps++) {
            draft.reconsider(0);
            while (policy.extend(draft, STEP, sources) instanceof DraftPolicy.Question question) {
                questions++;
                policy.answered(
                        draft,
                        question,
                        List.of(new Proposal(reply[done] + draft.size() - 1 + offset, Proposal.Source.MODEL)),
                        5000 * question.modelWork(),
                        sources.lookup());
            }
            int length = policy.length(draft, STEP);
            policy.learn(1 + length, length > 0, 0, 50_000 + 5000 * length);
            for (boolean goesOn = true; goesOn && done < reply.length; ) {
                goesOn = !draft.isRejectedBy(reply[done++]) && length-- > 0;
            }
        }
        return new Work(steps, questions);
    }
}
