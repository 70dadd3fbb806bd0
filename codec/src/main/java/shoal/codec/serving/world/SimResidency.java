package shoal.codec.serving.world;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.models.ModelFacts;
import shoal.codec.models.ModelList;
import shoal.codec.residency.Affinity;
import shoal.codec.residency.CoordinatorCard;
import shoal.codec.residency.Demand;
import shoal.codec.residency.Inventory;
import shoal.codec.residency.ModelState;
import shoal.codec.residency.Report;
import shoal.codec.residency.Residency;
import shoal.codec.residency.ResidencyEffect;
import shoal.codec.residency.ResidencyInput;
import shoal.codec.residency.Routing;
import shoal.codec.residency.Runner;
import shoal.codec.residency.SwarmPicture;
import shoal.codec.serving.Coordinator;
import shoal.codec.wire.Right;

/**
 * One machine's real {@link Residency}, with its clients. The cluster's own model has the machine's real coordinator, and its answers
 * take the real {@link Routing}. The further models have stand-ins.
 */
final class SimResidency {
    static final long MEMORY = 1200;

    final SimHost host;
    final SimDisk disk;

    private final SimModels models;
    private final SimProcess process;
    private final Residency state;
    private final Consumer<ResidencyInput> driver;
    private final Map<String, StandIn> coordinators = new LinkedHashMap<>();
    private final Map<Long, Asked> requests = new HashMap<>();
    private final List<String> admitted = new ArrayList<>();
    private final Map<Long, Consumer<@Nullable NodeId>> routed = new HashMap<>();
    private final Deque<Runnable> looks = new ArrayDeque<>();
    private Runner real = Runner.STARTING;
    private long realRun = -1;
    private long numbers;

    private record Asked(String file, Runnable served) {}

    private static final class StandIn {
        final ResidencyEffect.Start task;
        Runner runner = Runner.STARTING;
        int answers;

        StandIn(ResidencyEffect.Start task) {
            this.task = task;
        }

        boolean isReady() {
            return runner.state() == Runner.State.READY;
        }
    }

    SimResidency(SimModels models, SimHost host, SimDisk.Stored stored) {
        this.models = models;
        this.host = host;
        process = host.process();
        state = new Residency(host.id, models.random.nextLong() | 1, MEMORY);
        driver = process.drive(state, new ResidencyInput.Tick(), this::carryOut);
        disk = new SimDisk(this, models, stored);
    }

    void start() {
        List<Member> members = host.cluster.hosts.stream()
                .map(each -> new Member(each.number, each.id, each.toString(), Right.COMPUTE, false, false, List.of()))
                .toList();
        driver.accept(new Inventory(members, host.number == 0, false, List.of()));
        driver.accept(new ResidencyInput.Swarm(
                models.takingPart().map(each -> each.id).toList(),
                coordinating(),
                Stream.concat(Stream.of(SimModels.REAL), models.all.stream()).toList()));
        disk.start();
        beat();
    }

    /** A coordinator's duty also changes with time alone, and an older one is polled. */
    private void beat() {
        tellOfCoordinator();
        for (SimHost older : host.cluster.hosts) {
            if (older.spec.older() && older.spec.coordinates()) {
                boolean answers = older.process().runs() && host.cluster.streams.reaches(host, older);
                driver.accept(new ResidencyInput.Cards(older.id, answers ? List.of(card(older)) : List.of()));
            }
        }
        process.after(1000, this::beat);
    }

    private static CoordinatorCard card(SimHost of) {
        return of.coordinator()
                .state
                .card(
                        of.id,
                        SimModels.REAL.file(),
                        ModelFacts.UNKNOWN,
                        of.process().nowNanos());
    }

    void tellOfCoordinator() {
        if (realRun >= 0) {
            Coordinator own = host.coordinator().state;
            var now = new Runner(
                    own.loadState(() -> false, true),
                    null,
                    own.succession().leader(),
                    false,
                    own.requestCount() > 0,
                    List.of(),
                    List.of(),
                    "",
                    card(host));
            if (!now.equals(real)) {
                real = now;
                driver.accept(new ResidencyInput.Ran(realRun, now));
            }
        }
    }

    SwarmPicture picture() {
        driver.accept(new ResidencyInput.Disk(host.id, disk.report(), true));
        return state.picture(process.nowNanos());
    }

    void confirm(Runnable then) {
        looks.add(then);
        driver.accept(new ResidencyInput.Look(true));
    }

