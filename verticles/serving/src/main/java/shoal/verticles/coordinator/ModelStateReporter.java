package shoal.verticles.coordinator;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.MachineShortage;
import shoal.core.lifecycle.ModelServingNodes;
import shoal.core.lifecycle.Runner;
import shoal.core.models.ModelFacts;
import shoal.core.placement.Offloading;
import shoal.core.placement.PlacementInput;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.images.ProjectorFinder;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.placement.PlacementService;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PeerNetwork;

/** Reports a coordinator's state for loading on demand, and shares its nodes with other models. One event loop. */
final class ModelStateReporter {
    private static final long LEAST_MEETING_MILLIS = 500;

    /** A placement without a late machine may send a model's bytes once more, so a large model waits longer: a second for each gigabyte. */
    private static final long BYTES_PER_MEETING_MILLI = 1_000_000;

    private static final long RETIREMENT_MILLIS = 1000;

    /** New offers of the stages cost the prefix cache, so a change below this part of a node's memory is let be. */
    private static final int NOTABLE_PART = 10;

    private final PeerNetwork peers;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final PlacementDriver upkeep;
    private final NodeDiscovery members;
    private final LifecycleEffect.Start task;
    private final Consumer<Runner> listener;
    private final ProjectorFinder projectors;

    /** What each node had for this model when the pipeline was set up. */
    private final Map<NodeId, Long> offered = new HashMap<>();

    private Runner told = Runner.STARTING;
    private boolean lean;
    private boolean hasMet;
    private boolean notFound;
    private boolean isDue;
    private boolean ended;

    ModelStateReporter(
            PeerNetwork peers,
            Profile profile,
            CoordinatorDriver driver,
            PlacementDriver upkeep,
            LifecycleEffect.Start task,
            Consumer<Runner> listener,
            ProjectorFinder projectors) {
        this.projectors = projectors;
        this.peers = peers;
        this.profile = profile;
        this.driver = driver;
        this.upkeep = upkeep;
        this.task = task;
        this.listener = listener;
        members = upkeep.members();
        members.leaveAlone(_ -> ended);
        members.onLateReport(node -> {
            if (driver.engine() != null && offered.containsKey(node) && hasOtherShare()) {
                rejoin();
            }
        });
    }

    /** Completes when the machines are known, so that the first placement is not made with this one alone. */
    Future<?> meet(long modelBytes) {
        return Future.join(task.machines().stream()
                        .map(id -> members.ask(id, "answers in the swarm"))
                        .toList())
                .andThen(_ -> hasMet = true)
                .timeout(Math.max(LEAST_MEETING_MILLIS, modelBytes / BYTES_PER_MEETING_MILLI), TimeUnit.MILLISECONDS)
                .otherwiseEmpty();
    }

    void steer(LifecycleEffect.Steer order) {
        lean = order.lean();
        if (driver.engine() == null) {
            // A standby places nothing, and asks the nodes before its first plan.
            driver.feed(new PlacementInput.Room(lean, false));
        } else {
            members.refresh().onSuccess(_ -> driver.feed(new PlacementInput.Room(lean, hasOtherShare())));
        }
    }

    /** Whether a stage has notably more or less memory for this model than when the pipeline was set up. */
    private boolean hasOtherShare() {
        return offered.entrySet().stream()
                .anyMatch(each -> members.get(each.getKey()) instanceof Result.Capabilities node
                        && Math.abs(PlacementService.memoryFor(driver.knownModel(), node) - each.getValue())
                                > node.memoryBytes() / NOTABLE_PART);
    }

    /** This model's share of what loaded weights leave of this machine's memory; 0 where it does not lead, or should not compute. */
    long spareBytes() {
        return driver.engine() != null
                        && !lean
                        && !offered.isEmpty()
                        && members.isWorking(peers.nodeId())
                        && members.get(peers.nodeId()) instanceof Result.Capabilities here
                        && !here.standsBack()
                ? (here.memoryBytes()
                                - here.loaded().stream()
                                        .mapToLong(Result.LoadedShard::memoryBytes)
                                        .sum())
                        / Math.max(
                                1,
                                here.loaded().stream()
                                        .map(Result.LoadedShard::piecesRoot)
                                        .distinct()
                                        .count())
                : 0;
    }

    /** This machine's stages make new offers once no answer runs. */
    void roomChanged() {
        if (offered.containsKey(peers.nodeId())) {
            rejoin();
        }
    }

    /** All stages get their tasks anew once no answer runs. */
    void rejoin() {
        if (!ended) {
            driver.feed(new PlacementInput.Room(lean, true));
        }
    }

