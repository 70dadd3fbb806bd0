package shoal.testkit.cluster;

import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;
import shoal.core.draft.Proposal;
import shoal.core.failover.LeaderElection;
import shoal.core.member.ControlPlane;
import shoal.core.placement.LayerWork;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.PlacementReconciler;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerEffect;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.serving.Coordinator;
import shoal.core.serving.CoordinatorEffect;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.LayerHolders;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.testkit.cluster.SimStreams.End;

/** Drives the real {@link Coordinator} on a simulated machine, as the coordinator's verticle does on a real one. */
final class SimCoordinator extends SimSurroundings {
    final SimModel model;
    final Coordinator state;
    final SimPlacement nodes;
    final SimJournals journals;

    /** Whether it has been told that inexact helpers may compute. */
    boolean mayBeHelped;

    private final SimHost host;
    private final Cluster cluster;
    private final SimStageCalls calls;
    private final Consumer<CoordinatorInput> driver;
    private final Map<SimHost, End> stages = new LinkedHashMap<>();
    private final Map<Long, Consumer<RequestEvent>> listeners = new HashMap<>();

    /** The request that last came for each resumable answer. An earlier one has made way in the journal. */
    private final Map<String, Long> journalled = new HashMap<>();

    private boolean hasEnded;

    private final SimKvNetwork kvNetwork;

    SimCoordinator(SimHost host, SimModel model) {
        kvNetwork = new SimKvNetwork(host, this);
        this.model = model;
        this.host = host;
        cluster = host.cluster;
        mayBeHelped = model.isMain() && cluster.mayBeHelped;
        Scenario scenario = cluster.scenario;
        var engine = new EngineSettings(
                "hash",
                Hash256.ZERO,
                model.sizes.isReal() ? SimDimensions.MODEL_CONTEXT : 4096,
                cluster.endTokens,
                new Scheduler.Settings(
                        1, cluster.sequences, SimCrowd.QUEUE, Math.min(cluster.sequences, 16), Duration.ofSeconds(60)),
                null,
                true,
                model.leastKept(),
                new EngineSettings.Auditing(
                        model.isMain() && scenario.audits(),
                        8,
                        model.isMain() && scenario.has(Scenario.Trait.HELD_AUDITS)));
        var warmUp = cluster.warmsUp
                ? new Coordinator.WarmUp(List.of(1, 2, 3), Long.MAX_VALUE, Duration.ofSeconds(4))
                : null;
        state = new Coordinator(
                new Coordinator.Settings(engine, new PlacementReconciler.Settings(1, true, null), warmUp), this);
        state.reconciler().expect(ControlPlane.isLarge(scenario.hosts().size()), _ -> "");
        state.reconciler().speeds().describe(LayerWork.of(SimPlanner.weighed(model.sizes, model.parts.ranges())));
        nodes = new SimPlacement(host, this);
        journals = new SimJournals(host, this);
        calls = new SimStageCalls(host, this);
        driver = host.process().drive(state, new EngineInput.Tick(), this::carryOut, this::hasEnded);
    }

    /** As the coordinator's verticle does, it waits half a second at most for the machines' nodes. */
    void startOnceItKnows(List<NodeId> machines, boolean leads) {
        nodes.expect(machines);
        host.process().after(500, () -> start(leads));
    }

    void start(boolean leads) {
        feed(new CoordinatorInput.Placement(
                new PlacementInput.Found(model.parts, List.of(new LayerRange(0, model.sizes.layers() - 1)))));
        nodes.start();
        feed(new CoordinatorInput.Election(new LeaderElection.Input.Begin(leads)));
    }

    void stop() {
        feed(new EngineInput.Close(ErrorCode.NOT_READY, "this coordinator has ended"));
        hasEnded = true;
        nodes.stop();
        journals.stop();
        stages.values().forEach(End::close);
    }

    boolean hasEnded() {
        return hasEnded;
    }

    void tell(String what) {
        host.tell(model.isMain() ? what : what + " (" + model.file + ")");
    }

    void feed(CoordinatorInput input) {
        driver.accept(input);
    }

