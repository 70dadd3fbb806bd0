package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.core.scheduling.ServingWorld.Answer;
import shoal.testkit.cluster.HashModel;

/** An agent's prompt of 30,000 tokens beside other requests, in virtual time, on stages whose tokens cost more the deeper they lie. */
class LongPromptSimTest {
    private static final int LONG = 30_000;
    private static final int ONE_CONTEXT = 32_768 / KvPagePool.PAGE_POSITIONS;

    /** Microseconds of all layers: for a micro-batch, for a token, and for each position that a token attends to. */
    enum Costs {
        /** A billion parameters on two cores. */
        CPU(25_000, 5_000, 0.3),
        GPU(8_000, 100, 0.01),
        /** One token at the prompt's end costs as much as 30 decode steps. */
        TINY(600, 100, 1);

        final int fixed;
        final int token;
        final double attention;

        Costs(int fixed, int token, double attention) {
            this.fixed = fixed;
            this.token = token;
            this.attention = attention;
        }
    }

    private ServingWorld world;
    private List<Integer> document;
    private Answer undisturbed;

    private void start(Costs costs, int stages, int pages) {
        world = new ServingWorld(1, stages, ServingWorld.settings(64, 16));
        world.fixedMicros = costs.fixed / stages;
        world.tokenMicros = costs.token / stages;
        world.attentionMicros = costs.attention / stages;
        world.noise = 0.1;
        world.pages = pages;
        world.endTokens = Set.of();
        world.start();
        document = world.randomPrompt(LONG);
        undisturbed = answer(world.randomPrompt(40), 200);
    }

    @ParameterizedTest
    @CsvSource({"CPU, 1", "CPU, 3", "GPU, 1", "GPU, 2", "TINY, 1", "TINY, 2"})
    void aShortAnswerKeepsHalfItsSpeedAtEveryDepth(Costs costs, int stages) {
        start(costs, stages, ONE_CONTEXT);
        double usual = gaps(undisturbed).getAverage();
        Answer reading = ask(document, 32_768 - LONG);
        for (int depth : new int[] {0, 14_000, 26_000}) {
            world.runUntil(() -> world.prefillTokens > depth);
            Answer brief = ask(world.randomPrompt(40), 200);
            world.runUntil(() -> !brief.tokens.isEmpty());
            long before = world.prefillTokens;
            world.runUntil(brief::isOver);
            assertEquals(List.of(), reading.tokens, "the prompt was read before the answer ended");
            LongSummaryStatistics gaps = gaps(brief);
            String seen = "at " + depth + ": " + gaps + ", alone " + usual;
            // A token cannot be cut, so only the mean can hold where one costs more than a step.
            assertTrue((costs == Costs.TINY ? gaps.getAverage() : gaps.getMax()) <= 2 * usual, seen);
            double readNanos =
                    1000 * (world.prefillTokens - before - 198) * (costs.token + costs.attention * world.prefillTokens);
            assertTrue(readNanos > 0.2 * gaps.getSum(), "the prompt starves " + seen);
        }
        world.runUntil(() -> reading.tokens.size() > 40);
        world.enough(reading.request.session());
        checkUntroubled();
    }

    @ParameterizedTest
    @CsvSource({"CPU, 1", "CPU, 3", "GPU, 1", "TINY, 2"})
    void aPromptAloneKeepsItsSpeedAndItsPartsStayShort(Costs costs, int stages) {
        start(costs, stages, ONE_CONTEXT);
        world.noise = 0;
        double inFullParts = LONG * (costs.fixed / 256.0 + costs.token + costs.attention * LONG / 2) / stages;
        double took = firstTokenMicros(document);
        assertTrue(took < 1.04 * inFullParts, took + " µs, in parts of 256 tokens " + inFullParts);
        int bound = Math.max(500_000, 256 * costs.token * 3 / 2 / stages);
        assertTrue(world.longestStageMicros < bound, "a part took " + world.longestStageMicros + " µs");
    }

    @ParameterizedTest
    @CsvSource({"1, true", "1, false", "3, true", "3, false"})
    void aNewRequestStartsWithinOnePart(int stages, boolean cancelled) {
        start(Costs.CPU, stages, ONE_CONTEXT);
        double usual = firstTokenMicros(world.randomPrompt(20));
        Answer reading = ask(document, 1);
        world.runUntil(() -> world.prefillTokens > 20_000);
        if (cancelled) {
            world.cancel(reading.request.session());
        }
        double waited = firstTokenMicros(world.randomPrompt(20)) - usual;
        // In a pipeline it follows the last part that went out, which waits in front of the first stage.
        int bound = world.longestStageMicros * (stages == 1 ? 1 : stages + 1);
        assertTrue(waited <= bound, "it waited " + waited + " µs, allowed " + bound);
        assertEquals(0, world.recoveries);
    }

    @Test
    void anAnswerThatMayFillTheContextLocksNobodyOut() {
        start(Costs.CPU, 2, ONE_CONTEXT);
        Answer endless = ask(world.randomPrompt(700), 32_000);
        Answer another = ask(world.randomPrompt(700), 32_000);
        world.runUntil(() -> another.tokens.size() > 10);
        assertFalse(endless.isOver());
    }

