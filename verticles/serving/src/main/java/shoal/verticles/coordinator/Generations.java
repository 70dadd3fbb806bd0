package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.WeakHashMap;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.vision.PictureFeed;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TokenLogprob;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;
import shoal.verticles.trace.Tracer;

/**
 * All generations: one scheduler for each model that is served, and one for each pipeline that is tried before it is used. One event
 * loop.
 */
final class Generations implements Served.Wires {
    private static final Logger LOG = LoggerFactory.getLogger(Generations.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration STALL = Duration.ofSeconds(60);

    /** The prefix cache keeps the KV caches of this many finished generations. */
    private static final int MAX_KEPT = 16;

    /** Begins the order in the journal once there were inexact helpers, so that a successor knows. */
    private static final String INEXACT = "inexact helpers ";

    private final Vertx vertx;
    private final Peers endpoint;
    private final Commands commands;
    private final Profile profile;
    private final Consumer<Pipeline> trouble;
    private final SecureRandom random = new SecureRandom();
    private final Map<String, Served> models = new HashMap<>();
    private final List<Served> trials = new ArrayList<>();
    private final Map<Pipeline, Model> tried = new WeakHashMap<>();
    private final Map<NodeId, Future<FrameStream>> ways = new HashMap<>();
    private final Consumer<NodeId> slow;
    private final Gatekeeping gatekeeping;
    private Course course = new Course() {};
    private @Nullable DraftModel draft;
    private @Nullable Audits audits;
    private Tracer tracer = Tracer.OFF;
    private boolean hadInexactHelpers;
    private int term = 1;
    private int stagesContext = Integer.MAX_VALUE;

    /** Hears of the events that concern all generations. */
    interface Course {
        /** This pipeline computes the model from now on. @param order of its sums: equal orders give the same bits */
        default void placed(Pipeline now, String order) {}

        /** A node works for another coordinator under this term. */
        default void outranked(int by) {}
    }

    /** Says how a generation reaches its client. */
    enum Audience {
        /** The coordinator itself, as for a canary; nothing is audited then. */
        NONE,
        WHOLE,
        STREAM,
        WHOLE_WITH_RECEIPT,
        STREAM_WITH_RECEIPT;

        static Audience of(boolean streams, boolean receipt) {
            return streams ? receipt ? STREAM_WITH_RECEIPT : STREAM : receipt ? WHOLE_WITH_RECEIPT : WHOLE;
        }

        boolean streams() {
            return this == STREAM || this == STREAM_WITH_RECEIPT;
        }

        boolean wantsReceipt() {
            return this == WHOLE_WITH_RECEIPT || this == STREAM_WITH_RECEIPT;
        }
    }

    /** Receives the tokens of a generation, and its end. */
    interface Listener {
        default Audience audience() {
            return Audience.NONE;
        }

        /** Returns null for the coordinator's own generations, which are not traced. */
        default GenerationTrace.@Nullable Origin origin() {
            return audience() == Audience.NONE ? null : GenerationTrace.Origin.PLAIN;
        }

        /** As {@link Scheduler.Input.SubmitTranscribed}. */
        default boolean isTranscribed() {
            return false;
        }

        /** Comes just before {@link #finished}, if the audience wants one. */
        default void receipt(String json) {}
        /** Whether it wants the log probabilities of the prompt's tokens. */
        default boolean wantsScores() {
            return false;
        }

        /** The vectors of its prompt's pictures; null if it has none. */
        default @Nullable PictureFeed pictures() {
            return null;
        }

        /** Whether guessed tokens may pass the stages beside its own. */
        default boolean allowsDrafts() {
            return true;
        }

        /** As {@link Scheduler.Effect.PromptRead}. */
        default void promptRead(int cached, List<Frame.SampledToken> scores) {}

        /** Comes before each token, with the sampler's state after that token. */
        default void state(SamplingState next) {}

        /** @return whether that is all that is wanted */
        boolean token(int token, float logProbability, List<TokenLogprob> top);

        /**
         * Other machines took over from here on.
         *
         * @param exact whether all that computed for it so far compute the same bits
         */
        default void moved(Pipeline now, boolean exact) {}

        /** A helper that adds in another order may compute for it from here on, or has computed a prefix that it may share. */
        default void helpedInexactly() {}

        /** If it throws, {@link #failed} follows. */
        void finished(Frame.StopReason reason);

        void failed(ErrorCode code, String message);
    }

    /**
     * @param trouble told when a pipeline seems to have lost a stage
     * @param slow told of a node that has become slow
     */
    Generations(
            Vertx vertx,
            Peers endpoint,
            Commands commands,
            Profile profile,
            Consumer<Pipeline> trouble,
            Consumer<NodeId> slow) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.commands = commands;
        this.profile = profile;
        this.trouble = trouble;
        this.slow = slow;
        gatekeeping = new Gatekeeping(vertx, profile);
        endpoint.onStream(StreamKind.STAGE, this::hear);
        endpoint.onPeerLost(this::lost);
    }

