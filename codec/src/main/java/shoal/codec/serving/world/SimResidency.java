package shoal.codec.serving.world;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.residency.Affinity;
import shoal.codec.residency.ModelState;
import shoal.codec.residency.Report;
import shoal.codec.residency.Residency;
import shoal.codec.residency.ResidencyEffect;
import shoal.codec.residency.ResidencyInput;
import shoal.codec.residency.Runner;

/** One machine's real {@link Residency}, with its clients and with stand-ins for the coordinators that it starts. */
final class SimResidency {
    static final long MEMORY = 1200;

    final SimHost host;

    private final SimModels models;
    private final SimProcess process;
    private final Residency state;
    private final Consumer<ResidencyInput> driver;
    private final Map<String, StandIn> coordinators = new LinkedHashMap<>();
    private final Map<Long, Asked> requests = new HashMap<>();
    private final List<String> admitted = new ArrayList<>();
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

    SimResidency(SimModels models, SimHost host) {
        this.models = models;
        this.host = host;
        process = host.process();
        state = new Residency(host.id, models.random.nextLong() | 1, MEMORY);
        driver = process.drive(state, new ResidencyInput.Tick(), this::carryOut);
    }

    void start() {
        driver.accept(new ResidencyInput.Swarm(
                models.takingPart().map(each -> each.id).toList(), coordinating(), models.all));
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
                && state.states(process.nowNanos()).isEmpty();
    }

    private void carryOut(ResidencyEffect effect) {
        host.cluster.reach(effect.getClass());
        switch (effect) {
            case ResidencyEffect.Exchange(NodeId with, Report report) -> exchange(host.cluster.host(with), report);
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

    private void exchange(SimHost with, Report report) {
        SimStreams.End stream = host.cluster.streams.open(host, with, models.random);
        stream.send(far -> {
            SimResidency other = Objects.requireNonNull(models.machines.get(with));
            other.driver.accept(new ResidencyInput.Heard(host.id, report));
            Report reply = other.state.report(other.process.nowNanos());
            far.send(_ -> {
                stream.close();
                driver.accept(new ResidencyInput.Heard(with.id, reply));
            });
        });
    }

    private Stream<SimResidency> inReach() {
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
