package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.generate.PromptLookup;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.model.Pooling;
import shoal.bridge.model.sampling.TokenHistory;
import shoal.bridge.vision.PictureFeed;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.pipeline.CopiedPages;
import shoal.codec.pipeline.EmbeddingQueue;
import shoal.codec.pipeline.HopTimes;
import shoal.codec.pipeline.Pace;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.Scheduler.Effect;
import shoal.codec.pipeline.Scheduler.Input;
import shoal.codec.pipeline.StageLoad;
import shoal.codec.pipeline.StageTraits;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Slice;
import shoal.verticles.bus.Local;
import shoal.verticles.driver.MachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.trace.Tracer;

/** Holds one model's scheduler, its present pipeline, and the listeners of its generations. It runs on one event loop. */
final class Served {
    private static final Logger LOG = LoggerFactory.getLogger(Served.class);
    private static final int MAX_ORDER = 256;

    private final Wires wires;
    private final long number;
    private final Model model;
    private final Scheduler scheduler;
    private final MachineDriver<Input, Effect> driver;
    private final Map<Long, Running> running = new HashMap<>();
    private final Troubled troubled;
    private final KeptPrefixes prefixes;
    private final @Nullable Embeddings embeddings;
    private final PagingStages paging;
    private final Set<NodeId> everUsed = new HashSet<>();
    private Map<NodeId, FrameStream> ways = Map.of();
    private List<String> orders = List.of();
    private List<@Nullable Contact> spares = List.of();

    /** The node that was last told to copy these layers to a spare. A stage that takes over believes no other's copies. */
    private final Map<LayerRange, NodeId> copiers = new HashMap<>();

    private Pipeline pipeline;

    /** Null until the stages of the pipeline have joined. */
    private @Nullable StageRoute route;

    private Pace pace = new Pace();

    /** The stages of these earlier pipelines keep their KV caches until a token has passed the present one. */
    private final List<Pipeline> older = new ArrayList<>();

    private @Nullable Promise<Void> proof;
    private List<Integer> roundedAfter = List.of();

    /** Whether sequences in the stages' memory may have values of an inexact helper. */
    private boolean inexact;

    private boolean stands;
    private int contextLength = Integer.MAX_VALUE;
    private boolean joined;
    private boolean closed;

    /** The generations of which no micro-batch has been sent yet. */
    private int queued;

    private int pages;
    private long failovers;

    /** What a scheduler needs of the process around it. */
    interface Wires {
        /** A stream to a node for the frames of stages. */
        Future<FrameStream> wayTo(Pipeline.Hop hop);

        Future<Result.TaskAccepted> ask(Pipeline.Hop hop, Command.ExecuteTask task);

        /** What stands between a model's requests and its scheduler. */
        KeptPrefixes prefixes(long pipeline, Model model, Scheduler scheduler, Consumer<Input> feed);

        /** All stages have taken their tasks. No work is sent before this completes. */
        Future<?> joined(long number, Pipeline now);

        /** This process, where sampled tokens go. */
        Contact self();

        /** How rows are to travel, by the first layer of the stage that receives them. */
        IntFunction<ActivationType> activations(Model model);

        /** Returns null if there is no draft model. */
        @Nullable DraftModel draft();

        Tracer tracer();

        /** Whether a node may see token ids. */
        boolean trusts(NodeId node);

        /** Whether a node was convicted of a false result. */
        boolean isBarred(NodeId node);

        /** Whether a helper that adds in another order may compute for one of the stages now. */
        boolean mayHaveInexactHelpers(Pipeline through);

        /** The term under which this coordinator works. */
        int term();

        /** A node works for another coordinator under this term. */
        void outranked(int by);

        /** A generation is over, whether it failed or not. */
        default void ended(Served served, long session) {}

        /** A node computes much slower than it did. */
        void slow(NodeId node);

        /** All stages have joined, and what runs goes on. @param order as {@link Generations.Course#placed} */
        void placed(Served served, String order);
    }

    /** Hears that a pipeline has failed or stalled. */
    interface Troubled {
        void trouble(Served served, Pipeline through, String message);
    }

