package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.StageEntry;
import shoal.core.failover.Journal;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.Runner;
import shoal.core.member.ControlPlane;
import shoal.core.models.ModelFacts;
import shoal.core.placement.Holding;
import shoal.core.placement.Layout;
import shoal.core.placement.Member;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.PlacementReconciler;
import shoal.core.placement.Situation;

/**
 * All that a coordinator decides for one model. {@link LeaderElection} says whether it leads, {@link PlacementReconciler} which nodes compute, and the
 * {@link Engine} what becomes of each request. This class joins the three, so that the product and the cluster simulation run the same
 * wiring, and each of them adds only sockets, clocks and disks.
 *
 * <p>A leader gives work only to nodes that back it. To {@link PlacementReconciler}, a node that backs a rival does not exist. So a coordinator
 * that leads by mistake, on its own side of a partition or just after its sleep, disturbs no other's requests before it steps down.
 *
 * <p>A standby has no engine. It copies the leader's {@link Journal}, which tells it where the layers are.
 */
public final class Coordinator implements StateMachine<CoordinatorInput, CoordinatorEffect> {
    /** A leader without a pipeline counts as {@link CoordinatorState#TAKING_OVER} for so long after it began, or its nodes last made progress. */
    private static final long TAKE_OVER_NANOS = Duration.ofSeconds(20).toNanos();

    /** So long after its last request, a leader watches the nodes that compute no more closely than the others. */
    private static final long REST_NANOS = Duration.ofSeconds(5).toNanos();

    /** Placements keep room for a long conversation for so long after its last turn. */
    private static final long RECENT_NANOS = Duration.ofMinutes(30).toNanos();

    /** Outside of a failover nothing waits for an idle node, and a leader that is overloaded must not drop dozens of them. */
    private static final Liveness.Bounds AMONG_MANY =
            new Liveness.Bounds(Duration.ofSeconds(1), Duration.ofSeconds(15), Duration.ofSeconds(30));

    /** The standby of many nodes leaves them to the leader. Before it takes over, it asks them all anew. */
    private static final Liveness.Bounds AS_STANDBY =
            new Liveness.Bounds(Duration.ofSeconds(10), Duration.ofSeconds(25), Duration.ofSeconds(40));

    /** @param prompt a short text's tokens */
    public record WarmUp(List<Integer> prompt, long modelBytes, Duration most) {
        public static final int ANSWER_TOKENS = 128;
    }

    /** @param warmUp null for none */
    public record Settings(
            EngineSettings engine,
            PlacementReconciler.Settings placement,
            @Nullable WarmUp warmUp) {}

    private final Settings settings;
    private final Surroundings world;
    private final Journal journal = new Journal();
    private final AdmissionPause pause = new AdmissionPause();
    private final LeaderElection succession;
    private final PlacementReconciler reconciler;
    private final NestedStateMachine<LeaderElection.Input, LeaderElection.Effect> election;
    private final NestedStateMachine<PlacementInput, PlacementEffect> placement;
    private final List<CoordinatorEffect> effects = new ArrayList<>();

    /** All nodes that are there, whomever they back. */
    private final Map<NodeId, Member> nodes = new LinkedHashMap<>();

    private final Set<NodeId> leaving = new HashSet<>();

    /** The nodes that {@link PlacementReconciler} knows. */
    private final Set<NodeId> usable = new HashSet<>();

    /** The pipelines of the route in use and of the one that is tried. */
    private final Map<Epoch, Pipeline> pipelines = new HashMap<>();

    private @Nullable Engine engine;
    private @Nullable NestedStateMachine<EngineInput, EngineEffect> requests;
    private @Nullable PipelineCanary canary;
    private @Nullable NodeId followed;
    private JournalFrame.@Nullable JournalPlaced inherited;

    /** The route that is announced once the engine stands on it. */
    private PlacementEffect.@Nullable Use chosen;

    private Set<NodeId> computing = Set.of();
    private Set<NodeId> replicas = Set.of();
    private Set<NodeId> watched = Set.of();
    private boolean awaitsIdle;

    /** Whether new requests are held back, and the admitted ones have all ended. */
    private boolean isDrained;

