package shoal.codec.serving.world;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.Epoch;
import shoal.codec.models.PromptProgress;
import shoal.codec.serving.Coordinator;
import shoal.codec.serving.Request;
import shoal.codec.serving.RequestEvent;
import shoal.codec.wire.Sampling;

/** A model of 8 GB reads a coding agent's prompt on unequal machines, with the real coordinator. */
class SharedPrefillSimTest {
    private static final int LAYERS = 48;
    private static final int TOKENS = 30_000;
    private static final double WIFI = 300e6 / Byte.SIZE;
    private static final Sizes.Hardware DESK = machine(50e9, 12, WIFI);

    private static Sizes.Hardware machine(double weights, double tokensOfDoubling, double link) {
        return new Sizes.Hardware(16_000_000_000L, link, 1e9, weights, tokensOfDoubling);
    }

    private static Cluster swarm(List<Sizes.Hardware> machines) {
        var cluster = new Cluster(
                1,
                _ -> new Scenario(
                        IntStream.range(0, machines.size())
                                .mapToObj(number -> new Scenario.Host(
                                        "m" + number,
                                        LAYERS,
                                        number == 0,
                                        false,
                                        false,
                                        false,
                                        Scenario.Host.USUAL_ORDER))
                                .toList(),
                        Set.of(),
                        3_000,
                        List.of(),
                        new Sizes(LAYERS, 170_000_000, 1024, 4096, Sizes.MODEL_CONTEXT, TOKENS, machines)));
        cluster.isPrepared = true;
        cluster.hosts.forEach(host -> host.start(host.number == 0));
        cluster.simulation.runFor(Duration.ofSeconds(30));
        return cluster;
    }

    private static List<Integer> prompt(int seed, int tokens) {
        return new Random(seed).ints(tokens, 1, HashModel.VOCABULARY).boxed().toList();
    }

    /** Asks, and checks the answer when it ends. The array then has its seconds. */
    private static double[] ask(Cluster cluster, List<Integer> prompt) {
        SimCoordinator coordinator = cluster.hosts.getFirst().coordinator();
        long begun = cluster.simulation.nowNanos();
        var tokens = new ArrayList<Integer>();
        var seconds = new double[1];
        coordinator.submit(
                Request.generation(
                        coordinator.nextId(), "", Request.Audience.STREAM, Set.of(), prompt, 3, Sampling.GREEDY),
                event -> {
                    if (event instanceof RequestEvent.Token token) {
                        tokens.add(token.token().id());
                    } else if (event instanceof RequestEvent.End) {
                        assertEquals(
                                HashModel.undisturbed(
                                        prompt, _ -> 0, 3, Set.of(HashModel.END), Sampling.GREEDY, LAYERS),
                                tokens,
                                event::toString);
                        assertEquals(
                                1,
                                ((RequestEvent.Finished) event)
                                        .through()
                                        .nodes()
                                        .size());
                        seconds[0] = (cluster.simulation.nowNanos() - begun) / 1e9;
                    }
                });
        return seconds;
    }

    private static double await(Cluster cluster, double[] seconds) {
        cluster.await(() -> seconds[0] > 0, "no answer");
        return seconds[0];
    }

    private static double rate(Cluster cluster, Sizes.Hardware machine) {
        return 256e9 / cluster.sizes.stepNanos(machine, LAYERS, 256);
    }

    private static void assertAtLeast(double least, double found, Cluster cluster) {
        assertTrue(
                found >= least,
                () -> found + " is below " + least + "\n"
                        + String.join("\n", cluster.outcome(null).story()));
    }

    /** Whole layers divide less evenly among more machines. */
    @ParameterizedTest
    @CsvSource({"2, 0.9", "3, 0.9", "5, 0.85", "8, 0.8", "12, 0.8"})
    void unequalMachinesReachMostOfTheirSummedRates(int count, double share) {
        var random = new Random(count);
        List<Sizes.Hardware> machines = Stream.generate(() -> machine(
                        random.nextDouble(20e9, 60e9), random.nextDouble(6, 14), count > 5 ? 1e9 / Byte.SIZE : WIFI))
                .limit(count)
                .toList();
        Cluster cluster = swarm(machines);
        await(cluster, ask(cluster, prompt(1, 5_000)));
        assertAtLeast(
                share,
                TOKENS
                        / await(cluster, ask(cluster, prompt(2, TOKENS)))
                        / machines.stream()
                                .mapToDouble(each -> rate(cluster, each))
                                .sum(),
                cluster);
    }

    @ParameterizedTest
    @CsvSource({"40e9, 0.2, 300e6", "1e9, 12, 300e6", "40e9, 12, 2e6", "40e9, 12, 20e6"})
    void aSlowMachineOrLinkCostsNextToNothingAtItsFirstTrial(double weights, double tokensOfDoubling, double bits) {
        Cluster cluster = swarm(List.of(DESK, machine(weights, tokensOfDoubling, bits / Byte.SIZE)));
        assertAtLeast(0.97, 15_000 / await(cluster, ask(cluster, prompt(1, 15_000))) / rate(cluster, DESK), cluster);
    }

    @ParameterizedTest
    @EnumSource(names = {"KILL", "FREEZE", "CUT_OFF"})
    void aReaderThatIsLostCostsOnlyItsOwnPart(Scenario.Kind kind) {
        Sizes.Hardware laptop = machine(35e9, 17, WIFI);
        Cluster cluster = swarm(List.of(DESK, laptop, laptop));
        double[] answer = ask(cluster, prompt(1, TOKENS));
        cluster.simulation.runFor(Duration.ofSeconds(60));
        cluster.faults.begin(new Scenario.Fault(0, 600_000, kind, 2, 0), cluster.hosts.get(2));
        double seconds = await(cluster, answer);
        assertAtLeast(0.8, TOKENS / (seconds * rate(cluster, DESK) + (seconds + 60) * rate(cluster, laptop)), cluster);
    }

    @Test
    void aQuestionOvertakesThePromptAndTheNextTurnIsReadTogetherToo() {
        Cluster cluster = swarm(List.of(DESK, DESK));
        double[] first = ask(cluster, prompt(1, 15_000));
        cluster.simulation.runFor(Duration.ofSeconds(40));
        PromptProgress progress =
                cluster.hosts.getFirst().coordinator().state.engine().prompts().getFirst();
        assertEquals(2, progress.machines().size());
        assertAtLeast(await(cluster, ask(cluster, prompt(2, 12))), 2 * 256 / rate(cluster, DESK), cluster);
        assertEquals(40 + progress.secondsLeft().orElseThrow(), await(cluster, first), 15);
        assertAtLeast(1.5, 2_000 / await(cluster, ask(cluster, prompt(1, 17_000))) / rate(cluster, DESK), cluster);
    }

    @Test
    void anHourOfWifiCostsNoMachineAndMovesNoLayer() {
        Cluster cluster = swarm(List.of(DESK, DESK, DESK));
        Coordinator leader = cluster.hosts.getFirst().coordinator().state;
        Epoch first = leader.upkeep().epoch();
        for (int turn = 0; cluster.simulation.nowNanos() < Duration.ofHours(1).toNanos(); turn++) {
            await(cluster, ask(cluster, prompt(turn, 3_000)));
        }
        assertEquals(first, leader.upkeep().epoch());
        assertEquals(
                List.of(),
                cluster.outcome(null).story().stream()
                        .filter(line -> line.contains("is lost"))
                        .toList());
    }
}
