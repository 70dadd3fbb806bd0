package shoal.testkit.cluster;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.codec.wire.Sampling;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.ClusterSummary;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.Demand;
import shoal.core.lifecycle.Inventory;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.MachineShortage;
import shoal.core.lifecycle.ModelLifecycle;
import shoal.core.lifecycle.ModelServingNodes;
import shoal.core.lifecycle.ModelState;
import shoal.core.lifecycle.Report;
import shoal.core.lifecycle.Routing;
import shoal.core.lifecycle.Runner;
import shoal.core.member.Member;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;
import shoal.core.models.Supply;
import shoal.core.serving.Engine;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;

/** One machine's real {@link ModelLifecycle}, with the real coordinators that it starts and stops, and clients that take the real {@link Routing}. */
final class SimModelLifecycle {
    final SimHost host;
    final SimDisk disk;

    private final SimModels models;
    private final SimProcess process;
    private final ModelLifecycle state;
    private final SimWaitCheck reasons;
    private final Consumer<LifecycleInput> driver;
    private final Map<SimCoordinator, Started> coordinators = new LinkedHashMap<>();
    private final Map<Long, Asked> requests = new HashMap<>();
    private final Map<Long, String> admitted = new HashMap<>();
    private final Deque<Runnable> looks = new ArrayDeque<>();
    private Set<String> planned = Set.of();
    private Set<String> held = Set.of();
    private long numbers;

    /** @param routed gets the coordinator, or null if the request is refused */
    private record Asked(String file, Consumer<@Nullable NodeId> routed) {}

    private record Started(LifecycleEffect.Start task, Runner told) {}

    SimModelLifecycle(SimModels models, SimHost host, SimDisk.Stored stored) {
        this.models = models;
        this.host = host;
        process = host.process();
        state = new ModelLifecycle(host.id, models.random.nextLong() | 1, host.spec.stranger() ? 0 : SimModels.MEMORY);
        driver = process.drive(state, new LifecycleInput.Tick(), this::carryOut);
        disk = new SimDisk(this, models, stored);
        reasons = new SimWaitCheck(models, this);
    }

    void start() {
        List<Member> members = host.cluster.hosts.stream()
                .map(each -> new Member(each.number, each.id, each.toString(), Right.COMPUTE, false, false, List.of()))
                .toList();
        driver.accept(new Inventory(members, host.number == 0, false, List.of()));
        driver.accept(new LifecycleInput.Swarm(
                models.takingPart().map(each -> each.id).toList(),
                coordinating(),
                Stream.concat(Stream.of(SimModels.MAIN), models.all.stream()).toList()));
        disk.start();
        beat();
    }

    /** A coordinator's duty also changes with time alone. */
    private void beat() {
        List.copyOf(coordinators.keySet()).forEach(this::tellOf);
        dropUnusedLayers();
        reasons.check(state.waits(), process.nowNanos());
        process.after(1000, this::beat);
    }

    private static CoordinatorStatus card(SimCoordinator of, SimHost at) {
        return of.state.card(
                at.id, of.model.file, ModelFacts.UNKNOWN, at.process().nowNanos());
    }

    void tellOf(SimCoordinator own) {
        if (coordinators.get(own) instanceof Started(LifecycleEffect.Start task, Runner told)) {
            ModelServingNodes nodes = own.state.ready() instanceof Pipeline pipeline
                            && own.state.engine() instanceof Engine engine
                    ? new ModelServingNodes(
                            List.copyOf(pipeline.nodes()), List.copyOf(engine.replicaNodes()), engine.pipelines())
                    : ModelServingNodes.NONE;
            Runner.State load = own.state.loadState(own.nodes::fitsAlone, own.nodes.hasMet());
            var now = new Runner(
                    load,
                    null,
                    own.state.succession().leader(),
                    own.state.requestCount() > 0,
                    nodes,
                    MachineShortage.of(
                            load,
                            own.state.reconciler().waitsForNodes(),
                            own.state.reconciler().workingNodes()),
                    "",
                    card(own, host));
            if (!now.equals(told)) {
                coordinators.put(own, new Started(task, now));
                driver.accept(new LifecycleInput.Ran(task.run(), now));
            }
        }
    }

