package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Provenance;
import shoal.core.failover.LeaderElection;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.Runner;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementReconciler;
import shoal.core.serving.Coordinator;
import shoal.core.serving.CoordinatorEffect;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.core.serving.RequestEvent;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.experts.ExpertPrediction;
import shoal.verticles.coordinator.groups.TensorParallelAssignments;
import shoal.verticles.coordinator.groups.TensorParallelStatus;
import shoal.verticles.coordinator.images.ImageInputPipeline;
import shoal.verticles.coordinator.images.ProjectorFinder;
import shoal.verticles.coordinator.model.DraftModel;
import shoal.verticles.coordinator.model.DraftModelFinder;
import shoal.verticles.coordinator.model.DraftThread;
import shoal.verticles.coordinator.model.KvCacheTypeSelector;
import shoal.verticles.coordinator.model.ModelFinder;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.CoordinatorStageStreams;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.placement.PrefillNodeFinder;
import shoal.verticles.coordinator.requests.EngineDriver;
import shoal.verticles.coordinator.requests.PlainPromptHandler;
import shoal.verticles.coordinator.requests.RequestPreprocessor;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.coordinator.status.PipelineProof;
import shoal.verticles.coordinator.status.StatusReporter;
import shoal.verticles.coordinator.status.SwarmStatus;
import shoal.verticles.environment.Environment;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.trace.Tracer;

/**
 * Finds a model, and runs a {@link Coordinator} for it: as the leader, which keeps a pipeline up and takes requests, or as a
 * standby. The prompt's text stays here; stages see token ids and activations.
 */
