package shoal.verticles.coordinator.placement;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.metainfo.ModelManifest;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.CutCosts;
import shoal.core.placement.LikeSpeeds;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.LoadForecast;
import shoal.core.placement.Member;
import shoal.core.placement.MemoryAccount;
import shoal.core.placement.MixturePlanner;
import shoal.core.placement.ModelParts;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.Offloading;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.Placement;
import shoal.core.placement.PlacementPlan;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.PlacementPolicy;
import shoal.core.placement.PlacementPolicy.Occasion;
import shoal.core.placement.PlanReport;
import shoal.core.placement.Privacy;
import shoal.core.placement.Situation;
import shoal.core.placement.SpeedWindow;
import shoal.core.serving.Coordinator;
import shoal.engine.generate.ContextMemory;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.RoundTripProbe;

/** Measures the nodes and the ways between them, and hands these facts to the {@link PlacementPolicy}. One event loop. */
public final class PlacementService {
    private static final Logger LOG = LoggerFactory.getLogger(PlacementService.class);
    private static final Duration PING_TIMEOUT = Duration.ofSeconds(5);

    private static final int MAX_PAIRWISE = 16;

    /** A machine that is busy answers late: shorter round trips are taken for those of a local network. */
    private static final long LOCAL_ROUND_TRIP_NANOS = 2 * LinkTimes.FAR_NANOS;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final NodeCommandClient commands;
    private final CommandBus bus;
    private final Profile profile;
    private final KvCacheTypeSelector cache;
    private final Set<NodeId> privateNodes;
    private final Supplier<@Nullable Coordinator> state;
    private final RoundTripTimeCache roundTrips = new RoundTripTimeCache();

    /** As {@link BusAddresses#DISK_LIMITS}. Workers read it. */
    private volatile Map<NodeId, List<LayerRange>> diskLimits = Map.of();

    private volatile int longestContext;
    private Map<NodeId, Long> reviewed = Map.of();
    private boolean reviewedInt8;

    /** @param state gives null until the model is known */
    public PlacementService(
            Vertx vertx,
            PeerNetwork endpoint,
            CommandBus bus,
            NodeCommandClient commands,
            Profile profile,
            KvCacheTypeSelector cache,
            Supplier<@Nullable Coordinator> state) {
        this.cache = cache;
        this.state = state;
        this.bus = bus;
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.commands = commands;
        this.profile = profile;
        privateNodes = profile.coordinator().privateNodeIds();
    }

    private int neededContext() {
        return state.get() instanceof Coordinator known ? known.neededContext() : 0;
    }

    /** As {@link NodeSpeeds#promptSpeedup}. */
    public double promptSpeedup() {
        return table().promptSpeedup();
    }

    /** A forecast has no coordinator, and so only probes. */
    private NodeSpeeds table() {
        return state.get() instanceof Coordinator known ? known.reconciler().speeds() : new NodeSpeeds();
    }

    public boolean isLarge() {
        return state.get() instanceof Coordinator known && known.isLarge();
    }

    /**
     * A plan, and what it was made from.
     *
     * @param model whose shards the plan's placement is about; of an unsplit model, cut as the plan says
     * @param placement for each of the model's shards its nodes
     * @param parts of the model as they were planned: its shards, or its layers
     * @param mixture null for a dense model, and for a split one
     */
    public record Planned(
            ServedModel model,
            Placement placement,
            List<LayerRange> parts,
            PlacementPlanner.Question question,
            PlacementPlan plan,
            MixturePlanner.@Nullable Choice mixture) {
        /** Returns the node that computes each of the model's shards. */
        public List<NodeId> computing() {
            return placement.nodesByShard().stream().map(List::getFirst).toList();
        }

        /** The positions that each stage holds at least. */
        public int context() {
            return question.cuts().positions();
        }

        /** The experts that each node keeps; empty unless the model is placed by experts. */
        public Map<NodeId, ExpertShare> shares() {
            return PlacementPolicy.shares(mixture);
        }
    }

    /** @param searchNanos what the search took, without the wait for other machines */
    public record Improvement(PlacementPolicy.Move move, long searchNanos) {}

