package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongFunction;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.Sampling;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Coordinator;
import shoal.core.serving.CoordinatorEffect;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.Pipeline;
import shoal.core.serving.PlainSurroundings;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/**
 * Machines in virtual time around the real {@link Coordinator}, {@link Liveness} and planner. Loading and canaries take their time, a node
 * refuses layers that it has no memory for, and every effect is checked against what the nodes really hold.
 */
final class PlacementWorld extends PlainSurroundings {
    static final long LAYER_BYTES = 100;
    private static final NodeId COORDINATOR = id(-1);

    /** The planner refuses a part that takes hours, so {@link LikeSpeeds.Settled#nanos} caps a real node's time too. */
    private static final long SLOWEST_LAYER_NANOS = Duration.ofHours(1).toNanos();

    final Simulation simulation;
    final RandomGenerator random;
    final PlacementReconciler upkeep;
    final List<Node> nodes = new ArrayList<>();
    final List<PipelineRoute> used = new ArrayList<>();

    /** Pairs of nodes that do not reach each other. */
    final Set<Set<NodeId>> parted = new HashSet<>();

    private final Deque<Long> answers = new ArrayDeque<>();

    /** How many answers are to run or wait. */
    private int demand;

    private final Coordinator coordinator;
    private final Map<Epoch, PipelineRoute> ways = new HashMap<>();

    int failovers;
    int heartbeats;
    int searches;
    String waiting = "";

    /** Answers in the planner's place, by the ticket. */
    @Nullable LongFunction<PlacementInput> dictated;

    /** The context that the stages offer when an engine joins them. */
    IntSupplier offer = () -> 0;

    private final ModelParts parts;
    private final boolean split;
    private final SimMachine<CoordinatorInput, CoordinatorEffect> driver;

    final class Node {
        final NodeId id = id(nodes.size());
        final Set<LayerRange> loaded = new TreeSet<>();
        final long memory;
        long layerNanos = 1_000_000;

        /** What other work takes of its memory, which the planner does not know. */
        long occupied;

        /** What its contexts take. As in the product, the planner counts it unless only the weights fit. */
        long context;

        boolean diskIsFull;

        /** One way, to every other machine. */
        long distanceNanos;

        boolean alive = true;
        boolean known;
        boolean leaving;
        /** Whether other programs need it. As in the product, it then offers no memory for spares. */
        boolean inUse;

        boolean relieved;
        String unfit = "";
        private boolean measured;
        private final SimMachine<Liveness.Input, Liveness.Effect> watch = simulation.drive(
                new Liveness(Liveness.Bounds.CLOSE, Liveness.Bounds.LOOSE), new Liveness.Input.Tick(), this::watched);

        private Node(long memory) {
            this.memory = memory;
        }

        private void watched(Liveness.Effect effect) {
            switch (effect) {
                case Liveness.Effect.Beat(int number) ->
                    later(1, 20, () -> {
                        heartbeats++;
                        if (alive) {
                            watch.feed(new Liveness.Input.Heard(number));
                        }
                    });
                case Liveness.Effect.Lost(String why) -> {
                    known = false;
                    feed(new PlacementInput.Went(id, why));
                }
                case Liveness.Effect.Back() -> come();
            }
        }

        private void come() {
            known = true;
            feed(new PlacementInput.Came(member()));
            driver.feed(new CoordinatorInput.Election(
                    new LeaderElection.Input.Reported(id, new LivenessFrame.Lease(self().id(), 1, true, 0, 0))));
            if (leaving) {
                feed(new PlacementInput.WantsToLeave(id));
            }
        }

        private Member member() {
            return new Member(id, inUse ? 0 : memory, null, loaded, Set.of(), unfit);
        }

        /** Its process ends, which its trip-wire tells. */
        void die() {
            alive = false;
            later(1, 30, () -> watch.feed(new Liveness.Input.Ended()));
            simulation.after(Duration.ofSeconds(1), watch::stop);
        }

        /** It falls silent. */
        void freeze() {
            alive = false;
        }

        /** Its connections close, and it never answers again. It has no trip-wire, and its process goes on. */
        void remove() {
            alive = false;
            driver.feed(new EngineInput.Disconnected(id, "it is removed"));
        }

        void leave() {
            leaving = true;
            feed(new PlacementInput.WantsToLeave(id));
        }

