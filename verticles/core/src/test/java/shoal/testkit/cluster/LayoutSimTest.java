package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.testkit.cluster.SimClients.CABLE;
import static shoal.testkit.cluster.SimClients.DESK;
import static shoal.testkit.cluster.SimClients.text;

import java.util.ArrayList;
import java.util.Collections;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.serving.Pipeline;

/** Unequal machines under a lasting load, with the real coordinator. */
class LayoutSimTest {
    private static final long FITS_ONE = DESK.memoryBytes();
    private static final long NEEDS_THREE = 4_700_000_000L;
    private static final int ORDERS = 10;
    private static final int SETTLING_SECONDS = 400;
    private static final int MINUTES = 10;
    private static final double LEAST_GAIN = 0.97;

    private static List<SimDimensions.Hardware> unequal(int count, int needs) {
        var random = new SplittableRandom(100 + count);
        long memory = needs == 1 ? FITS_ONE : NEEDS_THREE;
        return Stream.generate(() -> new SimDimensions.Hardware(
                        memory, CABLE, 1e9, random.nextDouble(20e9, 60e9), random.nextDouble(6, 14)))
                .limit(count)
                .toList();
    }

    /** The first machine coordinates. */
    private static SimClients arrivingInOrder(int order, int count, int needs) {
        var machines = new ArrayList<>(unequal(count, needs));
        if (order > 0) {
            Collections.shuffle(machines, new Random(order));
        }
        return new SimClients(machines, SimDimensions.MODEL_CONTEXT);
    }

    private static long moves(SimClients clients) {
        return clients.told("notes: layers move") + clients.told("are laid out");
    }

    /** The work a second with three conversations for each machine. Short questions are asked and timed meanwhile, and no layer may move. */
    private static double sustainedRate(SimClients clients, long seed) {
        List<SimDimensions.Hardware> machines = clients.cluster.sizes.machines();
        clients.sustain(seed, 3 * machines.size());
        clients.runFor(SETTLING_SECONDS);
        double before = clients.work;
        long moves = moves(clients);
        double allowed = machines.stream()
                .mapToDouble(each -> 2 * clients.seconds(each, 40) + clients.seconds(each, 256))
                .max()
                .orElseThrow();
        for (int minute = 0; minute < MINUTES; minute++) {
            SimClients.Answer question = clients.ask(text(minute, 40), 1);
            clients.runFor(60);
            assertTrue(
                    question.end != null && question.firstSeconds <= allowed,
                    () -> "a question waits " + question.firstSeconds + " s of " + allowed);
        }
        assertEquals("", clients.story("layers stay where they are"));
        assertEquals(moves, moves(clients), () -> clients.story("layers move|laid out|serves with"));
        return (clients.work - before) / (60 * MINUTES);
    }

    private static double summedRates(int count) {
        List<SimDimensions.Hardware> alone = unequal(count, 1);
        return IntStream.range(0, count)
                .mapToDouble(index -> sustainedRate(new SimClients(alone.get(index)), index))
                .sum();
    }

    private static double loneSeconds(SimClients clients, int seed) {
        return clients.ask(text(100 + seed, 20), 200).await().seconds;
    }

    /** The longest pause of any answer in the minute and a half after a machine's death. */
    private static double pauseAfterKilling(int host, SimClients clients) {
        clients.longestPause = 0;
        clients.cluster.faults.begin(
                new Scenario.Fault(0, 3_600_000, Scenario.Kind.KILL, host, 0), clients.cluster.hosts.get(host));
        clients.runFor(90);
        return clients.longestPause;
    }

    @Test
    void twoMachinesReachMostOfTheirSummedRates() {
        double share = sustainedRate(arrivingInOrder(0, 2, 1), 0) / summedRates(2);
        assertTrue(share >= 0.85, () -> share + " of the summed rates");
    }

