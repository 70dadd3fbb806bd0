package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.core.scheduling.LongPromptSimTest.Costs;
import shoal.core.scheduling.ServingWorld.Answer;
import shoal.core.serving.Users;

/** One person's agent beside another person, in virtual time. */
class PeopleSimTest {
    private static final String AGENT = Users.PERSON + "a";
    private static final String OTHER = Users.PERSON + "b";
    private static final int AMPLE = 1 << 20;

    private ServingWorld world;

    private void start(Costs costs, int stages, int sequences, int queue, int positions, int snapshotPages) {
        world = new ServingWorld(1, stages, new Scheduler.Settings(1, sequences, queue, 16, Duration.ofSeconds(60)));
        world.fixedMicros = costs.fixed / stages;
        world.tokenMicros = costs.token / stages;
        world.attentionMicros = costs.attention / stages;
        world.pages = positions / KvPagePool.PAGE_POSITIONS;
        world.snapshotPages = snapshotPages;
        world.endTokens = Set.of();
        world.start();
        world.runUntil(ask("", 600, 20)::isOver);
    }

    private Answer ask(String user, int prompt, int maxTokens) {
        return ask(user, world.randomPrompt(prompt), maxTokens);
    }

    private Answer ask(String user, List<Integer> prompt, int maxTokens) {
        return world.submit(world.answers.size() + 1, prompt, maxTokens, false, user);
    }

    private List<Answer> twenty(int prompt, int maxTokens) {
        return IntStream.range(0, 20)
                .mapToObj(_ -> ask(AGENT, prompt, maxTokens))
                .toList();
    }

    private long firstTokenMicros(int prompt) {
        long asked = world.simulation.nowNanos();
        Answer answer = ask(OTHER, prompt, 30);
        world.runUntil(answer::isOver);
        assertEquals("LENGTH", answer.end);
        return (answer.times.getFirst() - asked) / 1000;
    }

    /** The defaults are 64 sequences and a queue of 4,096. */
    @ParameterizedTest
    @CsvSource(textBlock = """
        # costs, stages, sequences, queue, positions, snapshot, the agent's prompts, its answers, the other's prompt
        CPU, 1, 64, 4096, 1048576, 0, 4000,   20,   40
        CPU, 1, 64, 4096, 1048576, 0, 4000,   20, 3000
        CPU, 1, 64, 4096, 1048576, 0,   50, 3000, 1000
        GPU, 1, 64, 4096, 1048576, 0,   50, 3000, 3000
        CPU, 3, 64, 4096, 1048576, 0, 4000,   20, 1000
        CPU, 3, 64, 4096, 1048576, 0,   50, 3000,  300
        CPU, 1, 64, 4096,    8192, 0, 2000,  400, 1000
        CPU, 2, 64, 4096,    8192, 0,  300, 2000, 1000
        CPU, 4, 64, 4096,    8192, 0, 1000, 1000, 3000
        CPU, 2, 64, 4096,    8192, 8, 1500,  400, 1000
        CPU, 1, 64, 4096,    4096, 0, 3500,  500, 1000
        CPU, 1,  4,   16, 1048576, 0, 4000,  100,  300
        GPU, 2,  4,   16, 1048576, 0,   50, 3000,  300
        CPU, 3, 20,    0, 1048576, 0, 2000, 1000,   40
        CPU, 1,  1,   19,    4096, 0, 2000, 2000,   40
        """)
    void twentyLongRequestsDelayAFirstTokenByAtMostTwoChunks(
            Costs costs,
            int stages,
            int sequences,
            int queue,
            int positions,
            int snapshot,
            int prompts,
            int answers,
            int prompt) {
        start(costs, stages, sequences, queue, positions, snapshot);
        long alone = firstTokenMicros(prompt);
        // The first chunk of a prompt, through all layers. Deeper ones are cut to take little longer.
        double chunk = 1.25 * (costs.fixed + MicroBatchBuilder.MOST_CHUNK * (costs.token + costs.attention * 128));
        List<Answer> agent = twenty(prompts, answers);
        for (int turn = 0; turn < 4; turn++) {
            world.simulation.runFor(Duration.ofNanos(1000 * (long) (turn == 0 ? 0 : 3 * alone + 7.3 * turn * chunk)));
            assertTrue(agent.stream().filter(each -> !each.isOver()).count() > 10, "the agent is still at work");
            double chunks = (firstTokenMicros(prompt) - alone) / chunk;
            assertTrue(chunks <= 2, "in turn " + turn + " it waited for " + chunks + " chunks");
        }
        agent.stream().skip(3).forEach(each -> world.cancel(each.request.session()));
        world.runUntil(world::allOver);
        agent.stream().limit(3).forEach(each -> assertEquals("LENGTH", each.end));
        assertEquals(0, world.recoveries);
        world.check("fair");
    }

