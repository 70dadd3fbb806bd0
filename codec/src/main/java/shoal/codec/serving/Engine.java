package shoal.codec.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.audit.Receipt;
import shoal.codec.base.Epoch;
import shoal.codec.base.Machine;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.internal.Internal;
import shoal.codec.internal.prefix.KvPlanner;
import shoal.codec.internal.serving.EffectMover;
import shoal.codec.internal.serving.KvMover;
import shoal.codec.internal.serving.KvNetwork;
import shoal.codec.internal.serving.KvTransfers;
import shoal.codec.models.PromptProgress;
import shoal.codec.pipeline.Drafting;
import shoal.codec.pipeline.EmbeddingQueue;
import shoal.codec.pipeline.Journal;
import shoal.codec.pipeline.Pace;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.serving.RequestState.Status;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;

/**
 * The whole life of every request for one model. One table holds the requests, each with one {@link RequestState.Status}:
 *
 * <pre>
 *   AWAITING_IMAGES → AWAITING_AUDIT → QUEUED → RESTORING_PREFIX → RUNNING → CHECKING → REPLICATING → DONE
 *                           ↑──────────────────── redo ───────────────┴─────────┘
 * </pre>
 *
 * <p>A request skips the statuses of features that it does not use, and may fail in any. Each token takes the same path: the
 * {@link Scheduler} has it sampled, its {@link AuditTrail} releases it, {@link Replication} holds it until the standbys have it, and
 * then it is told. Those parts decide by themselves; the engine joins them, and is the only place where a request ends.
 *
 * <p>One {@link Provenance} describes the stages' KV caches. Sequences share prefixes, so once other bits have entered, all that is
 * computed counts as inexact until nothing runs and the prefix cache is dropped.
 *
 * <p>An engine has no thread and no socket, so a coordinator makes a second one to try a pipeline while the first serves.
 */
public final class Engine implements Machine<EngineInput, EngineEffect> {
    /** How often other machines may take over during one answer. */
    private static final int MAX_RECOVERIES = 100;

    /** How long stages may take to accept their tasks, counted from the last word of one that its node is at work. */
    private static final Duration JOINING = Duration.ofSeconds(30);

    /** Layers do not move for speed alone while a prompt of this length is read. */
    private static final int LONG_PROMPT = 1024;

    private final long number;
    private final EngineSettings settings;
    private final Surroundings world;
    private final IntSupplier term;
    private final Stages stages;
    private final Scheduler scheduler;
    private final Nested<Scheduler.Input, Scheduler.Effect> scheduling;
    private final @Nullable Nested<EmbeddingQueue.Input, EmbeddingQueue.Effect> embedding;
    private final KvMover mover;
    private final KvCache cache;
    private final SharedPrefill sharing;
    private final Replication replication;
    private final AuditTrail.Course audited = new Audited();
    private final List<EngineEffect> effects = new ArrayList<>();
    private final Map<Long, RequestState> requests = new LinkedHashMap<>();
    private final Map<Long, RequestState> bySession = new HashMap<>();

    /** The audited requests, by the sessions that are audited. */
    private final Map<Long, RequestState> byAudit = new LinkedHashMap<>();

    /** The audited requests whose tokens have all passed. */
    private final Set<RequestState> passed = new LinkedHashSet<>();

    private final List<Predicate<String>> forgotten = new ArrayList<>();

    private Provenance memory = Provenance.NONE;
    private Pace pace = new Pace();
    private boolean tried;

    /** Whether inexact helpers may have computed some of what the stages hold. */
    private boolean wasHelped;

    private boolean stands;
    private boolean pagesExperts;
    private boolean closed;
    private long failovers;
    private long joinsUntilNanos = Long.MAX_VALUE;
    private long nowNanos;

