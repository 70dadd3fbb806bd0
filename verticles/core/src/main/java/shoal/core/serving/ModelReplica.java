package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedCollection;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StopReason;
import shoal.core.models.PromptProgress;
import shoal.core.placement.StragglerDetector;
import shoal.core.scheduling.Drafting;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.PrefillProgress;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerEffect;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.scheduling.SchedulerRequest;
import shoal.core.serving.RequestState.Status;

/**
 * One running pipeline of a model: its stages, their scheduler and their KV cache. The placed pipeline is the <em>primary</em>, and
 * {@link ReplicaSet} opens further ones on its spares.
 *
 * <p>One {@link Provenance} describes the stages' KV caches. Sequences share prefixes, so once other bits have entered, all that is
 * computed counts as inexact until nothing runs and the prefix cache is dropped.
 */
final class ModelReplica {
    /** How long stages may take to accept their tasks, counted from the last word of one that its node is at work. */
    private static final Duration JOINING = Duration.ofSeconds(30);

    /** The engine, in which the requests live. */
    interface Requests {
        void promptPrefilled(RequestState row, RequestEvent.PromptPrefilled prefilled);

        void sampled(RequestState row, ChosenToken token);

        void generated(RequestState row, StopReason reason);

        void fail(@Nullable RequestState row, ErrorCode code, String message);

        void damaged(String message);
    }

    /** Whoever has given the stages their tasks. */
    interface Owner {
        void proven(Epoch epoch);

        void trouble(Epoch epoch, String why);

        /** {@link #memory} may have changed. */
        default void reviewed() {}

        /** Takes what only the placement acts on. */
        default void report(EngineEffect news) {}

        default void tellEmbedding(EmbeddingQueue.Input input) {}
    }

    /** Names the pipeline in frames. */
    final long number;

    final ActivePipeline stages;
    final Scheduler scheduler;
    final ExternalKvCache cache;
    final ParallelPrefill sharing;

    private final SharedReplicaContext context;
    private final Surroundings world;
    private final ReplicaSet set;
    private final Requests requests;
    private final Owner owner;
    private final NestedStateMachine<SchedulerInput, SchedulerEffect> scheduling;
    private final SequencedMap<Long, RequestState> bySession = new LinkedHashMap<>();
    private Provenance memory = Provenance.NONE;
    private StragglerDetector pace = new StragglerDetector();
    private boolean tried;
    /** Whether inexact helpers may have computed some of what the stages hold. */
    private boolean wasHelped;

    private boolean stands;
    private boolean pagesExperts;
    private boolean closed;
    private long joinsUntilNanos = Long.MAX_VALUE;
    private long usedNanos;

    ModelReplica(long number, SharedReplicaContext context, ReplicaSet set, Requests requests, Owner owner) {
        this.number = number;
        this.context = context;
        this.set = set;
        this.requests = requests;
        this.owner = owner;
        world = context.world();
        usedNanos = context.nowNanos();
        stages = new ActivePipeline(number, context.settings(), world, context.term(), context.out());
        scheduler = new Scheduler(number, context.settings().scheduling(), Drafting.NONE)
                .draftingFrom(world::lookUp, world::hasDraftModel)
                .knowingUsers(Users::who, Users::scope);
        scheduler.withPaging(() -> pagesExperts);
        scheduler.growingChunks(() -> pagesExperts);
        scheduler.workload().crowdedIf(set::isCrowded);
        scheduler.onDevices(() -> world.usesDevices(stages.pipeline()));
        scheduling = new NestedStateMachine<>(scheduler, context.clock(), this::carryOut);
        var host = new CacheHost();
        cache = new ExternalKvCache(number, stages, scheduler, context.mover(), bySession, context.clock(), host);
        sharing = new ParallelPrefill(
                number, stages, scheduler, context, host::schedule, node -> set.mayPrefill(node, this));
    }

    boolean owns(long pipeline) {
        return pipeline == number || pipeline == sharing.number();
    }

    /** Whether a token has passed the stages, and none was lost since. */
    boolean stands() {
        return stands;
    }