    /** Opens the draft model, if the profile names one. Fails with the reason if it does not fit this model. */
    Future<?> prepare(Model model) {
        String named = profile.coordinator().draft();
        return named == null || model.embedder() != null
                ? Future.succeededFuture()
                : vertx.executeBlocking(() -> DraftModel.open(Path.of(named), profile.compute(), model.tokenizer()))
                        .onSuccess(opened -> draft = opened);
    }

    void stop() {
        if (draft != null) {
            draft.close();
        }
    }

    void traceWith(Tracer given) {
        tracer = given;
    }

    void auditWith(Audits given) {
        audits = given;
    }

    /** Null unless the model is served here. */
    @Nullable Served served(Model model) {
        return models.get(model.name());
    }

    /** As {@link #suspend(Pipeline, String)}, for whatever runs on a node. */
    void suspend(NodeId node, String message) {
        models.values().stream()
                .filter(served -> served.pipeline().runsOn(node))
                .forEach(served -> served.lost(message));
    }

    void purgePrefixes() {
        models.values().forEach(Served::purgePrefixes);
    }

    void dropKept() {
        models.values().forEach(Served::dropKept);
    }

    /** Groups have changed, or are about to. */
    void reviewHelpers() {
        models.values().forEach(Served::reviewHelpers);
    }

    /** This coordinator goes on where another has stopped. @param order the last one in the journal */
    void succeed(String order) {
        hadInexactHelpers |= order.startsWith(INEXACT);
        if (audits != null) {
            audits.trust().succeed(order.startsWith(INEXACT));
        }
    }

    /** Whether an inexact helper has ever been ordered here, or by a coordinator before. */
    boolean hadInexactHelpers() {
        return hadInexactHelpers;
    }

    void listen(Course listener) {
        course = listener;
    }

    /** Sets the term under which this coordinator works from now on. */
    void work(int underTerm) {
        term = underTerm;
    }

    /** All that runs fails, and the stages may forget it. */
    void end(ErrorCode code, String message) {
        var ending = all();
        models.clear();
        trials.clear();
        ending.forEach(served -> served.close(code, message));
    }

    /** The shortest context among the model's, this coordinator's and its stages'. */
    int contextLength(Model model) {
        return Math.min(stagesContext, model.contextLength(profile.compute().contextLength()));
    }

    /** Generations that run or wait. */
    int running() {
        return models.values().stream().mapToInt(Served::generations).sum();
    }

    /** What the stages of each model have done so far. */
    List<Local.ModelWork> work() {
        return models.values().stream().map(Served::work).toList();
    }

    /**
     * Starts a generation; returns its session. Through a pipeline that is not in use yet it is a trial, with no other generation beside it.
     *
     * @param recoveries how often other machines may take over
     * @param user generations of one user share what others leave
     */
    long run(
            Model model,
            Pipeline through,
            List<Integer> prompt,
            int maxTokens,
            Sampling sampling,
            int recoveries,
            String user,
            Listener listener) {
        return goOn(
                model,
                through,
                prompt,
                prompt.size(),
                SamplingState.START,
                maxTokens,
                sampling,
                recoveries,
                user,
                listener);
    }

    /**
     * Goes on with a generation of which there are tokens already, as {@link #run} else.
     *
     * @param tokens of the prompt, and those behind it
     * @param state with which the next one is chosen
     */
    long goOn(
            Model model,
            Pipeline through,
            List<Integer> tokens,
            int promptSize,
            SamplingState state,
            int maxTokens,
            Sampling sampling,
            int recoveries,
            String user,
            Listener listener) {
        long id = nextNumber();
        PictureFeed pictures = listener.pictures();
        var request = new Scheduler.Request(
                id,
                tokens,
                promptSize,
                state,
                maxTokens,
                model.tokenizer().endOfGeneration(),
                sampling,
                recoveries,
                user,
                listener.wantsScores(),
                listener.allowsDrafts(),
                pictures == null ? List.of() : pictures.spans());
        if (audits != null && audits.begin(model, request, listener)) {
            return id;
        }
        Served served = models.get(model.name());
        if (served != null && through.epoch().compareTo(served.pipeline().epoch()) <= 0) {
            gatekeeping.begins(served, request);
            served.submit(request, listener);
        } else {
            tryOut(model, through, request, listener);
        }
        return id;
    }