    /** As in the product, layers stay while a coordinator watches this node, since its orders can come before the plan. */
    private void dropUnusedLayers() {
        var now = new HashSet<String>();
        for (SimModel model : models.further.values()) {
            if (model.hasNode(host)) {
                SimNode node = model.node(host);
                if (!planned.contains(model.file)
                        && inReach()
                                .noneMatch(other -> model.coordinator(other.host) instanceof SimCoordinator watcher
                                        && watcher.nodes.watches(host))) {
                    List.copyOf(node.loaded).forEach(node::unload);
                }
                if (!node.loaded.isEmpty()) {
                    now.add(model.file);
                }
            }
        }
        if (!now.equals(held)) {
            held = now;
            driver.accept(new LifecycleInput.Holds(now));
        }
    }

    ClusterState clusterState() {
        driver.accept(new LifecycleInput.Disk(host.id, disk.report(), true));
        return state.picture(process.nowNanos());
    }

    /** The connection with that machine has timed out. */
    void lost(SimHost other) {
        driver.accept(new LifecycleInput.Stirred(other.id));
    }

    /** The machines that its cluster state knows to run a coordinator. */
    Set<NodeId> coordinatorsOf(SimModel model) {
        return Set.copyOf(state.picture(process.nowNanos()).coordinatorsOf(model.file));
    }

    void confirm(Runnable then) {
        looks.add(then);
        driver.accept(new LifecycleInput.Look(true));
    }

    /**
     * Admits and routes an answer of the cluster's own model.
     *
     * @param first gets its coordinator, or null if it is refused, so that it looks for one as a client that asks again would
     * @return what ends the request
     */
    Runnable route(Consumer<@Nullable NodeId> first) {
        long request = acquire(SimModels.MAIN.file(), Demand.UNSAID, first);
        return () -> release(request);
    }

    private long acquire(String file, long keepMillis, Consumer<@Nullable NodeId> routed) {
        long request = ++numbers;
        requests.put(request, new Asked(file, routed));
        driver.accept(new LifecycleInput.Acquire(request, file, keepMillis));
        return request;
    }

    private void release(long request) {
        requests.remove(request);
        admitted.remove(request);
        driver.accept(new LifecycleInput.Release(request));
    }

    private void dispatch(Asked asked, long sinceNanos, boolean confirmed) {
        var wish = new Routing.Wish(asked.file(), true, null, Set.of());
        switch (Routing.route(clusterState(), wish, Duration.ofNanos(process.nowNanos() - sinceNanos))) {
            case Routing.Route.Here() -> asked.routed().accept(host.id);
            case Routing.Route.There(NodeId there, boolean _) -> asked.routed().accept(there);
            case Routing.Route.Wait() -> process.after(250, () -> dispatch(asked, sinceNanos, false));
            case Routing.Route.Refuse _ when !confirmed -> confirm(() -> dispatch(asked, sinceNanos, true));
            case Routing.Route.Refuse(String why) -> refuse(asked, why);
        }
    }

    private void refuse(Asked asked, String why) {
        host.tell("refuses a request for " + asked.file() + ": " + why);
        asked.routed().accept(null);
    }

    /** Whether its cluster state has every machine as it is, and leads to the one coordinator that serves. */
    boolean seesTruly() {
        ClusterState swarm = clusterState();
        return host.cluster.hosts.stream()
                .allMatch(other -> (swarm.presence(other.id) == ClusterState.Presence.ON)
                                == other.process().runs()
                        && other.leads()
                                == other.id.equals(
                                        swarm.overview(SimModels.MAIN.file()).leader()));
    }