    boolean pagesExperts() {
        return pagesExperts;
    }

    Provenance memory() {
        return memory;
    }

    /** The longest sequence that these stages hold. */
    long longestSequence() {
        return Math.min(stages.contextLength(), scheduler.room());
    }

    /** The requests that run or wait here, in the order in which they came. */
    SequencedCollection<RequestState> rows() {
        return bySession.sequencedValues();
    }

    long idleNanos() {
        return bySession.isEmpty() ? context.nowNanos() - usedNanos : 0;
    }

    /** The prompts that are being prefilled, in the order in which they began. */
    List<PromptProgress> prompts() {
        var all = new ArrayList<PromptProgress>();
        eachPrompt((row, prompt) -> {
            Set<NodeId> prefillers = sharing.prefillersOf(row.session).nodes();
            int tokens = prompt.request().tokens().size();
            all.add(new PromptProgress(
                    row.id(),
                    row.request.user(),
                    prompt.computed(),
                    tokens,
                    prefillers.stream().map(world::nameOf).sorted().toList(),
                    row.pace.secondsUntil(tokens),
                    hindrance(row, prefillers)));
        });
        return all;
    }

    private void eachPrompt(BiConsumer<RequestState, PrefillProgress> action) {
        for (long session : scheduler.runningSessions()) {
            if (scheduler.prompt(session) instanceof PrefillProgress prompt
                    && bySession.get(session) instanceof RequestState row) {
                action.accept(row, prompt);
            }
        }
    }

    private String hindrance(RequestState row, Set<NodeId> prefillers) {
        return prefillers.stream()
                .filter(world::isInUse)
                .sorted()
                .findFirst()
                .map(node -> "another program on " + world.nameOf(node))
                .orElse(
                        pagesExperts
                                ? "the disk, since not all experts fit in memory"
                                : sharing.isSlowedByLink(row.session) ? "the link between the machines" : "");
    }

    // ----------------------------------------------------------------------------------------------- requests

    /** @param mayWaitForRoom whether it waits for stages with more room if it is too long for these */
    void submit(RequestState row, SchedulerRequest sequence, boolean mayWaitForRoom) {
        row.replica = this;
        row.session = sequence.session();
        row.keep = null;
        row.status = Status.QUEUED;
        bySession.put(row.session, row);
        context.tell(row, new RequestEvent.Queued(row.session));
        boolean transcribed = !row.has(RequestFeature.KV_BACKUPS);
        feed(
                mayWaitForRoom
                        ? new SchedulerInput.TakeOver(sequence, transcribed)
                        : transcribed
                                ? new SchedulerInput.SubmitTranscribed(sequence)
                                : new SchedulerInput.Submit(sequence));
    }

    /** What the stages have computed of the request stays in their prefix cache. */
    void remove(RequestState row) {
        long session = row.session;
        row.mostCached = Math.min(row.mostCached, scheduler.workload().cachedOf(session));
        row.replica = null;
        row.session = 0;
        usedNanos = context.nowNanos();
        bySession.remove(session);
        feed(new SchedulerInput.Cancel(session));
    }

    void feed(SchedulerInput input) {
        if (!closed) {
            scheduling.feed(input);
        }
    }

    void forget(Predicate<String> scopes) {
        sharing.close();
        cache.forget(scopes);
        scheduler.connector().forget(scopes);
    }

    /** Does what is due. Call it after each of the engine's inputs. */
    void advance(EngineInput input) {
        cache.advance(input);
        sharing.advance(this::mayShare, context.nowNanos());
        eachPrompt((row, prompt) -> {
            row.pace.reached(prompt.computed(), sharing.prefillersOf(row.session), context.nowNanos());
            cache.reached(row, prompt.computed());
        });
        cache.advance(new EngineInput.Tick()); // The two above may have admitted a sequence, or queued a mirror.
    }