    /**
     * Admits and routes an answer of the cluster's own model.
     *
     * @param first gets its coordinator, or null if it is refused, so that it looks for one as a client that asks again would
     * @return what ends the request
     */
    Runnable route(Consumer<@Nullable NodeId> first) {
        long request = ++numbers;
        routed.put(request, first);
        driver.accept(
                new ResidencyInput.Acquire(request, SimModels.REAL.file(), Demand.UNSAID, Affinity.Conversation.NONE));
        return () -> driver.accept(new ResidencyInput.Release(request));
    }

    private void dispatch(Consumer<@Nullable NodeId> first, long sinceNanos, boolean confirmed) {
        var wish = new Routing.Wish(SimModels.REAL.file(), true, null, Set.of());
        switch (Routing.route(picture(), wish, Duration.ofNanos(process.nowNanos() - sinceNanos))) {
            case Routing.Route.Here() -> first.accept(host.id);
            case Routing.Route.There(NodeId there, boolean _) -> first.accept(there);
            case Routing.Route.Wait() -> process.after(250, () -> dispatch(first, sinceNanos, false));
            case Routing.Route.Refuse _ when !confirmed -> confirm(() -> dispatch(first, sinceNanos, true));
            case Routing.Route.Refuse(String why) -> {
                host.tell("refuses an answer: " + why);
                first.accept(null);
            }
        }
    }

    /** Whether its picture has every machine as it is, and leads to the one coordinator that serves. */
    boolean seesTruly() {
        SwarmPicture swarm = picture();
        return host.cluster.hosts.stream()
                .allMatch(other -> (swarm.presence(other.id) == SwarmPicture.Presence.ON)
                                == other.process().runs()
                        && other.leads()
                                == other.id.equals(
                                        swarm.overview(SimModels.REAL.file()).leader()));
    }

    private List<NodeId> coordinating() {
        return models.takingPart()
                .filter(each -> each.spec.coordinates())
                .map(each -> each.id)
                .toList();
    }

    void ask(String file, long keepMillis, Runnable served) {
        process.run(() -> {
            requests.put(++numbers, new Asked(file, served));
            driver.accept(new ResidencyInput.Acquire(numbers, file, keepMillis, Affinity.Conversation.NONE));
        });
    }

    void unload(String file) {
        driver.accept(new ResidencyInput.Unload(file));
    }

    boolean has(String file) {
        return state.states(process.nowNanos()).stream()
                .anyMatch(each -> each.file().equals(file) && each.phase() == ModelState.Phase.LOADED);
    }

    boolean hasRequests() {
        return !requests.isEmpty();
    }

    boolean isEmpty() {
        return !hasRequests()
                && coordinators.isEmpty()
                && state.states(process.nowNanos()).stream()
                        .allMatch(each -> each.file().equals(SimModels.REAL.file()));
    }

    private void carryOut(ResidencyEffect effect) {
        host.cluster.reach(effect.getClass());
        switch (effect) {
            case ResidencyEffect.Exchange(NodeId with, Report report) -> exchange(host.cluster.host(with), report);
            case ResidencyEffect.Probe(NodeId machine) -> exchange(host.cluster.host(machine), null);
            case ResidencyEffect.Confirmed() -> process.after(0, looks.removeFirst());
            case ResidencyEffect.Start task
            when task.file().equals(SimModels.REAL.file()) -> {
                realRun = task.run();
                real = Runner.STARTING;
                tellOfCoordinator();
            }
            case ResidencyEffect.Stop(String file, boolean _)
            when file.equals(SimModels.REAL.file()) -> throw new Violation("the model that must stay is dropped");
            case ResidencyEffect.Admit(long request, NodeId _)
            when routed.remove(request) instanceof Consumer<@Nullable NodeId> first ->
                process.after(0, () -> dispatch(first, process.nowNanos(), false));
            case ResidencyEffect.Start task -> {
                host.tell("loads " + task.file() + (task.replica() ? " as a replica" : ""));
                var coordinator = new StandIn(task);
                coordinators.put(task.file(), coordinator);
                process.after(models.random.nextInt(50, 900), () -> tend(coordinator));
            }
            case ResidencyEffect.Stop(String file, boolean unloads) -> {
                host.tell("drops " + file);
                Violation.unless(
                        Objects.requireNonNull(coordinators.remove(file)).answers == 0,
                        "an answer of " + file + " is cut off");
                Violation.unless(
                        !unloads
                                || !models.isCalm()
                                || models.living().noneMatch(other -> other.admitted.contains(file)),
                        file + " leaves under an admitted request");
            }
            case ResidencyEffect.Admit(long request, NodeId at) -> {
                admitted.add(Objects.requireNonNull(requests.get(request)).file());
                process.after(models.random.nextInt(100), () -> answer(request, at));
            }
            case ResidencyEffect.Refuse(long request, String why) -> {
                Violation.unless(!models.isCalm(), "a request is refused: " + why);
                requests.remove(request);
            }
            case ResidencyEffect.Steer _, ResidencyEffect.Keep _, ResidencyEffect.Wait _ -> {}
        }
    }