    /** A generation, with its listener and the pipeline that its tokens came through. */
    private static final class Running {
        private final Generations.Listener listener;
        private Pipeline through;
        private final @Nullable GenerationTrace trace;
        private boolean exact = true;
        private boolean admitted;

        Running(Generations.Listener listener, Pipeline through, @Nullable GenerationTrace trace) {
            this.trace = trace;
            this.listener = listener;
            this.through = through;
        }

        void helpedInexactly() {
            exact = false;
            listener.helpedInexactly();
        }
    }

    Served(
            Vertx vertx,
            Wires wires,
            long number,
            Model model,
            Pipeline pipeline,
            Scheduler.Settings settings,
            Troubled troubled) {
        this.wires = wires;
        this.number = number;
        this.model = model;
        this.pipeline = pipeline;
        this.troubled = troubled;
        paging = new PagingStages(number, pipeline.epoch(), this::send);
        scheduler = new Scheduler(number, settings, Served::guess).reportingCacheHits();
        scheduler.withPaging(() -> !paging.isEmpty());
        if (wires.draft() != null) {
            scheduler.withDraftModel();
        }
        driver = new MachineDriver<>(vertx, scheduler, new Input.Tick(), this::carryOut, this::failed);
        prefixes = wires.prefixes(number, model, scheduler, driver::feed);
        Embedder embedder = model.embedder();
        embeddings =
                embedder == null ? null : new Embeddings(vertx, queue(embedder.pooling(), settings), this::sendWork);
    }

    private EmbeddingQueue queue(Pooling pooling, Scheduler.Settings bounds) {
        return new EmbeddingQueue(
                number,
                new EmbeddingQueue.Settings(
                        pooling.width(),
                        pooling.readsInParts(),
                        bounds.maxActive() + bounds.maxQueued(),
                        bounds.stall()));
    }

    /** Null for a model that generates text. */
    @Nullable Embeddings embeddings() {
        return embeddings;
    }

    private void tellEmbeddings(EmbeddingQueue.Input input) {
        if (embeddings != null) {
            embeddings.feed(input);
        }
    }

    private static int[] guess(int[] tokens, int most) {
        return new PromptLookup().draft(new TokenHistory(tokens), most);
    }

    long number() {
        return number;
    }

    Model model() {
        return model;
    }

    Pipeline pipeline() {
        return pipeline;
    }

    /** What its stages have done so far. */
    Local.ModelWork work() {
        StageLoad load = scheduler.load();
        HopTimes hops = scheduler.hops();
        int stages = Math.min(load.stages(), pipeline.hops().size());
        return new Local.ModelWork(
                model.name(),
                hops.seen(),
                hops.sumMicros(),
                hops.micros(0.5),
                hops.micros(0.99),
                scheduler.replayedPositions(),
                scheduler.takenUpPositions(),
                scheduler.draftedTokens(),
                scheduler.acceptedTokens(),
                new Local.ModelLoad(queued, scheduler.pagesUsed(), pages, scheduler.reusedPositions(), failovers),
                IntStream.range(0, stages)
                        .mapToObj(stage -> {
                            Pipeline.Hop hop = pipeline.hops().get(stage);
                            return new Local.StageWork(
                                    hop.node().id(),
                                    hop.shard().layers(),
                                    load.busyMicros(stage),
                                    load.tokens(stage),
                                    load.batches(stage),
                                    paging.counts(stage));
                        })
                        .toList());
    }

    int generations() {
        return running.size() + (embeddings == null ? 0 : embeddings.running());
    }

    boolean has(long session) {
        return running.containsKey(session);
    }

    void submit(Scheduler.Request request, Generations.Listener listener) {
        reviewHelpers();
        if (running.isEmpty()) {
            prefixes.idle();
        }
        var generation = new Running(listener, pipeline, trace(request, listener));
        running.put(request.session(), generation);
        if (inexact) {
            generation.helpedInexactly();
        }
        queued++;
        if (listener.isTranscribed()) {
            // It neither reads a prefix from the disks nor writes one: no stage could vouch for it.
            driver.feed(new Input.SubmitTranscribed(request));
        } else {
            prefixes.submit(request);
        }
    }

