package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertShare;
import shoal.codec.wire.Availability;
import shoal.codec.wire.LivenessFrame;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.placement.LayerWork;
import shoal.core.placement.LikeSpeeds;
import shoal.core.placement.Member;
import shoal.core.placement.MixturePlanner;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.PlacementPolicy;
import shoal.core.placement.PlacementReconciler;
import shoal.core.placement.ShardHolders;
import shoal.core.placement.Situation;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.groups.TensorParallelAssignments;
import shoal.verticles.coordinator.groups.TensorParallelController;
import shoal.verticles.coordinator.groups.TensorParallelPlanning;
import shoal.verticles.coordinator.model.ModelFinder;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.HeartbeatMonitor;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.placement.ExpertAssignments;
import shoal.verticles.coordinator.placement.PlacementService;
import shoal.verticles.coordinator.placement.ShardLoadClient;
import shoal.verticles.coordinator.prefixes.QuicKvTransport;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PeerNetwork;

/** Drives placement: it tells the coordinator what happens to nodes, and carries out its plans and loads. One event loop. */
final class PlacementDriver implements HeartbeatMonitor.Listener, NodeDiscovery.Listener, Audits.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(PlacementDriver.class);

    private static final long GROUPS_MILLIS = 5_000;
    private static final long GROUPS_REST_MILLIS = 120_000;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final NodeCommandClient commands;
    private final CoordinatorDriver driver;
    private final HeartbeatMonitor watch;
    private final NodeDiscovery members;
    private final ShardLoadClient loading;
    private final Audits audits;
    private final QuicKvTransport prefixes;
    private final PlacementService placing;
    private final ExpertAssignments expertAssignments;
    private final TensorParallelController groups;
    private final KvCacheTypeUpdater cache;
    private boolean fitsAlone;
    private boolean hasLargeRoster;

    PlacementDriver(
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            NodeCommandClient commands,
            ModelFinder finder,
            TensorParallelAssignments orders,
            KvCacheTypeUpdater cache,
            CoordinatorDriver driver) {
        this.vertx = endpoint.vertx();
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.commands = commands;
        this.driver = driver;
        this.cache = cache;
        placing = new PlacementService(vertx, endpoint, bus, commands, profile, cache.choice, driver::state);
        expertAssignments = new ExpertAssignments(commands, profile);
        watch = new HeartbeatMonitor(vertx, endpoint, this::epoch, Liveness.Bounds.CLOSE, this);
        members = new NodeDiscovery(vertx, bus, commands, profile, watch, this, NodeDiscovery.PATIENCE);
        audits = new Audits(vertx, endpoint, bus, profile, driver, members, this);
        prefixes = new QuicKvTransport(endpoint, profile, driver, audits.bans()::isBarred);
        members.bar(audits.bans()::isBarred);
        members.exclude(node -> driver.engine() != null && !state().succession().mayUse(node));
        loading = new ShardLoadClient(endpoint, bus, commands, members, finder, cache.choice::isInt8);
        groups = new TensorParallelController(
                endpoint,
                members,
                orders,
                new TensorParallelPlanning(
                        endpoint,
                        placing,
                        profile,
                        members,
                        expertAssignments,
                        orders.links(),
                        () -> driver.state() instanceof Coordinator state && state.requestCount() > 0,
                        node -> driver.state() == null ? "" : reconciler().occupation(node)),
                this::layout);
        audits.oversee(groups);
    }

    /** Gets to know the nodes; another coordinator may give the work meanwhile. */
    Future<?> start() {
        loading.start();
        var reviews = new BackoffTimer(vertx, GROUPS_MILLIS, GROUPS_REST_MILLIS, () -> {
            groups.review();
            return driver.state() instanceof Coordinator state
                    && (state.reconciler().looksForBetter() || !groups.formed().isEmpty());
        });
        bus.listen(BusAddresses.BUSY, _ -> reviews.wake());
        bus.listen(BusAddresses.MILESTONE, _ -> reviews.wake());
        bus.listen(BusAddresses.MEMBER_LOST, gone -> watch.ended(gone.node()));
        bus.listen(BusAddresses.MEMBERS_REMOVED, removed -> removed.machines().forEach(watch::removed));
        bus.onNews(Command.ShardDamaged.class, this::damaged);
        bus.onNews(Command.ShardProgress.class, (node, progress) -> feed(new PlacementInput.Fetching(node, progress)));
        // A standby learns in this way where the spares are.
        bus.onNews(Command.ShardLoaded.class, (node, _) -> {
            if (driver.engine() == null && members.get(node) != null) {
                members.refresh(node);
            }
        });
        Future<?> counted = bus.clusterState(false)
                .onSuccess(swarm -> hasLargeRoster = swarm.inventory().isLarge());
        return Future.join(audits.start(), counted).otherwiseEmpty().andThen(_ -> members.start());
    }

    void stop() {
        watch.stop();
        groups.stop();
    }

    Future<?> learnDisks(ServedModel model) {
        return placing.learnDisks(model);
    }

    /** The coordinator has begun, and has heard of no node yet. */
    void found(ServedModel known) {
        members.require(known::whyUnfit);
        reconciler().speeds().describe(LayerWork.of(known.finestParts()));
        reconciler()
                .expect(
                        hasLargeRoster,
                        id -> members.get(id) instanceof Result.Capabilities node ? PlacementService.kindOf(node) : "");
        cache.review();
        feed(new PlacementInput.Found(placing.parts(known), known.shardRanges()));
        members.ids().forEach(this::joined);
    }

    private Coordinator state() {
        return Objects.requireNonNull(driver.state(), "the model is not known yet");
    }

    private Epoch epoch() {
        return driver.state() == null ? new Epoch(0) : state().reconciler().epoch();
    }

    int longestContext() {
        return placing.longestContext();
    }

    void reviewContext() {
        placing.reviewContext(known(), members.working());
    }

    QuicKvTransport prefixes() {
        return prefixes;
    }

    Audits audits() {
        return audits;
    }

    TensorParallelController groups() {
        return groups;
    }

    /** Whether the last plan would have succeeded without the other models. */
    boolean fitsAlone() {
        return fitsAlone;
    }

    ShardLoadClient loads() {
        return loading;
    }

    NodeDiscovery members() {
        return members;
    }

    HeartbeatMonitor watch() {
        return watch;
    }

    private TensorParallelPlanning.@Nullable Layout layout() {
        Pipeline through = driver.accepting();
        return through == null
                ? null
                : TensorParallelPlanning.Layout.of(
                        known(), through, state().reconciler().sequences());
    }

    /** How layers would be placed now, and what each node is worth. @throws CommandException if the model is not known yet */
    Future<StatusMessage.PlanReply> plan(@Nullable Integer sequences) {
        ServedModel known = driver.model();
        if (known == null) {
            throw new CommandException(driver.whyNotReady());
        }
        int count = sequences == null ? state().reconciler().sequences() : sequences;
        return members.refresh()
                .compose(_ -> placing.plan(known, members.working(), count, false, true))
                .compose(planned -> report(planned, count))
                .compose(report -> sequences == null ? withLoad(known, report) : Future.succeededFuture(report))
                .map(StatusMessage.PlanReply::new);
    }

    /** Adds the pipelines that the present load has, if there is one. */
    private Future<Map<String, Object>> withLoad(ServedModel known, Map<String, Object> report) {
        if (!(state().reconciler().ready() instanceof PipelineRoute now)) {
            return Future.succeededFuture(report);
        }
        return placing.forecast(known, members.working(), now, situation()).map(forecast -> {
            forecast.ifPresent(load -> report.put("load", load.report(NodeId::toHex)));
            return report;
        });
    }

    /** Groups are told for the running pipeline, unless the plan is for another demand. */
    private Future<Map<String, Object>> report(PlacementService.Planned planned, int sequences) {
        TensorParallelPlanning.Layout running = layout();
        TensorParallelPlanning.Layout layout = running != null && running.sequences() == sequences
                ? running
                : new TensorParallelPlanning.Layout(
                        planned.model(), planned.model().shardRanges(), planned.computing(), sequences);
        Map<String, Object> report = placing.report(planned);
        report.put(
                "names",
                members.working().stream()
                        .filter(node -> !node.name().isEmpty())
                        .collect(Collectors.toMap(node -> node.node().toHex(), Result.Capabilities::name)));
        report.put(
                "on_battery",
                members.working().stream()
                        .filter(Result.Capabilities::onBattery)
                        .map(node -> node.node().toHex())
                        .toList());
        report.put(
                "in_use",
                members.working().stream()
                        .filter(Result.Capabilities::inUse)
                        .map(node -> node.node().toHex())
                        .toList());
        if (planned.mixture() != null && planned.mixture().chosen().kind() != MixturePlanner.Kind.LAYERS) {
            return Future.succeededFuture(report);
        }
        return groups.report(layout, planned.question()).map(choices -> {
            if (!choices.isEmpty()) {
                report.put("choices", choices);
            }
            return report;
        });
    }

    // ------------------------------------------------------------------------------------------- inputs

    private void feed(PlacementInput input) {
        driver.feed(input);
    }

    @Override
    public LivenessFrame.@Nullable AskLease askLease(boolean answers) {
        return driver.state() == null ? null : state().askLease(answers, StateMachineDriver.nowNanos());
    }

    @Override
    public void reported(NodeId node, LivenessFrame.Lease lease) {
        if (!members.isBarred(node) && !watch.isLost(node)) {
            driver.feed(new LeaderElection.Input.Reported(node, lease));
        }
    }

    @Override
    public void joined(NodeId node) {
        expertAssignments.forget(node);
        Result.Capabilities known = members.get(node);
        if (known != null && !watch.isLost(node)) {
            cache.heard(known);
            noteProbes();
            feed(new PlacementInput.Came(member(known)));
            groups.review();
            if (watch.availability(node) != Availability.WORKING) {
                feed(new PlacementInput.WantsToLeave(node));
            }
        }
    }

    @Override
    public void described(NodeId node) {
        if (members.get(node) instanceof Result.Capabilities known) {
            cache.heard(known);
            feed(new PlacementInput.Described(member(known)));
        }
    }

    void slow(NodeId node) {
        if (!groups.explainSlowness(node)) {
            feed(new PlacementInput.Slow(node));
        }
    }

    private Member member(Result.Capabilities node) {
        ServedModel known = driver.model();
        return known == null
                ? new Member(node.node(), 0, null, Set.of(), Set.of(), "")
                : PlacementService.member(known, node, members.unfit(node), expertAssignments.isHolder(known, node));
    }

    @Override
    public void lost(NodeId node, String why) {
        feed(new PlacementInput.Went(node, why));
        members.gone(node);
        expertAssignments.forget(node);
        commands.lost(node);
        groups.review();
    }

    /** A node that has dropped its layers counts as one that has left and come again. */
    private void damaged(NodeId node, Command.ShardDamaged news) {
        ServedModel known = driver.model();
        if (known == null || !known.reads(news.piecesRoot())) {
            return;
        }
        prefixes.purge();
        Result.Capabilities member = members.get(node);
        if (!news.used() || member == null) {
            return;
        }
        Engine engine = driver.engine();
        if (engine != null
                && (engine.hasRunOn(node) || groups.hasHelper(node) || expertAssignments.isHolder(known, member))) {
            driver.feed(new EngineInput.Damaged(Command.ShardDamaged.apology(news.file(), node)));
        }
        lost(node, news.file() + " is damaged there");
        members.ask(node, "repairs " + news.file());
    }

    @Override
    public void barred(NodeId node, String why) {
        if (members.get(node) != null) {
            lost(node, why);
        }
    }

    @Override
    public void pardoned(NodeId node) {
        members.ask(node, "is let in again");
    }

    @Override
    public void doubted(NodeId node, String why) {
        feed(new PlacementInput.Doubted(node, why));
    }

    @Override
    public void back(NodeId node) {
        members.ask(node, "is there again");
    }

    @Override
    public void availability(NodeId node, Availability availability) {
        LOG.info("node {} is {}", node.toShortHex(), availability.text());
        if (availability == Availability.WORKING) {
            joined(node);
        } else {
            feed(new PlacementInput.WantsToLeave(node));
            groups.review();
        }
    }

    @Override
    public void heardOf(Epoch other) {
        if (other.compareTo(epoch()) >= 0) {
            feed(new PlacementInput.HeardOf(other));
        }
    }

    // ------------------------------------------------------------------------------------------ effects

    void carryOut(PlacementEffect effect) {
        switch (effect) {
            case PlacementEffect.Discover() -> members.discover();
            case PlacementEffect.Plan plan -> answer(plan.ticket(), () -> place(plan));
            case PlacementEffect.Improve wish -> answer(wish.ticket(), () -> improve(wish));
            case PlacementEffect.Distrust(NodeId node) -> reconciler().speeds().slowed(node, System.nanoTime());
            case PlacementEffect.Load load ->
                transfer(
                        load.ticket(),
                        loading.load(known(), load, () -> feed(new PlacementInput.Usable(load.ticket()))));
            case PlacementEffect.Unload unload ->
                transfer(unload.ticket(), loading.unload(known(), unload.node(), unload.layers()));
            case PlacementEffect.Introduce spare ->
                loading.standBy(known(), spare).onFailure(failure -> LOG.debug("{}", failure.getMessage()));
            case PlacementEffect.Covered(int shards) ->
                reached(StartupMilestone.LAYERS_COVERED, "every node has its shards; " + shards + " are covered");
            case PlacementEffect.StandBy(var spares) -> driver.feed(new EngineInput.Spares(members.contacts(spares)));
            case PlacementEffect.Watch(Set<NodeId> nodes) -> watch.serve(nodes, state().idleBounds());
            case PlacementEffect.Relieve(NodeId node) -> watch.relieve(node);
            case PlacementEffect.Waiting(String reason) ->
                bus.tell(BusAddresses.WAITING, new JobMessage.Waiting(reason, false));
            case PlacementEffect.Note(boolean warning, String text) ->
                LOG.atLevel(warning ? Level.WARN : Level.INFO).log("{}", text);
            case PlacementEffect.Try _,
                    PlacementEffect.TryWithAnswers _,
                    PlacementEffect.Use _,
                    PlacementEffect.Suspend _ ->
                throw new IllegalArgumentException(effect.getClass().getSimpleName() + " is the coordinator's own");
        }
    }

    /** A transfer has no timeout here, so its ticket must be answered. Plans catch their own faults. */
    void failed(PlacementEffect effect, Throwable fault) {
        if (effect instanceof PlacementEffect.Load load) {
            transfer(load.ticket(), Future.failedFuture(fault));
        } else if (effect instanceof PlacementEffect.Unload unload) {
            transfer(unload.ticket(), Future.failedFuture(fault));
        }
    }

    private void answer(long ticket, Supplier<Future<PlacementInput>> planning) {
        endpoint.connected()
                .compose(members::meet)
                .compose(_ -> members.refresh())
                .compose(_ -> planning.get())
                .otherwise(failure -> new PlacementInput.NotPlanned(
                        ticket,
                        String.valueOf(failure.getMessage()),
                        failure instanceof PlacementPlanner.NoPlacementException))
                .onSuccess(this::feed);
    }

    private Future<PlacementInput> place(PlacementEffect.Plan wish) {
        ServedModel cut = known().cutAs(wish.cut());
        Collection<Result.Capabilities> all = members.working();
        List<Result.Capabilities> others =
                all.stream().filter(node -> !node.node().equals(wish.suspect())).toList();
        return placing.plan(cut, others, wish.sequences(), wish.keep(), false)
                .recover(failure ->
                        others.size() < all.size() && failure instanceof PlacementPlanner.NoPlacementException
                                ? placing.plan(cut, all, wish.sequences(), wish.keep(), false)
                                : Future.failedFuture(failure))
                .andThen(planned -> fitsAlone |= planned.succeeded())
                .recover(failure -> failure instanceof PlacementPlanner.NoPlacementException
                        ? placing.plan(
                                        cut,
                                        all.stream()
                                                .map(Result.Capabilities::emptied)
                                                .toList(),
                                        wish.sequences(),
                                        true,
                                        false)
                                .transform(alone -> {
                                    fitsAlone = alone.succeeded();
                                    return Future.failedFuture(failure);
                                })
                        : Future.failedFuture(failure))
                .compose(planned ->
                        shareExperts(planned.computing(), planned.shares()).map(planned))
                .map(planned -> {
                    List<NodeId> nodes = planned.computing();
                    LOG.info(
                            "placing {} shards on {} nodes, {} ms a token expected",
                            nodes.size(),
                            Set.copyOf(nodes).size(),
                            String.format(Locale.ROOT, "%.2f", planned.plan().tokenNanos() / 1e6));
                    reached(StartupMilestone.HOLDINGS_CHECKED, "checked which nodes have their shards loaded");
                    return new PlacementInput.Planned(
                            wish.ticket(), planned.model().shardRanges(), nodes, 0, planned.context());
                });
    }

    private Future<PlacementInput> improve(PlacementEffect.Improve wish) {
        List<Result.Capabilities> nodes = members.working().stream()
                .filter(node -> wish.way().runsOn(node.node()) || !cache.choice.mustWait(node))
                .toList();
        return placing.improve(known(), nodes, wish.way(), wish.sequences(), situation())
                .compose(found -> {
                    PlacementPolicy.Move move = found.move();
                    return shareExperts(
                                    Objects.requireNonNullElse(move.better(), wish.way())
                                            .nodes(),
                                    move.shares())
                            .map(_ -> {
                                reconciler().propose(wish.ticket(), move.layout());
                                return move.planned(wish.ticket(), found.searchNanos());
                            });
                });
    }

    /** Enters the nodes' latest probes into the table, and returns {@link NodeSpeeds#lone}. */
    Map<NodeId, LikeSpeeds.Settled> noteProbes() {
        return driver.model() instanceof ServedModel model ? placing.speeds(model, members.working()) : Map.of();
    }

    private Situation situation() {
        noteProbes();
        Collection<Result.Capabilities> nodes = members.working();
        return state().situation(nodes.stream()
                .filter(node ->
                        profile.coordinator().trusts(node.node()) && !node.standsBack() && !cache.choice.mustWait(node))
                .map(Result.Capabilities::node)
                .collect(Collectors.toSet()));
    }

    private PlacementReconciler reconciler() {
        return state().reconciler();
    }

    /** Null until the model is known. */
    @Nullable NodeSpeeds speeds() {
        return driver.state() == null ? null : reconciler().speeds();
    }

    private Future<?> shareExperts(List<NodeId> computing, Map<NodeId, ExpertShare> shares) {
        if (!known().isMixture()) {
            return Future.succeededFuture();
        }
        return expertAssignments
                .tell(known(), members.working(), computing, shares)
                .andThen(_ -> members.ids().forEach(this::described));
    }

    private void transfer(long ticket, Future<?> done) {
        done.onSuccess(_ -> feed(new PlacementInput.Loaded(ticket)))
                .onFailure(failure -> feed(new PlacementInput.NotLoaded(
                        ticket, String.valueOf(failure.getMessage()), CommandException.codeOf(failure))));
    }

    void announce(PlacementEffect.Use use) {
        ServedModel known = known();
        PipelineRoute way = use.way();
        reviewContext();
        ShardHolders planned = use.planned();
        LOG.info("ready: {} on {}", known.name(), way);
        reached(StartupMilestone.SWARM_READY, "the swarm is ready: a canary token passed through every stage");
        var stages = new ArrayList<LifecycleMessage.StageOf>();
        var spares = new ArrayList<LifecycleMessage.StageOf>();
        for (int shard = 0; shard < way.cut().size(); shard++) {
            LayerRange layers = way.cut().get(shard);
            stages.add(new LifecycleMessage.StageOf(way.nodes().get(shard), layers));
            planned.holders().get(shard).stream()
                    .skip(1)
                    .forEach(node -> spares.add(new LifecycleMessage.StageOf(node, layers)));
        }
        bus.tell(BusAddresses.SWARM_READY, new LifecycleMessage.SwarmReady(known.name(), stages, spares));
        groups.review();
    }

    private void reached(StartupMilestone milestone, String text) {
        bus.tell(BusAddresses.MILESTONE, new LifecycleMessage.Reached(milestone, text));
    }

    private ServedModel known() {
        return driver.knownModel();
    }
}