    @Test
    void anAnswerIsNotPreemptedForTheAgentsGrowth() {
        start(Costs.CPU, 2, 64, 4096, 8192, 0);
        twenty(300, 2000);
        world.simulation.runFor(Duration.ofSeconds(60));
        Answer answer = ask(OTHER, 100, 1500);
        world.runUntil(answer::isOver);
        long pause = IntStream.range(1, 1500)
                .mapToLong(i -> answer.times.get(i) - answer.times.get(i - 1))
                .max()
                .orElseThrow();
        assertTrue(pause < 1_000_000_000, "it paused for " + pause + " ns");
    }

    @ParameterizedTest
    @CsvSource({"1048576, 1", "1048576, 3", "4096, 1", "4096, 3"})
    void whoAsksWithoutPauseDoesNotStarveTheAgent(int positions, int atOnce) {
        start(Costs.CPU, 2, 64, 4096, positions, 0);
        List<Answer> agent = twenty(3000, 5);
        var open = new ArrayList<Answer>();
        while (!agent.stream().allMatch(Answer::isOver)) {
            assertTrue(world.answers.size() < 400, "the agent starves");
            open.removeIf(Answer::isOver);
            while (open.size() < atOnce) {
                open.add(ask(OTHER, 2000, 1));
            }
            world.runUntil(() -> open.stream().anyMatch(Answer::isOver));
        }
        world.runUntil(world::allOver);
        world.check("without pause");
    }

    /** The world compares each answer with the undisturbed one, and the pages that are left. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12})
    void givingWayChangesNoAnswerWhileMachinesDie(int seed) {
        var dice = new Random(seed);
        int stages = 1 + dice.nextInt(3);
        start(Costs.TINY, stages, 1 + dice.nextInt(8), 1000, 1024 << dice.nextInt(3), seed % 3 == 0 ? 2 : 0);
        world.looksUp = dice.nextBoolean();
        world.start();
        List<Integer> shared = world.randomPrompt(200);
        for (int i = 0; i < 60; i++) {
            var prompt = new ArrayList<>(shared.subList(0, dice.nextInt(200)));
            prompt.addAll(world.randomPrompt(1 + dice.nextInt(300)));
            Answer answer = ask(dice.nextInt(3) > 0 ? AGENT : OTHER + dice.nextInt(3), prompt, 1 + dice.nextInt(150));
            world.simulation.runFor(Duration.ofMillis(dice.nextInt(150)));
            switch (dice.nextInt(15)) {
                case 0 -> world.kill(Set.of(dice.nextInt(stages)));
                case 1, 2 -> world.cancel(answer.request.session() - dice.nextInt(2));
                default -> {}
            }
        }
        world.runUntil(world::allOver);
        world.answers.values().forEach(each -> assertTrue(each.end.matches("LENGTH|CANCELLED.*"), each.end));
        world.check("seed " + seed);
    }

    @Test
    void aFullQueueStillRefusesTheAgent() {
        start(Costs.CPU, 1, 4, 16, AMPLE, 0);
        twenty(1000, 10);
        assertFalse(ask(OTHER, 10, 10).isOver());
        assertTrue(ask(AGENT, 10, 10).end.startsWith("BUSY"));
    }

    @Test
    void usersWithFewRequestsTakeTurnsChunkByChunk() {
        start(Costs.CPU, 1, 64, 4096, AMPLE, 0);
        long alone = firstTokenMicros(3000);
        IntStream.range(0, 4).forEach(_ -> ask(AGENT, 6000, 1));
        long beside = firstTokenMicros(3000);
        assertTrue(beside > 1.5 * alone && beside < 2.2 * alone, beside + " µs, alone " + alone);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 8})
    void onlyItsOwnPersonFindsAConversation(int snapshotPages) {
        start(Costs.CPU, 2, 64, 4096, AMPLE, snapshotPages);
        List<Integer> prompt = world.randomPrompt(500);
        Answer running = ask(AGENT, prompt, 2000);
        world.runUntil(() -> !running.tokens.isEmpty());
        String behindMember = Users.behind("member", AGENT);
        for (String user : List.of(OTHER, "192.168.1.7", behindMember, Users.behind("member", OTHER))) {
            assertEquals(0, cached(user, prompt), user);
        }
        for (String user : List.of(AGENT, OTHER, "127.0.0.1", behindMember)) {
            assertTrue(cached(user, prompt) >= 480, user);
        }
    }

    private int cached(String user, List<Integer> prompt) {
        Answer answer = ask(user, prompt, 1);
        world.runUntil(answer::isOver);
        return answer.cached;
    }

    @Test
    void aPrefixFromTheDisksServesOnlyWhoAskedForIt() {
        start(Costs.CPU, 1, 64, 4096, AMPLE, 0);
        List<Integer> prompt = world.randomPrompt(2000);
        world.keepsPrefixes = true;
        cached(AGENT, prompt);
        for (String user : List.of(AGENT, OTHER, "")) {
            world.dropCache();
            assertEquals(1984, cached(AGENT, prompt));
            assertEquals(user.equals(AGENT) ? 1984 : 0, cached(user, prompt), user);
        }
    }
}
