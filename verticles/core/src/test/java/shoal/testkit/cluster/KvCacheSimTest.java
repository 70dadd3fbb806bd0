package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;

/** An agent's conversations with a model of 256 KiB a position, which is far more than a spare's memory holds. */
class KvCacheSimTest {
    private static final int LAYERS = 64;
    private static final long POSITION_BYTES = LAYERS * 4096;
    private static final double CABLE = 1e9 / Byte.SIZE;
    private static final long WHOLE = 32_000_000_000L;

    private Cluster cluster;

    /** Machine 0 is the faster one. It leads if both may coordinate. */
    private void swarm(long memoryBytes, double link, boolean allCoordinate) {
        var machines = IntStream.range(0, 2)
                .mapToObj(number -> new SimDimensions.Hardware(memoryBytes, link, 1e9, number == 0 ? 100e9 : 40e9))
                .toList();
        var hosts = IntStream.range(0, 2)
                .mapToObj(number -> new Scenario.Host(
                        "m" + number,
                        LAYERS,
                        allCoordinate || number == 1,
                        false,
                        false,
                        false,
                        Scenario.Host.USUAL_ORDER))
                .toList();
        cluster = new Cluster(
                1,
                _ -> new Scenario(
                        hosts,
                        Set.of(),
                        1_000,
                        List.of(),
                        new SimDimensions(LAYERS, 100_000_000, 4096, 4096, 8192, 8192, machines)));
        cluster.isPrepared = true;
        cluster.sharesPrefill = false;
        cluster.hosts.forEach(host -> host.start(host.number == (allCoordinate ? 0 : 1)));
        pass(60);
        assertTrue(cluster.leader().coordinator().state.ready().runsOn(cluster.hosts.getFirst().id), story());
    }

    private void pass(double seconds) {
        cluster.simulation.runFor(Duration.ofMillis((long) (1000 * seconds)));
    }

    private void kill(int host) {
        cluster.faults.begin(new Scenario.Fault(0, 1, Scenario.Kind.KILL, host, 0), cluster.hosts.get(host));
    }

    private static List<Integer> text(List<Integer> before, int seed, int tokens) {
        return Stream.concat(
                        before.stream(),
                        new Random(seed).ints(tokens, 1, HashModel.VOCABULARY).boxed())
                .toList();
    }

    private String story() {
        return String.join("\n", cluster.outcome(null).story()) + "\n" + cluster.kv;
    }

    private final class Turn {
        final long id;
        final List<Integer> tokens;
        private final List<Integer> expected;
        int cached;
        private boolean isOver;

        /** Its seed is chosen so that the answer has this length. */
        Turn(String user, List<Integer> prompt, int length) {
            Function<Sampling, List<Integer>> answer =
                    how -> HashModel.undisturbed(prompt, _ -> 0, length, Set.of(HashModel.END), how, LAYERS);
            Sampling sampling = LongStream.range(0, 999)
                    .mapToObj(Sampling.GREEDY::withSeed)
                    .filter(how -> answer.apply(how).size() == length)
                    .findFirst()
                    .orElseThrow();
            expected = Stream.concat(prompt.stream(), answer.apply(sampling).stream())
                    .toList();
            tokens = new ArrayList<>(prompt);
            cluster.await(() -> cluster.leader() != null, "nobody leads");
            SimCoordinator leader = cluster.leader().coordinator();
            id = leader.nextId();
            leader.submit(
                    Request.generation(id, user, Request.Audience.STREAM, Set.of(), prompt, length, sampling),
                    event -> {
                        switch (event) {
                            case RequestEvent.Token token ->
                                tokens.add(token.token().id());
                            case RequestEvent.PromptPrefilled(int reused, var _) -> cached = reused;
                            default -> isOver |= event instanceof RequestEvent.End;
                        }
                    });
        }

        Turn end() {
            cluster.await(() -> isOver, "no answer");
            assertTrue(expected.equals(tokens), story());
            return this;
        }
    }

    private Turn turn(List<Integer> prompt, int length) {
        return new Turn("", prompt, length).end();
    }

    private void assertRecomputedAtMost(int positions) {
        assertTrue(cluster.kv.recomputedPositions() <= positions, story());
    }