    private long nextNumber() {
        long number = random.nextLong();
        return number == 0 ? 1 : number;
    }

    private void tryOut(Model model, Pipeline through, Scheduler.Request request, Listener listener) {
        tried.put(through, model);
        Served trial = served(model, through);
        trials.add(trial);
        trial.submit(request, new Listener() {
            @Override
            public @Nullable PictureFeed pictures() {
                return listener.pictures();
            }

            @Override
            public void promptRead(int cached, List<Frame.SampledToken> scores) {
                listener.promptRead(cached, scores);
            }

            @Override
            public void state(SamplingState next) {
                listener.state(next);
            }

            @Override
            public boolean token(int token, float logProbability, List<TokenLogprob> top) {
                return listener.token(token, logProbability, top);
            }

            @Override
            public void finished(Frame.StopReason reason) {
                end(trial, "it is over");
                listener.finished(reason);
            }

            @Override
            public void failed(ErrorCode code, String message) {
                end(trial, message);
                listener.failed(code, message);
            }
        });
        trial.move(through);
    }

    private void end(Served trial, String message) {
        if (trials.remove(trial)) {
            vertx.runOnContext(_ -> trial.close(ErrorCode.LOST, message));
        }
    }

    private Served served(Model model, Pipeline through) {
        Profile.Coordinator bounds = profile.coordinator();
        var settings = new Scheduler.Settings(
                Math.max(0, model.tokenizer().beginOfText()), bounds.sequences(), bounds.queue(), MAX_KEPT, STALL);
        return new Served(vertx, this, nextNumber(), model, through, settings, this::troubled);
    }

    /** A pipeline in use loses what it has: what runs waits until {@link #resume}. */
    private void troubled(Served served, Pipeline through, String message) {
        if (trials.remove(served)) {
            served.close(ErrorCode.LOST, message);
        } else {
            LOG.warn("{}: {}", served.model().name(), message);
            served.lost(message);
            trouble.accept(through);
        }
    }

    /** Whatever runs through a pipeline that lost a stage waits until {@link #resume}. */
    void suspend(Pipeline before, String message) {
        for (Served served : models.values()) {
            if (served.pipeline() == before) {
                served.lost(message);
            }
        }
    }

    /** Whatever ran through older pipelines of its model goes on through this one, which was tried. */
    void resume(Pipeline now) {
        Model model = tried.get(now);
        if (model == null) {
            throw new IllegalStateException(
                    "the pipeline of epoch " + now.epoch().number() + " was not tried");
        }
        models.computeIfAbsent(model.name(), _ -> served(model, now)).move(now);
    }

    /**
     * Whatever of a model waits goes on through a pipeline that was not tried, as soon as a token has passed it. Completes then; fails if
     * that pipeline is left before.
     */
    Future<Void> resumeUntried(Model model, Pipeline now) {
        Served served = models.get(model.name());
        if (served == null) {
            return Future.failedFuture(new CommandException("nothing of " + model.name() + " waits"));
        }
        tried.put(now, model);
        return served.tryOn(now);
    }

    /** Reports the model's pipeline to the {@link Course} again. */
    void tellPlaced(Model model) {
        Served served = models.get(model.name());
        if (served != null) {
            served.tellPlaced();
        }
    }

    /** Whether what runs of a model runs through this pipeline now. */
    boolean runThrough(Model model, Pipeline through) {
        Served served = models.get(model.name());
        return served != null && served.pipeline() == through && served.stands();
    }

    /** Names the spare of each stage of the model's pipeline, or null for none. */
    void standBy(Model model, List<@Nullable Contact> spares) {
        Served served = models.get(model.name());
        // An audited sequence takes up no copies.
        if (served != null && (audits == null || !audits.isOn())) {
            served.standBy(spares);
        }
    }

    /** @param model gives the one that is served, or throws why none is */
    void answerForGatekeeper(CommandBus bus, Supplier<Model> model) {
        gatekeeping.answer(
                bus, () -> Objects.requireNonNull(models.get(model.get().name())));
    }