    /** Looks for a plan that is worth moving to. Fails as {@link #plan} does. */
    public Future<Improvement> improve(
            ServedModel model,
            Collection<Result.Capabilities> nodes,
            PipelineRoute now,
            int sequences,
            Situation situation) {
        return consult(model, nodes, now, sequences, policy -> {
            long began = System.nanoTime();
            return new Improvement(policy.improve(now, situation), System.nanoTime() - began);
        });
    }

    /** As {@link PlacementPolicy#forecast}. */
    public Future<Optional<LoadForecast>> forecast(
            ServedModel model, Collection<Result.Capabilities> nodes, PipelineRoute now, Situation situation) {
        return consult(
                model,
                nodes,
                now,
                situation.demand().requests(),
                policy -> Optional.ofNullable(policy.forecast(now, situation)));
    }

    private <T> Future<T> consult(
            ServedModel model,
            Collection<Result.Capabilities> nodes,
            PipelineRoute now,
            int sequences,
            Function<PlacementPolicy, T> question) {
        List<Result.Capabilities> all = List.copyOf(nodes);
        return Future.join(measureWays(all), learnDisks(model)).compose(_ -> {
            LinkTimes links = links();
            int needed = neededContext();
            Map<NodeId, LikeSpeeds.Settled> speeds = speeds(model, all);
            // A node whose distance is unknown would pass for a local one.
            List<Result.Capabilities> measured = all.stream()
                    .filter(node -> now.runsOn(node.node()) || roundTrips.knows(endpoint.nodeId(), node.node()))
                    .toList();
            return search(
                    model, measured, () -> question.apply(policy(model, measured, speeds, links, sequences, needed)));
        });
    }

    /**
     * Measures what is not known yet and plans.
     *
     * @param sequences how many are under way at once
     * @param keep whether what nodes have loaded comes before speed
     * @param explain whether it is told what each node is worth
     * @return fails with {@link PlacementPlanner.NoPlacementException}
     */
    public Future<Planned> plan(
            ServedModel model, Collection<Result.Capabilities> nodes, int sequences, boolean keep, boolean explain) {
        List<Result.Capabilities> all = List.copyOf(nodes);
        Future<?> measured = keep ? Future.succeededFuture() : Future.join(measureWays(all), learnDisks(model));
        return measured.compose(_ -> {
            LinkTimes links = links();
            int needed = neededContext();
            Map<NodeId, LikeSpeeds.Settled> speeds = speeds(model, all);
            return search(model, all, () -> {
                PlacementPolicy policy = policy(model, all, speeds, links, sequences, needed);
                ContextFitting.Fit fit =
                        policy.place(keep ? Occasion.FAILOVER : explain ? Occasion.IDEAL : Occasion.FIRST);
                PlacementPlan plan = explain ? ContextFitting.explained(fit) : fit.plan();
                return planned(model, policy, new ContextFitting.Fit(fit.cut(), plan, fit.mixture()));
            });
        });
    }

    private <T> Future<T> search(ServedModel model, List<Result.Capabilities> nodes, Supplier<T> work) {
        return vertx.executeBlocking(
                () -> {
                    try {
                        return work.get();
                    } catch (PlacementPlanner.NoPlacementException refusal) {
                        throw explained(model, nodes, refusal);
                    }
                },
                false);
    }

    /** @param needed as {@link Coordinator#neededContext} */
    private PlacementPolicy policy(
            ServedModel model,
            List<Result.Capabilities> nodes,
            Map<NodeId, LikeSpeeds.Settled> speeds,
            LinkTimes links,
            int sequences,
            int needed) {
        PlacementPolicy.Questions questions = (parts, ids, keep) -> {
            List<Result.Capabilities> some =
                    nodes.stream().filter(node -> ids.contains(node.node())).toList();
            return new PlacementPlanner.Question(
                    parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                    candidates(model, parts, some, speeds),
                    endpoint.nodeId(),
                    links,
                    sequences,
                    keep,
                    costs(model, parts, needed),
                    allowed(model, parts.stream().map(LayerWeights.Part::layers).toList()));
        };
        return new PlacementPolicy(
                new PlacementPolicy.Model(
                        model.shardParts(), model.finestParts(), model.isUnsplit(), model.isMixture(), model.experts()),
                new PlacementPolicy.Settings(
                        profile.coordinator().placeBy(),
                        profile.compute().contextLength() != 0,
                        needed,
                        longestContext),
                nodes.stream().map(node -> facts(model, node)).toList(),
                questions);
    }