    private void assertSentOnce(int positions) {
        cluster.kv.settle();
        assertEquals(positions - 32, (double) cluster.kv.copiedBytes / POSITION_BYTES, 32, story());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void subAgentsHaveTheirSystemPromptComputedAndSentOnce(boolean firstIsCancelled) {
        swarm(WHOLE, CABLE, true);
        List<Integer> system = text(List.of(), 0, 4000);
        var first = new Turn("", text(system, 1, 8), 2);
        List<Turn> others = IntStream.range(2, 5)
                .mapToObj(seed -> new Turn("", text(system, seed, 8), 2))
                .toList();
        pass(10);
        if (firstIsCancelled) {
            cluster.leader()
                    .coordinator()
                    .feed(new EngineInput.Abort(first.id, ErrorCode.CANCELLED, "its client has gone"));
        }
        others.forEach(Turn::end);
        assertRecomputedAtMost(0);
        assertSentOnce(4000);
    }

    @Test
    void nobodyWaitsForAnotherPersonsPagesOrGetsThem() {
        swarm(WHOLE, CABLE, true);
        List<Integer> prompt = text(List.of(), 0, 1500);
        var ann = new Turn("person:ann", prompt, 2);
        assertEquals(0, new Turn("person:ben", prompt, 2).end().cached + ann.end().cached);
        pass(10);
        assertEquals(0, turn(prompt, 2).cached);
    }

    /** On the slower links, the backup falls behind by whole turns. */
    @ParameterizedTest
    @ValueSource(doubles = {CABLE, CABLE / 5, CABLE / 40})
    void eachTurnSendsOnlyItsNewPagesAlsoAfterARestore(double link) {
        swarm(WHOLE, link, true);
        List<Integer> conversation = List.of();
        for (int more : List.of(300, 200, 3000, 40, 500)) {
            conversation = turn(text(conversation, more, more), more == 500 ? 1 : 50).tokens;
        }
        cluster.kv.settle();
        cluster.leader().coordinator().feed(new EngineInput.DropCache());
        conversation = turn(text(conversation, 1, 300), 2).tokens;
        assertRecomputedAtMost(16);
        assertSentOnce(conversation.size());
        assertFalse(cluster.outcome(null).reached().contains(KvCounts.Event.LENT));
    }

    /**
     * The shorter conversation lies only in the spare's memory, where the first step of pages may overtake the announcement of the fork. The
     * longer one lies mostly on its disk.
     */
    @ParameterizedTest
    @CsvSource({"650, 1, 128", "5000, 0, 32"})
    void aSectionBeginsFromWhatItsNodeHas(int earlier, int fullDisks, int mostSent) {
        swarm(WHOLE, CABLE, true);
        cluster.hosts.getLast().fullDisks = fullDisks;
        cluster.sharesPrefill = true;
        turn(text(List.of(), 2, 2000), 2); // It measures the link.
        cluster.sharesPrefill = false;
        Turn first = turn(text(List.of(), 0, earlier), 250);
        cluster.kv.settle();
        cluster.sharesPrefill = true;
        cluster.kv.seedBytes = 0;
        cluster.kv.sectionBytes = 0;
        turn(text(first.tokens, 1, 3000), 2);
        assertTrue(cluster.kv.sectionBytes > 500 * POSITION_BYTES, story());
        assertEquals(0, (double) cluster.kv.seedBytes / POSITION_BYTES, mostSent, story());
    }

    @Test
    void aTurnOutlivesTheMachineThatComputedAndCoordinatedIt() {
        swarm(WHOLE, CABLE, true);
        Turn first = turn(text(List.of(), 0, 3000), 2);
        pass(3);
        kill(0);
        assertEquals(2992, turn(text(first.tokens, 1, 40), 2).cached, story());
    }

    @Test
    void anAnswerGoesOnFromTheSparesDiskAndTheBackupBehindIt() {
        swarm(WHOLE, CABLE, false);
        var turn = new Turn("", text(turn(text(List.of(), 0, 4000), 2).tokens, 1, 300), 250);
        cluster.await(() -> turn.tokens.size() > 4530, "no tokens");
        kill(0);
        turn.end();
        assertTrue(cluster.outcome(null).reached().contains(KvCounts.Event.BACKUP_CONTINUES_DISK), story());
        assertRecomputedAtMost(32);
    }

    @Test
    void aSpareWithAFullDiskCostsOnlyWhatItsMemoryLacks() {
        swarm(WHOLE, CABLE, false);
        cluster.hosts.getLast().fullDisks++;
        var turn = new Turn("", text(List.of(), 0, 1300), 100);
        cluster.await(() -> turn.tokens.size() > 1350, "no tokens");
        kill(0);
        turn.end();
        assertRecomputedAtMost(450);
    }

    /** Two stages mirror each other, and each half takes about twenty minutes. */
    @Test
    void aLoanLastsWhileItTravels() {
        swarm(4_500_000_000L, 120_000, true);
        turn(text(List.of(), 0, 1100), 2);
        assertSentOnce(1100);
    }

    @Test
    void aRestoreOverASlowLinkIsGivenUpForComputing() {
        swarm(WHOLE, 500_000, true);
        cluster.hosts.getFirst().fullDisks++;
        Turn first = turn(text(List.of(), 0, 1500), 2);
        cluster.kv.settle();
        cluster.hosts.getFirst().fullDisks--;
        cluster.leader().coordinator().feed(new EngineInput.DropCache());
        long begun = cluster.simulation.nowNanos();
        turn(first.tokens, 2);
        assertTrue(story().contains("computing is quicker"), story());
        assertTrue(cluster.simulation.nowNanos() - begun < 30e9, story());
    }
}
