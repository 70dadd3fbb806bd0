package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.SeedSource;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.member.ControlPlane;
import shoal.testkit.cluster.Scenario.Kind;

/** Dozens of machines that all may coordinate, with the real reports, heartbeats, leases, placement and answers. */
@Tag("office")
final class OfficeSimTest {
    private static final class Office {
        final Cluster cluster;
        final List<SimAnswer> answers = new ArrayList<>();

        /** All are switched on within ten seconds, in any order. @param layers of six that each machine holds */
        Office(long seed, int machines, int layers) {
            List<Scenario.Host> hosts = IntStream.range(0, machines)
                    .mapToObj(number -> new Scenario.Host(
                            "pc" + number, layers, true, false, false, false, Scenario.Host.USUAL_ORDER))
                    .toList();
            cluster = new Cluster(seed, _ -> new Scenario(hosts, Set.of(), 1_000, List.of(), SimDimensions.toy(hosts)));
            cluster.hosts.forEach(host -> cluster.simulation.after(
                    Duration.ofMillis(cluster.random.nextInt(10_000)), () -> host.start(false)));
            runFor(40);
        }

        void runFor(int seconds) {
            cluster.simulation.runFor(Duration.ofSeconds(seconds));
        }

        SimHost any() {
            List<SimHost> on = cluster.hosts.stream().filter(SimAnswer::mayAsk).toList();
            return on.get(cluster.random.nextInt(on.size()));
        }

        /** An answer checks its own tokens and its end. */
        SimAnswer ask(SimHost door) {
            var answer = new SimAnswer(door, "answer " + answers.size(), 40);
            answers.add(answer);
            answer.begin();
            return answer;
        }

        void strike(SimHost host, Kind kind, int seconds) {
            var fault = new Scenario.Fault(0, 1000 * seconds, kind, host.number, 0);
            cluster.models.disturb(fault);
            cluster.faults.begin(fault, host);
        }

        void awaitAnswers() {
            cluster.await(() -> answers.stream().allMatch(SimAnswer::isOver), "an answer does not end");
        }

        /** In each of 20 rounds a question is asked, and a machine goes away for a while. A fifth of them strike the leader. */
        void churn() {
            List<Kind> kinds = List.of(Kind.RESTART, Kind.POWER_CUT, Kind.SLEEP, Kind.CUT_OFF);
            for (int round = 0; round < 20; round++) {
                SimHost victim = round % 5 == 0 && cluster.leader() instanceof SimHost leader ? leader : any();
                ask(any());
                strike(victim, kinds.get(round % kinds.size()), cluster.random.nextInt(2, 20));
                runFor(6);
            }
            awaitAnswers();
        }

        long[] sent() {
            return cluster.hosts.stream().mapToLong(host -> host.sentMessages).toArray();
        }

        /** Each member's messages a second, the quietest member's first. */
        List<Double> ratesDuring(Runnable time) {
            long[] before = sent();
            long begun = cluster.simulation.nowNanos();
            time.run();
            long[] after = sent();
            return IntStream.range(0, after.length)
                    .mapToObj(host -> 1e9 * (after[host] - before[host]) / (cluster.simulation.nowNanos() - begun))
                    .sorted()
                    .toList();
        }

        long coordinators() {
            return cluster.hosts.stream()
                    .filter(host -> cluster.model.coordinator(host) != null)
                    .count();
        }

        long told(String words) {
            return cluster.outcome(null).story().stream()
                    .filter(line -> line.contains(words))
                    .count();
        }

        void assertSettles() {
            runFor(100);
            assertTrue(cluster.leader() != null, this::toString);
            assertTrue(coordinators() <= ControlPlane.CONTROLLERS + 1, this::toString);
            assertEquals(
                    List.of(),
                    cluster.models
                            .living()
                            .filter(machine -> !machine.seesTruly())
                            .toList(),
                    this::toString);
        }

        @Override
        public String toString() {
            return String.join("\n", cluster.outcome(null).story());
        }
    }