    private List<NodeId> coordinating() {
        return models.takingPart()
                .filter(each -> each.spec.coordinates())
                .map(each -> each.id)
                .toList();
    }

    /** Asks one of the further models for a few tokens. */
    void ask(String file, long keepMillis, Runnable over) {
        process.run(() -> {
            long request = numbers + 1;
            long askedNanos = host.cluster.simulation.nowNanos();
            boolean mustAnswer = models.fits(file) && !models.files.isFaulty(file);
            Consumer<@Nullable RequestEvent> end = last -> {
                Violation.unless(
                        last instanceof RequestEvent.Finished || !mustAnswer || !models.isCalmSince(askedNanos),
                        "a request for " + file + " at " + host + " ends with " + last);
                release(request);
                over.run();
            };
            acquire(file, keepMillis, at -> {
                if (at == null) {
                    end.accept(null);
                } else {
                    SimModel model = models.of(file);
                    SimHost there = host.cluster.host(at);
                    model.<RequestEvent>ask(host, there, reply -> submit(model, there, reply), end);
                }
            });
        });
    }

    /** Runs at the coordinator's machine. */
    private void submit(SimModel model, SimHost there, Consumer<RequestEvent> end) {
        if (!(model.coordinator(there) instanceof SimCoordinator coordinator)) {
            end.accept(new RequestEvent.Failed(ErrorCode.NOT_FOUND, there + " has no coordinator"));
            return;
        }
        List<Integer> prompt = List.of(1, models.random.nextInt(2, 99));
        coordinator.submit(
                Request.generation(
                        coordinator.nextId(),
                        "",
                        Request.Audience.STREAM,
                        Set.of(),
                        prompt,
                        models.random.nextInt(2, 30),
                        Sampling.GREEDY),
                event -> {
                    if (event instanceof RequestEvent.End) {
                        end.accept(event);
                    }
                });
        Objects.requireNonNull(models.machines.get(there)).tellOf(coordinator);
    }

    void unload(String file) {
        driver.accept(new LifecycleInput.Unload(file));
    }

    boolean has(String file) {
        return state.states(process.nowNanos()).stream()
                .anyMatch(each -> each.file().equals(file) && each.phase() == ModelState.Phase.LOADED);
    }

    boolean hasRequestFor(String file) {
        return requests.values().stream().anyMatch(asked -> asked.file().equals(file));
    }

    boolean hasRequests() {
        return requests.values().stream().anyMatch(asked -> models.further.containsKey(asked.file()));
    }

    boolean isEmpty() {
        return !hasRequests()
                && held.isEmpty()
                && coordinators.keySet().stream().allMatch(each -> each.model.isMain())
                && state.states(process.nowNanos()).stream()
                        .allMatch(each -> each.file().equals(SimModels.MAIN.file()));
    }

    private void carryOut(LifecycleEffect effect) {
        host.cluster.reach(effect.getClass());
        switch (effect) {
            case LifecycleEffect.Exchange(NodeId with, Report report) -> exchange(host.cluster.host(with), report);
            case LifecycleEffect.Probe(NodeId machine) -> exchange(host.cluster.host(machine), null);
            case LifecycleEffect.Confirmed() -> process.after(0, looks.removeFirst());
            case LifecycleEffect.Start task -> start(task);
            case LifecycleEffect.Stop(String file, boolean unloads) -> stop(models.of(file), unloads);
            case LifecycleEffect.Steer order -> {
                if (models.further.get(order.file()) instanceof SimModel model) {
                    model.at(host, own -> own.nodes.steer(order));
                }
            }
            case LifecycleEffect.Keep(Set<String> files) -> {
                planned = files;
                dropUnusedLayers();
            }
            case LifecycleEffect.Admit(long request) -> {
                Asked asked = Objects.requireNonNull(requests.get(request));
                admitted.put(request, asked.file());
                process.after(0, () -> dispatch(asked, process.nowNanos(), false));
            }
            case LifecycleEffect.Refuse(long request, String why) -> {
                Asked asked = Objects.requireNonNull(requests.get(request));
                process.after(0, () -> refuse(asked, why));
            }
            case LifecycleEffect.AskSupply(String file) ->
                process.after(0, () -> {
                    if (models.files.isFaulty(file)) {
                        confirm(() ->
                                driver.accept(new LifecycleInput.Supplied(file, models.files.supply(clusterState()))));
                    } else {
                        driver.accept(new LifecycleInput.Supplied(file, Supply.AT_HAND));
                    }
                });
            case LifecycleEffect.Wait _ -> {}
        }
    }

