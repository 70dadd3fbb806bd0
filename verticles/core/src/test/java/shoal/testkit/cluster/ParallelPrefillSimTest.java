package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.testkit.cluster.SimClients.DESK;
import static shoal.testkit.cluster.SimClients.WIFI;
import static shoal.testkit.cluster.SimClients.text;

import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.Epoch;
import shoal.core.member.ControlPlane;
import shoal.core.models.PromptProgress;
import shoal.core.serving.Coordinator;

/** A model of 8 GB prefills a coding agent's prompt on unequal machines, with the real coordinator. */
class ParallelPrefillSimTest {

    private static final int TOKENS = 30_000;

    private static SimDimensions.Hardware machine(double weights, double tokensOfDoubling, double link) {
        return new SimDimensions.Hardware(16_000_000_000L, link, 1e9, weights, tokensOfDoubling);
    }

    private static SimClients swarm(List<SimDimensions.Hardware> machines) {
        return new SimClients(machines, SimDimensions.MODEL_CONTEXT);
    }

    private static double await(SimClients.Answer answer) {
        assertEquals(1, answer.await().end.through().nodes().size());
        return answer.seconds;
    }

    private static double rate(SimClients clients, SimDimensions.Hardware machine) {
        return 256 / clients.seconds(machine, 256);
    }

    private static void assertAtLeast(double least, double found, SimClients clients) {
        assertTrue(found >= least, () -> found + " is below " + least + "\n" + clients.story());
    }

    /** Whole layers divide less evenly among more machines. */
    @ParameterizedTest
    @CsvSource({"2, 0.9", "3, 0.9", "5, 0.85", "8, 0.8", "12, 0.8"})
    void unequalMachinesReachMostOfTheirSummedRates(int count, double share) {
        var random = new Random(count);
        List<SimDimensions.Hardware> machines = Stream.generate(() -> machine(
                        random.nextDouble(20e9, 60e9), random.nextDouble(6, 14), count > 5 ? 1e9 / Byte.SIZE : WIFI))
                .limit(count)
                .toList();
        SimClients clients = swarm(machines);
        if (ControlPlane.isLarge(count)) {
            await(clients.ask(text(3, TOKENS), 3)); // The further spares load during the first long prompt.
        }
        await(clients.ask(text(1, 5_000), 3));
        assertAtLeast(
                share,
                TOKENS
                        / await(clients.ask(text(2, TOKENS), 3))
                        / machines.stream()
                                .mapToDouble(each -> rate(clients, each))
                                .sum(),
                clients);
    }

    @ParameterizedTest
    @CsvSource({"40e9, 0.2, 300e6", "1e9, 12, 300e6", "40e9, 12, 2e6", "40e9, 12, 20e6"})
    void aSlowMachineOrLinkCostsNextToNothingAtItsFirstTrial(double weights, double tokensOfDoubling, double bits) {
        SimClients clients = swarm(List.of(DESK, machine(weights, tokensOfDoubling, bits / Byte.SIZE)));
        assertAtLeast(0.97, 15_000 / await(clients.ask(text(1, 15_000), 3)) / rate(clients, DESK), clients);
    }

    @ParameterizedTest
    @EnumSource(names = {"KILL", "FREEZE", "CUT_OFF"})
    void aReaderThatIsLostCostsOnlyItsOwnPart(Scenario.Kind kind) {
        SimDimensions.Hardware laptop = machine(35e9, 17, WIFI);
        SimClients clients = swarm(List.of(DESK, laptop, laptop));
        SimClients.Answer answer = clients.ask(text(1, TOKENS), 3);
        clients.cluster.simulation.runFor(Duration.ofSeconds(60));
        clients.cluster.faults.begin(new Scenario.Fault(0, 600_000, kind, 2, 0), clients.cluster.hosts.get(2));
        double seconds = await(answer);
        assertAtLeast(0.8, TOKENS / (seconds * rate(clients, DESK) + (seconds + 60) * rate(clients, laptop)), clients);
    }

    @Test
    void aQuestionOvertakesThePromptAndTheNextTurnIsPrefilledTogetherToo() {
        SimClients clients = swarm(List.of(DESK, DESK));
        SimClients.Answer first = clients.ask(text(1, 15_000), 3);
        clients.cluster.simulation.runFor(Duration.ofSeconds(40));
        PromptProgress progress = clients.leader().engine().prompts().getFirst();
        assertEquals(2, progress.machines().size());
        assertAtLeast(await(clients.ask(text(2, 12), 3)), 2 * 256 / rate(clients, DESK), clients);
        assertEquals(40 + progress.secondsLeft().orElseThrow(), await(first), 15);
        assertAtLeast(1.5, 2_000 / await(clients.ask(text(1, 17_000), 3)) / rate(clients, DESK), clients);
    }

    @Test
    void anHourOfWifiCostsNoMachineAndMovesNoLayer() {
        SimClients clients = swarm(List.of(DESK, DESK, DESK));
        Coordinator leader = clients.leader();
        Epoch first = leader.reconciler().epoch();
        for (int turn = 0;
                clients.cluster.simulation.nowNanos() < Duration.ofHours(1).toNanos();
                turn++) {
            await(clients.ask(text(turn, 3_000), 3));
        }
        assertEquals(first, leader.reconciler().epoch());
        assertEquals(
                List.of(),
                clients.cluster.outcome(null).story().stream()
                        .filter(line -> line.contains("is lost"))
                        .toList());
    }
}