    void submit(Request request, Consumer<RequestEvent> listener) {
        listeners.put(request.id(), listener);
        if (request.resumable() instanceof JournalFrame.JournalBegun begun) {
            journalled.put(begun.id(), request.id());
        }
        feed(new EngineInput.Submit(request));
    }

    boolean isJournalled(String answer, long request) {
        return journalled.getOrDefault(answer, 0L) == request;
    }

    boolean hasListeners() {
        return !listeners.isEmpty();
    }

    /** Whether no request and no audit is left. */
    boolean isIdle() {
        Engine engine = state.engine();
        return listeners.isEmpty()
                && calls.isIdle()
                && (engine == null
                        || engine.size() == 0
                                && engine.schedulers().values().stream().allMatch(each -> each.size() == 0));
    }

    private void carryOut(CoordinatorEffect effect) {
        cluster.reach(effect instanceof EngineEffect.Tell tell ? tell.event().getClass() : effect.getClass());
        if (!(effect instanceof EngineEffect.Send) && state.engine() instanceof Engine engine) {
            engine.statuses().forEach(cluster::reach);
            if (engine.counts().accepted() > 0) {
                cluster.reach(hasDraftModel() ? Scenario.Trait.DRAFT_MODEL : Scenario.Trait.DRAFTS);
            }
        }
        boolean changesItsReport =
                !(effect instanceof EngineEffect) || effect instanceof EngineEffect.Tell(long _, RequestEvent.End _);
        if (changesItsReport && cluster.models.machines.get(host) instanceof SimModelLifecycle machine) {
            host.process().after(0, () -> machine.tellOf(this));
        }
        switch (effect) {
            case EngineEffect.Send wish -> send(wish);
            case EngineEffect.Tell(long request, RequestEvent event) -> {
                Consumer<RequestEvent> listener =
                        event instanceof RequestEvent.End ? listeners.remove(request) : listeners.get(request);
                if (listener == null) {
                    throw new Violation("a request is told " + event + " after its end");
                }
                listener.accept(event);
            }
            case EngineEffect.Join wish -> join(wish);
            case EngineEffect.AskKv wish -> kvNetwork.ask(wish);
            case EngineEffect.CancelKv wish -> kvNetwork.cancel(wish);
            case EngineEffect.CloseStage(NodeId id, Command.ExecuteTask task) ->
                stream(cluster.host(id))
                        .send(far -> model.node(cluster.host(id)).execute(task, far));
            case EngineEffect.Draft(long engine, SchedulerEffect.Draft wish, int _, var _, var _) -> {
                List<Proposal> drafts = cluster.draft(wish.tokens(), wish.most()).stream()
                        .map(token -> new Proposal(token, Proposal.Source.MODEL))
                        .toList();
                host.process()
                        .after(
                                3,
                                () -> feed(new EngineInput.Drafted(
                                        engine, new SchedulerInput.Proposed(wish.session(), wish.line(), drafts))));
            }
            case EngineEffect.Doubt(List<NodeId> suspects, String why) ->
                suspects.forEach(node -> feed(new CoordinatorInput.Placement(new PlacementInput.Doubted(node, why))));
            case EngineEffect.Slow(NodeId node) -> feed(new CoordinatorInput.Placement(new PlacementInput.Slow(node)));
            case EngineEffect.Replicate(NodeId follower, Frame frame) ->
                journals.replicate(cluster.host(follower), frame);
            case EngineEffect.DropFollower(NodeId follower) -> journals.giveUpOn(cluster.host(follower));
            case EngineEffect.Note(boolean _, String text) -> tell("notes: " + text);
            case EngineEffect other -> calls.carryOut(other);
            case CoordinatorEffect.Placement(PlacementEffect wish) -> nodes.carryOut(wish);
            case CoordinatorEffect.Look() -> journals.look();
            case CoordinatorEffect.Follow(NodeId leader) -> journals.follow(cluster.host(leader));
            case CoordinatorEffect.Acknowledge(NodeId leader) -> journals.acknowledge(cluster.host(leader));
            case CoordinatorEffect.Unfollow(NodeId leader) -> journals.unfollow(cluster.host(leader));
            case CoordinatorEffect.Leads leads -> cluster.leads(this, leads.term());
            case CoordinatorEffect.Ready(PlacementEffect.Use use) -> tell("serves with " + use.way());
            case CoordinatorEffect.SteppedDown() -> {
                journals.steppedDown();
                cluster.steppedDown(this, host);
            }
        }
    }