    private boolean places;
    private Liveness.Bounds idleBounds = Liveness.Bounds.LOOSE;
    private boolean isWarm;

    /** Whether the trial has passed, and only warms up. */
    private boolean warms;

    private boolean knowsRivals;
    private long takesOverUntilNanos = Long.MIN_VALUE;
    private long advancedNanos = Long.MIN_VALUE;
    private long meetsUntilNanos = Long.MIN_VALUE;
    private int outgrown;
    private int usualLength;

    private int recentContext;
    private long recentUntilNanos = Long.MIN_VALUE;
    private long busyNanos;
    private long nowNanos;

    public Coordinator(Settings settings, Surroundings world) {
        this.settings = settings;
        this.world = world;
        succession = new LeaderElection(world.self().id());
        reconciler = new PlacementReconciler(settings.placement(), this::admittedCount, this::prefillsLongPrompt);
        reconciler.spareReplicas(node -> engine != null && engine.replicas().occupies(node));
        reconciler.preferAlike(world::computeAlike);
        election = new NestedStateMachine<>(succession, () -> nowNanos, this::carryOut);
        placement = new NestedStateMachine<>(reconciler, () -> nowNanos, this::carryOut);
    }

    public CoordinatorState duty(long now) {
        if (accepting() != null) {
            return ready() != null ? CoordinatorState.SERVING : CoordinatorState.RECOVERING;
        }
        if (succession.leader() != null) {
            return CoordinatorState.STANDING_BY;
        }
        return now < takesOverUntilNanos ? CoordinatorState.TAKING_OVER : CoordinatorState.NOT_READY;
    }

    /** What other machines are told of it. */
    public CoordinatorStatus card(NodeId self, String file, ModelFacts facts, long now) {
        return new CoordinatorStatus(
                self, file, facts, duty(now), engine != null, ready() != null ? "" : whyNotReady());
    }

    /**
     * How its model's load is.
     *
     * @param couldFit whether the model would fit if the others left
     * @param knowsAll whether every machine has answered. One that is slow to may have the memory that is missing
     */
    public Runner.State loadState(BooleanSupplier couldFit, boolean knowsAll) {
        if (engine == null) {
            return succession.leader() == null ? Runner.State.STARTING : Runner.State.STANDS_BY;
        }
        if (reconciler.lacksMemory() && couldFit.getAsBoolean()) {
            return Runner.State.LACKS_ROOM;
        }
        if (reconciler.isStuck() && knowsAll && !reconciler.wasOutrun() && !isMeetingNodes()) {
            return Runner.State.STUCK;
        }
        return accepting() != null ? Runner.State.READY : Runner.State.LOADING;
    }

    /** A node that has just come may not have granted its lease yet, or the plan with it is still being made. */
    private boolean isMeetingNodes() {
        return nowNanos < meetsUntilNanos && (!usable.containsAll(nodes.keySet()) || reconciler.isPlanning());
    }

    /** The pipeline that stands, or null. */
    public @Nullable Pipeline ready() {
        return pipelineOf(reconciler.ready());
    }

    /** The pipeline that stands or is being replaced; null while requests are refused. */
    public @Nullable Pipeline accepting() {
        return pipelineOf(reconciler.accepting());
    }

    private @Nullable Pipeline pipelineOf(@Nullable PipelineRoute route) {
        return route == null || engine == null || engine.pipeline() == null ? null : pipelines.get(route.epoch());
    }

    /** Explains in a sentence why no pipeline stands. */
    public String whyNotReady() {
        if (!succession.isWorking()) {
            NodeId leader = succession.leader();
            return "the swarm is not ready here: this coordinator stands by for "
                    + (leader == null
                            ? "its model's working coordinator, and is still looking for it."
                            : "coordinator " + leader.toShortHex() + ".");
        }
        return "the swarm is not ready: " + reconciler.whyNotReady();
    }

    /** What requests wait for, and for how long, as a sentence without a full stop; empty if nothing is on its way. */
    public String awaited() {
        return ready() == null || engine == null ? reconciler.awaited() : engine.awaited();
    }