    /**
     * From the order of an inexact helper on, no answer is exact and no prefix is written. Its values outlive it in running sequences, their
     * copies and the prefix cache. So that ends only when it is gone and nothing runs, and the prefix cache is dropped then.
     */
    void reviewHelpers() {
        boolean may = wires.mayHaveInexactHelpers(pipeline);
        if (may == inexact || !may && !running.isEmpty()) {
            return;
        }
        inexact = may;
        prefixes.helpedInexactly(may);
        if (!may) {
            dropKept();
            return;
        }
        running.values().forEach(Running::helpedInexactly);
        if (joined) {
            tellPlaced();
        }
    }

    private @Nullable GenerationTrace trace(Scheduler.Request request, Generations.Listener listener) {
        GenerationTrace.Origin origin = wires.tracer().isOn() ? listener.origin() : null;
        return origin == null
                ? null
                : GenerationTrace.begin(
                        wires.tracer(),
                        origin,
                        model.name(),
                        request,
                        (parent, withDecode) ->
                                exportSpans(new Frame.ExportSpans(number, request.session(), parent, withDecode)));
    }

    /** A failure to send is ignored: the frames of the work notice a lost node. */
    private void exportSpans(Frame.ExportSpans wish) {
        for (FrameStream way : ways.values()) {
            if (way.peer().has(Feature.TRACES)) {
                way.send(wish);
            }
        }
    }

    private void eachTrace(Consumer<GenerationTrace> action) {
        for (Running generation : running.values()) {
            if (generation.trace != null) {
                action.accept(generation.trace);
            }
        }
    }

    /** The nodes delete the prefixes that they have kept of this model on their disks. */
    void purgePrefixes() {
        prefixes.purge();
    }

    /** No later request shares a prefix with one that is over by now. */
    void dropKept() {
        driver.feed(new Input.DropKept());
    }

    void cancel(long session) {
        prefixes.release(session);
        driver.feed(new Input.Cancel(session));
    }

    /** Every stage is asked to be what it is in this pipeline, which was tried; then what runs goes on through it. */
    void move(Pipeline now) {
        move(now, true);
    }

    /**
     * The same with a pipeline that was not tried: a token goes first, and behind it what stages that took over lack. Completes when the
     * token is back.
     */
    Future<Void> tryOn(Pipeline now) {
        Promise<Void> passed = Promise.promise();
        move(now, false);
        proof = passed;
        return passed.future();
    }

    /** Whether a token has passed all stages, and none was lost since. */
    boolean stands() {
        return stands;
    }

    private void fail(String message) {
        stands = false;
        tellEmbeddings(new EmbeddingQueue.Input.Lost(message));
        Promise<Void> awaited = proof;
        proof = null;
        if (awaited != null) {
            awaited.tryFail(new CommandException(message));
        }
    }

    private void move(Pipeline now, boolean tried) {
        fail("another way is taken");
        eachTrace(trace -> trace.interrupted("the layers move to other nodes"));
        Pipeline before = pipeline;
        if (before != now) {
            older.add(before); // Also where the join failed, some stages may have taken their tasks.
        }
        pipeline = now;
        paging.moveTo(now.epoch());
        pace = new Pace();
        joined = false;
        reviewHelpers();
        route = null;
        join(now)
                .onSuccess(accepted -> {
                    if (pipeline == now && !closed) {
                        begin(now, accepted, tried);
                    }
                })
                .onFailure(failure -> {
                    if (pipeline == now && !closed) {
                        troubled.trouble(this, now, String.valueOf(failure.getMessage()));
                    }
                });
    }

    private Future<List<Result.TaskAccepted>> join(Pipeline now) {
        var joining = new ArrayList<Future<Result.TaskAccepted>>();
        var opening = new LinkedHashMap<NodeId, Future<FrameStream>>();
        for (int stage = 0; stage < now.hops().size(); stage++) {
            Pipeline.Hop hop = now.hops().get(stage);
            joining.add(wires.ask(hop, task(now, stage, false)));
            opening.computeIfAbsent(hop.node().id(), _ -> wires.wayTo(hop));
        }
        return Future.all(joining)
                .compose(_ -> wires.joined(number, now))
                .compose(_ -> Future.all(List.copyOf(opening.values())))
                .map(_ -> {
                    if (pipeline == now) {
                        var open = new HashMap<NodeId, FrameStream>();
                        opening.forEach((node, way) -> open.put(node, way.result()));
                        ways = open;
                    }
                    return notOutranked(joining.stream().map(Future::result).toList());
                });
    }