    /** Like a kept prefix, parallel prefill gives the stages pages that they have not computed. */
    private boolean mayShare(long session) {
        return stands
                && !pagesExperts
                && bySession.get(session) instanceof RequestState row
                && row.has(RequestFeature.DISK_PREFIXES);
    }

    long deadlineNanos() {
        return Math.min(
                Math.min(scheduling.deadlineNanos(), joinsUntilNanos),
                Math.min(sharing.deadlineNanos(), cache.deadlineNanos()));
    }

    void tick() {
        scheduling.tickIfDue(new SchedulerInput.Tick());
        if (context.nowNanos() >= joinsUntilNanos) {
            trouble(stages.pipeline().epoch(), "a stage has not taken its task within " + JOINING.toSeconds() + " s");
        }
    }

    private final class CacheHost implements ExternalKvCache.Host {
        /** Nothing checks what inexact helpers compute, so that stays in memory. */
        @Override
        public @Nullable Arithmetic keptAs() {
            Arithmetic own = stages.arithmetic();
            return wasHelped || !own.hasOneKindOfPages() ? null : memory.exact() ? own : own.onAnyKernels();
        }

        /** The journal knows only the primary's provenance. */
        @Override
        public boolean mayMix() {
            return ModelReplica.this == set.primary || !memory.exact();
        }

        @Override
        public void mixed() {
            memory = memory.inexact();
            owner.reviewed();
        }

        @Override
        public void begins(SchedulerRequest request, int position) {
            sharing.expect(request, position);
        }

        @Override
        public void schedule() {
            feed(new SchedulerInput.Tick());
        }
    }

    // ------------------------------------------------------------------------------------------------- stages

    /** @param isTried whether a canary has just passed; otherwise one goes first */
    void move(Pipeline to, boolean isTried) {
        suspend("the layers move to other nodes");
        tried = isTried;
        pace = new StragglerDetector();
        pagesExperts = false; // Stages report anew when they join.
        joinsUntilNanos = context.nowNanos() + JOINING.toNanos();
        stages.move(to);
    }

    void suspend(String why) {
        sharing.close();
        joinsUntilNanos = Long.MAX_VALUE;
        stands = false;
        rows().forEach(row -> context.tell(row, new RequestEvent.Interrupted(why)));
        owner.tellEmbedding(new EmbeddingQueue.Input.Lost(why));
        feed(new SchedulerInput.Lost(why));
    }

    /** Computes no more. The stages keep their KV caches until they are closed. */
    void stop() {
        closed = true;
        stands = false;
        sharing.close();
        cache.close();
    }

    void disconnected(NodeId peer, String why) {
        sharing.lost(peer, context.nowNanos());
        if (stages.runOn(peer)) {
            trouble(stages.pipeline().epoch(), why);
        }
    }

    private void trouble(Epoch epoch, String why) {
        if (stages.isAt(epoch)) {
            owner.trouble(epoch, why);
        }
    }

    void hear(EngineInput.Addressed input) {
        if (input.engine() == sharing.number()) {
            sharing.hear(input, context.nowNanos());
            return;
        }
        switch (input) {
            case EngineInput.Heard(NodeId sender, FromStage frame) -> {
                if (stages.maySend(sender, frame)) {
                    hear(frame);
                }
            }
            case EngineInput.Joined joined -> joined(joined);
            case EngineInput.Unreachable(long _, Epoch epoch, String why) -> trouble(epoch, why);
            case EngineInput.Unsent(long _, Frame frame, String message) -> unsent(frame, message);
            case EngineInput.Drafted(long _, SchedulerInput.Proposed guesses) -> feed(guesses);
            case EngineInput.KvReply _ -> {} // The mover takes it.
        }
    }

