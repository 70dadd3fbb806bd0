package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.StopReason;
import shoal.core.audit.Receipt;
import shoal.core.failover.Journal;
import shoal.core.models.PromptProgress;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.StageLoad;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.QueueLimits;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerCounters;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.scheduling.SchedulerRequest;
import shoal.core.serving.RequestState.Status;

/**
 * The whole life of every request for one model. One table holds the requests, each with one {@link RequestState.Status}:
 *
 * <pre>
 *   AWAITING_IMAGES → AWAITING_AUDIT → QUEUED → RESTORING_PREFIX → RUNNING → CHECKING → REPLICATING → DONE
 *                           ↑──────────────────── redo ───────────────┴─────────┘
 * </pre>
 *
 * <p>A request skips the statuses of features that it does not use, and may fail in any. Each token takes the same path: the
 * {@link Scheduler} has it sampled, its {@link AuditTrail} releases it, {@link JournalReplicator} holds it until the standbys have it, and
 * then it is told. Those parts decide by themselves; the engine joins them, and is the only place where a request ends.
 *
 * <p>The {@link ReplicaDispatcher} gives each request to one of the {@link ReplicaSet}'s pipelines.
 *
 * <p>An engine has no thread and no socket, so a coordinator makes a second one to try a pipeline while the first serves.
 */
public final class Engine implements StateMachine<EngineInput, EngineEffect> {
    /** Layers do not move for speed alone while a prompt of this length is prefilled. */
    private static final int LONG_PROMPT = 1024;

    private static final long EXPIRY_INTERVAL_NANOS = Duration.ofSeconds(5).toNanos();

    private final long number;
    private final EngineSettings settings;
    private final Surroundings world;
    private final IntSupplier term;
    private final NodeSpeeds speeds;
    private final ReplicaSet replicas;
    private final Map<NodeId, Long> sectionPositions = new LinkedHashMap<>();
    private final ModelReplica primary;
    private final ReplicaDispatcher dispatcher;
    /** The primary's. */
    private final ActivePipeline stages;

    private final @Nullable NestedStateMachine<EmbeddingQueue.Input, EmbeddingQueue.Effect> embedding;
    private final KvMover mover;
    private final JournalReplicator replicator;
    private final AuditTrail.Course audited = new Audited();
    private final List<EngineEffect> effects = new ArrayList<>();
    private final Map<Long, RequestState> requests = new LinkedHashMap<>();

    /** The audited requests, by the sessions that are audited. */
    private final Map<Long, RequestState> byAudit = new LinkedHashMap<>();

    /** The audited requests whose tokens have all passed. */
    private final Set<RequestState> passed = new LinkedHashSet<>();

    private final List<Predicate<String>> forgotten = new ArrayList<>();

    /** The requests that have come during an {@link AdmissionPause}, in their order. */
    private final SequencedSet<RequestState> held = new LinkedHashSet<>();

    private boolean holds;
    private boolean closed;
    private long failovers;

    /** When several requests last ran at once. */
    private long overlapNanos;