    /** @param report null for a probe */
    private void exchange(SimHost with, @Nullable Report report) {
        SimStreams.End stream = host.cluster.streams.open(host, with, models.random);
        Consumer<SimResidency> disks = disks();
        stream.send(far -> {
            SimResidency other = models.machines.get(with);
            if (other != null) {
                disks.accept(other);
                other.driver.accept(
                        report == null
                                ? new ResidencyInput.Answered(host.id)
                                : new ResidencyInput.Heard(host.id, report));
            }
            ResidencyInput reply = other == null || report == null
                    ? new ResidencyInput.Answered(with.id)
                    : new ResidencyInput.Heard(with.id, other.state.report(other.process.nowNanos()));
            Consumer<SimResidency> theirs = other == null ? _ -> {} : other.disks();
            far.send(_ -> {
                stream.close();
                theirs.accept(this);
                driver.accept(reply);
            });
        });
    }

    /** This machine's list and disk as they are now, for another to take in. */
    private Consumer<SimResidency> disks() {
        ModelList list = disk.stored.list;
        var told = new ResidencyInput.Disk(host.id, disk.report(), true);
        return other -> {
            other.disk.merge(list);
            other.driver.accept(told);
        };
    }

    Stream<SimResidency> inReach() {
        return models.living()
                .filter(other -> other.process.runs()
                        && host.cluster.streams.reaches(host, other.host)
                        && host.cluster.streams.reaches(other.host, host));
    }

    /** The first coordinator within reach leads. It has room unless another large model is ready. */
    private void tend(StandIn own) {
        String file = own.task.file();
        if (coordinators.get(file) == own) {
            SimResidency leader = own.task.replica()
                    ? this
                    : inReach()
                            .filter(other ->
                                    other.coordinators.get(file) instanceof StandIn each && !each.task.replica())
                            .findFirst()
                            .orElse(this);
            boolean lacksRoom = !own.isReady()
                    && !own.task.replica()
                    && !file.equals(SimModels.SMALL)
                    && inReach()
                            .flatMap(other -> other.coordinators.values().stream())
                            .anyMatch(each -> each.isReady()
                                    && !List.of(file, SimModels.SMALL).contains(each.task.file()));
            report(
                    own,
                    leader != this ? Runner.State.STANDS_BY : lacksRoom ? Runner.State.LACKS_ROOM : Runner.State.READY,
                    leader == this ? null : leader.host.id);
            process.after(1000, () -> tend(own));
        }
    }

    private void report(StandIn own, Runner.State now, @Nullable NodeId leader) {
        var runner = new Runner(now, null, leader, own.task.replica(), own.answers > 0, List.of(), coordinating());
        if (!runner.equals(own.runner)) {
            own.runner = runner;
            driver.accept(new ResidencyInput.Ran(own.task.run(), runner));
        }
    }

    private void answer(long request, @Nullable NodeId at) {
        Asked asked = Objects.requireNonNull(requests.get(request));
        int millis = models.random.nextInt(100, 3_000);
        Optional<SimResidency> server = inReach()
                .filter(other -> other.coordinators.get(asked.file()) instanceof StandIn each && each.isReady())
                .min(Comparator.comparing(other -> !other.host.id.equals(at)));
        Violation.unless(
                server.isPresent() || !models.isCalm(),
                "a request is admitted, and " + asked.file() + " is ready nowhere");
        server.ifPresent(other -> {
            StandIn coordinator = Objects.requireNonNull(other.coordinators.get(asked.file()));
            other.count(coordinator, 1);
            other.process.after(millis, () -> other.count(coordinator, -1));
        });
        process.after(millis, () -> {
            admitted.remove(asked.file());
            requests.remove(request);
            driver.accept(new ResidencyInput.Release(request));
            asked.served().run();
        });
    }

    private void count(StandIn own, int answers) {
        own.answers += answers;
        report(own, own.runner.state(), own.runner.leader());
    }

    @Override
    public String toString() {
        return host + " has " + state.states(process.nowNanos());
    }
}