    private static PlacementPolicy.Node facts(ServedModel model, Result.Capabilities node) {
        return new PlacementPolicy.Node(
                node.node(),
                node.memoryBytes(),
                memoryFor(model, node) < node.memoryBytes(),
                node.standsBack(),
                node.loaded().stream()
                        .collect(Collectors.toMap(
                                Result.LoadedShard::layers, Result.LoadedShard::memoryBytes, Long::sum)),
                node.paging());
    }

    /** The longest context that the nodes hold with all experts in memory; 0 while that is not known. */
    public int longestContext() {
        return longestContext;
    }

    /** Computes {@link #longestContext} anew if the nodes' memory or the KV cache's type has changed. */
    public void reviewContext(ServedModel model, Collection<Result.Capabilities> working) {
        List<Result.Capabilities> nodes = List.copyOf(working);
        Map<NodeId, Long> memory =
                nodes.stream().collect(Collectors.toMap(Result.Capabilities::node, node -> memoryFor(model, node)));
        if (memory.equals(reviewed) && cache.isInt8() == reviewedInt8) {
            return;
        }
        reviewed = memory;
        reviewedInt8 = cache.isInt8();
        int most = model.contextLength(profile.compute().contextLength());
        vertx.executeBlocking(
                        () -> model.embedder() != null
                                ? 0
                                : policy(model, nodes, Map.of(), LinkTimes.LOCAL, 1, 0)
                                        .longestContext(most),
                        false)
                .onSuccess(positions -> longestContext = reviewed == memory ? positions : longestContext);
    }

    /** @param positions that running answers need, if that is more than the profile's context */
    private CutCosts costs(ServedModel model, List<LayerWeights.Part> parts, int positions) {
        return costs(model, memory(model), parts, positions);
    }

    private CutCosts costs(ServedModel model, ContextMemory memory, List<LayerWeights.Part> parts, int positions) {
        int wanted = MemoryAccount.wantedContext(
                model.config().contextLength(), profile.compute().contextLength());
        return memory.cuts(
                parts.stream().map(LayerWeights.Part::layers).toList(),
                Math.max(wanted, positions),
                model.shared(parts));
    }

    /** The planner speaks of shards and their memory, which misleads where it cuts layers itself or privacy is the cause. */
    private PlacementPlanner.NoPlacementException explained(
            ServedModel model, List<Result.Capabilities> nodes, PlacementPlanner.NoPlacementException refusal) {
        ModelParts parts = parts(model);
        long all = parts.bytes().stream().mapToLong(Long::longValue).sum();
        long here = nodes.stream().mapToLong(node -> memoryFor(model, node)).sum();
        List<Result.Capabilities> own = nodes.stream()
                .filter(node -> privateNodes.contains(node.node()))
                .toList();
        long ownHere = own.stream().mapToLong(node -> memoryFor(model, node)).sum();
        long secret =
                parts.privacy().parts().stream().mapToLong(parts.bytes()::get).sum();
        long most =
                nodes.stream().mapToLong(node -> memoryFor(model, node)).max().orElse(0);
        String why;
        if (!privateNodes.isEmpty() && own.isEmpty()) {
            why =
                    "no node of coordinator.privateNodes is here, and only they may have the first and the last layers. Start one of them.";
        } else if (secret > ownHere) {
            why = String.format(
                    Locale.ROOT,
                    "%s must stay on the private machines (the owner's, or coordinator.privateNodes) and need %s; these have %s. Offer more memory there, or take a smaller model.",
                    secret == all
                            ? "all layers of this model see token ids or choose tokens, so they"
                            : "the layers that see token ids or choose tokens",
                    ByteSize.text(secret),
                    ByteSize.text(ownHere));
        } else if (!diskLimits.isEmpty() && here >= all) {
            why =
                    "the model is divided among several disks, and a machine with a share is off or has too little memory for it. shoal list shows them.";
        } else if (model.loop() instanceof LayerLoop loop && parts.memory(loop.layers()) > most) {
            why = loop + ". They need " + ByteSize.text(parts.memory(loop.layers())) + ", and the largest machine has "
                    + ByteSize.text(most)
                    + ". Offer more there (shoal config set memory), or take a smaller quantisation.";
        } else if (model.isUnsplit()
                && refusal.missingBytes() > 0
                && nodes.stream().allMatch(node -> node.pinnedShard() == null)) {
            why = "there is too little memory: "
                    + (nodes.size() == 1 ? "the only machine has " : "the " + nodes.size() + " machines have ")
                    + ByteSize.text(here) + " for the model, and it needs " + ByteSize.text(refusal.missingBytes())
                    + " more. Add a machine, offer more (shoal config set memory), or take a smaller model.";
        } else {
            return refusal;
        }
        return new PlacementPlanner.NoPlacementException(why, refusal.missingBytes());
    }