    /**
     * @param number names the engine in frames
     * @param journal as the last leader has left it
     * @param term under which the coordinator leads
     */
    public Engine(
            long number,
            EngineSettings settings,
            Surroundings world,
            Journal journal,
            IntSupplier term,
            long nowNanos) {
        this.number = number;
        this.settings = settings;
        this.world = world;
        this.term = term;
        this.nowNanos = nowNanos;
        LongSupplier clock = () -> this.nowNanos;
        stages = new Stages(number, settings, world, term, effects::add);
        scheduler = new Scheduler(number, settings.scheduling(), Drafting.NONE)
                .draftingFrom(world::lookUp, world::hasDraftModel)
                .knowingUsers(Users::who, Users::scope)
                .reportingCacheHits();
        scheduler.withPaging(() -> pagesExperts);
        scheduler.growingChunks(() -> pagesExperts || world.usesDevices(stages.pipeline()));

        scheduling = new Nested<>(scheduler, clock, this::carryOut);
        EmbeddingQueue.Settings embeds = settings.embedding();
        embedding = embeds == null ? null : new Nested<>(new EmbeddingQueue(number, embeds), clock, this::carryOut);
        mover = world.openKvNetwork() instanceof KvNetwork network
                ? new KvTransfers(network, settings, world, effects::add, clock)
                : new EffectMover(effects::add, clock);
        var host = new CacheHost();
        cache = new KvCache(number, stages, scheduler, mover, bySession, clock, host);
        sharing = new SharedPrefill(number, stages, scheduler, world, mover, host::schedule, clock, effects::add);
        replication = new Replication(
                journal,
                clock,
                effects::add,
                this::deliver,
                row -> fail(
                        row,
                        ErrorCode.LOST,
                        "machines took over that compute other bits, while a coordinator that stands by is cut off; ask again"));
    }

    public long number() {
        return number;
    }

    /** Whether this number names one of its pipelines. */
    boolean owns(long pipeline) {
        return pipeline == number || pipeline == sharing.number();
    }

    /** The prompts that are being read, in the order in which they began. */
    public List<PromptProgress> prompts() {
        var all = new ArrayList<PromptProgress>();
        for (long session : scheduler.runningSessions()) {
            if (scheduler.prompt(session) instanceof Scheduler.Prompt prompt
                    && bySession.get(session) instanceof RequestState row) {
                Set<NodeId> readers = sharing.readersOf(row.session).nodes();
                int tokens = prompt.request().tokens().size();
                all.add(new PromptProgress(
                        row.id(),
                        row.request.user(),
                        prompt.computed(),
                        tokens,
                        readers.stream().map(world::nameOf).sorted().toList(),
                        row.pace.secondsUntil(tokens),
                        hindrance(row, readers)));
            }
        }
        return all;
    }

    boolean readsLongPrompt() {
        return prompts().stream().anyMatch(prompt -> prompt.tokens() >= LONG_PROMPT);
    }

    private String hindrance(RequestState row, Set<NodeId> readers) {
        return readers.stream()
                .filter(world::isInUse)
                .sorted()
                .findFirst()
                .map(node -> "another program on " + world.nameOf(node))
                .orElse(
                        pagesExperts
                                ? "the disk, since not all experts fit in memory"
                                : sharing.isSlowedByLink(row.session) ? "the link between the machines" : "");
    }

    /** The pipeline that requests take; null until stages have taken their tasks. */
    public @Nullable Pipeline pipeline() {
        return stages.isPlaced() ? stages.pipeline() : null;
    }

    /** Whether a token has passed the stages of this epoch, and none was lost since. */
    boolean standsAt(Epoch epoch) {
        return stands && stages.isAt(epoch);
    }

    boolean isAt(Epoch epoch) {
        return stages.isAt(epoch);
    }

    public boolean hasRunOn(NodeId node) {
        return stages.haveRunOn(node) || sharing.hasRunOn(node);
    }

    /** The longest sequence that every stage takes. */
    public int contextLength() {
        return stages.contextLength();
    }

    /** As {@link Scheduler#neededContext}. */
    int neededContext() {
        return scheduler.neededContext();
    }

    /** As {@link Scheduler#outgrown}. */
    int outgrown() {
        return scheduler.outgrown();
    }

    /** As {@link Scheduler#awaited}. */
    String awaited() {
        return scheduler.awaited();
    }

    /**
     * For queries. {@link #load} has it too, but counts the queue.
     *
     * @hidden
     */
    @Internal
    public Scheduler scheduler() {
        return scheduler;
    }

    /**
     * Drops the prefix cache of these {@link Users#scope}s at the next input. Their running requests leave nothing behind.
     *
     * @hidden
     */
    @Internal
    public void forget(Predicate<String> scopes) {
        forgotten.add(scopes);
    }

    /** How many requests run or wait. */
    public int size() {
        return requests.size();
    }

    /** The status of each request that runs or waits, as drawn above. */
    public Stream<Enum<?>> statuses() {
        return requests.values().stream().map(row -> row.status);
    }

    /**
     * @param queued the requests of which no micro-batch was sent yet
     * @param pages of the smallest stage
     * @param scheduler for its counters
     */
    public record Load(int queued, int pages, long failovers, Scheduler scheduler) {}