    private List<Result.TaskAccepted> notOutranked(List<Result.TaskAccepted> stages) {
        int by =
                stages.stream().mapToInt(Result.TaskAccepted::outrankedBy).max().orElse(0);
        if (by != 0) {
            wires.outranked(by);
            throw new CommandException("another coordinator works for this model, under term " + by);
        }
        return stages;
    }

    /** One name for the orders of all stages. Where they are alike, it does not depend on the cut. */
    private static String order(List<String> orders) {
        String order = orders.stream().distinct().count() == 1 ? orders.getFirst() : String.join(",", orders);
        return order.length() <= MAX_ORDER ? order : String.valueOf(order.hashCode());
    }

    /** @param before of each stage of the last pipeline; empty for none */
    static boolean changesOrder(List<String> before, List<String> now) {
        return !before.isEmpty() && !order(before).equals(order(now));
    }

    private void begin(Pipeline now, List<Result.TaskAccepted> accepted, boolean tried) {
        joined = true;
        everUsed.addAll(now.nodes());
        var routed =
                new StageRoute(number, now, wires::trusts, accepted.getLast().runsAhead(), this::send);
        route = routed;
        Set<Integer> fresh = new HashSet<>();
        Map<Integer, CopiedPages> copies = new HashMap<>();
        List<String> before = orders;
        orders = accepted.stream().map(Result.TaskAccepted::order).toList();
        if (changesOrder(before, orders)) {
            LOG.warn("stages took over that add numbers in another order; tokens may differ from here on");
            running.values().forEach(generation -> generation.exact = false);
        }
        List<Integer> rounded = now.roundedAfter(wires.activations(model));
        if (!before.isEmpty() && !rounded.equals(roundedAfter)) {
            LOG.warn("activations are now rounded after other layers; tokens may differ from here on");
            running.values().forEach(generation -> generation.exact = false);
        }
        roundedAfter = rounded;
        prefixes.placed(now, orders, rounded, wires::isBarred);
        pages = Integer.MAX_VALUE;
        for (Result.TaskAccepted stage : accepted) {
            pages = Math.min(pages, stage.pages());
            if (stage.fresh()) {
                fresh.add(stage.stage());
                copies.put(
                        stage.stage(),
                        new CopiedPages(
                                stage.copies().positions(), stage.copies().nanosPerPosition()));
            }
        }
        contextLength =
                accepted.stream().mapToInt(Served::longestSequence).min().orElseThrow();
        tellPlaced();
        tellSpares();
        driver.feed(new Input.Ready(
                now.epoch(),
                accepted.size(),
                pages,
                fresh,
                copies,
                tried,
                traits(now, accepted, routed.hasStrangers())));
    }

    private @Nullable PictureFeed pictures(long session) {
        Running generation = running.get(session);
        return generation == null ? null : generation.listener.pictures();
    }

    private StageTraits traits(Pipeline now, List<Result.TaskAccepted> accepted, boolean hasStrangers) {
        int widest = now.hops().stream()
                .skip(1)
                .mapToInt(hop -> model.layout().rowWidth(hop.shard().layers().first()))
                .max()
                .orElse(1);
        List<StageTraits.Room> rooms = accepted.stream()
                .map(stage -> new StageTraits.Room(stage.pages(), stage.snapshotPages()))
                .toList();
        return new StageTraits(
                rooms,
                Math.min(BatchHead.MAX_TOKENS, Frame.Activation.MAX_VALUES_BYTES / Float.BYTES / widest),
                accepted.getLast().draftBlock() && !hasStrangers,
                accepted.stream().allMatch(Result.TaskAccepted::runsAhead),
                hasStrangers);
    }

    /** An older node tells only its pages. */
    private static int longestSequence(Result.TaskAccepted stage) {
        return stage.contextLength() > 0
                ? stage.contextLength()
                : Math.clamp((long) stage.pages() * CacheShape.PAGE_POSITIONS, 1, Integer.MAX_VALUE);
    }