    @ParameterizedTest
    @EnumSource(Costs.class)
    void laterTurnsReuseTheConversationDespiteSideRequests(Costs costs) {
        start(costs, 2, ONE_CONTEXT);
        double first = firstTokenMicros(document);
        for (int turn = 0; turn < 20; turn++) {
            for (int side = 0; side < (turn == 0 ? 40 : 1); side++) {
                answer(world.randomPrompt(100), 10);
            }
            int known = document.size();
            document.addAll(world.randomPrompt(turn == 0 ? 512 : 32));
            assertTrue(firstTokenMicros(document) < 0.1 * first, "turn " + turn);
            assertEquals(known, latest().cached, "turn " + turn);
        }
        checkUntroubled();
    }

    @Test
    void aConversationThatNobodyContinuesIsEvictedAtLast() {
        start(Costs.GPU, 1, ONE_CONTEXT);
        answer(document.subList(0, 1000), 1);
        for (int side = 0; side < 300; side++) {
            answer(world.randomPrompt(100), 1);
        }
        assertEquals(0, answer(document.subList(0, 1000), 1).cached);
    }

    @ParameterizedTest
    @ValueSource(ints = {ONE_CONTEXT, 4 * ONE_CONTEXT})
    void allBeforeAChangedLineIsKept(int pages) {
        start(Costs.CPU, 2, pages);
        answer(document, 5);
        document.add(16_005, HashModel.END);
        assertEquals(16_000, answer(document, 5).cached);
        assertTrue(world.scheduler.pagesUsed() <= pages);
        checkUntroubled();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 30})
    void aCancelledPromptGoesOnWhereItWas(int secondsLater) {
        start(Costs.CPU, 2, ONE_CONTEXT);
        Answer first = ask(document, 5);
        world.runUntil(() -> world.prefillTokens > 10_000);
        world.cancel(first.request.session());
        world.simulation.runFor(Duration.ofSeconds(secondsLater));
        assertTrue(secondsLater == 0 || world.scheduler.pagesUsed() < 700, "pages that were never filled are held");
        assertTrue(answer(document, 5).cached > 9_000, "cached: " + latest().cached);
        checkUntroubled();
    }

    /** The first stage is refilled from the tokens, the second from a log, or from the tokens too if that is too small. */
    @ParameterizedTest
    @CsvSource({"0, 1000000", "1, 1000000", "1, 100000"})
    void aLostStageIsRefilledOnceWhileAShortAnswerGoesOn(int victim, int logBytes) {
        start(Costs.CPU, 2, ONE_CONTEXT);
        world.logBytes = logBytes;
        world.tokenMicros *= 4; // The parts that are sent ahead then take longer than the stall timeout together.
        world.start();
        Answer deep = ask(document, 100);
        world.runUntil(() -> !deep.tokens.isEmpty());
        Answer brief = ask(world.randomPrompt(10), 12);
        world.runUntil(() -> brief.tokens.size() > 5);
        world.kill(Set.of(victim));
        world.runUntil(world::allOver);
        assertEquals(1, world.recoveries);
        assertTrue(gaps(brief).getMax() < gaps(deep).getMax() / 8, gaps(brief) + " beside " + gaps(deep));
        world.check("lost");
    }

    /** The world compares all scores with those of the prompt in one piece. */
    @Test
    void aScoredPromptReusesOnlyPositionsWhoseScoresAreKnown() {
        start(Costs.CPU, 2, ONE_CONTEXT);
        var prompt = new ArrayList<>(document.subList(0, 200));
        answer(prompt, 1);
        world.batchSizes.clear();
        assertEquals(0, scored(prompt).cached);
        assertEquals(PromptLogprobs.MOST_PART, Collections.max(world.batchSizes));
        prompt.set(161, HashModel.END);
        assertEquals(160, scored(prompt).cached);
        prompt.set(160, HashModel.END);
        assertEquals(144, scored(prompt).cached);
        assertEquals(199, latest().scores.size());
    }

    @Test
    void wrongScoresFailTheirRequestAndOthersGoOn() {
        start(Costs.CPU, 2, ONE_CONTEXT);
        world.lastStage().knowsScoring = false;
        Answer other = ask(world.randomPrompt(10), 50);
        String end = scored(world.randomPrompt(100)).end;
        assertTrue(end.startsWith("MALFORMED: the node with the last layers has scored"), end);
        world.runUntil(world::allOver);
        assertEquals("LENGTH", other.end);
        checkUntroubled();
    }

    private void checkUntroubled() {
        assertEquals(0, world.recoveries, "a deep part was taken for a stall");
        assertEquals(0, world.slowStages, "a deep step was taken for a slow node");
        world.check("long");
    }

    private Answer ask(List<Integer> prompt, int maxTokens) {
        return world.submit(world.answers.size() + 1, prompt, maxTokens, false, "agent");
    }

    private Answer latest() {
        return world.answers.get((long) world.answers.size());
    }

    private Answer answer(List<Integer> prompt, int maxTokens) {
        world.runUntil(ask(prompt, maxTokens)::isOver);
        return latest();
    }

    private Answer scored(List<Integer> prompt) {
        world.runUntil(world.submit(world.answers.size() + 1, prompt, 1, false, "agent", true)::isOver);
        return latest();
    }

    private double firstTokenMicros(List<Integer> prompt) {
        long asked = world.simulation.nowNanos();
        return (answer(prompt, 2).times.getFirst() - asked) / 1000.0;
    }

    private static LongSummaryStatistics gaps(Answer answer) {
        return IntStream.range(1, answer.times.size())
                .mapToLong(i -> answer.times.get(i) - answer.times.get(i - 1))
                .summaryStatistics();
    }
}
