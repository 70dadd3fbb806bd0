package shoal.testkit.cluster;

import java.time.Duration;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import shoal.core.lifecycle.Demand;
import shoal.core.lifecycle.Loadable;
import shoal.core.placement.Privacy;

/**
 * Further models of one {@link Cluster} in four, which the real {@link Residency} loads on demand under the same faults. Two large ones do not fit
 * together, one of them has a copy, and a small one fits beside either. This must hold:
 *
 * <ul>
 *   <li>Away from faults, every request is answered by a real coordinator and its stages, also while a client asks another large model without a pause.
 *   <li>No coordinator is stopped while it has an answer. Away from faults, none is stopped while a request is on its way to it.
 *   <li>Away from faults, the small model is never evicted.
 *   <li>The reason that a machine gives for a wait is true ({@link SimWaitCheck}).
 *   <li>After their keep-alives, no coordinator and no layer is left on any machine.
 *   <li>After the faults every machine's cluster state is true, and all have one list. No pull is left, and no file of a removed model.
 *   <li>Away from faults, a model that two members pull at once is fetched once.
 *   <li>A request whose model has lost its file, or the only machine with that, ends within five seconds.
 * </ul>
 */
final class SimModels {
    static final String SMALL = "small";

    static final Loadable MAIN = new Loadable("main", "main", "", "main", 0, true, true);

    /** What each machine has for these models together. */
    static final long MEMORY = 1200;

    private static final Duration PATIENCE = Duration.ofMinutes(2);

    /** A machine that was silent is called again within this time. */
    private static final int HEALING_MILLIS = 40_000;

    final Cluster cluster;
    final RandomGenerator random;
    final SimFiles files = new SimFiles();
    final List<Loadable> all;
    final Map<SimHost, SimModelLifecycle> machines = new LinkedHashMap<>();

    final Map<String, SimModel> further = new LinkedHashMap<>();

    int acquisitions;

    private final Map<SimHost, SimDisk.Stored> disks = new HashMap<>();
    private final boolean isOn;
    private long calmFromNanos;
    private int served;

    SimModels(Cluster cluster) {
        this.cluster = cluster;
        random = cluster.simulation.random("models", 0);
        isOn = random.nextInt(4) == 0 && !cluster.sizes.isReal() && !cluster.scenario.isOffice();
        List<SimDimensions.Hardware> memories = cluster.hosts.stream()
                .map(host ->
                        new SimDimensions.Hardware(host.spec.isRole() || host.spec.stranger() ? 0 : MEMORY, 0, 0, 0))
                .toList();
        int nodes =
                (int) memories.stream().filter(each -> each.memoryBytes() > 0).count();
        var large = new SimDimensions(2 * nodes + 1, MEMORY / 4, 0, 2, 0, 0, memories);
        // Half of the seeds have sizes that seem to fit, so that only the coordinators find the lack of room.
        long listed = random.nextBoolean() ? large.layers() * large.layerBytes() : MEMORY / 4;
        all = List.of(
                add("first", "a", large, listed),
                add("copy", "a", large, listed),
                add("second", "b", large, listed),
                add(SMALL, "c", new SimDimensions(2, MEMORY / 80, 0, 2, 0, 0, memories), MEMORY / 40));
    }

    private Loadable add(String name, String weights, SimDimensions sizes, long listedBytes) {
        if (isOn) {
            further.put(name, new SimModel(cluster, name, sizes, Privacy.NONE, random, random));
        }
        return new Loadable(name, name, "", weights, listedBytes, false, false);
    }

    SimModel of(String file) {
        return further.getOrDefault(file, cluster.model);
    }

    long takenBeside(SimModel model, SimHost host) {
        return further.values().stream()
                .filter(other -> other != model)
                .mapToLong(other -> other.node(host).weightsBytes())
                .sum();
    }

    /** Whether the machines that are not gone for good can hold it. */
    boolean fits(String file) {
        return of(file).sizes.fitOn(cluster.faults.remaining().map(of(file)::hardware), 0);
    }

    Stream<SimHost> takingPart() {
        return cluster.hosts.stream().filter(host -> !host.spec.isRole());
    }

    void start(SimHost host) {
        if ((isOn || cluster.scenario.isOffice()) && !host.spec.isRole()) {
            var machine = new SimModelLifecycle(this, host, disks.computeIfAbsent(host, _ -> new SimDisk.Stored()));
            machines.put(host, machine);
            machine.start();
        }
    }

    void disturb(Scenario.Fault fault) {
        calmFromNanos = Math.max(
                calmFromNanos,
                cluster.simulation.nowNanos()
                        + Duration.ofMillis(fault.forMillis() + HEALING_MILLIS).toNanos());
    }

    boolean isCalm() {
        return isCalmSince(cluster.simulation.nowNanos());
    }

    boolean isCalmSince(long nanos) {
        return nanos >= calmFromNanos;
    }

    Stream<SimModelLifecycle> living() {
        return machines.values().stream()
                .filter(machine -> !machine.host.process().isDead());
    }

    private SimModelLifecycle any() {
        List<SimModelLifecycle> living = living().toList();
        return living.get(random.nextInt(living.size()));
    }