    public Load load() {
        long queued = requests.values().stream()
                .filter(row -> row.status.compareTo(Status.RUNNING) < 0)
                .count();
        return new Load((int) queued, stages.pages(), failovers, scheduler);
    }

    @Override
    public List<EngineEffect> handle(EngineInput input, long now) {
        effects.clear();
        nowNanos = now;
        if (closed) {
            return effects;
        }
        for (Predicate<String> scopes : forgotten) {
            sharing.close();
            cache.forget(scopes);
            scheduler.connector().forget(scopes);
        }
        forgotten.clear();
        switch (input) {
            case EngineInput.Addressed ofSections
            when ofSections.engine() == sharing.number() -> sharing.hear(ofSections, now);
            case EngineInput.PagesCopied _ -> {} // Only sections copy pages.
            case EngineInput.Heard(NodeId sender, FromStage frame) -> hear(sender, frame);
            case EngineInput.Submit(Request request) -> submit(request);
            case EngineInput.ImagesEncoded(long id, ImageRows rows) ->
                with(requests.get(id), row -> {
                    row.images = rows;
                    prepare(row);
                });
            case EngineInput.Enough(long id, int tokens) -> with(requests.get(id), row -> enough(row, tokens));
            case EngineInput.Abort(long id, ErrorCode code, String message) -> fail(requests.get(id), code, message);
            case EngineInput.Move(Pipeline to, boolean isTried) -> move(to, isTried);
            case EngineInput.Joined joined -> joined(joined);
            case EngineInput.Suspend(String why) -> suspend(why);
            case EngineInput.Advanced() -> advanced();
            case EngineInput.Unreachable(long _, Epoch epoch, String why) -> trouble(epoch, why);
            case EngineInput.Disconnected(NodeId peer, String why) -> {
                sharing.lost(peer, now);
                if (stages.runOn(peer)) {
                    trouble(stages.pipeline().epoch(), why);
                }
            }
            case EngineInput.Went(NodeId node) -> {
                sharing.lost(node, now);
                mover.lost(node);
            }
            case EngineInput.Unsent(long _, Frame frame, String message) -> unsent(frame, message);
            case EngineInput.Spares(var spares) -> {
                if (!settings.auditing().all()
                        || RequestFeature.combine(RequestFeature.AUDITS, RequestFeature.KV_REPLICAS)) {
                    stages.replicateTo(spares);
                }
            }
            case EngineInput.Drafted(long _, Scheduler.Input.Proposed guesses) -> scheduling.feed(guesses);
            case EngineInput.Restored _ -> {} // The mover takes it.
            case EngineInput.HelpersChanged() -> reviewMemory();
            case EngineInput.DropCache() -> scheduling.feed(new Scheduler.Input.DropKept());
            case EngineInput.PurgePrefixes() -> purgePrefixes();
            case EngineInput.Damaged(String message) -> damaged(message);
            case EngineInput.Invalidate(NodeId node, String why) -> eachAudit(audit -> audit.invalidate(node, why));
            case EngineInput.AuditBegun(long session) -> with(byAudit.get(session), row -> schedule(row, session));
            case EngineInput.Checked(EngineEffect.Check check, CheckOutcome outcome) ->
                with(byAudit.get(check.session()), row -> auditOf(row).checked(check, outcome, stands));
            case EngineInput.FollowerCame(NodeId follower) -> replication.came(follower, term.getAsInt());
            case EngineInput.FollowerHeard(NodeId follower, long frames) -> replication.heard(follower, frames);
            case EngineInput.FollowerLeft(NodeId follower) -> replication.left(follower);
            case EngineInput.Close(ErrorCode code, String message) -> close(code, message);
            case EngineInput.Tick() -> tick();
        }
        if (closed) {
            mover.advance(input);
            return effects;
        }
        cache.advance(input);
        sharing.advance(this::mayShare, now);
        followPrompts();
        cache.advance(new EngineInput.Tick()); // The two above may have admitted a sequence, or queued a mirror.
        return effects;
    }

    /** Like a kept prefix, shared reading gives the stages pages that they have not computed. */
    private boolean mayShare(long session) {
        return stands
                && !pagesExperts
                && bySession.get(session) instanceof RequestState row
                && row.has(RequestFeature.DISK_PREFIXES);
    }