    private long expiryNanos = Long.MIN_VALUE;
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
        this(number, settings, world, journal, term, new NodeSpeeds(), nowNanos);
    }

    Engine(
            long number,
            EngineSettings settings,
            Surroundings world,
            Journal journal,
            IntSupplier term,
            NodeSpeeds speeds,
            long nowNanos) {
        this.speeds = speeds;
        this.number = number;
        this.settings = settings;
        this.world = world;
        this.term = term;
        this.nowNanos = nowNanos;
        overlapNanos = nowNanos;
        LongSupplier clock = () -> this.nowNanos;
        EmbeddingQueue.Settings embeds = settings.embedding();
        embedding = embeds == null
                ? null
                : new NestedStateMachine<>(new EmbeddingQueue(number, embeds), clock, this::carryOut);
        mover = world.kvMover(number, settings, effects::add, clock);
        var context =
                new SharedReplicaContext(settings, world, term, mover, speeds, clock, effects::add, sectionPositions);
        replicas = new ReplicaSet(number, context, new Computed(), new Placed());
        primary = replicas.primary;
        stages = primary.stages;
        dispatcher = new ReplicaDispatcher(context, replicas);
        replicator = new JournalReplicator(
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
        return replicas.owning(pipeline) != null;
    }

    ReplicaSet replicas() {
        return replicas;
    }

    /** The nodes that hold a replica's stage. */
    public Set<NodeId> replicaNodes() {
        return replicas.nodes();
    }

    /** The primary and its replicas, each of which runs {@link Scheduler.Settings#maxActive} requests at a time. */
    public int pipelines() {
        return replicas.all().size();
    }

    /** The scheduler of each of these, by the number that names the pipeline in frames. They are for queries. */
    public Map<Long, Scheduler> schedulers() {
        var all = new LinkedHashMap<Long, Scheduler>();
        replicas.all().forEach(each -> all.put(each.number, each.scheduler));
        return all;
    }

    /** What the stages of each standing replica have computed. */
    public Map<Pipeline, StageLoad> replicaLoads() {
        var loads = new LinkedHashMap<Pipeline, StageLoad>();
        replicas.all().stream()
                .skip(1)
                .filter(ModelReplica::stands)
                .forEach(each -> loads.put(each.stages.pipeline(), each.scheduler.load()));
        return loads;
    }

    /** Of all pipelines that this engine has had. */
    public SchedulerCounters counts() {
        return replicas.counts();
    }

    /** How many positions each node has prefilled in sections, each layer counted. */
    public Map<NodeId, Long> sectionPositions() {
        return Map.copyOf(sectionPositions);
    }

    /** As {@link Scheduler#divergence}, in the pipeline that has the most of this prompt. */
    public Scheduler.@Nullable Divergence divergence(String user, List<Integer> prompt) {
        var probe = SchedulerRequest.probe(user, prompt);
        return Collections.max(replicas.all(), Comparator.comparingInt(each -> each.scheduler.cachedFor(probe)))
                .scheduler
                .divergence(user, prompt);
    }

    /** The prompts that are being prefilled: the primary's first, in the order in which they began. */
    public List<PromptProgress> prompts() {
        return replicas.all().stream().flatMap(each -> each.prompts().stream()).toList();
    }

    /** The mean length of the requests; 0 if there are none, or if most must stay on the primary. */
    int lengthForReplicas() {
        var movable = requests.values().stream()
                .filter(RequestState::mayLeavePrimary)
                .mapToInt(RequestState::length)
                .summaryStatistics();
        return 2 * movable.getCount() > size() && !primary.pagesExperts() ? (int) Math.ceil(movable.getAverage()) : 0;
    }

    /** Among many requests there is always such a prompt, so none holds a move back then. */
    boolean prefillsLongPrompt() {
        return size() < QueueLimits.CROWD && prompts().stream().anyMatch(prompt -> prompt.tokens() >= LONG_PROMPT);
    }

    /** The pipeline that requests take; null until stages have taken their tasks. */
    public @Nullable Pipeline pipeline() {
        return stages.isPlaced() ? stages.pipeline() : null;
    }

    /** Whether a stage of the {@link #pipeline} computes on a device whose results are never exact. */
    public boolean dependsOnBatch() {
        return stages.isPlaced() && stages.arithmetic().dependsOnBatch();
    }

    /** Whether a token has passed the stages of this epoch, and none was lost since. */
    boolean standsAt(Epoch epoch) {
        return primary.stands() && stages.isAt(epoch);
    }

    boolean isAt(Epoch epoch) {
        return stages.isAt(epoch);
    }

    public boolean hasRunOn(NodeId node) {
        return replicas.haveRunOn(node);
    }

    /** The longest sequence that every stage takes. */
    public int contextLength() {
        return stages.contextLength();
    }

    /** As {@link Scheduler#neededContext}. */
    int neededContext() {
        return replicas.all().stream()
                .mapToInt(each -> each.scheduler.neededContext())
                .max()
                .orElseThrow();
    }

    /** As {@link Scheduler#outgrown}. */
    int outgrown() {
        return primary.scheduler.outgrown();
    }

    /** As {@link Scheduler#awaited}. */
    String awaited() {
        return primary.scheduler.awaited();
    }

    /** The primary's, for queries. {@link #load} has it too, but counts the queue. */
    public Scheduler scheduler() {
        return primary.scheduler;
    }

    /** Drops the prefix cache of these {@link Users#scope}s at the next input. Their running requests leave nothing behind. */
    public void forget(Predicate<String> scopes) {
        forgotten.add(scopes);
    }

    /** While this is on, new answers are accepted and do not begin. Those that wait begin at the first input after it. */
    void holdNewRequests(boolean now) {
        holds = now;
    }

    int heldCount() {
        return held.size();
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
        return new Load((int) queued, stages.pages(), failovers + replicas.failovers(), primary.scheduler);
    }

    @Override
    public List<EngineEffect> handle(EngineInput input, long now) {
        effects.clear();
        nowNanos = now;
        if (closed) {
            return effects;
        }
        overlapNanos = size() > 1 ? now : overlapNanos;
        if (now >= expiryNanos) {
            expiryNanos = now + EXPIRY_INTERVAL_NANOS;
            speeds.expire(now, overlapNanos);
        }
        for (Predicate<String> scopes : forgotten) {
            keepNothingOf(scopes);
            replicas.all().forEach(each -> each.forget(scopes));
        }
        forgotten.clear();
        switch (input) {
            case EngineInput.Addressed addressed -> {
                if (replicas.owning(addressed.engine()) instanceof ModelReplica replica) {
                    replica.hear(addressed);
                }
            }
            case EngineInput.Submit(Request request) -> submit(request);
            case EngineInput.ImagesEncoded(long id, ImageRows rows) ->
                with(requests.get(id), row -> {
                    row.images = rows;
                    prepare(row);
                });
            case EngineInput.Enough(long id, int tokens) -> with(requests.get(id), row -> enough(row, tokens));
            case EngineInput.Abort(long id, ErrorCode code, String message) -> fail(requests.get(id), code, message);
            case EngineInput.Move(Pipeline to, boolean isTried) -> primary.move(to, isTried);
            case EngineInput.Suspend(String why) -> suspend(why);
            case EngineInput.Advanced() -> advanced();
            case EngineInput.Disconnected(NodeId peer, String why) ->
                replicas.all().forEach(each -> each.disconnected(peer, why));
            case EngineInput.Went(NodeId node) -> {
                replicas.went(node);
                mover.lost(node);
            }
            case EngineInput.Spares(var spares) -> {
                if (!settings.auditing().all()
                        || RequestFeature.combine(RequestFeature.AUDITS, RequestFeature.KV_BACKUPS)) {
                    stages.replicateTo(spares);
                }
            }
            case EngineInput.HelpersChanged() -> replicas.all().forEach(ModelReplica::reviewMemory);
            case EngineInput.DropCache() -> dropCache();
            case EngineInput.PurgePrefixes() -> purgePrefixes();
            case EngineInput.Damaged(String message) -> damaged(message);
            case EngineInput.Invalidate(NodeId node, String why) -> eachAudit(audit -> audit.invalidate(node, why));
            case EngineInput.AuditBegun(long session) -> with(byAudit.get(session), row -> schedule(row, session));
            case EngineInput.Checked(EngineEffect.Check check, CheckOutcome outcome) ->
                with(byAudit.get(check.session()), row -> auditOf(row).checked(check, outcome, primary.stands()));
            case EngineInput.FollowerCame(NodeId follower) -> replicator.came(follower, term.getAsInt());
            case EngineInput.FollowerHeard(NodeId follower, long frames) -> replicator.heard(follower, frames);
            case EngineInput.FollowerLeft(NodeId follower) -> replicator.left(follower);
            case EngineInput.Close(ErrorCode code, String message) -> close(code, message);
            case EngineInput.Tick() -> tick();
        }
        if (closed) {
            mover.advance(input);
            return effects;
        }
        while (!holds && !held.isEmpty()) {
            with(held.removeFirst(), this::prepare);
        }
        boolean hasReviewed = dispatcher.advance();
        replicas.advance(input, !hasReviewed);
        return effects;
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
                Math.min(replicas.deadlineNanos(), dispatcher.deadlineNanos()),
                Math.min(embedding == null ? Long.MAX_VALUE : embedding.deadlineNanos(), replicator.deadlineNanos()));
    }

    private void tick() {
        List.copyOf(passed).forEach(row -> with(row, _ -> auditOf(row).finishIfDue()));
        replicas.all().forEach(ModelReplica::tick);
        if (embedding != null) {
            embedding.tickIfDue(new EmbeddingQueue.Input.Tick());
        }
        replicator.tick();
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
        replicas.all().forEach(ModelReplica::reviewMemory);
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
        var wanted = EnumSet.of(RequestFeature.DISK_PREFIXES, RequestFeature.KV_BACKUPS);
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
        // A request that is too long goes on to its refusal, which must come before its stream begins.
        if (holds
                && row.released.isEmpty()
                && row.request.audience() != Request.Audience.INTERNAL
                && !dispatcher.isTooLong(row)) {
            hold(row);
            return;
        }
        Provenance memory = primary.memory();
        boolean repeatable =
                row.released.isEmpty() || row.provenance.then(memory).exact();
        JournalFrame.JournalBegun begun = row.request.resumable();
        if (begun != null && row.has(RequestFeature.RESUMABLE) && (repeatable || row.provenance.equals(memory))) {
            replicator.begin(row, begun);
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

    /** No more are held than the scheduler has places for, and the user who has most of them gives way. */
    private void hold(RequestState row) {
        Scheduler.Settings limits = settings.scheduling();
        int places = limits.maxQueued() + Math.max(0, limits.maxActive() - primary.scheduler.size());
        row.status = Status.QUEUED;
        held.add(row);
        if (held.size() > places) {
            fail(
                    newestOfLargestUser(),
                    ErrorCode.BUSY,
                    "the queue is full: " + places + " requests wait already. Ask again later.");
        }
        accept(row);
    }

    private RequestState newestOfLargestUser() {
        Function<RequestState, String> who = row -> Users.who(row.request.user());
        Map<String, Long> counts = held.stream().collect(Collectors.groupingBy(who, Collectors.counting()));
        long most = Collections.max(counts.values());
        return held.reversed().stream()
                .filter(row -> counts.getOrDefault(who.apply(row), 0L) == most)
                .findFirst()
                .orElseThrow();
    }

    private void beginAudit(RequestState row, long session) {
        row.status = Status.AWAITING_AUDIT;
        byAudit.remove(auditOf(row).session());
        byAudit.put(session, row);
        auditOf(row).begin(session);
    }

    private void schedule(RequestState row, long session) {
        if (row.answer().size() == row.request.maxTokens()) {
            accept(row);
            finish(row, StopReason.LENGTH, null); // The last coordinator was lost between the last token and the end.
            return;
        }
        row.started = false;
        row.keepsPrefix = row.mayBeWritten()
                && row.request.prompt().size() > Math.max(KvTransferPlanner.LEAST_GAIN, settings.prefixMinTokens());
        dispatcher.submit(row, session);
        accept(row);
    }

    private void accept(RequestState row) {
        if (!row.accepted && !row.isOver()) {
            row.accepted = true;
            tell(
                    row.id(),
                    new RequestEvent.Accepted(row.replica == null ? stages.pipeline() : row.replica.stages.pipeline()));
        }
    }

    private final class Computed implements ModelReplica.Requests {
        @Override
        public void promptPrefilled(RequestState row, RequestEvent.PromptPrefilled prefilled) {
            if (row.audit == null) {
                tell(row.id(), prefilled);
            } else {
                row.audit.promptPrefilled(prefilled);
            }
        }

        @Override
        public void sampled(RequestState row, ChosenToken token) {
            if (row.audit == null) {
                release(row, token);
                dispatcher.grown(row);
            } else {
                row.audit.sampled(token);
            }
        }

        @Override
        public void generated(RequestState row, StopReason reason) {
            dispatcher.remove(row);
            if (row.audit == null) {
                finish(row, reason, null);
            } else {
                row.status = Status.CHECKING;
                row.audit.ended(reason);
            }
        }

        @Override
        public void fail(@Nullable RequestState row, ErrorCode code, String message) {
            Engine.this.fail(row, code, message);
        }

        @Override
        public void damaged(String message) {
            Engine.this.damaged(message);
        }
    }

    private void release(RequestState row, ChosenToken token) {
        row.released.add(token);
        replicator.tell(row, new RequestEvent.Token(row.released.size() - 1, token, row.provenance));
    }

    private void enough(RequestState row, int tokens) {
        if (row.audit == null) {
            finish(row, StopReason.STOP, null);
        } else {
            row.audit.enough(tokens);
        }
    }

    private void finish(RequestState row, StopReason reason, @Nullable Receipt receipt) {
        row.status = Status.REPLICATING;
        dispatcher.remove(row);
        endAudit(row);
        replicator.tell(row, new RequestEvent.Finished(reason, row.through, row.provenance, row.recoveries, receipt));
    }

    /** Also a request that has finished fails while its last events wait for the standbys. */
    private void fail(@Nullable RequestState row, ErrorCode code, String message) {
        if (row != null && row.status != Status.DONE) {
            deliver(row, new RequestEvent.Failed(code, message));
            dispatcher.remove(row);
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
            held.remove(row);
            replicator.ended(
                    row,
                    !(event instanceof RequestEvent.Failed failed) || closed || failed.code() == ErrorCode.CANCELLED);
        }
        tell(row.id(), event);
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
        public void promptPrefilled(RequestState row, RequestEvent.PromptPrefilled prefilled) {
            tell(row.id(), prefilled);
        }

        @Override
        public void release(RequestState row, ChosenToken token) {
            Engine.this.release(row, token);
        }

        @Override
        public void stop(RequestState row) {
            row.status = Status.CHECKING;
            dispatcher.remove(row);
        }

        @Override
        public void redo(RequestState row) {
            dispatcher.remove(row);
            dropCache();
            row.recoveries++;
            beginAudit(row, world.nextId());
        }

        @Override
        public void finish(RequestState row, StopReason reason, @Nullable Receipt receipt) {
            Engine.this.finish(row, reason, receipt);
        }

        @Override
        public void fail(RequestState row, ErrorCode code, String message) {
            Engine.this.fail(row, code, message);
        }
    }

    // ------------------------------------------------------------------------------------------- the stages

    private void suspend(String why) {
        failovers += primary.stands() ? 1 : 0;
        primary.suspend(why);
    }

    private void advanced() {
        primary.feed(new SchedulerInput.Advanced());
        if (!primary.stands()) {
            tellEmbedding(new EmbeddingQueue.Input.Advanced());
            replicator.keepAll();
        }
    }

    /** The primary belongs to the placement, which hears of it by effects. */
    private final class Placed implements ModelReplica.Owner {
        @Override
        public void proven(Epoch epoch) {
            Pipeline now = stages.pipeline();
            tellEmbedding(new EmbeddingQueue.Input.Ready(epoch, now.hops().size()));
            for (RequestState row : List.copyOf(requests.values())) {
                if (row.replica == primary) {
                    tell(row.id(), new RequestEvent.Resumed(now, row.provenance.then(primary.memory())));
                } else if (row.replica != null) {
                    continue;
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

        @Override
        public void trouble(Epoch epoch, String why) {
            effects.add(new EngineEffect.Trouble(epoch, why));
            suspend(why);
        }

        @Override
        public void reviewed() {
            replicator.placed(stages.pipeline(), primary.memory());
        }

        @Override
        public void report(EngineEffect news) {
            effects.add(news);
        }

        @Override
        public void tellEmbedding(EmbeddingQueue.Input input) {
            Engine.this.tellEmbedding(input);
        }
    }

    private void dropCache() {
        replicas.all().forEach(each -> each.feed(new SchedulerInput.DropKept()));
    }

    /** The nodes delete the files of these scopes, so their running requests leave none. */
    private void keepNothingOf(Predicate<String> scopes) {
        for (RequestState row : requests.values()) {
            if (scopes.test(Users.scope(row.request.user()))) {
                row.keepsPrefix = false;
                row.isForgotten = true;
            }
        }
    }

    private void damaged(String message) {
        List.copyOf(requests.values()).forEach(row -> fail(row, ErrorCode.DAMAGED, message));
        dropCache();
        purgePrefixes();
    }

    private void purgePrefixes() {
        keepNothingOf(_ -> true);
        for (ModelReplica each : replicas.all()) {
            each.sharing.close();
            each.cache.forget(_ -> true);
        }
        effects.add(new EngineEffect.PurgePrefixes());
    }

    private void close(ErrorCode code, String message) {
        closed = true;
        replicas.close();
        for (RequestState row : List.copyOf(requests.values())) {

            fail(row, code, message);
        }
        replicator.close();
    }

    // -------------------------------------------------------------------------------------------- the parts

    private void carryOut(EmbeddingQueue.Effect effect) {
        switch (effect) {
            case EmbeddingQueue.Effect.Send(EmbeddingFrame.Embed batch) -> primary.send(batch);
            case EmbeddingQueue.Effect.Finish(long id, var vectors) ->
                with(requests.get(id), row -> deliver(row, new RequestEvent.Embedded(vectors)));
            case EmbeddingQueue.Effect.Fail(long id, ErrorCode code, String message) ->
                fail(requests.get(id), code, message);
        }
    }

    /** What a client hears when the coordinator's own code throws. The exception's message may quote another client's text. */
    public static String ownFault(Throwable fault) {
        return "the coordinator failed with " + fault.getClass().getSimpleName()
                + ". Its log has the details. Ask again.";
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