    private End stream(SimHost node) {
        End known = stages.get(node);
        if (known == null || known.isClosed() || known.isReplaced()) {
            known = model.open(host, node).onClose(() -> disconnected(node));
            stages.put(node, known);
        }
        return known;
    }

    private void disconnected(SimHost node) {
        if (stages.get(node) instanceof End last && last.isClosed()) {
            feed(new EngineInput.Disconnected(node.id, node + " is gone"));
        }
    }

    private void send(EngineEffect.Send wish) {
        SimHost node = cluster.host(wish.node());
        if (stages.get(node) instanceof End stream && !stream.isClosed()) {
            stream.send(_ -> model.node(node).take(wish.frame()));
        } else {
            feed(new EngineInput.Unreachable(wish.engine(), wish.epoch(), "the stream to " + node + " is closed"));
        }
    }

    private void join(EngineEffect.Join wish) {
        var accepted = new TreeMap<Integer, Result.TaskAccepted>();
        Epoch epoch = wish.pipeline().epoch();
        for (Command.ExecuteTask task : wish.tasks()) {
            SimHost node = cluster.host(wish.pipeline().node(task.stage()));
            stream(node).send(far -> {
                Result.TaskAccepted result = model.node(node).execute(task, far);
                far.send(_ -> {
                    if (result == null) {
                        feed(new EngineInput.Unreachable(wish.engine(), epoch, node + " has refused its task"));
                    } else if (accepted.put(task.stage(), result) == null
                            && accepted.size() == wish.tasks().size()) {
                        feed(new EngineInput.Joined(wish.engine(), epoch, List.copyOf(accepted.values())));
                    }
                });
            });
        }
    }

    @Override
    public Contact self() {
        return host.contact;
    }

    @Override
    public int rowWidth(int layer) {
        return model.sizes.width();
    }

    @Override
    public long nextId() {
        return model.random.nextLong() | 1;
    }

    @Override
    public boolean trusts(NodeId node) {
        return !cluster.host(node).spec.stranger();
    }

    @Override
    public boolean computeAlike(NodeId one, NodeId other) {
        return cluster.host(one).spec.order().equals(cluster.host(other).spec.order());
    }

    @Override
    public boolean mayHaveInexactHelpers(Set<NodeId> computing) {
        return mayBeHelped && computing.contains(cluster.hosts.getFirst().id);
    }

    @Override
    public @Nullable Pipeline pipeline(PipelineRoute route) {
        return route.nodes().stream().allMatch(nodes::knows) ? pipeline(route, id -> cluster.host(id).contact) : null;
    }

    @Override
    public @Nullable Proposal lookUp(int[] text, int size) {
        List<Integer> next = hasDraftModel() && size % 4 > 0
                ? List.of()
                : cluster.draft(Arrays.stream(text, 0, size).boxed().toList(), 1);
        return next.isEmpty() ? null : new Proposal(next.getFirst(), Proposal.Source.LOOKUP);
    }

    @Override
    public boolean hasDraftModel() {
        return cluster.scenario.has(Scenario.Trait.DRAFT_MODEL);
    }

    @Override
    public LayerHolders holders(Pipeline answering) {
        return !cluster.sharesPrefill
                ? LayerHolders.NONE
                : new LayerHolders(
                        cluster.hosts.stream()
                                .filter(node ->
                                        nodes.knows(node.id) && model.hasNode(node) && cluster.mayReplicate(node))
                                .flatMap(node -> model.node(node).loaded.stream()
                                        .map(layers -> new LayerHolders.Holder(
                                                node.contact,
                                                layers,
                                                node.hardware().weights())))
                                .toList(),
                        model.sizes.positionBytes(),
                        0,
                        Set.of());
    }

    @Override
    public boolean sharesPages(NodeId node) {
        return true;
    }

    @Override
    public List<NodeId> lenders() {
        return cluster.hosts.stream()
                .map(node -> node.id)
                .filter(node -> nodes.knows(node) && trusts(node))
                .toList();
    }

    @Override
    public boolean allowsReplicas() {
        return true;
    }
}