    private void joined(EngineInput.Joined joined) {
        if (!stages.isAt(joined.epoch())) {
            return;
        }
        int outrankedBy = joined.stages().stream()
                .mapToInt(Result.TaskAccepted::outrankedBy)
                .max()
                .orElse(0);
        if (outrankedBy != 0) {
            owner.report(new EngineEffect.Outranked(outrankedBy));
            trouble(joined.epoch(), "another coordinator works for this model, under term " + outrankedBy);
            return;
        }
        joinsUntilNanos = Long.MAX_VALUE;
        boolean wasPlaced = stages.isPlaced();
        Arithmetic before = stages.arithmetic();
        SchedulerInput.Ready ready = stages.joined(joined.stages(), tried);
        boolean hasChanged = !before.equals(stages.arithmetic());
        if (wasPlaced && hasChanged) {
            context.out()
                    .accept(
                            new EngineEffect.Note(
                                    true,
                                    "stages took over that add or round numbers in another way; tokens may differ from here on"));
        }
        // New stages end the prefix cache, so only running sequences carry values over.
        Provenance fresh = stages.provenance();
        memory = bySession.values().stream().anyMatch(row -> row.status == Status.RUNNING || row.wasRestored)
                ? memory.then(fresh)
                : fresh;
        reviewMemory();
        scheduler.workload().runsOn(stages.pipeline().entries(), context.speeds());
        feed(ready);
    }

    void reviewMemory() {
        if (!stages.areJoined()) {
            return;
        }
        if (world.mayHaveInexactHelpers(stages.pipeline().nodes())) {
            memory = memory.inexact();
            wasHelped = true;
        } else if ((wasHelped || !memory.equals(stages.provenance())) && scheduler.size() == 0) {
            wasHelped = false;
            feed(new SchedulerInput.DropKept());
            memory = stages.provenance();
        }
        owner.reviewed();
    }

    private void hear(FromStage frame) {
        switch (frame) {
            case BatchFrame.TokensSampled result -> {
                feed(new SchedulerInput.Done(result));
                for (int stage : pace.look(scheduler.load())) {
                    owner.report(new EngineEffect.Slow(stages.pipeline().node(stage)));
                }
            }
            case BatchFrame.StageFailed failure
            when failure.code() == ErrorCode.DAMAGED -> requests.damaged(failure.message());
            // Until all stages have joined, the scheduler does not know their epoch.
            case BatchFrame.StageFailed failure when !stages.areJoined() -> trouble(failure.epoch(), failure.message());
            case BatchFrame.StageFailed failure -> feed(new SchedulerInput.Failed(failure));
            case ExpertFrame.ExpertReport report -> {
                if (stages.isAt(report.epoch())) {
                    pagesExperts = true;
                    owner.report(new EngineEffect.Experts(report));
                    report.resumed().forEach(session -> feed(new SchedulerInput.Resume(session)));
                }
            }
            case BatchFrame.Computing word -> {
                if (stages.isAt(word.epoch())) {
                    if (joinsUntilNanos != Long.MAX_VALUE) {
                        joinsUntilNanos = context.nowNanos() + JOINING.toNanos();
                    }
                    feed(new SchedulerInput.Computing());
                    owner.tellEmbedding(new EmbeddingQueue.Input.Advanced());
                }
            }
            case BatchFrame.Barrier barrier -> stages.passed(barrier);
            case EmbeddingFrame.Embedded result -> owner.tellEmbedding(new EmbeddingQueue.Input.Done(result));
            case EmbeddingFrame.EmbedFailed failure -> owner.tellEmbedding(new EmbeddingQueue.Input.Failed(failure));
        }
    }