    /** The model as finely as it can be placed. */
    public ModelParts parts(ServedModel model) {
        List<LayerWeights.Part> finest = model.finestParts();
        List<LayerRange> ranges = finest.stream().map(LayerWeights.Part::layers).toList();
        return new ModelParts(
                ranges,
                finest.stream().map(LayerWeights.Part::memoryBytes).toList(),
                cache.costs(model, memory -> costs(model, memory, finest, 0)),
                allowed(model, ranges));
    }

    /** A role's process has no such limits, and does not answer. */
    public Future<?> learnDisks(ServedModel model) {
        return bus.ask(BusAddresses.DISK_LIMITS, model.weightsRoot())
                .map(limits -> diskLimits = limits)
                .otherwiseEmpty();
    }

    private Privacy allowed(ServedModel model, List<LayerRange> ranges) {
        var barred = new HashMap<NodeId, Set<Integer>>();
        diskLimits.forEach((node, share) -> barred.put(
                node,
                IntStream.range(0, ranges.size())
                        .filter(part -> share.stream().noneMatch(layers -> layers.contains(ranges.get(part))))
                        .boxed()
                        .collect(Collectors.toSet())));
        Privacy privacy = privacy(model, ranges, profile);
        return new Privacy(privacy.nodes(), privacy.parts(), barred);
    }

    public static Privacy privacy(ServedModel model, List<LayerRange> ranges, Profile profile) {
        Set<NodeId> privateNodes = profile.coordinator().privateNodeIds();
        return new Privacy(
                privateNodes,
                IntStream.range(0, privateNodes.isEmpty() ? 0 : ranges.size())
                        .filter(part -> model.layout().seesTokens(ranges.get(part)))
                        .boxed()
                        .collect(Collectors.toSet()));
    }

    public ContextMemory memory(ServedModel model) {
        return cache.memory(model);
    }

    /** A plan with the memory of its stages, for people and programs. */
    public Map<String, Object> report(Planned planned) {
        Map<String, Object> report = PlanReport.of(
                planned.model().name(), planned.parts(), planned.question(), planned.plan(), NodeId::toHex);
        report.put(
                "memory",
                memory(planned.model())
                        .report(planned.parts(), planned.question().partBytes(), planned.plan(), planned.context()));
        report.put("context", planned.context());
        report.put(
                "wanted_context",
                costs(planned.model(), planned.model().shardParts(), 0).positions());
        if (planned.mixture() != null) {
            report.put("mixture", PlanReport.of(planned.mixture(), NodeId::toHex));
        }
        return report;
    }

    private static Planned planned(ServedModel model, PlacementPolicy policy, ContextFitting.Fit fit) {
        PlacementPolicy.Stages stages = policy.stages(fit);
        return new Planned(
                stages.cut().equals(model.shardRanges()) ? model : model.cutAt(stages.cut()),
                stages.placement(),
                fit.cut().ranges(),
                fit.cut().question(),
                fit.plan(),
                fit.mixture());
    }