    /** The main model's coordinator runs from the start, also in the seeds that have no further models. */
    private void start(LifecycleEffect.Start task) {
        SimModel model = models.of(task.file());
        boolean runs = model.isMain() && !host.cluster.scenario.isOffice();
        SimCoordinator own = runs ? host.coordinator() : model.addCoordinator(host);
        coordinators.put(own, new Started(task, Runner.STARTING));
        if (!runs) {
            host.tell("loads " + task.file());
            own.startOnceItKnows(task.machines(), task.leads());
        }
        tellOf(own);
    }

    private void stop(SimModel model, boolean unloads) {
        host.tell("drops " + model.file);
        SimCoordinator own = Objects.requireNonNull(model.coordinator(host));
        Violation.unless(
                !model.isMain() || !unloads && host.cluster.scenario.isOffice(), "the model that must stay is dropped");
        Violation.unless(own.state.requestCount() == 0, "an answer of " + model.file + " is cut off");
        Violation.unless(
                !unloads
                        || !models.isCalm()
                        || models.living().noneMatch(other -> other.admitted.containsValue(model.file)),
                model.file + " leaves under an admitted request");
        coordinators.remove(own);
        model.stopCoordinator(host);
    }

    /** @param report null for a probe */
    private void exchange(SimHost with, @Nullable Report report) {
        SimStreams.End stream = host.cluster.streams.open(host, with, models.random);
        if (host.cluster.scenario.isOffice()) {
            stream.onClose(() -> driver.accept(new LifecycleInput.Unreachable(with.id)));
        }
        Consumer<SimModelLifecycle> disks = disks();
        stream.send(far -> {
            SimModelLifecycle other = models.machines.get(with);
            if (other != null) {
                disks.accept(other);
                other.driver.accept(
                        report == null
                                ? new LifecycleInput.Answered(host.id)
                                : new LifecycleInput.Heard(host.id, report));
            }
            LifecycleInput reply = other == null || report == null
                    ? new LifecycleInput.Answered(with.id)
                    : new LifecycleInput.Heard(with.id, other.state.report(other.process.nowNanos()));
            Consumer<SimModelLifecycle> theirs = other == null ? _ -> {} : other.disks();
            ClusterSummary summary = other == null || report == null
                    ? ClusterSummary.NONE
                    : other.state.summary(other.process.nowNanos());
            far.send(_ -> {
                stream.close();
                theirs.accept(this);
                state.hear(with.id, summary, process.nowNanos());
                driver.accept(reply);
            });
        });
    }

    /** This machine's list and disk as they are now, for another to take in. */
    private Consumer<SimModelLifecycle> disks() {
        ModelList list = disk.stored.list;
        var told = new LifecycleInput.Disk(host.id, disk.report(), true);
        return other -> {
            other.disk.merge(list);
            other.driver.accept(told);
        };
    }

    Stream<SimModelLifecycle> inReach() {
        return models.living()
                .filter(other -> other.process.runs()
                        && host.cluster.streams.reaches(host, other.host)
                        && host.cluster.streams.reaches(other.host, host));
    }

    @Override
    public String toString() {
        return host + " has " + state.states(process.nowNanos());
    }
}