    /** The longest sequence that every stage takes. */
    int contextLength() {
        return contextLength;
    }

    void tellPlaced() {
        wires.placed(this, order(orders));
    }

    /** Names each stage's spare, or null for none. The stages copy their KV caches there. */
    void standBy(List<@Nullable Contact> now) {
        if (!now.equals(spares)) {
            spares = now;
            tellSpares();
        }
    }

    private void tellSpares() {
        for (int stage = 0;
                joined && stage < Math.min(spares.size(), pipeline.hops().size());
                stage++) {
            Pipeline.Hop hop = pipeline.hops().get(stage);
            Contact spare = spares.get(stage);
            if (spare != null && !spare.id().equals(hop.node().id())) {
                copiers.put(hop.shard().layers(), hop.node().id());
            }
            send(stage, new Frame.CopyTo(number, pipeline.epoch(), stage, spare));
        }
    }

    /** Stages of an older pipeline that are not in this one may forget all. */
    private void leave(Pipeline before, Pipeline now) {
        for (int stage = 0; stage < before.hops().size(); stage++) {
            NodeId node = before.hops().get(stage).node().id();
            boolean stays = stage < now.hops().size()
                    && now.hops().get(stage).node().id().equals(node);
            if (!stays) {
                closeStage(before, stage);
            }
        }
    }

    private void closeStage(Pipeline through, int stage) {
        wires.ask(through.hops().get(stage), task(through, stage, true))
                .onFailure(failure -> LOG.debug("a stage was not closed: {}", failure.getMessage()));
    }

    private Command.ExecuteTask task(Pipeline through, int stage, boolean close) {
        List<Pipeline.Hop> hops = through.hops();
        Pipeline.Hop hop = hops.get(stage);
        return new Command.ExecuteTask(
                number,
                through.epoch(),
                stage,
                hop.shard().index(),
                hop.shard().layers(),
                hop.shard().piecesRoot(),
                stage + 1 < hops.size() ? hops.get(stage + 1).node() : null,
                wires.self(),
                through.sentBy(stage, wires.activations(model)),
                model.config().contextLength(),
                close,
                new Command.Term(model.manifest().modelRoot(), wires.term()),
                new Command.Senders(
                        stage == 0 ? null : hops.get(stage - 1).node().id(),
                        copiers.get(hop.shard().layers())));
    }

    /** The pipeline lost a stage: what runs waits for {@link #move}. */
    void lost(String message) {
        if (stands) {
            failovers++;
        }
        fail(message);
        eachTrace(trace -> trace.interrupted(message));
        driver.feed(new Input.Lost(message));
    }

    /** A frame from a node that may not send it is dropped without a word, since that node may have been a stage a moment ago. */
    void hear(NodeId sender, FromStage frame) {
        if (!maySend(sender, frame)) {
            return;
        }
        switch (frame) {
            case Frame.TokensSampled result -> hear(result);
            case Frame.StageFailed failure -> hear(failure);
            case Frame.ExpertReport report -> hear(report);
            case Frame.Barrier barrier -> hear(barrier);
            case Frame.Embedded result -> tellEmbeddings(new EmbeddingQueue.Input.Done(result));
            case Frame.EmbedFailed failure -> tellEmbeddings(new EmbeddingQueue.Input.Failed(failure));
        }
    }

    private boolean maySend(NodeId sender, FromStage frame) {
        int last = pipeline.hops().size() - 1;
        return switch (frame) {
            // A micro-batch that only refills stages ends at the last of those, and has no tokens.
            case Frame.TokensSampled result ->
                result.tokens().isEmpty() && result.guesses().isEmpty()
                        ? pipeline.runsOn(sender)
                        : isStage(sender, last);
            case Frame.Barrier _, Frame.Embedded _ -> isStage(sender, last);
            case Frame.ExpertReport report -> report.stage() <= last && isStage(sender, report.stage());
            case Frame.StageFailed _, Frame.EmbedFailed _ -> pipeline.runsOn(sender);
        };
    }

    private boolean isStage(NodeId node, int stage) {
        return pipeline.hops().get(stage).node().id().equals(node);
    }