        void use(boolean needed) {
            inUse = needed;
            feed(new PlacementInput.Came(member()));
        }

        void slowDown() {
            layerNanos = Math.min(10 * layerNanos, SLOWEST_LAYER_NANOS);
            feed(new PlacementInput.Slow(id));
        }

        boolean computes() {
            return upkeep.ready() != null && upkeep.ready().runsOn(id);
        }

        boolean has(int layer) {
            return alive && loaded.stream().anyMatch(range -> range.contains(layer));
        }
    }

    /** @param split whether each layer is a shard file; otherwise the model is cut as the planner likes */
    PlacementWorld(long seed, int layers, boolean split, PlacementReconciler.Settings settings, Privacy privacy) {
        this(seed, layers, split, settings, privacy, _ -> CutCosts.NONE);
    }

    /** @param costs of the layers, as the coordinator counts them */
    PlacementWorld(
            long seed,
            int layers,
            boolean split,
            PlacementReconciler.Settings settings,
            Privacy privacy,
            Function<List<LayerRange>, CutCosts> costs) {
        simulation = Simulation.of(seed);
        random = simulation.random("world", 0);
        this.split = split;
        List<LayerRange> ranges = IntStream.range(0, layers)
                .mapToObj(layer -> new LayerRange(layer, layer))
                .toList();
        parts = new ModelParts(ranges, Collections.nCopies(layers, LAYER_BYTES), costs.apply(ranges), privacy);
        EngineSettings engine = settings(
                Set.of(),
                new Scheduler.Settings(1, 64, 64, 0, Duration.ofMinutes(1)),
                new EngineSettings.Auditing(false, 8, false));
        coordinator = new Coordinator(new Coordinator.Settings(engine, settings, null), this);
        upkeep = coordinator.reconciler();
        driver = simulation.drive(coordinator, new EngineInput.Tick(), this::carryOut);
        feed(new PlacementInput.Found(parts, split ? ranges : List.of(new LayerRange(0, layers - 1))));
        driver.feed(new CoordinatorInput.Election(new LeaderElection.Input.Begin(true)));
    }

    /** So many clients ask for answers that never end, as soon as requests are taken. */
    void answers(int count) {
        demand = count;
        while (answers.size() > count) {
            driver.feed(new EngineInput.Abort(answers.remove(), ErrorCode.CANCELLED, "its client has gone"));
        }
        while (answers.size() < count && coordinator.accepting() != null) {
            answers.add(nextId());
            driver.feed(new EngineInput.Submit(Request.generation(
                    answers.getLast(), "", Request.Audience.STREAM, Set.of(), List.of(1), 100_000, Sampling.GREEDY)));
        }
    }

    int answers() {
        return coordinator.requestCount();
    }

    @Override
    public Pipeline pipeline(PipelineRoute route) {
        ways.put(route.epoch(), route);
        return super.pipeline(route);
    }

    /** The node comes at the next instant, so that the caller can still describe it. */
    Node join(long memory) {
        var node = new Node(memory);
        nodes.add(node);
        simulation.after(Duration.ZERO, () -> {
            node.watch.feed(new Liveness.Input.Reached());
            node.come();
        });
        return node;
    }

    void feed(PlacementInput input) {
        driver.feed(new CoordinatorInput.Placement(input));
    }

    Node node(NodeId id) {
        return nodes.stream().filter(node -> node.id.equals(id)).findFirst().orElseThrow();
    }

    /** Whether answers go on, through nodes that are really alive. */
    boolean serves() {
        return upkeep.ready() != null && works(upkeep.ready());
    }

    void run(int seconds) {
        simulation.runFor(Duration.ofSeconds(seconds));
    }

    void later(int leastMillis, int mostMillis, Runnable action) {
        simulation.after(Duration.ofMillis(random.nextInt(leastMillis, mostMillis)), action);
    }

    private boolean works(PipelineRoute way) {
        return IntStream.range(0, way.cut().size()).allMatch(stage -> {
            Node node = node(way.nodes().get(stage));
            return node.alive
                    && node.loaded.contains(way.cut().get(stage))
                    && (stage == 0 || !parted.contains(new HashSet<>(way.nodes().subList(stage - 1, stage + 1))));
        });
    }