    private void followPrompts() {
        for (long session : scheduler.runningSessions()) {
            if (scheduler.prompt(session) instanceof Scheduler.Prompt prompt
                    && bySession.get(session) instanceof RequestState row) {
                row.pace.reached(prompt.computed(), sharing.readersOf(row.session), nowNanos);
                cache.reached(row, prompt.computed());
            }
        }
    }

    @Override
    public long deadlineNanos() {
        if (closed) {
            return Long.MAX_VALUE;
        }
        if (!forgotten.isEmpty()) {
            return nowNanos;
        }
        for (RequestState row : passed) {
            if (auditOf(row).isDue()) {
                return nowNanos;
            }
        }
        return Math.min(
                Math.min(scheduling.deadlineNanos(), embedding == null ? Long.MAX_VALUE : embedding.deadlineNanos()),
                Math.min(
                        Math.min(joinsUntilNanos, sharing.deadlineNanos()),
                        Math.min(cache.deadlineNanos(), replication.deadlineNanos())));
    }

    private void tick() {
        List.copyOf(passed).forEach(row -> with(row, _ -> auditOf(row).finishIfDue()));
        scheduling.tickIfDue(new Scheduler.Input.Tick());
        if (embedding != null) {
            embedding.tickIfDue(new EmbeddingQueue.Input.Tick());
        }
        replication.tick();
        if (nowNanos >= joinsUntilNanos) {
            trouble(stages.pipeline().epoch(), "a stage has not taken its task within " + JOINING.toSeconds() + " s");
        }
    }

    // ------------------------------------------------------------------------------------- a request's life

    private void submit(Request request) {
        if (!stages.isPlaced() || request.embeds() && embedding == null) {
            tell(
                    request.id(),
                    new RequestEvent.Failed(
                            ErrorCode.NOT_READY, "the swarm has no stages for this request. Ask again."));
            return;
        }
        reviewMemory();
        var row = new RequestState(request, RequestFeature.granted(wanted(request)), stages.pipeline());
        requests.put(request.id(), row);
        if (request.embeds()) {
            row.status = Status.QUEUED;
            tellEmbedding(new EmbeddingQueue.Input.Submit(request.id(), request.texts(), Users.who(request.user())));
            accept(row);
        } else if (row.has(RequestFeature.IMAGES)) {
            accept(row);
        } else {
            prepare(row);
        }
    }

    private Set<RequestFeature> wanted(Request request) {
        var wanted = EnumSet.of(RequestFeature.DISK_PREFIXES, RequestFeature.KV_REPLICAS);
        wanted.addAll(request.features());
        if (!request.images().isEmpty()) {
            wanted.add(RequestFeature.IMAGES);
        }
        if (request.resumable() != null) {
            wanted.add(RequestFeature.RESUMABLE);
        }
        if (hasCheckpoints(request)) {
            wanted.add(RequestFeature.AUDITS);
        }
        return wanted;
    }

    /** An answer whose stages cannot sign has them too, so that it is redone when one of its nodes is convicted. */
    private boolean hasCheckpoints(Request request) {
        return request.audience() != Request.Audience.INTERNAL
                && (settings.auditing().all() || request.features().contains(RequestFeature.RECEIPT));
    }

    /** All that the request needs from outside is here. */
    private void prepare(RequestState row) {
        boolean repeatable = row.released == 0 || row.provenance.then(memory).exact();
        Frame.JournalBegun begun = row.request.resumable();
        if (begun != null && row.has(RequestFeature.RESUMABLE) && (repeatable || row.provenance.equals(memory))) {
            replication.begin(row, begun);
        }
        if (!hasCheckpoints(row.request)) {
            schedule(row, row.id());
        } else if (repeatable || !row.has(RequestFeature.RECEIPT)) {
            row.audit = new AuditTrail(number, row, repeatable, settings, world, stages, audited, effects::add);
            beginAudit(row, row.id());
        } else {
            fail(
                    row,
                    ErrorCode.LOST,
                    "the machines that took over compute other bits, so they cannot sign this answer. Ask again.");
        }
    }

    private void beginAudit(RequestState row, long session) {
        row.status = Status.AWAITING_AUDIT;
        byAudit.remove(auditOf(row).session());
        byAudit.put(session, row);
        auditOf(row).begin(session);
    }