    private void hear(Frame.TokensSampled result) {
        driver.feed(new Input.Done(result));
        for (int stage : pace.look(scheduler.load())) {
            wires.slow(pipeline.hops().get(stage).node().id());
        }
    }

    PagingStages paging() {
        return paging;
    }

    private void hear(Frame.ExpertReport report) {
        if (report.epoch().equals(pipeline.epoch())) {
            paging.hear(report);
            report.resumed().forEach(session -> driver.feed(new Input.Resume(session)));
        }
    }

    private void hear(Frame.Barrier barrier) {
        if (route != null) {
            route.passed(barrier);
        }
    }

    private void hear(Frame.StageFailed failure) {
        if (failure.code() == ErrorCode.DAMAGED) {
            discardAll(failure.message());
        } else {
            driver.feed(new Input.Failed(failure));
        }
    }

    boolean hasRunOn(NodeId node) {
        return everUsed.contains(node);
    }

    /** Damaged weights have computed here. Any answer may share a prefix with one that used them, so all end, and nothing is kept. */
    void discardAll(String message) {
        for (long session : List.copyOf(running.keySet())) {
            try {
                tellFailed(session, ErrorCode.DAMAGED, message);
            } catch (RuntimeException fault) {
                LOG.error("a client was not told of its answer's end", fault);
            }
            cancel(session);
        }
        if (embeddings != null) {
            embeddings.failAll(ErrorCode.DAMAGED, message);
        }
        dropKept();
        purgePrefixes();
    }

    /** Fails the generations that still run, and lets all stages drop what they hold. */
    void close(ErrorCode code, String message) {
        if (closed) {
            return;
        }
        closed = true;
        driver.stop();
        if (embeddings != null) {
            embeddings.close(code, message);
        }
        for (int stage = 0; stage < pipeline.hops().size(); stage++) {
            closeStage(pipeline, stage);
        }
        older.forEach(before -> leave(before, pipeline));
        running.keySet().forEach(session -> wires.ended(this, session));
        eachTrace(trace -> trace.failed(code));
        var left = List.copyOf(running.values());
        running.clear();
        for (Running generation : left) {
            try {
                generation.listener.failed(code, message);
            } catch (RuntimeException fault) {
                LOG.error("a client was not told of its answer's end", fault);
            }
        }
        fail(message); // No canary will come back now.
    }