    /** The positions that a placement should hold for the answers that run or wait, and for the next turns of recent ones. */
    public int neededContext() {
        return engine == null
                ? 0
                : Math.max(
                        engine.neededContext(),
                        nowNanos < recentUntilNanos ? Math.min(recentContext, world.longestContext()) : 0);
    }

    /** The longest request that is answered, if need be after the layers are placed anew. */
    public int contextLength() {
        return engine == null
                ? Integer.MAX_VALUE
                : Math.max(
                        engine.contextLength(),
                        world.longestContext() > engine.contextLength() && reconciler.isBoundByMemory()
                                ? world.longestContext()
                                : 0);
    }

    private void remember(int context) {
        if (nowNanos >= recentUntilNanos || context >= recentContext) {
            recentContext = context;
        }
        if (2L * context >= recentContext) {
            recentUntilNanos = nowNanos + RECENT_NANOS;
        }
    }

    /** Null unless this coordinator leads. It is for queries. */
    public @Nullable Engine engine() {
        return engine;
    }

    /** For queries. */
    public PlacementReconciler reconciler() {
        return reconciler;
    }

    /** For queries. */
    public LeaderElection succession() {
        return succession;
    }

    /** Returns what this leader's journal has of an answer that a client may fetch, or null. */
    public Journal.@Nullable Answer resumable(String id) {
        return accepting() == null ? null : journal.resumable(id);
    }

    /**
     * Goes through a {@link #resumable} answer for a machine that has none of it.
     *
     * @param tell takes each token, and says whether more are wanted
     */
    public Progress progressOf(Journal.Answer answer, BiPredicate<ChosenToken, Provenance> tell) {
        Provenance placed =
                Provenance.ofJournal(Objects.requireNonNull(journal.placed()).order());
        Provenance provenance = answer.isExact() ? placed : placed.inexact();
        var tokens = new ArrayList<ChosenToken>();
        for (JournalFrame.JournalToken each : answer.tokens()) {
            tokens.add(new ChosenToken(each.token(), each.logProbability(), each.top(), each.state()));
            if (!tell.test(tokens.getLast(), provenance)) {
                break;
            }
        }
        return new Progress(tokens, provenance, 1);
    }

    /** What goes to a node with each heartbeat. One that does not answer gets no claim, or it would back a leader that cannot hear it. */
    public LivenessFrame.AskLease askLease(boolean answers, long now) {
        return new LivenessFrame.AskLease(
                settings.engine().root(), answers ? succession.claim(ready() != null, now) : null);
    }

    private boolean prefillsLongPrompt() {
        return engine != null && engine.prefillsLongPrompt();
    }

    public int requestCount() {
        return engine == null ? 0 : engine.size();
    }

    private int admittedCount() {
        return engine == null ? 0 : engine.size() - engine.heldCount();
    }

    /** Whether a pipeline stands, and no answer runs on it. */
    public boolean isIdle() {
        return ready() != null && admittedCount() == 0;
    }

    /** Says whether a change waits until it {@link #isIdle}. If that takes minutes, new requests are held back. It counts from the next input. */
    public void awaitIdle(boolean isDue) {
        awaitsIdle = isDue;
    }

    private void reviewPause() {
        boolean held = pause.holds();
        boolean isDue =
                awaitsIdle && reconciler.mayRejoin() || reconciler.awaitsIdle() || held && reconciler.isRejoining();
        pause.review(engine != null && isDue, nowNanos);
        if (engine != null && pause.holds() != held) {
            if (!held) {
                effects.add(new EngineEffect.Note(
                        false, "new requests wait for the running answers, so that the stages can be set up anew"));
            }
            engine.holdNewRequests(pause.holds());
            tellEngine(new EngineInput.Tick());
        }
        boolean wasDrained = isDrained;
        isDrained = pause.holds() && admittedCount() == 0;
        if (isDrained && !wasDrained) {
            // The placement reads the count of answers only at its own inputs, which may be many seconds apart.
            placement.feed(new PlacementInput.Tick());
            reviewPause();
        }
    }