    /**
     * @param unfit as {@link Member#unfit}
     * @param holdsExperts whether it has no memory for spare layers
     */
    public static Member member(ServedModel model, Result.Capabilities node, String unfit, boolean holdsExperts) {
        var loaded = new HashSet<LayerRange>();
        var onDisk = new HashSet<LayerRange>();
        for (ModelManifest.Shard shard : model.manifest().shards()) {
            node.loaded().stream()
                    .filter(has -> has.piecesRoot().equals(shard.piecesRoot())
                            && has.layers().last() < model.config().layers())
                    .forEach(has -> loaded.add(has.layers()));
            if (node.onDisk().contains(model.fileRoot(shard))) {
                onDisk.add(model.isUnsplit() ? new LayerRange(0, model.config().layers() - 1) : shard.layers());
            }
        }
        return new Member(
                node.node(),
                holdsExperts || node.inUse() ? 0 : memoryFor(model, node),
                node.pinnedShard(),
                loaded,
                onDisk,
                unfit);
    }

    private static List<PlacementPlanner.Candidate> candidates(
            ServedModel model,
            List<LayerWeights.Part> parts,
            Collection<Result.Capabilities> nodes,
            Map<NodeId, LikeSpeeds.Settled> speeds) {
        return nodes.stream()
                .map(node -> {
                    LikeSpeeds.Settled speed = speeds.get(node.node());
                    return new PlacementPlanner.Candidate(
                            node.node(),
                            memoryFor(model, node),
                            held(model, parts, node),
                            node.pinnedShard(),
                            speed == null
                                    ? List.of()
                                    : speed.nanos(parts.stream().mapToLong(LayerWeights.Part::tokenBytes)),
                            speed == null ? PlacementPlanner.Doubt.NONE : speed.doubt(),
                            Offloading.of(node.devices()).less(node.memoryBytes() - memoryFor(model, node)));
                })
                .toList();
    }

    /** What a node has beside what it has loaded of other models, whose coordinators placed it there. */
    public static long memoryFor(ServedModel model, Result.Capabilities node) {
        Set<Hash256> own = new HashSet<>();
        model.manifest().shards().forEach(shard -> own.add(shard.piecesRoot()));
        long others = node.loaded().stream()
                .filter(shard -> !own.contains(shard.piecesRoot()))
                .mapToLong(Result.LoadedShard::memoryBytes)
                .sum();
        return Math.max(0, node.memoryBytes() - others);
    }

    private static Set<Integer> held(ServedModel model, List<LayerWeights.Part> parts, Result.Capabilities node) {
        var held = new HashSet<Integer>();
        for (int part = 0; part < parts.size(); part++) {
            LayerRange layers = parts.get(part).layers();
            ModelManifest.Shard shard = model.manifest().shardOfLayer(layers.first());
            boolean loaded = node.loaded().stream()
                    .anyMatch(has -> has.piecesRoot().equals(shard.piecesRoot())
                            && has.layers().contains(layers));
            if (loaded || node.hasOnDisk(model.fileRoot(shard), layers)) {
                held.add(part);
            }
        }
        return held;
    }

    /** Enters the nodes' latest probes into the table, and returns {@link NodeSpeeds#lone}. */
    public Map<NodeId, LikeSpeeds.Settled> speeds(ServedModel model, Collection<Result.Capabilities> nodes) {
        NodeSpeeds table = table();
        table.probed(
                nodes.stream()
                        .map(node -> new LikeSpeeds.Told(node.node(), kindOf(node), measured(model, node)))
                        .toList(),
                System.nanoTime());
        return table.lone();
    }

    /** As {@link LikeSpeeds.Told#kind}. */
    public static String kindOf(Result.Capabilities node) {
        return node.kernels() + " on " + node.cores() + " cores";
    }

    /** What a node would reach with all of the model, by its real work or else by its probe; 0 while it is not measured. */
    public static double tokensPerSecond(ServedModel model, Result.Capabilities node, @Nullable NodeSpeeds table) {
        Offloading gpu = Offloading.of(node.devices());
        double bytesPerSecond = table != null && table.isMeasured(node.node())
                ? table.usual(node.node()).bytesPerSecond() * gpu.slowdown(loadedBytes(node))
                : measured(model, node) instanceof SpeedWindow.Estimate probe ? probe.bytesPerSecond() : 0;
        List<LayerWeights.Part> parts = model.finestParts();
        return bytesPerSecond
                / gpu.slowdown(
                        parts.stream().mapToLong(LayerWeights.Part::memoryBytes).sum())
                / Math.max(
                        1,
                        parts.stream().mapToLong(LayerWeights.Part::tokenBytes).sum());
    }