public final class CoordinatorVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorVerticle.class);

    /** The wall clock runs ahead of the monotonic one by so much only if the machine has slept. */
    private static final long SLEEP_MILLIS = 4000;

    private static final int REVIEW_SECONDS_AT_REST = 10;

    private final Environment environment;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelPreset preset;
    private final DraftThread drafts;
    private Tracer tracer = Tracer.OFF;
    private ModelOrigin origin;
    private Supplier<List<FileEntry>> generators;
    private KvCacheTypeUpdater cache;
    private LifecycleEffect.Start task;
    private Consumer<Runner> listener;
    private TensorParallelAssignments orders = new TensorParallelAssignments();
    private CoordinatorStageStreams stages;
    private CoordinatorDriver driver;
    private ModelFinder finder;
    private ProjectorFinder projectors;
    private PlacementDriver upkeep;
    private EngineDriver engine;
    private JournalReplicationStreams journal;
    private ModelStateReporter loading;
    private Future<?> meeting;
    private long restSeconds;
    private boolean warmsUp;
    private boolean stopped;
    private @Nullable Future<ServedModel> search;

    private String waitingReason = "";
    private int toldContext = Integer.MAX_VALUE;
    private long clockOffsetMillis = clockOffsetMillis();

    @SuppressWarnings("NullAway.Init") // all runs on the verticle's event loop, which is known when it starts
    public CoordinatorVerticle(
            Environment environment, PeerNetwork endpoint, CommandBus bus, Profile profile, ModelPreset preset) {
        this.environment = environment;
        this.preset = preset;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        drafts = new DraftThread(bytes -> bus.tell(BusAddresses.DRAFT_BYTES, bytes));
    }

    /** Call it before the verticle is deployed. */
    public CoordinatorVerticle tracedBy(Tracer given) {
        tracer = given;
        return this;
    }

    /**
     * Call it before the verticle is deployed.
     *
     * @param others the swarm's models that generate text, among which one may draft
     * @param hasTime to warm up, since no request waits yet
     * @param reports is told how this coordinator is, at each change
     * @param shared by the machine's coordinators
     */
    public CoordinatorVerticle inMachine(
            ModelOrigin known,
            Supplier<List<FileEntry>> others,
            LifecycleEffect.Start given,
            boolean hasTime,
            Consumer<Runner> reports,
            TensorParallelAssignments shared) {
        origin = known;
        generators = others;
        task = given;
        warmsUp = hasTime;
        listener = reports;
        orders = shared;
        return this;
    }

    @Override
    public Future<?> start() {
        driver = new CoordinatorDriver(vertx);
        cache = new KvCacheTypeUpdater(
                new KvCacheTypeSelector(profile.compute().cache()), driver, () -> loading.rejoin());
        var commands = new NodeCommandClient(bus, endpoint.nodeId());
        finder = new ModelFinder(vertx, endpoint, bus, profile, preset, origin);
        projectors = new ProjectorFinder(vertx, endpoint, bus, profile, origin);
        upkeep = new PlacementDriver(endpoint, bus, profile, commands, finder, orders, cache, driver);
        journal = new JournalReplicationStreams(endpoint, bus, profile, driver);
        stages = new CoordinatorStageStreams(endpoint, commands, driver);
        var prediction = new ExpertPrediction(vertx, profile, driver, stages);
        Audits audits = upkeep.audits();
        engine = new EngineDriver(driver, stages, audits, upkeep.prefixes(), prediction, drafts, tracer);

        var images = new ImageInputPipeline(environment, vertx, endpoint, profile, projectors, driver);
        bus.listen(BusAddresses.WAITING, news -> waitingReason = news.reason());
        new RequestPreprocessor(vertx, profile, bus, driver, engine, audits, images, preset, () -> waitingReason)
                .start();
        new PlainPromptHandler(vertx, profile, bus, driver, engine, audits, () -> waitingReason).start(endpoint);
        prediction.answer(bus);
        var status = new SwarmStatus(
                bus,
                commands,
                profile,
                endpoint.nodeId(),
                upkeep.members(),
                upkeep.watch(),
                driver::model,
                driver::ready,
                this::groups,
                upkeep::speeds);
        new StatusReporter(
                        profile,
                        driver,
                        status,
                        audits,
                        prediction.paging(),
                        projectors,
                        cache.arithmetics,
                        this::groups)
                .answer(bus);
        bus.answerLocally(BusAddresses.PLAN, wish -> upkeep.plan(wish.sequences()));
        bus.answerLocally(
                BusAddresses.PROOF,
                wish -> new PipelineProof(engine, upkeep.groups(), commands, profile)
                        .prove(driver.serving(), Objects.requireNonNull(driver.accepting()), wish));
        loading = new ModelStateReporter(
                endpoint,
                profile,
                driver,
                upkeep,
                task,
                listener.andThen(runner -> bus.tell(BusAddresses.OWN_RUNNER, runner)),
                projectors);
        bus.listenToAll(BusAddresses.CACHES_CLEARED, (_, scopes) -> {
            if (driver.engine() instanceof Engine leading) {
                leading.forget(scopes);
                driver.feed(new EngineInput.Tick());
            }
        });
        bus.listen(BusAddresses.STEER, loading::steer);
        bus.listen(BusAddresses.ROOM_CHANGED, _ -> loading.roomChanged());
        bus.answerLocally(BusAddresses.RETIRE, wish -> {
            Promise<Boolean> done = Promise.promise();
            context.runOnContext(_ -> loading.retire(wish.unloads()).onComplete(done));
            return done.future();
        });
        long modelBytes = origin.weights() instanceof FileEntry file ? file.size() : origin.rosterBytes();
        meeting = upkeep.start().compose(_ -> loading.meet(modelBytes));
        loading.report();
        findModel();
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        // The machine's connections may outlast this coordinator, so its clients and stages are told.
        driver.feedNow(new EngineInput.Close(ErrorCode.NOT_READY, "this coordinator has ended. Ask again."));
        bus.tell(BusAddresses.WAITING, new JobMessage.Waiting("", false));
        stopped = true;
        loading.end();
        bus.tell(BusAddresses.COORDINATES, "");
        driver.stop();
        upkeep.stop();
        journal.stop();
        stages.stop();
        drafts.close();
        return Future.succeededFuture();
    }

    /** Coordinators know their peers by the model's root hash, so nothing begins before. */
    private void findModel() {
        // A draft model that does not fit is tried again without fetching the model again.
        Future<ServedModel> found = search == null || search.failed() ? finder.find() : search;
        search = found;
        found.compose(model -> openDraft(model)
                        .compose(_ -> projectors.look(model))
                        .compose(_ -> upkeep.learnDisks(model))
                        .compose(_ -> meeting)
                        .map(model))
                .onSuccess(model -> context.runOnContext(_ -> begin(model)))
                .onFailure(failure -> {
                    if (stopped) {
                        return;
                    }
                    // An owner's model is seeded once it has been hashed.
                    if (CommandException.codeOf(failure) != ErrorCode.NOT_FOUND
                            || !origin.equals(ModelOrigin.BOOTSTRAP)) {
                        loading.notFound();
                    }
                    String reason = String.valueOf(failure.getMessage());
                    if (driver.troubled(reason)) {
                        LOG.warn("{}", PlacementReconciler.retryNotice(reason));
                        loading.report();
                    }
                    vertx.setTimer(PlacementReconciler.RETRY.toMillis(), _ -> findModel());
                });
    }

    private Future<?> openDraft(ServedModel model) {
        String named = profile.coordinator().draft();
        return named == null || !profile.coordinator().drafting() || drafts.hasModel() || model.embedder() != null
                ? Future.succeededFuture()
                : vertx.executeBlocking(() -> DraftModel.named(Path.of(named), profile.compute(), model.tokenizer()))
                        .onSuccess(drafts::use);
    }

    private void begin(ServedModel model) {
        if (stopped) {
            return;
        }
        var world = new CoordinatorLookups(
                model,
                profile,
                endpoint,
                upkeep.members(),
                upkeep.audits().trust(),
                drafts,
                new PrefillNodeFinder(model, profile, cache.choice, upkeep::noteProbes),
                upkeep.prefixes(),
                cache.arithmetics,
                upkeep::longestContext);
        var siblings = new DraftModelFinder(vertx, bus, profile.compute(), model, drafts);
        boolean wantsSibling = profile.coordinator().drafting() && !drafts.hasModel() && model.embedder() == null;
        driver.begin(model, new Coordinator(world.settings(warmsUp), world), this::carryOut, this::failed);
        upkeep.found(model);
        bus.tell(BusAddresses.COORDINATES, model.name());
        loading.found();
        driver.feed(new LeaderElection.Input.Begin(task.leads()));
        vertx.setPeriodic(1000, _ -> {
            boolean rests = driver.state() instanceof Coordinator state
                    && state.ready() != null
                    && !state.reconciler().looksForBetter();
            if (!rests || cache.isWaiting() || ++restSeconds % REVIEW_SECONDS_AT_REST == 0) {
                cache.review();
                upkeep.reviewContext();
                loading.report();
                if (wantsSibling) {
                    siblings.look(generators.get(), loading.spareBytes());
                }
            }
            long before = clockOffsetMillis;
            clockOffsetMillis = clockOffsetMillis();
            if (clockOffsetMillis - before > SLEEP_MILLIS) {
                driver.feed(new LeaderElection.Input.Woke());
            }
        });
    }

    private static long clockOffsetMillis() {
        return System.currentTimeMillis() - System.nanoTime() / 1_000_000;
    }

    private void carryOut(CoordinatorEffect effect) {
        if (!(effect instanceof EngineEffect)
                || effect instanceof EngineEffect.Tell(long _, RequestEvent event)
                        && !(event instanceof RequestEvent.Token)) {
            loading.report();
        }
        switch (effect) {
            case EngineEffect.Replicate(NodeId follower, Frame frame) -> journal.replicate(follower, frame);
            case EngineEffect.DropFollower(NodeId follower) -> journal.drop(follower);
            case EngineEffect.Slow(NodeId node) -> upkeep.slow(node);
            case EngineEffect.Join join -> {
                cache.stagesJoin();
                engine.carryOut(join);
            }
            case EngineEffect other -> engine.carryOut(other);
            case CoordinatorEffect.Placement(PlacementEffect wish) -> upkeep.carryOut(wish);
            case CoordinatorEffect.Look() -> journal.look();
            case CoordinatorEffect.Follow(NodeId leader) -> journal.follow(leader);
            case CoordinatorEffect.Acknowledge(NodeId leader) -> journal.acknowledge(leader);
            case CoordinatorEffect.Unfollow(NodeId other) -> journal.unfollow(other);
            case CoordinatorEffect.SteppedDown() -> journal.steppedDown();
            case CoordinatorEffect.Leads(int term, Provenance inherited) -> {
                LOG.info("works under term {}", term);
                if (inherited != null) {
                    upkeep.audits().trust().succeed(!inherited.exact());
                }
            }
            case CoordinatorEffect.Ready(PlacementEffect.Use use) -> {
                tellContext();
                loading.placed(use.way().nodes());
                upkeep.announce(use);
            }
        }
    }

    private void tellContext() {
        ServedModel model = driver.knownModel();
        int context = driver.contextLength(profile);
        if (context != toldContext && !driver.shortContext(profile).isEmpty()) {
            LOG.warn("{}: {}", model.name(), driver.shortContext(profile));
        } else if (context
                < Math.min(toldContext, model.contextLength(profile.compute().contextLength()))) {
            LOG.info(
                    "the nodes hold a context of {} tokens of the model's {}; more nodes, or their compute.memoryBytes and compute.contextLength, raise it",
                    context,
                    model.config().contextLength());
        }
        toldContext = context;
    }

    private void failed(CoordinatorEffect effect, Throwable fault) {
        if (effect instanceof EngineEffect ofEngine) {
            engine.failed(ofEngine, fault);
        } else if (effect instanceof CoordinatorEffect.Placement(PlacementEffect wish)) {
            upkeep.failed(wish, fault);
        }
    }

    private List<StatusMessage.GroupState> groups() {
        Pipeline through = driver.ready();
        return through == null
                ? List.of()
                : TensorParallelStatus.of(upkeep.groups().formed(), through);
    }
}