    // -------------------------------------------------------------------------------------------- effects

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Send(Frame frame) -> {
                if (frame instanceof Frame.TokenBatch batch) {
                    noteAdmissions(batch.head());
                    Pictures.sendRows(batch.head(), this::pictures, this::sendWork);
                }
                sendWork(frame);
            }
            case Effect.SendAgain(Frame.Replay replay) -> send(replay.head().stage(), replay);
            case Effect.Release(Frame.Release release) -> ways.values().forEach(way -> way.send(release));
            case Effect.Guess wish -> Objects.requireNonNull(wires.draft()).guess(wish, driver::feed);
            case Effect.PromptRead read -> {
                Running generation = running.get(read.session());
                if (generation != null) {
                    if (generation.trace != null) {
                        generation.trace.cached(read.cached());
                    }
                    generation.listener.promptRead(read.cached(), read.scores());
                }
            }
            case Effect.Emit emit -> {
                prefixes.read(emit.session());
                Running generation = running.get(emit.session());
                if (generation != null) {
                    if (generation.trace != null) {
                        generation.trace.token();
                    }
                    generation.listener.state(emit.state());
                    if (generation.listener.token(emit.token(), emit.logProbability(), emit.top())) {
                        driver.feed(new Input.Enough(emit.session()));
                    }
                }
            }
            case Effect.Finish(long session, Frame.StopReason reason) -> {
                wires.ended(this, session);
                prefixes.read(session);
                Running generation = remove(session);
                if (generation != null) {
                    OwnFaults.orFail(generation.listener, () -> {
                        if (generation.trace != null) {
                            generation.trace.finished(reason);
                        }
                        generation.listener.finished(reason);
                    });
                }
            }
            case Effect.Fail(long session, ErrorCode code, String message) -> {
                wires.ended(this, session);
                prefixes.failed(session);
                tellFailed(session, code, message);
            }
            case Effect.Proven proven -> {
                stands = true;
                tellEmbeddings(new EmbeddingQueue.Input.Ready(
                        proven.epoch(), pipeline.hops().size()));
                older.forEach(before -> leave(before, pipeline));
                older.clear();
                moved();
                Promise<Void> awaited = proof;
                if (awaited != null) {
                    awaited.tryComplete();
                }
            }
            case Effect.Trouble(var epoch, String message) -> {
                if (epoch.equals(pipeline.epoch())) {
                    troubled.trouble(this, pipeline, message);
                }
            }
        }
    }

    /** An effect threw. The generations that it was for end with an error, and all others go on. */
    private void failed(Effect effect, Throwable fault) {
        switch (effect) {
            case Effect.Send(Frame.TokenBatch batch) -> unsent(batch.head(), fault);
            case Effect.Send(Frame.OpenSequence open) -> abort(open.session(), fault);
            case Effect.Send(Frame.SequenceTokens tokens) -> abort(tokens.session(), fault);
            case Effect.SendAgain(Frame.Replay replay) -> unsent(replay.head(), fault);
            case Effect.Guess wish -> abort(wish.session(), fault);
            case Effect.PromptRead read -> abort(read.session(), fault);
            case Effect.Emit emit -> abort(emit.session(), fault);
            case Effect.Finish finish -> abort(finish.session(), fault);
            case Effect.Fail(long session, ErrorCode code, String message) -> tellFailed(session, code, message);
            case Effect.Send _, Effect.Release _, Effect.Proven _, Effect.Trouble _ -> {} // Their timeouts apply.
        }
    }

    /** Pictures are all that a single request adds to the sending of a micro-batch, so the requests without any get another try. */
    private void unsent(BatchHead head, Throwable fault) {
        List<Long> all = head.slices().stream().map(Slice::session).toList();
        List<Long> seeing =
                all.stream().filter(session -> pictures(session) != null).toList();
        driver.feed(new Input.Failed(new Frame.StageFailed(
                number,
                head.epoch(),
                head.number(),
                seeing.isEmpty() ? all : seeing,
                ErrorCode.INTERNAL,
                OwnFaults.message(fault))));
    }

    private void abort(long session, Throwable fault) {
        try {
            tellFailed(session, ErrorCode.INTERNAL, OwnFaults.message(fault));
        } finally {
            cancel(session);
        }
    }

    private void tellFailed(long session, ErrorCode code, String message) {
        Running generation = remove(session);
        if (generation != null) {
            if (generation.trace != null) {
                generation.trace.failed(code);
            }
            generation.listener.failed(code, message);
        }
    }

    private void noteAdmissions(BatchHead head) {
        for (int i = 0; queued > 0 && i < head.slices().size(); i++) {
            Running generation = running.get(head.slices().get(i).session());
            if (generation != null && !generation.admitted) {
                generation.admitted = true;
                queued--;
                if (generation.trace != null) {
                    generation.trace.admitted();
                }
            }
        }
    }

    private @Nullable Running remove(long session) {
        Running generation = running.remove(session);
        if (generation != null && !generation.admitted) {
            queued--;
        }
        return generation;
    }

    private void moved() {
        for (Map.Entry<Long, Running> each : Map.copyOf(running).entrySet()) {
            Running generation = each.getValue();
            if (generation.trace != null) {
                generation.trace.resumed(pipeline, generation.exact);
            }
            if (generation.through != pipeline) {
                generation.through = pipeline;
                try {
                    generation.listener.moved(pipeline, generation.exact);
                } catch (RuntimeException fault) {
                    LOG.error("a client was not told of a failover", fault);
                    abort(each.getKey(), fault);
                }
            }
        }
    }

    private void sendWork(Frame frame) {
        if (route != null) {
            route.send(frame);
        }
    }

    private void send(int stage, Frame frame) {
        Pipeline through = pipeline;
        @Nullable FrameStream way = ways.get(through.hops().get(stage).node().id());
        if (way == null) {
            return; // The pipeline is being replaced.
        }
        way.send(frame).onFailure(failure -> {
            if (pipeline == through && !closed) {
                troubled.trouble(this, through, String.valueOf(failure.getMessage()));
            }
        });
    }
}
