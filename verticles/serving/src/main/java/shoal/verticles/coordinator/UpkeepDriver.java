package shoal.verticles.coordinator;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.pipeline.Liveness;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.MixturePlanner;
import shoal.codec.pipeline.PlacementPlanner;
import shoal.codec.pipeline.Standing;
import shoal.codec.pipeline.Upkeep;
import shoal.codec.pipeline.UpkeepEffect;
import shoal.codec.pipeline.UpkeepInput;
import shoal.codec.pipeline.Way;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.bus.Milestone;
import shoal.verticles.config.Profile;
import shoal.verticles.driver.MachineDriver;
import shoal.verticles.peer.Peers;

/** Feeds {@link Upkeep} what happens to nodes and pipelines, and carries out what it decides. One event loop. */
final class UpkeepDriver implements Watch.Listener, Members.Listener, Audits.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(UpkeepDriver.class);

    private static final long GROUPS_MILLIS = 5_000;

    private final Vertx vertx;
    private final Context context;
    private final Peers endpoint;
    private final CommandBus bus;
    private final Commands commands;
    private final ModelFinder finder;
    private final Watch watch;
    private final Members members;
    private final Loading loading;
    private final Generations generations;
    private final Audits audits;
    private final Placing placing;
    private final ExpertOrders expertOrders;
    private final Groups groups;
    private final WarmUp warmUp;
    private final Upkeep upkeep;
    private final MachineDriver<UpkeepInput, UpkeepEffect> driver;

    /** The pipelines of the way in use and of those tried since. */
    private final TreeMap<Epoch, Pipeline> pipelines = new TreeMap<>();

    private @Nullable Future<Model> search;
    private @Nullable Model model;

    /** Why the model is not found yet. */
    private @Nullable String trouble;

    UpkeepDriver(Vertx vertx, Peers endpoint, CommandBus bus, Profile profile, ModelPreset preset, Commands commands) {
        this.vertx = vertx;
        this.context = vertx.getOrCreateContext();
        this.endpoint = endpoint;
        this.bus = bus;
        this.commands = commands;
        Profile.Coordinator wishes = profile.coordinator();
        generations = new Generations(
                vertx,
                endpoint,
                commands,
                profile,
                through -> feed(new UpkeepInput.Faulty(through.epoch())),
                this::slow);
        upkeep = new Upkeep(
                new Upkeep.Settings(wishes.nodes(), wishes.spares(), wishes.placedForOrNull()), generations::running);
        driver = new MachineDriver<>(vertx, upkeep, new UpkeepInput.Tick(), this::carryOut, this::failed);
        placing = new Placing(vertx, endpoint, commands, profile);
        expertOrders = new ExpertOrders(commands, profile);
        finder = new ModelFinder(vertx, endpoint, bus, profile, preset);
        watch = new Watch(vertx, endpoint, upkeep::epoch, Liveness.Bounds.CLOSE, this);
        members = new Members(vertx, bus, commands, profile, watch, this);
        audits = new Audits(vertx, endpoint, bus, profile, generations, members, this);
        generations.auditWith(audits);
        members.bar(audits.liars()::isBarred);
        loading = new Loading(endpoint, bus, commands, members, finder);
        groups = new Groups(
                endpoint, members, new GroupChoice(endpoint, placing, profile, members, expertOrders), this::layout);
        audits.oversee(groups);
        warmUp = new WarmUp(vertx, generations, Duration.ofSeconds(wishes.warmUpSeconds()));
    }

    /** Gets to know the nodes; another coordinator may give the work meanwhile. */
    void start() {
        audits.start().onComplete(_ -> members.start());
        loading.start();
        vertx.setPeriodic(GROUPS_MILLIS, _ -> groups.review());
        bus.listen(Addresses.MEMBER_LOST, gone -> watch.ended(gone.node()));
        bus.onNews(Command.ShardDamaged.class, this::damaged);
    }

    void stop() {
        driver.stop();
        generations.stop();
        watch.stop();
    }

    Future<Model> findModel() {
        if (model != null) {
            return Future.succeededFuture(model);
        }
        // A draft model that does not fit is tried again without fetching the model again.
        Future<Model> found = search == null || search.failed() ? finder.find() : search;
        search = found;
        return found.compose(known -> generations.prepare(known).map(known)).onSuccess(known -> {
            model = known;
            members.require(known.needs());
            feed(new UpkeepInput.Found(placing.parts(known), known.shardRanges()));
            members.ids().forEach(this::described);
        });
    }

    /** Why this coordinator cannot begin, or null once it can. */
    void troubled(@Nullable String reason) {
        if (reason != null && !reason.equals(trouble)) {
            LOG.warn(
                    "not ready: {}{} Trying again every {} ms.",
                    reason,
                    reason.endsWith(".") ? "" : ".",
                    Upkeep.RETRY.toMillis());
        }
        trouble = reason;
    }

    /** From now on this coordinator gives the work. @param before as another one has placed the layers; null if none has */
    void work(Frame.@Nullable JournalPlaced before) {
        if (before != null) {
            warmUp.skip();
            feed(new UpkeepInput.Inherit(
                    before.stages().stream().map(Frame.StageEntry::layers).toList(),
                    before.stages().stream().map(Frame.StageEntry::node).toList()));
        }
        feed(new UpkeepInput.Work());
    }

    /** Another coordinator gives the work: what runs here fails. */
    void rest(String why) {
        feed(new UpkeepInput.Rest());
        generations.end(ErrorCode.LOST, why);
    }

    Generations generations() {
        return generations;
    }

    Audits audits() {
        return audits;
    }

    Groups groups() {
        return groups;
    }

    Members members() {
        return members;
    }

    Watch watch() {
        return watch;
    }

    @Nullable Model model() {
        return model;
    }

    /** As {@link Upkeep#ready}. */
    @Nullable Pipeline pipeline() {
        return pipelineOf(upkeep.ready());
    }

    /** As {@link Upkeep#accepting}. */
    @Nullable Pipeline accepting() {
        return pipelineOf(upkeep.accepting());
    }

    private GroupChoice.@Nullable Layout layout() {
        Pipeline through = accepting();
        return through == null ? null : GroupChoice.Layout.of(known(), through, upkeep.sequences());
    }

    private @Nullable Pipeline pipelineOf(@Nullable Way way) {
        return way == null ? null : pipelines.get(way.epoch());
    }

    boolean waitsForNodes() {
        return upkeep.waitsForNodes();
    }

    String notReady() {
        String why = trouble != null
                ? trouble
                : model == null
                        ? "it waits for the model's vocabulary file."
                        : warmUp.isRunning()
                                ? "it waits for its warm-up to end, which takes a few seconds."
                                : upkeep.whyNotReady();
        return "the swarm is not ready: " + why;
    }

    /** How layers would be placed now, and what each node is worth. @throws CommandException if the model is not known yet */
    Future<Local.PlanTold> plan(@Nullable Integer sequences) {
        Model known = model;
        if (known == null) {
            throw new CommandException(notReady());
        }
        int count = sequences == null ? upkeep.sequences() : sequences;
        return members.refresh()
                .compose(_ -> placing.plan(known, members.working(), count, false, true))
                .compose(planned -> report(planned, count));
    }

    /** Groups are told for the running pipeline, unless the plan is for another demand. */
    private Future<Local.PlanTold> report(Placing.Planned planned, int sequences) {
        GroupChoice.Layout running = layout();
        GroupChoice.Layout layout = running != null && running.sequences() == sequences
                ? running
                : new GroupChoice.Layout(
                        planned.model(), planned.model().shardRanges(), planned.computing(), sequences);
        Map<String, Object> report = placing.report(planned);
        if (planned.mixture() != null && planned.mixture().chosen().kind() != MixturePlanner.Kind.LAYERS) {
            return Future.succeededFuture(new Local.PlanTold(report));
        }
        return groups.report(layout, planned.question()).map(choices -> {
            if (!choices.isEmpty()) {
                report.put("choices", choices);
            }
            return new Local.PlanTold(report);
        });
    }

    // ------------------------------------------------------------------------------------------- inputs

    /**
     * Replies of the bus come on duplicates of the context, and the driver would queue their inputs behind later ones. So each input is
     * queued alike.
     */
    void feed(UpkeepInput input) {
        context.runOnContext(_ -> driver.feed(input));
    }

    @Override
    public void joined(NodeId node) {
        expertOrders.forget(node);
        Result.Capabilities known = members.get(node);
        if (known != null && !watch.isLost(node)) {
            feed(new UpkeepInput.Came(member(known)));
            groups.review();
            if (watch.availability(node) != Availability.WORKING) {
                feed(new UpkeepInput.WantsToLeave(node));
            }
        }
    }

    @Override
    public void described(NodeId node) {
        Result.Capabilities known = members.get(node);
        feed(known == null ? new UpkeepInput.Silent(node) : new UpkeepInput.Described(member(known)));
    }

    private void slow(NodeId node) {
        if (!groups.explainSlowness(node)) {
            feed(new UpkeepInput.Slow(node));
        }
    }

    private Member member(Result.Capabilities node) {
        Model known = model;
        return known == null
                ? new Member(node.node(), 0, null, Set.of(), Set.of(), "")
                : Placing.member(known, node, members.unfit(node), expertOrders.isHolder(known, node));
    }

    @Override
    public void lost(NodeId node, String why) {
        feed(new UpkeepInput.Went(node, why));
        members.gone(node);
        expertOrders.forget(node);
        commands.lost(node);
        groups.review();
    }

    /** A node that has dropped its layers counts as one that has left and come again. */
    private void damaged(NodeId node, Command.ShardDamaged news) {
        Model known = model;
        if (known == null
                || known.manifest().shards().stream()
                        .noneMatch(shard -> shard.piecesRoot().equals(news.piecesRoot()))) {
            return;
        }
        PipelinePrefixes.purge(endpoint, known.manifest().modelRoot());
        Result.Capabilities member = members.get(node);
        if (!news.used() || member == null) {
            return;
        }
        Served served = generations.served(known);
        if (served != null
                && (served.hasRunOn(node) || groups.hasHelper(node) || expertOrders.isHolder(known, member))) {
            served.discardAll(Command.ShardDamaged.apology(news.file(), node));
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
        feed(new UpkeepInput.Doubted(node, why));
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
            feed(new UpkeepInput.WantsToLeave(node));
            groups.review();
        }
    }

    @Override
    public void heardOf(Epoch other) {
        if (other.compareTo(upkeep.epoch()) >= 0) {
            feed(new UpkeepInput.HeardOf(other));
        }
    }

    // ------------------------------------------------------------------------------------------ effects

    private void carryOut(UpkeepEffect effect) {
        switch (effect) {
            case UpkeepEffect.Discover() -> members.discover();
            case UpkeepEffect.Plan plan -> answer(plan.ticket(), () -> place(plan));
            case UpkeepEffect.Improve wish -> answer(wish.ticket(), () -> improve(wish));
            case UpkeepEffect.Distrust(NodeId node) -> placing.slow(node);
            case UpkeepEffect.Load load ->
                transfer(load.ticket(), loading.load(known(), load, () -> feed(new UpkeepInput.Usable(load.ticket()))));
            case UpkeepEffect.Unload unload ->
                transfer(unload.ticket(), loading.unload(known(), unload.node(), unload.layers()));
            case UpkeepEffect.Introduce spare ->
                loading.standBy(known(), spare).onFailure(failure -> LOG.debug("{}", failure.getMessage()));
            case UpkeepEffect.Covered(int shards) ->
                reached(Milestone.LAYERS_COVERED, "every node has its shards; " + shards + " are covered");
            case UpkeepEffect.Try(Way way, Duration patience) ->
                prove(
                        way,
                        through -> Canary.fly(vertx, generations, known(), through, patience)
                                .compose(_ -> warmUp.once(known(), through)));
            case UpkeepEffect.TryWithAnswers(Way way) ->
                prove(way, through -> generations.resumeUntried(known(), through));
            case UpkeepEffect.Use(Way way, Standing planned) -> use(way, planned);
            case UpkeepEffect.Suspend(Way way, String why) -> {
                Pipeline through = pipelineOf(way);
                if (through != null) {
                    generations.suspend(through, why);
                }
            }
            case UpkeepEffect.StandBy(var spares) -> generations.standBy(known(), members.contacts(spares));
            case UpkeepEffect.Watch(Set<NodeId> nodes) -> watch.serve(nodes);
            case UpkeepEffect.Relieve(NodeId node) -> watch.relieve(node);
            case UpkeepEffect.Waiting(String reason) -> bus.tell(Addresses.WAITING, new Local.Waiting(reason, false));
            case UpkeepEffect.Note(boolean warning, String text) ->
                LOG.atLevel(warning ? org.slf4j.event.Level.WARN : org.slf4j.event.Level.INFO)
                        .log("{}", text);
        }
    }

    /** A transfer has no timeout here, so its ticket must be answered. Plans and trials catch their own faults. */
    private void failed(UpkeepEffect effect, Throwable fault) {
        if (effect instanceof UpkeepEffect.Load load) {
            transfer(load.ticket(), Future.failedFuture(fault));
        } else if (effect instanceof UpkeepEffect.Unload unload) {
            transfer(unload.ticket(), Future.failedFuture(fault));
        }
    }

    private void answer(long ticket, Supplier<Future<UpkeepInput>> planning) {
        members.refresh()
                .compose(_ -> planning.get())
                .otherwise(failure -> new UpkeepInput.NotPlanned(
                        ticket,
                        String.valueOf(failure.getMessage()),
                        failure instanceof PlacementPlanner.NoPlacementException))
                .onSuccess(this::feed);
    }

    private Future<UpkeepInput> place(UpkeepEffect.Plan wish) {
        Model cut = known().cutAs(wish.cut());
        Collection<Result.Capabilities> all = members.working();
        List<Result.Capabilities> others =
                all.stream().filter(node -> !node.node().equals(wish.suspect())).toList();
        return placing.plan(cut, others, wish.sequences(), wish.keep(), false)
                .recover(failure ->
                        others.size() < all.size() && failure instanceof PlacementPlanner.NoPlacementException
                                ? placing.plan(cut, all, wish.sequences(), wish.keep(), false)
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
                    reached(Milestone.HOLDINGS_CHECKED, "checked which nodes have their shards loaded");
                    return new UpkeepInput.Planned(
                            wish.ticket(), planned.model().shardRanges(), nodes, 0);
                });
    }

    private Future<UpkeepInput> improve(UpkeepEffect.Improve wish) {
        return placing.improve(known(), members.working(), wish.way(), wish.sequences())
                .compose(found -> shareExperts(
                                found.better() == null
                                        ? wish.way().nodes()
                                        : found.better().computing(),
                                found.shares())
                        .map(found))
                .map(found -> {
                    Placing.Planned better = found.better();
                    return new UpkeepInput.Planned(
                            wish.ticket(),
                            better == null ? List.of() : better.model().shardRanges(),
                            better == null ? List.of() : better.computing(),
                            found.searchNanos());
                });
    }

    private Future<?> shareExperts(List<NodeId> computing, Map<NodeId, ExpertShare> shares) {
        if (!known().isMixture()) {
            return Future.succeededFuture();
        }
        return expertOrders
                .tell(known(), members.working(), computing, shares)
                .andThen(_ -> members.ids().forEach(this::described));
    }

    private void transfer(long ticket, Future<?> done) {
        done.onSuccess(_ -> feed(new UpkeepInput.Loaded(ticket)))
                .onFailure(failure -> feed(new UpkeepInput.NotLoaded(
                        ticket, String.valueOf(failure.getMessage()), CommandException.codeOf(failure))));
    }

    private void prove(Way way, Function<Pipeline, Future<Void>> canary) {
        Future.succeededFuture()
                .compose(_ -> canary.apply(build(way)))
                .onSuccess(_ -> feed(new UpkeepInput.Passed(way.epoch())))
                .onFailure(
                        failure -> feed(new UpkeepInput.NotPassed(way.epoch(), String.valueOf(failure.getMessage()))));
    }

    /** @throws CommandException if one of its nodes is gone */
    private Pipeline build(Way way) {
        var hops = new ArrayList<Pipeline.Hop>();
        for (ModelManifest.Shard shard : known().cutAs(way.cut()).manifest().shards()) {
            Result.Capabilities node = members.get(way.nodes().get(shard.index()));
            if (node == null) {
                throw new CommandException("a node that was given a shard is gone.");
            }
            hops.add(new Pipeline.Hop(shard, node.contact(), node.kernels(), node.activations()));
        }
        var built = new Pipeline(way.epoch(), hops);
        Way taken = upkeep.accepting();
        pipelines.keySet().removeIf(epoch -> taken == null || !epoch.equals(taken.epoch()));
        pipelines.put(way.epoch(), built);
        return built;
    }

    private void use(Way way, Standing planned) {
        Model known = known();
        Pipeline through = Objects.requireNonNull(pipelineOf(way));
        LOG.info("ready: {} on {}", known.name(), way);
        reached(Milestone.SWARM_READY, "the swarm is ready: a canary token passed through every stage");
        var stages = new ArrayList<Local.StageOf>();
        var spares = new ArrayList<Local.StageOf>();
        for (int shard = 0; shard < way.cut().size(); shard++) {
            LayerRange layers = way.cut().get(shard);
            stages.add(new Local.StageOf(way.nodes().get(shard), layers));
            planned.holders().get(shard).stream().skip(1).forEach(node -> spares.add(new Local.StageOf(node, layers)));
        }
        bus.tell(Addresses.SWARM_READY, new Local.SwarmReady(known.name(), stages, spares));
        groups.review();
        if (generations.runThrough(known, through)) {
            generations.tellPlaced(known); // Its listeners could not count on the pipeline before.
        } else {
            generations.resume(through);
        }
    }

    private void reached(Milestone milestone, String text) {
        bus.tell(Addresses.MILESTONE, new Local.Reached(milestone, text));
    }

    private Model known() {
        return Objects.requireNonNull(model, "the model is not known yet");
    }
}