    @Override
    public List<CoordinatorEffect> handle(CoordinatorInput input, long now) {
        effects.clear();
        nowNanos = now;
        switch (input) {
            case EngineInput.Tick() -> tick();
            case EngineInput.Addressed addressed -> {
                if (addressed instanceof EngineInput.Heard(NodeId sender, BatchFrame.Computing word)
                        && (engine == null || word.pipeline() == engine.number() || !engine.owns(word.pipeline()))
                        && pipelines.get(word.epoch()) instanceof Pipeline pipeline
                        && pipeline.runsOn(sender)) {
                    placement.feed(new PlacementInput.Computing(word.epoch()));
                }
                if (engine != null && engine.owns(addressed.engine())) {
                    tellEngine(addressed);
                    // A stage that has a newer coordinator ends the engine.
                    if (engine != null
                            && addressed instanceof EngineInput.Joined joined
                            && joined.engine() == engine.number()) {
                        placement.feed(new PlacementInput.Offered(joined.epoch(), engine.contextLength()));
                    }
                } else if (canary != null && addressed.engine() == canary.number()) {
                    canary.feed(addressed);
                }
            }
            case EngineInput.Submit(Request request)
            when accepting() == null ->
                effects.add(new EngineEffect.Tell(
                        request.id(), new RequestEvent.Failed(ErrorCode.NOT_READY, whyNotReady())));
            case EngineInput.Submit request -> {
                endWarmUp();
                tellEngine(request);
                remember(request.request().prompt().size());
                placement.feed(new PlacementInput.Asked());
            }
            case EngineInput.FollowerCame(NodeId follower)
            when engine == null -> effects.add(new EngineEffect.DropFollower(follower));
            case EngineInput.Disconnected gone -> {
                if (canary != null) {
                    canary.feed(gone);
                }
                tellEngine(gone);
            }
            case EngineInput other -> tellEngine(other);
            case CoordinatorInput.Placement(PlacementInput news) -> place(news);
            case CoordinatorInput.Election(LeaderElection.Input news) -> elect(news);
            case CoordinatorInput.JournalFrame frame -> follow(frame);
        }
        reviewPause();
        reviewEvictions();
        int before = outgrown;
        outgrown = engine == null ? 0 : engine.outgrown();
        if (engine != null && outgrown > before) {
            remember(2 * engine.neededContext()); // A conversation grows, and each move costs time.

            placement.feed(new PlacementInput.Outgrown());
        }
        if (reconciler.advancedNanos() != advancedNanos) {
            advancedNanos = reconciler.advancedNanos();
            tellEngine(new EngineInput.Advanced());
            if (ready() == null) {
                takesOverUntilNanos = now + TAKE_OVER_NANOS;
            }
        }
        boolean rested = now - busyNanos >= REST_NANOS;
        if (requestCount() > 0 || ready() == null) {
            busyNanos = now;
        }
        Set<NodeId> replicasNow = engine == null ? Set.of() : engine.replicas().watched();
        if (rested || !replicasNow.equals(replicas)) {
            replicas = replicasNow;
            watch();
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return Math.min(
                Math.min(pause.deadlineNanos(), Math.min(election.deadlineNanos(), placement.deadlineNanos())),
                Math.min(
                        requests == null ? Long.MAX_VALUE : requests.deadlineNanos(),
                        canary == null ? Long.MAX_VALUE : canary.deadlineNanos()));
    }

    private void tick() {
        if (election.deadlineNanos() <= nowNanos) {
            elect(new LeaderElection.Input.Tick());
        }
        placement.tickIfDue(new PlacementInput.Tick());
        if (requests != null) {
            requests.tickIfDue(new EngineInput.Tick());
        }
        if (canary != null) {
            canary.tick();
        }
    }

    private void tellEngine(EngineInput input) {
        if (requests != null) {
            requests.feed(input);
        }
    }

    // ------------------------------------------------------------------------------------------- leadership

    private void elect(LeaderElection.Input news) {
        election.feed(news);
        if (followed != null && !followed.equals(succession.leader())) {
            effects.add(new CoordinatorEffect.Unfollow(followed));
            followed = null;
            takesOverUntilNanos = nowNanos + TAKE_OVER_NANOS;
        }
        if (news instanceof LeaderElection.Input.Reported(NodeId node, LivenessFrame.Lease _)) {
            review(node);
        }
        if (!places && succession.isConfirmed(nowNanos)) {
            beginToPlace();
        }
        watch();
    }

    private void carryOut(LeaderElection.Effect effect) {
        switch (effect) {
            case LeaderElection.Effect.Look() -> effects.add(new CoordinatorEffect.Look());
            case LeaderElection.Effect.Follow(NodeId leader) -> {
                if (followed != null && !followed.equals(leader)) {
                    effects.add(new CoordinatorEffect.Unfollow(followed));
                }
                followed = leader;
                knowsRivals = true;
                journal.clear();
                effects.add(new CoordinatorEffect.Follow(leader));
            }
            case LeaderElection.Effect.Work(int term) -> {
                if (engine == null) {
                    lead(term);
                }
            }
            case LeaderElection.Effect.Rest() -> stepDown();
        }
    }

    private void lead(int term) {
        inherited = journal.placed();
        isWarm |= inherited != null;
        takesOverUntilNanos = knowsRivals ? nowNanos + TAKE_OVER_NANOS : Long.MIN_VALUE;
        effects.add(
                new CoordinatorEffect.Leads(term, inherited == null ? null : Provenance.ofJournal(inherited.order())));
        var begun = new Engine(
                world.nextId(), settings.engine(), world, journal, succession::term, reconciler.speeds(), nowNanos);
        engine = begun;
        begun.replicas().follow(new Planned());
        requests = new NestedStateMachine<>(begun, () -> nowNanos, this::carryOut);
    }

    /** All nodes have said whom they back, so the first placement is not made with only some of them. */
    private void beginToPlace() {
        places = true;
        List.copyOf(nodes.keySet()).forEach(this::review);
        if (inherited != null) {
            placement.feed(new PlacementInput.Inherit(
                    inherited.stages().stream().map(StageEntry::layers).toList(),
                    inherited.stages().stream().map(StageEntry::node).toList()));
        }
        placement.feed(new PlacementInput.Work());
    }

    private void stepDown() {
        tellEngine(new EngineInput.Close(ErrorCode.NOT_READY, "another coordinator works for the model. Ask again."));
        closeTrial();
        engine = null;
        requests = null;
        chosen = null;
        places = false;
        knowsRivals = true;
        takesOverUntilNanos = nowNanos + TAKE_OVER_NANOS;
        placement.feed(new PlacementInput.Rest());
        usable.forEach(node -> placement.feed(new PlacementInput.Silent(node)));
        usable.clear();
        effects.add(new CoordinatorEffect.SteppedDown());
    }

    private void follow(CoordinatorInput.JournalFrame heard) {
        NodeId from = heard.from();
        if (heard.frame() instanceof JournalFrame.JournalOpened(int term)) {
            // Between leaders that are backed, the nodes decide.
            if (!succession.isBacked()) {
                elect(new LeaderElection.Input.Works(from, term));
            } else {
                elect(new LeaderElection.Input.Rival(from, ready() != null));
            }
            if (!from.equals(followed)) {
                effects.add(new CoordinatorEffect.Unfollow(from));
            }
        } else if (from.equals(followed)) {
            try {
                journal.write(heard.frame());
                effects.add(new CoordinatorEffect.Acknowledge(from));
            } catch (MalformedException tooMuch) {
                effects.add(new EngineEffect.Note(
                        true, "the journal of " + from.toShortHex() + " is followed no more: " + tooMuch.getMessage()));
                effects.add(new CoordinatorEffect.Unfollow(from));
            }
        }
    }

    /** How the nodes are watched that no {@link PlacementEffect.Watch} names. */
    public Liveness.Bounds idleBounds() {
        return idleBounds;
    }

    /** As {@link ControlPlane#isLarge}. A standby's placement knows no nodes. */
    public boolean isLarge() {
        return reconciler.isLarge() || ControlPlane.isLarge(nodes.size());
    }

    private Liveness.Bounds chooseIdleBounds() {
        if (!isLarge()) {
            return Liveness.Bounds.LOOSE;
        }
        if (succession.leader() != null) {
            return AS_STANDBY;
        }
        boolean failsOver = ready() == null && (accepting() != null || journal.placed() != null);
        return failsOver ? Liveness.Bounds.LOOSE : AMONG_MANY;
    }

    /** Nodes whose word is awaited get heartbeats as often as those that compute. */
    private void watch() {
        var now = new HashSet<>(succession.awaited(nowNanos, isLarge()));
        if (isLarge() && (ready() != null || journal.placed() == null)) {
            now.clear(); // No answer waits for their word, and machines that have just started are slow to give it.
        }
        if (nowNanos - busyNanos < REST_NANOS) {
            now.addAll(computing);
            now.addAll(replicas);
        }
        Liveness.Bounds bounds = chooseIdleBounds();
        if (!now.equals(watched) || !bounds.equals(idleBounds)) {
            watched = now;
            idleBounds = bounds;
            effects.add(new CoordinatorEffect.Placement(new PlacementEffect.Watch(now)));
        }
    }

    // -------------------------------------------------------------------------------------------- placement

    private final class Planned implements ReplicaSet.Plan {
        @Override
        public Layout layout() {
            return reconciler.layout();
        }

        @Override
        public boolean isUsable(NodeId node) {
            return usable.contains(node) && !leaving.contains(node);
        }

        @Override
        public boolean keeps(Holding layers) {
            return reconciler.keeps(layers);
        }

        @Override
        public boolean evicts(NodeId node) {
            return reconciler.evicting().contains(node);
        }
    }

    /** Closes the replicas whose nodes get other layers, and tells the placement when they have. */
    private void reviewEvictions() {
        if (engine instanceof Engine leading && !reconciler.evicting().isEmpty()) {
            if (!Collections.disjoint(leading.replicas().open(), reconciler.evicting())) {
                tellEngine(new EngineInput.Tick());
            }
            if (!reconciler.evicting().stream().allMatch(leading.replicas()::occupies)) {
                placement.feed(new PlacementInput.Tick());
            }
        }
    }

    /**
     * What a search for a better plan must know of the load.
     *
     * @param mayReplicate the nodes whose version, trust and power allow them to answer as replicas
     */
    public Situation situation(Set<NodeId> mayReplicate) {
        if (engine == null || !(ready() instanceof Pipeline primary) || !world.allowsReplicas()) {
            return Situation.QUIET;
        }
        usualLength = engine.size() == 0 ? usualLength : engine.lengthForReplicas();
        ReplicaSet set = engine.replicas();
        NodeId first = primary.node(0);
        // Where stages differ in their kernels, or round what they send, the cut decides the bits.
        boolean cutMatters = !primary.nodes().stream().allMatch(node -> world.computeAlike(first, node))
                || world.activations(1) != ActivationType.F32;
        return reconciler.situation(
                usualLength,
                set.pipelines(set.holders(), node -> !primary.runsOn(node)),
                mayReplicate.stream()
                        .filter(node -> !cutMatters && usable.contains(node) && world.computeAlike(first, node))
                        .collect(Collectors.toSet()));
    }

    private void place(PlacementInput news) {
        switch (news) {
            case PlacementInput.Came(Member node) -> {
                nodes.put(node.id(), node);
                meetsUntilNanos = nowNanos + TAKE_OVER_NANOS;
                leaving.remove(node.id());
                usable.remove(node.id());
                elect(new LeaderElection.Input.Found(node.id()));
                review(node.id());
            }
            case PlacementInput.Described(Member node) -> {
                nodes.replace(node.id(), node);
                placement.feed(news);
            }
            case PlacementInput.WantsToLeave(NodeId node) -> {
                leaving.add(node);
                placement.feed(news);
            }
            case PlacementInput.Silent(NodeId node) -> {
                nodes.remove(node);
                placement.feed(news);
            }
            case PlacementInput.Went(NodeId node, String _) -> {
                nodes.remove(node);
                leaving.remove(node);
                usable.remove(node);
                placement.feed(news);
                tellEngine(new EngineInput.Went(node));
                elect(new LeaderElection.Input.Lost(node));
            }
            case PlacementInput.Room _
            when engine != null -> {
                engine.replicas().roomChanged();
                placement.feed(news);
            }
            default -> placement.feed(news);
        }
    }

    private void review(NodeId node) {
        Member known = nodes.get(node);
        if (places && known != null && succession.mayUse(node) && usable.add(node)) {
            placement.feed(new PlacementInput.Came(known));
            if (leaving.contains(node)) {
                placement.feed(new PlacementInput.WantsToLeave(node));
            }
        } else if (!succession.mayUse(node) && usable.remove(node)) {
            placement.feed(new PlacementInput.Went(node, "it backs another coordinator"));
            tellEngine(new EngineInput.Went(node));
        }
    }

    private void carryOut(PlacementEffect effect) {
        switch (effect) {
            case PlacementEffect.Try(PipelineRoute route, Duration patience) ->
                withPipeline(route, pipeline -> {
                    closeTrial();
                    var begun = new PipelineCanary(
                            pipeline,
                            patience,
                            isWarm ? null : settings.warmUp(),
                            settings.engine(),
                            world,
                            succession::term,
                            () -> nowNanos,
                            this::carryOut,
                            placement::feed);
                    canary = begun;
                    begun.begin();
                });
            case PlacementEffect.TryWithAnswers(PipelineRoute route) ->
                withPipeline(route, pipeline -> tellEngine(new EngineInput.Move(pipeline, false)));
            case PlacementEffect.Use use -> use(use);
            case PlacementEffect.Suspend(PipelineRoute route, String why) -> {
                endWarmUp();
                if (engine != null && engine.isAt(route.epoch())) {
                    tellEngine(new EngineInput.Suspend(why));
                }
            }
            case PlacementEffect.Watch(Set<NodeId> close) -> {
                computing = close;
                busyNanos = nowNanos;
                watch();
            }
            default -> effects.add(new CoordinatorEffect.Placement(effect));
        }
    }

    private void withPipeline(PipelineRoute route, Consumer<Pipeline> action) {
        Pipeline pipeline = world.pipeline(route);
        if (pipeline == null) {
            placement.feed(new PlacementInput.NotPassed(route.epoch(), "a machine that was given layers is gone."));
            return;
        }
        PipelineRoute taken = reconciler.accepting();
        pipelines.keySet().removeIf(epoch -> taken == null || !epoch.equals(taken.epoch()));
        pipelines.put(route.epoch(), pipeline);
        action.accept(pipeline);
    }

    private void endWarmUp() {
        if (warms) {
            closeTrial();
        }
    }

    private void closeTrial() {
        warms = false;
        if (canary != null) {

            canary.close();
            canary = null;
        }
    }

    private void use(PlacementEffect.Use use) {
        warms = canary != null && canary.warmsUp(use.way().epoch());
        isWarm = true;
        if (!warms) {
            closeTrial();
        }
        chosen = use;
        if (engine != null && engine.standsAt(use.way().epoch())) {
            announce(use.way().epoch());
        } else {
            tellEngine(new EngineInput.Move(
                    Objects.requireNonNull(pipelines.get(use.way().epoch())), true));
        }
    }

    private void announce(Epoch epoch) {
        if (chosen != null && chosen.way().epoch().equals(epoch)) {
            effects.add(new CoordinatorEffect.Ready(chosen));
            chosen = null;
            takesOverUntilNanos = Long.MIN_VALUE;
        }
    }

    private void carryOut(EngineEffect effect) {
        switch (effect) {
            case EngineEffect.Proven(Epoch epoch) -> {
                announce(epoch);
                placement.feed(new PlacementInput.Passed(epoch));
            }
            case EngineEffect.Trouble(Epoch epoch, String why) -> {
                effects.add(new EngineEffect.Note(true, settings.engine().name() + ": " + why));
                placement.feed(new PlacementInput.Faulty(epoch));
            }
            case EngineEffect.Outranked(int term) -> elect(new LeaderElection.Input.Outranked(term));
            default -> effects.add(effect);
        }
    }
}