    @Test
    void sixMachinesFormTwoPipelinesWithCutsOfTheirOwnThatKeepEachOthersBackups() {
        SimClients clients = arrivingInOrder(0, 6, 3);
        double lone = loneSeconds(clients, 0);
        clients.sustain(0, 18);
        clients.runFor(200);
        Pipeline primary = clients.leader().ready();
        Pipeline replica =
                clients.leader().engine().replicaLoads().keySet().iterator().next();
        assertEquals(
                primary.entries().stream().map(stage -> stage.layers()).toList(),
                replica.entries().stream().map(stage -> stage.layers()).toList());
        assertTrue(
                primary.hops().size() > 3,
                () -> "the machines change at the same layers in " + primary + " and " + replica);

        long recomputed = clients.cluster.kv.recomputedPositions();
        int running = clients.leader().requestCount();
        int host = clients.cluster.host(primary.nodes().stream()
                        .filter(node -> clients.cluster.host(node).number > 0)
                        .sorted()
                        .findFirst()
                        .orElseThrow())
                .number;
        pauseAfterKilling(host, clients);
        assertTrue(
                clients.cluster.kv.recomputedPositions() - recomputed < 300L * running, clients.cluster.kv::toString);

        clients.endLoad();
        clients.cluster.hosts.get(host).start(false);
        IntStream.range(1, 5).forEach(seed -> loneSeconds(clients, seed));
        assertTrue(loneSeconds(clients, 5) <= 1.02 * lone, () -> clients.story("layers move|serves with"));
    }

    @Test
    void aCoordinatorWhoseOwnWorkFillsItsMachineGetsFewLayers() {
        var clients = new SimClients(Collections.nCopies(4, unequal(1, 3).getFirst()), SimDimensions.MODEL_CONTEXT);
        clients.cluster.coordinatorShare = 0.7;
        clients.sustain(0, 12);
        clients.runFor(300);
        Pipeline primary = clients.leader().ready();
        int own = primary.rangesOf(clients.cluster.hosts.getFirst().id)
                .mapToInt(range -> range.count())
                .sum();
        assertTrue(own <= 5, () -> clients.story("layers move|serves with"));
    }

    /** @param loneBefore the mean over the same orders with the first cut for one request, in seconds */
    @ParameterizedTest
    @CsvSource({"3, 1, 3, 59.4", "6, 1, 6, 36.8", "12, 1, 12, 36.0", "3, 3, 1, 65.0", "6, 3, 2, 38.0", "12, 3, 4, 38.1"
    })
    @Tag("deep")
    @Tag("replica-mixes")
    void machinesReachMostOfTheirSummedRatesInAnyOrderOfArrival(
            int count, int needs, int pipelines, double loneBefore) {
        double summed = summedRates(count);
        record Run(double lone, double share, double pause) {}
        List<Run> runs = IntStream.range(0, ORDERS)
                .parallel()
                .mapToObj(order -> {
                    SimClients clients = arrivingInOrder(order, count, needs);
                    double lone = loneSeconds(clients, 0);
                    double share = sustainedRate(clients, 0) / summed;
                    assertEquals(pipelines, clients.leader().engine().pipelines(), "in order " + order);
                    return new Run(lone, share, pauseAfterKilling(1 + order % (count - 1), clients));
                })
                .toList();
        DoubleSummaryStatistics shares = runs.stream().mapToDouble(Run::share).summaryStatistics();
        DoubleSummaryStatistics lone = runs.stream().mapToDouble(Run::lone).summaryStatistics();
        DoubleSummaryStatistics pauses = runs.stream().mapToDouble(Run::pause).summaryStatistics();
        String figures = String.format(
                Locale.ROOT,
                "%d machines, of which the model needs %d: share %.2f, least %.2f; a lone request %.1f s; a failover's pause %.1f s",
                count,
                needs,
                shares.getAverage(),
                shares.getMin(),
                lone.getAverage(),
                pauses.getAverage());
        System.out.println(figures);
        assertTrue(shares.getMin() >= 0.8 && shares.getAverage() >= 0.85, figures);
        assertTrue(loneBefore / lone.getAverage() >= 0.95, figures);
    }

