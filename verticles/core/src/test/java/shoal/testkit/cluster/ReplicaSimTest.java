package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.testkit.cluster.SimClients.CABLE;
import static shoal.testkit.cluster.SimClients.DESK;
import static shoal.testkit.cluster.SimClients.join;
import static shoal.testkit.cluster.SimClients.text;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Requests overlap on several machines, with the real coordinator. */
class ReplicaSimTest {
    private static final long FITS_ONE = DESK.memoryBytes();

    /** @param requests each as its own tokens, a plus, and its answer's */
    private static double seconds(SimClients clients, int common, String requests) {
        double begun = clients.now();
        var answers = new ArrayList<SimClients.Answer>();
        for (String request : requests.split(" ", -1)) {
            String[] sizes = request.split("\\+", -1);
            answers.add(clients.ask(
                    join(text(0, common), text(1 + answers.size(), Integer.parseInt(sizes[0]))),
                    Integer.parseInt(sizes[1])));
            clients.runFor(0.1);
        }
        answers.forEach(SimClients.Answer::await);
        return clients.now() - begun;
    }

    /** Chats gain little, since a step for four of them takes hardly longer than one for two. */
    @ParameterizedTest
    @CsvSource({
        "0, 100+40 2000+2, 1.45",
        "0, 2000+2 100+40, 1.45",
        "0, 20+170 2000+2, 1.8",
        "0, 1500+2 1500+2, 1.8",
        "1000, 400+15 400+15 400+15, 1.5",
        "0, 50+200 50+200 50+200 50+200, 1.1"
    })
    void aSecondMachinePaysWhenRequestsOverlap(int common, String requests, double least) {
        var two = new SimClients(DESK, DESK);
        double gain = seconds(new SimClients(DESK), common, requests) / seconds(two, common, requests);
        assertTrue(gain >= least, () -> gain + "\n" + two.story());
        assertTrue(two.cluster.kv.recomputedPositions() <= 128, two.cluster.kv::toString);
    }

    @Test
    void aLoneClientNeedsNoReplicaAndAnIdleOneEnds() {
        var clients = new SimClients(DESK, DESK);
        seconds(clients, 0, "50+20");
        assertEquals(1, clients.leader().engine().pipelines());
        seconds(clients, 0, "50+20 50+20");
        assertEquals(2, clients.leader().engine().pipelines());
        clients.runFor(601);
        assertEquals(Set.of(), clients.leader().engine().replicaNodes());
    }

    @Test
    void replicasOpenOnlyAsRequestsNeedThem() {
        var clients = new SimClients(Collections.nCopies(8, DESK), SimDimensions.MODEL_CONTEXT);
        seconds(clients, 0, "50+20 50+20");
        assertEquals(3, clients.leader().engine().pipelines());
        seconds(clients, 0, "40+200 ".repeat(8).strip()); // Further spares load for a demand that lasts.
        clients.runFor(601);
        seconds(clients, 0, "60+20 60+20 60+20 60+20 60+20");
        assertEquals(6, clients.leader().engine().pipelines());
    }

    @Test
    void replicasWithoutRoomDoNotKeepASlowerOneFromOpening() {
        var small = new SimDimensions.Hardware(8_160_000_000L + 2048 * 48 * 1024, CABLE, 1e9, 45e9);
        var clients = new SimClients(
                List.of(DESK, small, small, new SimDimensions.Hardware(FITS_ONE, CABLE, 1e9, 40e9)), 2048);
        seconds(clients, 0, "3000+2 3000+2");
        assertEquals(4, clients.leader().engine().pipelines(), clients::story);
    }

    /** The common beginning has 300 MB, which take a minute. */
    @Test
    void aSubAgentMovesOverASlowLinkWithItsPages() {
        var slow = new SimDimensions.Hardware(FITS_ONE, 40e6 / Byte.SIZE, 1e9, 50e9, 12);
        var clients = new SimClients(slow, slow, slow);
        seconds(clients, 6000, "8000+2 8000+2 8000+2");
        assertTrue(clients.story().contains("restores 6000 positions"), clients::story);
    }

    @Test
    void aConversationReturnsToItsCache() {
        var clients = new SimClients(DESK, DESK);
        clients.ask(text(1, 800), 5);
        SimClients.Answer first = clients.ask(text(2, 800), 5).await();
        clients.runFor(20);
        for (int seed = 1; seed <= 2; seed++) {
            SimClients.Answer next = clients.ask(text(seed, 900), 5).await();
            assertEquals(800, next.cached);
            assertEquals(seed == 2, next.end.through().equals(first.end.through()));
        }
    }

    /** Computing the answer's 2,000 tokens again would take half a minute. The coordinator's machine is too small for layers. */
    @ParameterizedTest
    @CsvSource({"KILL, 1", "KILL, 2", "FREEZE, 1", "FREEZE, 2", "CUT_OFF, 1", "CUT_OFF, 2"})
    void answersGoOnFromTheirBackupsWhicheverMachineIsLost(Scenario.Kind kind, int host) {
        var clients = new SimClients(new SimDimensions.Hardware(1, CABLE, 1e9, 1e9), DESK, DESK);
        List<SimClients.Answer> answers = List.of(clients.ask(text(1, 1500), 700), clients.ask(text(2, 1500), 700));
        clients.runFor(115);
        clients.cluster.faults.begin(new Scenario.Fault(0, 600_000, kind, host, 0), clients.cluster.hosts.get(host));
        for (SimClients.Answer answer : answers) {
            assertTrue(answer.await().longestPause < 5, () -> answer.longestPause + "\n" + clients.story());
        }
        assertTrue(clients.story().contains("the replica in"), clients::story);
    }

    @Test
    void anAnswerLeavesAReplicaThatItOutgrows() {
        var clients = new SimClients(
                List.of(DESK, new SimDimensions.Hardware(8_160_000_000L + 2048 * 48 * 1024, CABLE, 1e9, 45e9)), 2048);
        clients.ask(text(1, 3000), 1000);
        clients.runFor(1);
        SimClients.Answer answer = clients.ask(text(2, 1500), 700).await();
        assertTrue(clients.story().contains("moves to"), clients::story);
        assertTrue(answer.longestPause < 5, () -> answer.longestPause + "\n" + clients.story());
    }
}