    private static long holders(Cluster cluster) {
        return cluster.hosts.stream()
                .filter(host -> !host.node().loaded.isEmpty())
                .count();
    }

    private static double mean(List<Double> rates) {
        return rates.stream().mapToDouble(rate -> rate).average().orElseThrow();
    }

    @ParameterizedTest
    @SeedSource(quick = 4, value = 40)
    void aRoomThatIsSwitchedOnPlacesItsModelOnce(long seed) {
        var office = new Office(seed, 30, 2);
        office.assertSettles();
        assertEquals(1, office.told("serves with"), office::toString);
        assertEquals(0, office.told("is lost"), office::toString);
        assertEquals(3 * 3, holders(office.cluster), office::toString);
    }

    @ParameterizedTest
    @SeedSource(quick = 3, value = 40)
    void answersSurviveChurnAndAllPicturesBecomeTrueAgain(long seed) {
        var office = new Office(seed, 14, seed % 2 == 0 ? 6 : 3);
        office.churn();
        office.assertSettles();
    }

    @ParameterizedTest
    @ValueSource(ints = {15, 29})
    void anAnswerOutlastsTheFirstMachines(int lost) {
        var office = new Office(lost, 30, 6);
        SimAnswer answer = office.ask(office.cluster.hosts.getLast());
        office.cluster.simulation.runFor(Duration.ofMillis(10));
        office.cluster.hosts.subList(0, lost).forEach(host -> office.strike(host, Kind.POWER_CUT, 45));
        assertTrue(!answer.isOver());
        office.runFor(lost == 15 ? 8 : 40);
        assertTrue(answer.isOver(), office::toString);
        SimModelLifecycle last = office.cluster.models.machines.get(office.cluster.hosts.getLast());
        var shown = new ArrayList<CoordinatorStatus>();
        last.confirm(() -> shown.addAll(last.clusterState().speakers()));
        office.runFor(4);
        assertEquals(
                List.of(office.cluster.leader().id),
                shown.stream().map(CoordinatorStatus::coordinator).toList(),
                "whom status asks");
        office.assertSettles();
    }

    private static void assertAsQuietAsTwelve(int machines) {
        var few = new Office(1, 12, 6);
        var many = new Office(1, machines, 6);
        double rest = mean(many.ratesDuring(() -> many.runFor(60))) / mean(few.ratesDuring(() -> few.runFor(60)));
        double churn = mean(many.ratesDuring(many::churn)) / mean(few.ratesDuring(few::churn));
        System.out.printf(
                "%d machines send %.2f times as much each as 12 at rest, and %.2f times in churn%n",
                machines, rest, churn);
        assertTrue(rest <= 2 && churn <= 2, rest + " at rest, " + churn + " in churn");
        many.assertSettles();
    }

    @Test
    void aMemberOfFortySendsAtMostTwiceAsMuchAsOneOfTwelve() {
        assertAsQuietAsTwelve(40);
    }

    @Test
    @Tag("deep")
    void soDoesAMemberOfTheLargestSwarm() {
        assertAsQuietAsTwelve(256);
    }

    @Test
    void sparesFollowALastingDemand() {
        var clients = new SimClients(Collections.nCopies(9, SimClients.DESK), SimDimensions.MODEL_CONTEXT);
        assertEquals(3, holders(clients.cluster), clients::story);
        IntStream.range(0, 6)
                .mapToObj(seed -> clients.ask(SimClients.text(seed, 10), 3))
                .toList()
                .forEach(SimClients.Answer::await);
        clients.runFor(30);
        assertEquals(3, holders(clients.cluster), "after a short rush");
        IntStream.range(0, 6)
                .mapToObj(seed -> clients.ask(SimClients.text(seed, 10), 200))
                .toList()
                .forEach(SimClients.Answer::await);
        assertEquals(6, holders(clients.cluster), clients::story);
        clients.runFor(32 * 60);
        assertEquals(3, holders(clients.cluster), clients::story);
    }
}