    void found() {
        driver.feed(new PlacementInput.Room(lean, false));
        report();
    }

    void notFound() {
        notFound = true;
        report();
    }

    void placed(List<NodeId> nodes) {
        offered.clear();
        for (NodeId id : nodes) {
            if (members.get(id) instanceof Result.Capabilities node) {
                offered.put(id, PlacementService.memoryFor(driver.knownModel(), node));
            }
        }
    }

    /** Machines drop the layers by themselves. Roles are told to. */
    Future<Boolean> retire(boolean unloads) {
        ServedModel model = unloads && driver.engine() != null ? driver.model() : null;
        ended = true;
        driver.feedNow(new EngineInput.Close(ErrorCode.NOT_READY, "this coordinator has ended. Ask again."));
        driver.stop();
        var steps = new ArrayList<Future<?>>(List.of(upkeep.groups().dissolve()));
        for (NodeId node : members.ids()) {
            upkeep.watch().release(node);
            if (model != null && !task.machines().contains(node)) {
                steps.add(members.update(node).compose(_ -> unload(model, node)));
            }
        }
        return Future.join(steps)
                .timeout(RETIREMENT_MILLIS, TimeUnit.MILLISECONDS)
                .map(true)
                .otherwise(false);
    }

    private Future<?> unload(ServedModel model, NodeId id) {
        return members.get(id) instanceof Result.Capabilities node
                ? Future.join(PlacementService.member(model, node, "", false).loaded().stream()
                        .map(layers -> upkeep.loads().unload(model, id, layers))
                        .toList())
                : Future.succeededFuture();
    }

    void end() {
        ended = true;
        listener.accept(Runner.STARTING);
    }

    /** Tells the listener what has changed, once the present event has been dealt with. */
    void report() {
        if (!isDue) {
            isDue = true;
            peers.vertx().runOnContext(_ -> {
                isDue = false;
                Runner now = runner();
                if (!ended && !now.equals(told)) {
                    told = now;
                    listener.accept(now);
                }
            });
        }
    }

    private Runner runner() {
        if (!(driver.state() instanceof Coordinator state)) {
            return Runner.withoutModel(
                    notFound ? Runner.State.NOT_FOUND : Runner.State.STARTING,
                    new CoordinatorStatus(
                            peers.nodeId(),
                            task.file(),
                            null,
                            CoordinatorState.NOT_READY,
                            false,
                            driver.whyNotReady()));
        }
        ModelServingNodes nodes = state.ready() instanceof Pipeline pipeline && state.engine() instanceof Engine engine
                ? new ModelServingNodes(
                        pipeline.hops().stream().map(hop -> hop.node().id()).toList(),
                        List.copyOf(engine.replicaNodes()),
                        engine.pipelines())
                : ModelServingNodes.NONE;
        boolean busy = state.requestCount() > 0;
        Runner.State now = state.loadState(upkeep::fitsAlone, hasMet && !members.awaitsNode());
        ServedModel model = driver.knownModel();
        ModelFacts facts = model.facts(driver.contextLength(profile), projectors.found() != null);
        return new Runner(
                now,
                model.manifest().modelRoot(),
                state.succession().leader(),
                busy,
                nodes,
                MachineShortage.of(
                        now,
                        state.reconciler().waitsForNodes(),
                        state.reconciler().workingNodes()),
                now == Runner.State.LOADING
                        ? state.reconciler().awaited()
                        : now == Runner.State.STUCK
                                ? state.reconciler().whyNotReady().replaceFirst("\\.$", "")
                                : "",
                state.card(peers.nodeId(), model.name(), facts, StateMachineDriver.nowNanos())
                        .withGpuBytes(state.ready() instanceof Pipeline pipeline ? gpuBytes(model, pipeline) : 0));
    }

    /** As a share of the file's size, so that a model whose layers all lie on GPUs counts whole. */
    private long gpuBytes(ServedModel model, Pipeline pipeline) {
        Map<NodeId, Long> placed = pipeline.hops().stream()
                .collect(Collectors.toMap(
                        hop -> hop.node().id(), hop -> hop.shard().size(), Long::sum));
        double onGpus = placed.entrySet().stream()
                .mapToLong(each -> members.get(each.getKey()) instanceof Result.Capabilities node
                        ? Offloading.bytesOnGpu(
                                node.devices(),
                                node.kernels(),
                                node.memoryBytes() - PlacementService.memoryFor(model, node),
                                each.getValue())
                        : 0)
                .sum();
        return Math.round(
                onGpus / placed.values().stream().mapToLong(Long::longValue).sum() * weightsBytes());
    }

    private long weightsBytes() {
        return driver.knownModel().manifest().modelSize();
    }
}