    private void schedule(RequestState row, long session) {
        Request request = row.request;
        AuditTrail audit = row.audit;
        List<ChosenToken> answer = audit == null ? request.progress().tokens() : audit.answer();
        if (answer.size() == request.maxTokens()) {
            accept(row);
            finish(
                    row,
                    Frame.StopReason.LENGTH,
                    null); // The last coordinator was lost between the last token and the end.
            return;
        }
        var sequence = new Scheduler.Request(
                session,
                Stream.concat(request.prompt().stream(), answer.stream().map(ChosenToken::id))
                        .toList(),
                request.prompt().size(),
                answer.isEmpty() ? SamplingState.START : answer.getLast().state(),
                request.maxTokens(),
                settings.endTokens(),
                request.sampling(),
                request.audience() == Request.Audience.INTERNAL ? 0 : MAX_RECOVERIES,
                request.user(),
                row.has(RequestFeature.PROMPT_SCORES) && (audit == null ? answer.isEmpty() : audit.wantsScores()),
                settings.drafting() && row.has(RequestFeature.DRAFTS),
                request.images());
        row.session = session;
        bySession.put(session, row);
        row.keepsPrefix = row.has(RequestFeature.DISK_PREFIXES)
                && sequence.promptSize() > Math.max(KvPlanner.LEAST_GAIN, settings.prefixMinTokens());
        row.status = Status.QUEUED;
        tell(row.id(), new RequestEvent.Queued(session));
        boolean transcribed = !row.has(RequestFeature.KV_REPLICAS);
        if (mayWaitForRoom(row)) {
            scheduling.feed(new Scheduler.Input.TakeOver(sequence, transcribed));
        } else {
            scheduling.feed(
                    transcribed
                            ? new Scheduler.Input.SubmitTranscribed(sequence)
                            : new Scheduler.Input.Submit(sequence));
        }
        accept(row);
    }

    /** Whether stages with more room have had the request, or could be placed for it. */
    private boolean mayWaitForRoom(RequestState row) {
        return row.recoveries > 0 || positions(row) <= world.longestContext();
    }

    private static long positions(RequestState row) {
        return (long) row.request.prompt().size() + row.request.maxTokens();
    }

    private void accept(RequestState row) {
        if (!row.accepted && !row.isOver()) {
            row.accepted = true;
            tell(row.id(), new RequestEvent.Accepted(stages.pipeline()));
        }
    }

    /** The stages have computed the request as far as its next token, or its end. */
    private void computed(RequestState row) {
        row.provenance = row.provenance.then(memory);
        cache.answered(row);
    }

    private final class CacheHost implements KvCache.Host {
        /** Nothing checks what inexact helpers compute, so that stays in memory. */
        @Override
        public @Nullable String order() {
            return wasHelped ? null : memory.exact() ? stages.order() : Provenance.ANY_INEXACT;
        }

        @Override
        public void mixed() {
            memory = memory.inexact();
            replication.placed(stages.pipeline(), memory);
        }

        @Override
        public void begins(Scheduler.Request request, int position) {
            sharing.expect(request, position);
        }

        @Override
        public void schedule() {
            scheduling.feed(new Scheduler.Input.Tick());
        }
    }

    private void sampled(RequestState row, ChosenToken token) {
        computed(row);
        if (row.audit == null) {
            release(row, token);
        } else {
            row.audit.sampled(token);
        }
    }

    private void release(RequestState row, ChosenToken token) {
        replication.tell(row, new RequestEvent.Token(row.released++, token, row.provenance));
    }

    private void enough(RequestState row, int tokens) {
        if (row.audit == null) {
            finish(row, Frame.StopReason.STOP, null);
        } else {
            row.audit.enough(tokens);
        }
    }

    private void generated(RequestState row, Frame.StopReason reason) {
        computed(row);
        leaveScheduler(row);
        if (row.audit == null) {
            finish(row, reason, null);
        } else {
            row.status = Status.CHECKING;
            row.audit.ended(reason);
        }
    }

    private void finish(RequestState row, Frame.StopReason reason, @Nullable Receipt receipt) {
        row.status = Status.REPLICATING;
        leaveScheduler(row);
        endAudit(row);
        replication.tell(row, new RequestEvent.Finished(reason, row.through, row.provenance, row.recoveries, receipt));
    }

    /** Also a request that has finished fails while its last events wait for the standbys. */
    private void fail(@Nullable RequestState row, ErrorCode code, String message) {
        if (row != null && row.status != Status.DONE) {
            deliver(row, new RequestEvent.Failed(code, message));
            leaveScheduler(row);
            endAudit(row);
            if (row.request.embeds()) {
                tellEmbedding(new EmbeddingQueue.Input.Cancel(row.id()));
            }
        }
    }