    private void carryOut(CoordinatorEffect effect) {
        switch (effect) {
            case CoordinatorEffect.Placement(PlacementEffect wish) -> carryOut(wish);
            case CoordinatorEffect.Ready(PlacementEffect.Use(PipelineRoute way, ShardHolders _)) -> {
                assertTrue(
                        used.isEmpty() || used.getLast().epoch().compareTo(way.epoch()) < 0, "an epoch is used twice");
                used.add(way);
                answers(demand);
            }
            case EngineEffect.Join wish -> driver.feed(joined(wish.engine(), wish.pipeline(), offer.getAsInt()));
            case EngineEffect.Send(long _, Epoch _, NodeId _, BatchFrame.TokenBatch batch) -> fly(batch.head());
            case EngineEffect.Tell(long request, RequestEvent.End _) -> answers.remove(request);
            default -> {}
        }
    }

    private void carryOut(PlacementEffect effect) {

        switch (effect) {
            case PlacementEffect.Plan plan when dictated != null -> feed(dictated.apply(plan.ticket()));
            case PlacementEffect.Improve wish when dictated != null -> feed(dictated.apply(wish.ticket()));
            case PlacementEffect.Plan plan -> later(1, 20, () -> plan(plan));
            case PlacementEffect.Improve wish -> later(1, 20, () -> improve(wish));
            case PlacementEffect.Load load -> load(load);
            case PlacementEffect.Unload(long ticket, NodeId id, LayerRange layers) -> {
                PipelineRoute serving = upkeep.ready();
                assertFalse(
                        serving != null
                                && serving.cut().contains(layers)
                                && serving.nodes()
                                        .get(serving.cut().indexOf(layers))
                                        .equals(id),
                        "layers that compute are dropped");
                later(1, 20, () -> {
                    node(id).loaded.remove(layers);
                    feed(new PlacementInput.Loaded(ticket));
                });
            }
            case PlacementEffect.StandBy(var spares) -> {
                for (int stage = 0; stage < spares.size(); stage++) {
                    assertTrue(spares.get(stage) == null
                            || parts.allows(
                                    spares.get(stage),
                                    upkeep.accepting() == null
                                            ? used.getLast().cut().get(stage)
                                            : upkeep.accepting().cut().get(stage)));
                }
            }
            case PlacementEffect.Watch(Set<NodeId> close) ->
                nodes.stream()
                        .filter(node -> node.known)
                        .forEach(node -> node.watch.feed(new Liveness.Input.Serves(close.contains(node.id))));
            case PlacementEffect.Relieve(NodeId id) -> {
                Node node = node(id);
                assertTrue(node.leaving && !node.computes(), "a node that computes is let go");
                if (!node.relieved) {
                    node.relieved = true;
                    node.die();
                }
            }
            case PlacementEffect.Waiting(String reason) -> waiting = reason;
            case PlacementEffect.Note(boolean _, String text) -> failovers += text.contains("which ran layers") ? 1 : 0;
            default -> {}
        }
    }

    private void load(PlacementEffect.Load load) {
        Node node = node(load.node());
        LayerRange layers = load.layers();
        assertTrue(parts.allows(node.id, layers), "a stranger is given private layers");
        boolean here = node.loaded.contains(layers);
        if (!here) {
            later(50, 200, () -> feed(new PlacementInput.Usable(load.ticket())));
        }
        whenAlive(node, here ? 1 : 200, here ? 2 : 1500, () -> {
            long taken = node.loaded.stream()
                    .filter(other -> other.last() < layers.first() || other.first() > layers.last())
                    .mapToLong(parts::weights)
                    .sum();
            if (!here && node.diskIsFull) {
                feed(new PlacementInput.NotLoaded(load.ticket(), "its disk is full", ErrorCode.INTERNAL));
            } else if (!here && taken + parts.weights(layers) > node.memory - node.occupied - node.context) {
                feed(new PlacementInput.NotLoaded(load.ticket(), "it is full", ErrorCode.MEMORY));
            } else {
                node.loaded.add(layers);
                node.measured = true;
                feed(new PlacementInput.Loaded(load.ticket()));
            }
        });
    }

    /** A frozen node answers when it thaws, unless it was given up by then. */
    private void whenAlive(Node node, int leastMillis, int mostMillis, Runnable action) {
        later(leastMillis, mostMillis, () -> {
            if (node.alive) {
                action.run();
            } else if (node.known) {
                whenAlive(node, 50, 100, action);
            }
        });
    }