    @ParameterizedTest
    @CsvSource({"1, 30, 32.6", "3, 10, 34.2"})
    @Tag("deep")
    @Tag("thirty-machines")
    void thirtyMachinesDoSoToo(int needs, int pipelines, double loneBefore) {
        machinesReachMostOfTheirSummedRatesInAnyOrderOfArrival(30, needs, pipelines, loneBefore);
    }

    /** Computing an answer's 2,000 tokens again would take a quarter of a minute. The bound is that of pipelines with one cut. */
    @ParameterizedTest
    @CsvSource({"6, 1", "6, 2", "6, 3", "6, 4", "6, 5", "12, 1", "12, 4", "12, 7", "12, 10"})
    @Tag("deep")
    @Tag("replica-mixes")
    void answersGoOnFromTheirBackupsWhicheverMachineOfALayoutIsLost(int count, int host) {
        SimClients clients = arrivingInOrder(0, count, 3);
        clients.sustain(0, 3 * count);
        clients.runFor(200);
        clients.endLoad();
        List<SimClients.Answer> answers = IntStream.range(0, count / 3)
                .mapToObj(seed -> clients.ask(text(seed, 1500), 900))
                .toList();
        clients.cluster.await(
                () -> answers.stream().allMatch(each -> each.tokens.size() > 300), "the answers do not begin");
        assertEquals(
                count / 3, clients.leader().reconciler().layout().replicas().size() + 1);
        double pause = pauseAfterKilling(host, clients);
        assertTrue(pause < 5, () -> pause + " s\n" + clients.story("layers|serves with|replica|lost"));
    }

    /** The summed times of one to six conversations that overlap. */
    private static double mixSeconds(List<SimDimensions.Hardware> machines, long seed, int network) {
        var clients = new SimClients(machines, SimDimensions.MODEL_CONTEXT, network);
        var random = new SplittableRandom(seed);
        var times = new ArrayList<Double>();
        int count = random.nextInt(1, 7);
        for (int index = 0; index < count; index++) {
            double begun = clients.now();
            clients.converse(random.nextLong(), () -> times.add(clients.now() - begun));
            clients.runFor(random.nextDouble(5));
        }
        clients.cluster.await(() -> times.size() == count, "a conversation does not end");
        return times.stream().mapToDouble(Double::doubleValue).sum();
    }

    /**
     * How much faster the last machine makes a mix. The network's delays alone change a short mix by 3 %, and a gain
     * over three networks still by 2 %. So one below the bound is measured over twelve.
     */
    private static double gainOfTheLast(List<SimDimensions.Hardware> machines, long seed) {
        double without = 0;
        double with = 0;
        for (int network = 1; network <= 12; network++) {
            without += mixSeconds(machines.subList(0, machines.size() - 1), seed, network);
            with += mixSeconds(machines, seed, network);
            if (network == 3 && without / with >= LEAST_GAIN) {
                break;
            }
        }
        return without / with;
    }

    /** Six machines that each hold the model are missing: their swarm is large, and has only three copies ready where five machines have five. */
    @ParameterizedTest
    @CsvSource({"2, 1", "3, 1", "5, 1", "12, 1", "30, 1", "4, 3", "6, 3", "12, 3", "30, 3"})
    @Tag("deep")
    @Tag("replica-mixes")
    void theLastMachineHardlySlowsAnyMix(int count, int needs) {
        List<SimDimensions.Hardware> machines = unequal(count, needs);
        for (long seed = 10L * count; seed < 10L * count + 3; seed++) {
            double gain = gainOfTheLast(machines, seed);
            assertTrue(gain >= LEAST_GAIN, "seed " + seed + ": " + gain);
        }
    }
}