    private void deliver(RequestState row, RequestEvent event) {
        if (row.status == Status.DONE) {
            return;
        }
        if (event instanceof RequestEvent.End) {
            row.status = Status.DONE;
            requests.remove(row.id());
            replication.ended(
                    row,
                    !(event instanceof RequestEvent.Failed failed) || closed || failed.code() == ErrorCode.CANCELLED);
        }
        tell(row.id(), event);
    }

    private void leaveScheduler(RequestState row) {
        long session = row.session;
        row.session = 0;
        if (bySession.remove(session) != null && !closed) {

            scheduling.feed(new Scheduler.Input.Cancel(session));
        }
    }

    private void endAudit(RequestState row) {
        passed.remove(row);
        if (row.audit != null && byAudit.remove(row.audit.session()) != null) {
            row.audit.end();
        }
    }

    private final class Audited implements AuditTrail.Course {
        @Override
        public void mayFinish(RequestState row, boolean may) {
            if (may) {
                passed.add(row);
            } else {
                passed.remove(row);
            }
        }

        @Override
        public void promptRead(RequestState row, RequestEvent.PromptRead read) {
            tell(row.id(), read);
        }

        @Override
        public void release(RequestState row, ChosenToken token) {
            Engine.this.release(row, token);
        }

        @Override
        public void stop(RequestState row) {
            row.status = Status.CHECKING;
            leaveScheduler(row);
        }

        @Override
        public void redo(RequestState row) {
            leaveScheduler(row);
            scheduling.feed(new Scheduler.Input.DropKept());
            row.recoveries++;
            beginAudit(row, world.nextId());
        }

        @Override
        public void finish(RequestState row, Frame.StopReason reason, @Nullable Receipt receipt) {
            Engine.this.finish(row, reason, receipt);
        }

        @Override
        public void fail(RequestState row, ErrorCode code, String message) {
            Engine.this.fail(row, code, message);
        }
    }

    // ------------------------------------------------------------------------------------------- the stages

    private void move(Pipeline to, boolean isTried) {
        stands = false;
        suspend("the layers move to other nodes");
        tried = isTried;
        pace = new Pace();
        pagesExperts = false; // Stages report anew when they join.
        joinsUntilNanos = nowNanos + JOINING.toNanos();
        stages.move(to);
    }

    private void suspend(String why) {
        sharing.close();
        joinsUntilNanos = Long.MAX_VALUE;
        failovers += stands ? 1 : 0;
        stands = false;
        bySession.values().forEach(row -> tell(row.id(), new RequestEvent.Interrupted(why)));
        tellEmbedding(new EmbeddingQueue.Input.Lost(why));
        scheduling.feed(new Scheduler.Input.Lost(why));
    }

    private void advanced() {
        scheduling.feed(new Scheduler.Input.Advanced());
        if (!stands) {
            tellEmbedding(new EmbeddingQueue.Input.Advanced());
            replication.keepAll();
        }
    }

    private void trouble(Epoch epoch, String why) {
        if (stages.isAt(epoch)) {
            effects.add(new EngineEffect.Trouble(epoch, why));
            suspend(why);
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
            effects.add(new EngineEffect.Outranked(outrankedBy));
            trouble(joined.epoch(), "another coordinator works for this model, under term " + outrankedBy);
            return;
        }
        joinsUntilNanos = Long.MAX_VALUE;
        String before = stages.order();
        Scheduler.Input.Ready ready = stages.joined(joined.stages(), tried);
        if (!before.isEmpty() && !before.equals(stages.order())) {
            effects.add(new EngineEffect.Note(
                    true, "stages took over that add or round numbers in another way; tokens may differ from here on"));
        }
        // New stages end the prefix cache, so only running sequences carry values over.
        var fresh = Provenance.of(stages.order());
        memory = bySession.values().stream().anyMatch(row -> row.status == Status.RUNNING || row.wasRestored)
                ? memory.then(fresh)
                : fresh;
        reviewMemory();
        scheduling.feed(ready);
    }

    private void reviewMemory() {
        if (!stages.areJoined()) {
            return;
        }
        if (world.mayHaveInexactHelpers(stages.pipeline().nodes())) {
            memory = memory.inexact();
            wasHelped = true;
        } else if ((wasHelped || !memory.equals(Provenance.of(stages.order()))) && scheduler.size() == 0) {
            wasHelped = false;
            scheduling.feed(new Scheduler.Input.DropKept());
            memory = Provenance.of(stages.order());
        }
        replication.placed(stages.pipeline(), memory);
    }