    private static long loadedBytes(Result.Capabilities node) {
        return node.loaded().stream().mapToLong(Result.LoadedShard::memoryBytes).sum();
    }

    private static SpeedWindow.@Nullable Estimate measured(ServedModel model, Result.Capabilities node) {
        for (Result.Speed speed : node.speeds()) {
            if (speed.weights().equals(model.kind())) {
                return SpeedWindow.Estimate.told(speed.bytesPerSecond(), speed.mayReach());
            }
        }
        OptionalDouble others =
                node.speeds().stream().mapToDouble(Result.Speed::bytesPerSecond).average();
        return others.isEmpty() ? null : SpeedWindow.Estimate.doubtful(Math.round(others.getAsDouble()));
    }

    // ------------------------------------------------------------------------------------------- ways

    /** Between this machine and each node. Two nodes that are both near to it are near to each other, so many nodes time only the far pairs. */
    private Future<?> measureWays(List<Result.Capabilities> nodes) {
        long now = System.nanoTime();
        var contacts = nodes.stream().map(Result.Capabilities::contact).toList();
        roundTrips.retain(
                Stream.concat(Stream.of(endpoint.nodeId()), contacts.stream().map(Contact::id))
                        .collect(Collectors.toSet()),
                now);
        var mine = contacts.stream()
                .filter(contact -> !roundTrips.isFresh(endpoint.nodeId(), contact.id(), now))
                .toList();
        Future<?> own = mine.isEmpty()
                ? Future.succeededFuture()
                : RoundTripProbe.measure(endpoint, mine)
                        .onSuccess(trips -> trips.forEach((node, nanos) -> learn(endpoint.nodeId(), node, nanos)));
        if (!isLarge()) {
            return Future.join(own, measurePairs(contacts, now)).otherwiseEmpty();
        }
        return own.transform(_ -> {
            LinkTimes known = links();
            return measurePairs(
                    contacts.stream()
                            .filter(node -> known.nanos(endpoint.nodeId(), node.id()) > LinkTimes.LOCAL_NANOS)
                            .toList(),
                    now);
        });
    }

    private Future<?> measurePairs(List<Contact> contacts, long now) {
        var asking = new ArrayList<Future<?>>();
        for (int i = 0; contacts.size() <= MAX_PAIRWISE && i < contacts.size(); i++) {
            NodeId node = contacts.get(i).id();
            List<Contact> others = contacts.subList(i + 1, contacts.size()).stream()
                    .filter(contact -> !roundTrips.isFresh(node, contact.id(), now))
                    .toList();
            if (!others.isEmpty()) {
                asking.add(commands.ask(node, new Command.PingPeers(others), Result.RoundTrips.class, PING_TIMEOUT)
                        .onSuccess(trips -> trips.peers()
                                .forEach(
                                        trip -> learn(node, trip.node(), TimeUnit.MICROSECONDS.toNanos(trip.micros()))))
                        .onFailure(failure -> LOG.debug("no round trips: {}", failure.getMessage())));
            }
        }
        return Future.join(asking).otherwiseEmpty();
    }

    private void learn(NodeId from, NodeId to, long nanos) {
        roundTrips.learn(from, to, nanos, System.nanoTime());
    }

    /** The ways as far as they are measured; all of a local network count alike. */
    public LinkTimes links() {
        return links(roundTrips.all(), endpoint.nodeId());
    }

    public static LinkTimes links(Map<Set<NodeId>, Long> roundTrips, NodeId coordinator) {
        return (from, to) -> {
            if (from.equals(to)) {
                return 0;
            }
            Long nanos = roundTrips.get(Set.of(from, to));
            if (nanos == null && !from.equals(coordinator) && !to.equals(coordinator)) {
                nanos = Math.max(
                        roundTrips.getOrDefault(Set.of(from, coordinator), 0L),
                        roundTrips.getOrDefault(Set.of(to, coordinator), 0L));
            }
            return nanos == null || nanos < LOCAL_ROUND_TRIP_NANOS ? LinkTimes.LOCAL_NANOS : nanos / 2;
        };
    }
}