    /** Requests all through the faults. */
    void ask() {
        for (int i = 0; i < 8; i++) {
            cluster.simulation.after(Duration.ofMillis(random.nextInt(12_000)), () -> {
                if (living().findAny().isPresent()) {
                    any().ask(all.get(random.nextInt(all.size())).file(), random.nextInt(3) * 2_000, () -> {});
                    String name = "pulled-" + random.nextInt(2);
                    if (random.nextInt(3) == 0) {
                        any().disk.remove(name);
                    } else {
                        any().disk.pull(name);
                    }
                }
            });
        }
    }

    /** Once the faults are over, three clients keep one model busy while others are asked for. */
    void finish() {
        if (!isOn) {
            return;
        }
        await(
                () -> isCalm() && living().noneMatch(SimModelLifecycle::hasRequests),
                "the requests of the bad minute are not over");

        living().forEach(machine -> machine.confirm(() -> {}));
        await(() -> living().allMatch(SimModelLifecycle::seesTruly), "a cluster state stays wrong");
        await(this::disksAreInOrder, "the lists and disks do not settle");
        acquisitions = 0;
        any().disk.pull("wanted");
        // The second begins with the first, or somewhere within its survey.
        cluster.simulation.runFor(Duration.ofMillis(random.nextInt(1 << random.nextInt(9))));
        any().disk.pull("wanted");
        await(() -> disksAreInOrder() && any().disk.stored.list.find("wanted").isPresent(), "a pull does not end");
        Violation.unless(acquisitions == 1, "one model is fetched " + acquisitions + " times");
        any().ask(SMALL, Demand.FOREVER, () -> served++);
        await(() -> served == 1, "the small model is not served");
        if (random.nextInt(4) == 0) {
            long rushNanos =
                    cluster.simulation.nowNanos() + Duration.ofSeconds(6).toNanos();
            keepBusy(SMALL, () -> cluster.simulation.nowNanos() > rushNanos);
        }
        if (fits("first")) {
            keepBusy("first", () -> served == 3);
            cluster.simulation.runFor(Duration.ofMillis(random.nextInt(9_000)));
            any().ask("second", 1_000, () -> served++);
            any().ask("copy", 1_000, () -> served++);
            await(() -> served == 3, "a model starves beside a busy one");
            askAsCrowd();
        }
        await(() -> living().noneMatch(SimModelLifecycle::hasRequests), "the last requests do not end");
        Violation.unless(any().has(SMALL), "the small model was evicted");
        any().unload(SMALL);
        await(() -> living().allMatch(SimModelLifecycle::isEmpty), "models are left after their keep-alives");
        askInVain();
    }

    /** A crowd asks for two models that evict each other. */
    private void askAsCrowd() {
        int clients = Math.min(cluster.crowd.size(), SimCrowd.PATIENT);
        if (clients > 0) {
            SimModelLifecycle door = any();
            var over = new BitSet();
            for (int client = 0; client < clients; client++) {
                int number = client;
                door.ask(client % 2 == 0 ? "first" : "second", 1_000, () -> over.set(number));
            }
            await(() -> over.cardinality() == clients, "a crowd is not served");
        }
    }

    private void askInVain() {
        SimModelLifecycle asker = any();
        SimHost keeper = any().host;
        SimFiles.Fault fault = keeper != asker.host && cluster.faults.canSpare(keeper)
                ? SimFiles.Fault.ONLY_COPY_OFF
                : random.nextBoolean() ? SimFiles.Fault.DELETED : SimFiles.Fault.DAMAGED;
        cluster.reach(fault);
        keeper.tell("has the small model's file " + fault);
        files.strike(fault, keeper);
        if (fault == SimFiles.Fault.ONLY_COPY_OFF) {
            cluster.strike(new Scenario.Fault(0, 0, Scenario.Kind.KILL, keeper.number, 0));
        }
        asker.ask(SMALL, 0, () -> {});
        cluster.simulation.runFor(Duration.ofSeconds(5));
        Violation.unless(!asker.hasRequests(), "a request waits for a file that cannot come: " + asker);
    }

    private boolean disksAreInOrder() {
        return living().allMatch(machine -> machine.disk.isInOrder())
                && living().map(machine -> machine.disk.stored.list).distinct().count() == 1;
    }

    private void keepBusy(String file, BooleanSupplier enough) {
        for (int client = 0; client < 3; client++) {
            askUntil(any(), file, enough);
        }
    }

    private void askUntil(SimModelLifecycle machine, String file, BooleanSupplier enough) {
        if (!enough.getAsBoolean()) {
            machine.ask(file, file.equals(SMALL) ? Demand.FOREVER : 1_000, () -> askUntil(machine, file, enough));
        }
    }

    private void await(BooleanSupplier condition, String otherwise) {
        long end = cluster.simulation.nowNanos() + PATIENCE.toNanos();
        while (!condition.getAsBoolean()) {
            if (cluster.simulation.nowNanos() > end) {
                throw new Violation(otherwise + ": " + living().toList());
            }
            cluster.simulation.runFor(Duration.ofMillis(500));
        }
    }
}