    private void proven(Epoch epoch) {
        stands = true;
        Pipeline now = stages.pipeline();
        stages.leaveOlder();
        tellEmbedding(new EmbeddingQueue.Input.Ready(epoch, now.hops().size()));
        for (RequestState row : List.copyOf(requests.values())) {
            if (row.session != 0) {
                tell(row.id(), new RequestEvent.Resumed(now, row.provenance.then(memory)));
            }
            if (row.through != now && !row.isOver()) {
                row.through = now;
                row.recoveries += row.session == 0 ? 0 : 1;
                if (row.audit != null) {
                    row.audit.moved();
                }
            }
        }
        effects.add(new EngineEffect.Proven(epoch));
    }

    private void hear(NodeId sender, FromStage frame) {
        if (!stages.maySend(sender, frame)) {
            return;
        }
        switch (frame) {
            case Frame.TokensSampled result -> {
                scheduling.feed(new Scheduler.Input.Done(result));
                for (int stage : pace.look(scheduler.load())) {
                    effects.add(new EngineEffect.Slow(stages.pipeline().node(stage)));
                }
            }
            case Frame.StageFailed failure when failure.code() == ErrorCode.DAMAGED -> damaged(failure.message());
            // Until all stages have joined, the scheduler does not know their epoch.
            case Frame.StageFailed failure when !stages.areJoined() -> trouble(failure.epoch(), failure.message());
            case Frame.StageFailed failure -> scheduling.feed(new Scheduler.Input.Failed(failure));
            case Frame.ExpertReport report -> {
                if (stages.isAt(report.epoch())) {
                    pagesExperts = true;
                    effects.add(new EngineEffect.Experts(report));
                    report.resumed().forEach(session -> scheduling.feed(new Scheduler.Input.Resume(session)));
                }
            }
            case Frame.Computing word -> {
                if (stages.isAt(word.epoch())) {
                    if (joinsUntilNanos != Long.MAX_VALUE) {
                        joinsUntilNanos = nowNanos + JOINING.toNanos();
                    }
                    scheduling.feed(new Scheduler.Input.Computing());
                    tellEmbedding(new EmbeddingQueue.Input.Advanced());
                }
            }
            case Frame.Barrier barrier -> stages.passed(barrier);
            case Frame.Embedded result -> tellEmbedding(new EmbeddingQueue.Input.Done(result));
            case Frame.EmbedFailed failure -> tellEmbedding(new EmbeddingQueue.Input.Failed(failure));
        }
    }

    private void damaged(String message) {
        List.copyOf(requests.values()).forEach(row -> fail(row, ErrorCode.DAMAGED, message));
        scheduling.feed(new Scheduler.Input.DropKept());
        purgePrefixes();
    }

    private void purgePrefixes() {
        sharing.close();
        cache.forget(_ -> true);
        effects.add(new EngineEffect.PurgePrefixes());
    }

    private void close(ErrorCode code, String message) {
        closed = true;
        stages.close();
        sharing.close();
        for (RequestState row : List.copyOf(requests.values())) {

            fail(row, code, message);
        }
        replication.close();
    }

    // -------------------------------------------------------------------------------------------- the parts

    private void carryOut(Scheduler.Effect effect) {
        switch (effect) {
            case Scheduler.Effect.Send(Frame frame) -> send(frame);
            case Scheduler.Effect.SendAgain(Frame.Replay replay) ->
                stages.send(replay.head().stage(), replay);
            case Scheduler.Effect.Release(Frame.Release release) -> stages.sendToAll(release);
            case Scheduler.Effect.Guess wish ->
                with(
                        bySession.get(wish.session()),
                        row -> effects.add(new EngineEffect.Draft(
                                number,
                                wish,
                                row.request.prompt().size(),
                                Set.copyOf(scheduler.runningSessions()),
                                Users.scope(row.request.user()))));
            case Scheduler.Effect.PromptRead(long session, int cached, var scores) ->
                with(bySession.get(session), row -> {
                    var read = new RequestEvent.PromptRead(cached, scores);
                    if (row.audit == null) {
                        tell(row.id(), read);
                    } else {
                        row.audit.promptRead(read);
                    }
                });
            case Scheduler.Effect.Emit emit ->
                with(
                        bySession.get(emit.session()),
                        row -> sampled(
                                row, new ChosenToken(emit.token(), emit.logProbability(), emit.top(), emit.state())));
            case Scheduler.Effect.Finish(long session, Frame.StopReason reason) ->
                with(bySession.get(session), row -> generated(row, reason));
            case Scheduler.Effect.Fail(long session, ErrorCode code, String message) ->
                fail(bySession.get(session), code, message);
            case Scheduler.Effect.Proven(Epoch epoch) -> proven(epoch);
            case Scheduler.Effect.Trouble(Epoch epoch, String why) -> trouble(epoch, why);
        }
    }