    /** A micro-batch waits for layers that still come. Nothing tells of one that is lost. Answers are slow, which saves events. */
    private void fly(BatchHead head) {
        PipelineRoute way = ways.get(head.epoch());
        later(10, way.equals(upkeep.ready()) ? 2000 : 100, () -> {
            if (works(way)) {
                driver.feed(sampled(way.nodes().get(head.lastStage()), head, _ -> 5));
            } else if (upkeep.epoch().equals(way.epoch()) || way.equals(upkeep.ready())) {
                fly(head);
            }
        });
    }

    private PlacementPlanner.Question question(
            List<LayerRange> ranges, int sequences, boolean keep, @Nullable NodeId without, boolean withContext) {
        nodes.stream()
                .filter(node -> node.known && node.alive)
                .forEach(node -> feed(new PlacementInput.Described(node.member())));
        List<PlacementPlanner.Candidate> candidates = nodes.stream()
                .filter(node -> node.known && !node.leaving && node.unfit.isEmpty() && !node.id.equals(without))
                .map(node -> new PlacementPlanner.Candidate(
                        node.id,
                        node.memory - (withContext ? node.context : 0),
                        IntStream.range(0, ranges.size())
                                .filter(part -> node.member().has(ranges.get(part)))
                                .boxed()
                                .collect(Collectors.toSet()),
                        null,
                        ranges.stream()
                                .map(range -> range.count() * (node.measured ? node.layerNanos : 1_000_000))
                                .toList(),
                        node.measured ? PlacementPlanner.Doubt.NONE : PlacementPlanner.Doubt.GUESS))
                .toList();
        LinkTimes links =
                (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS + Math.max(distance(from), distance(to));
        return new PlacementPlanner.Question(
                ranges.stream().map(parts::weights).toList(),
                candidates,
                COORDINATOR,
                links,
                sequences,
                keep,
                CutCosts.NONE,
                parts.privacyOf(ranges));
    }

    private long distance(NodeId id) {
        return id.equals(COORDINATOR) ? 0 : node(id).distanceNanos;
    }

    private void plan(PlacementEffect.Plan wish) {
        String refusal = "";
        for (NodeId without : Arrays.asList(wish.suspect(), null)) {
            for (boolean withContext : new boolean[] {true, false}) {
                for (List<LayerRange> ranges :
                        wish.keep() ? List.of(wish.cut(), parts.ranges()) : List.of(parts.ranges())) {
                    try {
                        tell(
                                wish.ticket(),
                                ranges,
                                PlacementPlanner.place(
                                        question(ranges, wish.sequences(), wish.keep(), without, withContext)));
                        return;
                    } catch (PlacementPlanner.NoPlacementException tooFew) {
                        refusal = tooFew.getMessage();
                    }
                }
            }
        }
        feed(new PlacementInput.NotPlanned(wish.ticket(), refusal, true));
    }

    private void improve(PlacementEffect.Improve wish) {
        searches++;
        var now = new ArrayList<List<NodeId>>();
        for (int stage = 0; stage < wish.way().cut().size(); stage++) {
            now.addAll(Collections.nCopies(
                    wish.way().cut().get(stage).count(),
                    List.of(wish.way().nodes().get(stage))));
        }
        PlacementPlanner.Question question = question(parts.ranges(), wish.sequences(), false, null, true);
        try {
            tell(
                    wish.ticket(),
                    parts.ranges(),
                    RebalancePolicy.choose(question, PlacementPlanner.place(question), new Placement(now)));
        } catch (PlacementPlanner.NoPlacementException tooFew) {
            feed(new PlacementInput.NotPlanned(wish.ticket(), tooFew.getMessage(), true));
        }
    }

    private void tell(long ticket, List<LayerRange> ranges, @Nullable PlacementPlan plan) {
        var cut = new ArrayList<LayerRange>();
        var computing = new ArrayList<NodeId>();
        for (PlacementPlan.Run run : plan == null ? List.<PlacementPlan.Run>of() : plan.runs()) {
            List<LayerRange> own = ranges.subList(run.firstPart(), run.lastPart() + 1);
            for (LayerRange layers : split || ranges != parts.ranges()
                    ? own
                    : List.of(
                            new LayerRange(own.getFirst().first(), own.getLast().last()))) {
                cut.add(layers);
                computing.add(run.node());
            }
        }
        feed(new PlacementInput.Planned(ticket, cut, computing, 0, 0));
    }
}