    /** Null unless the model embeds and is served here. */
    @Nullable Embeddings embeddings(Model model) {
        Served served = models.get(model.name());
        return served == null ? null : served.embeddings();
    }

    /** The client has left. */
    void cancel(long id) {
        if (audits != null) {
            audits.cancel(id);
        }
        for (Served served : all()) {
            if (served.has(id)) {
                served.cancel(id);
            }
        }
    }

    private List<Served> all() {
        var all = new ArrayList<>(models.values());
        all.addAll(trials);
        return all;
    }

    // ---------------------------------------------------------------------------------------------- wires

    @Override
    public Future<Result.TaskAccepted> ask(Pipeline.Hop hop, Command.ExecuteTask task) {
        return commands.ask(hop.node().id(), task, Result.TaskAccepted.class, ASK_TIMEOUT);
    }

    @Override
    public Future<?> joined(long number, Pipeline now) {
        return audits == null ? Future.succeededFuture() : audits.joined(number, now);
    }

    @Override
    public boolean isBarred(NodeId node) {
        return audits != null && audits.liars().isBarred(node);
    }

    @Override
    public boolean mayHaveInexactHelpers(Pipeline through) {
        return audits != null && audits.trust().mayBeInexact(through.nodes());
    }

    @Override
    public boolean trusts(NodeId node) {
        return profile.coordinator().trusts(node);
    }

    @Override
    public @Nullable DraftModel draft() {
        return draft;
    }

    @Override
    public Tracer tracer() {
        return tracer;
    }

    @Override
    public int term() {
        return term;
    }

    @Override
    public void outranked(int by) {
        course.outranked(by);
    }

    @Override
    public void ended(Served served, long session) {
        gatekeeping.ends(served, session);
    }

    @Override
    public void slow(NodeId node) {
        slow.accept(node);
    }

    @Override
    public void placed(Served served, String order) {
        if (served.contextLength() < Integer.MAX_VALUE) {
            if (served.contextLength() < contextLength(served.model())) {
                LOG.info(
                        "the nodes hold a context of {} tokens of the model's {}; more nodes, or their compute.memoryBytes and compute.contextLength, raise it",
                        served.contextLength(),
                        served.model().config().contextLength());
            }
            stagesContext = served.contextLength();
        }
        if (models.containsValue(served)) {
            hadInexactHelpers |= mayHaveInexactHelpers(served.pipeline());
            course.placed(served.pipeline(), hadInexactHelpers ? INEXACT + order.hashCode() : order);
        }
    }

    @Override
    public KeptPrefixes prefixes(long pipeline, Model model, Scheduler scheduler, Consumer<Scheduler.Input> feed) {
        return new KeptPrefixes(endpoint, profile, pipeline, model.manifest().modelRoot(), scheduler, feed);
    }

    @Override
    public Contact self() {
        return endpoint.contact();
    }

    @Override
    public IntFunction<ActivationType> activations(Model model) {
        return layer -> Pipeline.encoding(profile.coordinator().activationType(), model.layout(), layer);
    }

    /** One stream to each node, for all that goes to stages. */
    @Override
    public Future<FrameStream> wayTo(Pipeline.Hop hop) {
        NodeId id = hop.node().id();
        Future<FrameStream> known = ways.get(id);
        if (known != null && !known.failed()) {
            return known;
        }
        Future<FrameStream> opened = endpoint.connect(hop.node()).compose(peer -> peer.open(StreamKind.STAGE));
        opened.onSuccess(stream -> stream.onClose(() -> ways.remove(id, opened)));
        ways.put(id, opened);
        return opened;
    }

    /** Frames from stages: tokens, vectors and failures. */
    private void hear(FrameStream stream) {
        stream.onFrame(frame -> {
            if (!(frame instanceof FromStage result)) {
                stream.refuse(ErrorCode.UNSUPPORTED, "a coordinator takes sampled tokens, not " + frame.type());
                return;
            }
            Served served = numbered(result.pipeline());
            if (served != null) {
                served.hear(stream.peer().id(), result);
            }
        });
    }

    private @Nullable Served numbered(long pipeline) {
        for (Served served : all()) {
            if (served.number() == pipeline) {
                return served;
            }
        }
        return null;
    }

    private void lost(PeerConnection peer) {
        ways.remove(peer.id());
        for (Served served : all()) {
            if (served.pipeline().runsOn(peer.id())) {
                troubled(served, served.pipeline(), peer + " is gone");
            }
        }
    }
}