    private void carryOut(EmbeddingQueue.Effect effect) {
        switch (effect) {
            case EmbeddingQueue.Effect.Send(Frame.Embed batch) -> send(batch);
            case EmbeddingQueue.Effect.Finish(long id, var vectors) ->
                with(requests.get(id), row -> deliver(row, new RequestEvent.Embedded(vectors)));
            case EmbeddingQueue.Effect.Fail(long id, ErrorCode code, String message) ->
                fail(requests.get(id), code, message);
        }
    }

    private void send(Frame frame) {
        try {
            if (frame instanceof Frame.TokenBatch batch) {
                batch.head().slices().forEach(slice -> with(bySession.get(slice.session()), this::started));
                stages.sendImages(batch.head(), this::imagesOf);
            }
            stages.sendWork(frame);
        } catch (RuntimeException fault) {
            effects.add(new EngineEffect.Note(true, frame.type() + " was not sent: " + fault));
            unsent(frame, ownFault(fault));
        }
    }

    private void started(RequestState row) {
        if (row.status == Status.QUEUED || row.status == Status.RESTORING_PREFIX) {
            row.status = Status.RUNNING;
            tell(row.id(), new RequestEvent.Started());
        }
    }

    private @Nullable ImageRows imagesOf(long session) {
        RequestState row = bySession.get(session);
        return row == null ? null : row.images;
    }

    /** What a client hears when the coordinator's own code throws. The exception's message may quote another client's text. */
    public static String ownFault(Throwable fault) {
        return "the coordinator failed with " + fault.getClass().getSimpleName()
                + ". Its log has the details. Ask again.";
    }

    private void unsent(Frame frame, String message) {
        switch (frame) {
            case Frame.TokenBatch batch -> unsent(batch.head(), message);
            case Frame.Replay replay -> unsent(replay.head(), message);
            case Frame.OpenSequence open -> fail(bySession.get(open.session()), ErrorCode.INTERNAL, message);
            case Frame.SequenceTokens tokens -> fail(bySession.get(tokens.session()), ErrorCode.INTERNAL, message);
            case Frame.Embed texts ->
                tellEmbedding(new EmbeddingQueue.Input.Failed(new Frame.EmbedFailed(
                        number, texts.head().epoch(), texts.head().number(), ErrorCode.INTERNAL, message)));
            // Without its rows the first stage would take an image for text.
            case Frame.PictureRows _ ->
                List.copyOf(bySession.values()).stream()
                        .filter(row -> row.images != null)
                        .forEach(row -> fail(row, ErrorCode.INTERNAL, message));
            default -> {} // The timeouts apply.
        }
    }

    /** Images are all that a single request adds to the sending of a micro-batch, so the requests without any get another try. */
    private void unsent(BatchHead head, String message) {
        List<Long> all = head.slices().stream().map(Slice::session).toList();
        List<Long> seeing =
                all.stream().filter(session -> imagesOf(session) != null).toList();
        scheduling.feed(new Scheduler.Input.Failed(new Frame.StageFailed(
                number, head.epoch(), head.number(), seeing.isEmpty() ? all : seeing, ErrorCode.INTERNAL, message)));
    }

    private void tellEmbedding(EmbeddingQueue.Input input) {
        if (embedding != null && !closed) {
            embedding.feed(input);
        }
    }

    private void tell(long request, RequestEvent event) {
        effects.add(new EngineEffect.Tell(request, event));
    }

    private void eachAudit(Consumer<AuditTrail> action) {
        List.copyOf(byAudit.values()).forEach(row -> with(row, _ -> action.accept(auditOf(row))));
    }

    private static AuditTrail auditOf(RequestState row) {
        return Objects.requireNonNull(row.audit);
    }

    /** Answers may come for a request that is over. */
    private static void with(@Nullable RequestState row, Consumer<RequestState> action) {
        if (row != null && !row.isOver()) {
            action.accept(row);
        }
    }
}