    private void carryOut(SchedulerEffect effect) {
        switch (effect) {
            case SchedulerEffect.Send(Frame frame) -> send(frame);
            case SchedulerEffect.SendAgain(BatchFrame.Replay replay) ->
                stages.send(replay.head().stage(), replay);
            case SchedulerEffect.Release(BatchFrame.Release release) -> stages.sendToAll(release);
            case SchedulerEffect.Draft wish ->
                with(
                        wish.session(),
                        row -> context.out()
                                .accept(new EngineEffect.Draft(
                                        number,
                                        wish,
                                        row.request.prompt().size(),
                                        set.runningSessions(),
                                        Users.scope(row.request.user()))));
            case SchedulerEffect.PromptPrefilled(long session, int cached, var scores) ->
                with(
                        session,
                        row -> requests.promptPrefilled(
                                row, new RequestEvent.PromptPrefilled(Math.min(cached, row.mostCached), scores)));
            case SchedulerEffect.Emit emit ->
                with(
                        emit.session(),
                        row -> requests.sampled(
                                computed(row),
                                new ChosenToken(emit.token(), emit.logProbability(), emit.top(), emit.state())));
            case SchedulerEffect.Finish(long session, StopReason reason) ->
                with(session, row -> requests.generated(computed(row), reason));
            case SchedulerEffect.Fail(long session, ErrorCode code, String message) ->
                requests.fail(bySession.get(session), code, message);
            case SchedulerEffect.Proven(Epoch epoch) -> {
                stands = true;
                stages.leaveOlder();
                owner.proven(epoch);
            }
            case SchedulerEffect.Trouble(Epoch epoch, String why) -> trouble(epoch, why);
        }
    }

    /** The stages have computed the request as far as its next token, or its end. */
    private RequestState computed(RequestState row) {
        row.provenance = row.provenance.then(memory);
        cache.answered(row);
        return row;
    }

    void send(Frame frame) {
        try {
            if (frame instanceof BatchFrame.TokenBatch batch) {
                batch.head().slices().forEach(slice -> with(slice.session(), this::started));
                stages.sendImages(batch.head(), this::imagesOf);
            }
            stages.sendWork(frame);
        } catch (RuntimeException fault) {
            context.out().accept(new EngineEffect.Note(true, frame.type() + " was not sent: " + fault));
            unsent(frame, Engine.ownFault(fault));
        }
    }

    private void started(RequestState row) {
        if (row.images != null && !row.images.isExact() && memory.exact()) {
            memory = memory.inexact();
            owner.reviewed();
        }
        if (row.status == Status.QUEUED || row.status == Status.RESTORING_PREFIX) {
            row.status = Status.RUNNING;
        }
        if (!row.started) {
            row.started = true;
            context.tell(row, new RequestEvent.Started());
        }
    }

    private @Nullable ImageRows imagesOf(long session) {
        return bySession.get(session) instanceof RequestState row ? row.images : null;
    }

    private void unsent(Frame frame, String message) {
        switch (frame) {
            case BatchFrame.TokenBatch batch -> unsent(batch.head(), message);
            case BatchFrame.Replay replay -> unsent(replay.head(), message);
            case BatchFrame.OpenSequence open ->
                requests.fail(bySession.get(open.session()), ErrorCode.INTERNAL, message);
            case BatchFrame.SequenceTokens tokens ->
                requests.fail(bySession.get(tokens.session()), ErrorCode.INTERNAL, message);
            case EmbeddingFrame.Embed texts ->
                owner.tellEmbedding(new EmbeddingQueue.Input.Failed(new EmbeddingFrame.EmbedFailed(
                        number, texts.head().epoch(), texts.head().number(), ErrorCode.INTERNAL, message)));
            // Without its rows the first stage would take an image for text.
            case EmbeddingFrame.PictureRows _ ->
                List.copyOf(bySession.values()).stream()
                        .filter(row -> row.images != null)
                        .forEach(row -> requests.fail(row, ErrorCode.INTERNAL, message));
            default -> {} // The timeouts apply.
        }
    }

    /** Images are all that a single request adds to the sending of a micro-batch, so the requests without any get another try. */
    private void unsent(BatchHead head, String message) {
        List<Long> all = head.slices().stream().map(Slice::session).toList();
        List<Long> seeing =
                all.stream().filter(session -> imagesOf(session) != null).toList();
        feed(new SchedulerInput.Failed(new BatchFrame.StageFailed(
                number, head.epoch(), head.number(), seeing.isEmpty() ? all : seeing, ErrorCode.INTERNAL, message)));
    }

    /** Answers may come for a request that is over. */
    private void with(long session, Consumer<RequestState> action) {
        if (bySession.get(session) instanceof RequestState row && !row.isOver()) {
            action.accept(row);
        }
    }
}
