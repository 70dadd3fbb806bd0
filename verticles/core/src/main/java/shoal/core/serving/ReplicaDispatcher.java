package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerLoad;
import shoal.core.scheduling.SchedulerRequest;

/**
 * Gives requests to an engine's pipelines, and moves them, as the {@link ReplicaLoadBalancer} decides. A request moves as it would after a
 * failover: the other pipeline restores what its disks have, and computes the rest. Long sequences are sent ahead as mirrors, while
 * they go on running.
 */
final class ReplicaDispatcher {
    /** Moves are weighed whenever a request comes or goes, and else at this interval, since mirrors arrive and speeds change. */
    private static final long REVIEW_NANOS = Duration.ofMillis(100).toNanos();
    /** Of each pipeline only the youngest requests are weighed, so a review is short in any crowd. */
    private static final int CANDIDATES = 4;

    /** Looking a sequence up hashes all its tokens. This pause keeps that below a hundredth of the time. */
    private static final long REST_NANOS_A_TOKEN = 40_000;

    /** Bounds what wrong estimates can cost one request. */
    private static final int MOST_MOVES = 4;
    /** A reader notices a longer pause in an answer. */
    private static final double MOST_PAUSE_MICROS = 2e6;
    /** An answer leaves a replica so many positions before its stages are full. One step with drafts adds fewer. */
    private static final int MARGIN = 128;
    /** Newer pages follow those that were sent ahead once these have arrived, and no sooner than this. The time doubles with each try. */
    private static final long AHEAD_NANOS = Duration.ofSeconds(5).toNanos();

    private final SharedReplicaContext context;
    private final ReplicaSet replicas;
    private final ModelReplica primary;
    /** Null where there are no replicas. */
    private final @Nullable KvTransferScheduler transfers;
    /** The requests that have left a replica, and need another pipeline. */
    private final Set<RequestState> homeless = new LinkedHashSet<>();

    private final Set<RequestState> outgrowing = new LinkedHashSet<>();
    private final Map<RequestState, SentAhead> sentAhead = new HashMap<>();
    private boolean hasNews;
    private long reviewNanos = Long.MIN_VALUE;

    private record SentAhead(ModelReplica target, long untilNanos) {}

    private record Move(
            RequestState row, SchedulerLoad.Job job, ModelReplica source, ModelReplica target, double gain) {}

    ReplicaDispatcher(SharedReplicaContext context, ReplicaSet replicas) {
        this.context = context;
        this.replicas = replicas;
        primary = replicas.primary;
        transfers = context.mover() instanceof KvTransferScheduler own
                        && context.world().allowsReplicas()
                ? own
                : null;
    }

    void submit(RequestState row, long session) {
        SchedulerRequest sequence = row.sequence(session, context.settings());
        ModelReplica chosen = isTooLong(row) ? primary : choose(row, sequence);
        if (chosen != primary) {
            row.through = chosen.stages.pipeline();
        }
        hasNews = true;
        chosen.submit(row, sequence, mayWaitForRoom(row) || chosen != primary);
    }

    /** Whether the primary refuses it for its length, which it does whatever the load. */
    boolean isTooLong(RequestState row) {
        return !mayWaitForRoom(row) && row.mostLength() > primary.scheduler.room();
    }

    /** Stages with more room may have had the request, or could be placed for it. */
    private boolean mayWaitForRoom(RequestState row) {
        return row.recoveries > 0 || row.mostLength() <= context.world().longestContext();
    }

    void remove(RequestState row) {
        sentAhead.remove(row);
        if (row.replica instanceof ModelReplica replica) {
            hasNews = true;
            replica.remove(row);
            if (replica.rows().isEmpty()) {
                replicas.all().forEach(each -> each.sharing.reviewSoon());
            }
        }
    }

    /** An answer has one more token. */
    void grown(RequestState row) {
        if (row.replica instanceof ModelReplica replica && !hasRoom(replica, row, MARGIN)) {
            outgrowing.add(row);
        }
    }

    private boolean hasRoom(ModelReplica replica, RequestState row, int margin) {
        return replica == primary || Math.min(row.mostLength(), row.length() + margin) <= replica.longestSequence();
    }

    /** Whether an idle replica lacks the room for the primary's youngest request, so that another should open. */
    private boolean isTooSmall(ModelReplica replica) {
        return replica.rows().isEmpty()
                && replica.stands()
                && !primary.rows().isEmpty()
                && !hasRoom(replica, primary.rows().getLast(), MARGIN + SchedulerLoad.USUAL_ANSWER);
    }

    private boolean suits(ModelReplica replica, RequestState row) {
        Scheduler.Settings limits = context.settings().scheduling();
        return row.mayLeavePrimary()
                && replicas.takesRequests(replica)
                && replica.rows().size() < limits.maxActive() + limits.maxQueued()
                && hasRoom(replica, row, MARGIN + SchedulerLoad.USUAL_ANSWER)
                && (row.journalId == null || replica.memory().equals(primary.memory()));
    }

    private ModelReplica choose(RequestState row, SchedulerRequest sequence) {
        List<ModelReplica> able =
                replicas.all().stream().filter(each -> suits(each, row)).toList();
        // A primary that is failing over may be about to take any replica's nodes.
        if (able.isEmpty() || !primary.stands()) {
            return primary;
        }
        return able.size() == 1
                ? able.getFirst()
                : able.get(ReplicaLoadBalancer.choose(
                        SchedulerLoad.Job.of(sequence, 0),
                        able.stream()
                                .map(each -> new ReplicaLoadBalancer.Offer(load(each), reuse(each, row, sequence)))
                                .toList()));
    }

    private ReplicaLoadBalancer.Load load(ModelReplica replica) {
        SchedulerLoad work = replica.scheduler.workload();
        List<SchedulerLoad.Job> running = work.running();
        return new ReplicaLoadBalancer.Load(
                replicas.speed(replica),
                running,
                replica.scheduler.size() - running.size(),
                running.size() < context.settings().scheduling().maxActive() ? work.freePositions() : 0);
    }

    private SchedulerLoad.Reuse reuse(ModelReplica replica, RequestState row, SchedulerRequest sequence) {
        SchedulerLoad.Reuse inMemory = replica.scheduler.workload().reuse(sequence);
        int least = inMemory.coming() + KvTransferPlanner.LEAST_GAIN;
        int stored = transfers != null
                        && row.length() > least
                        && replica.cache.onDisk(row, sequence) instanceof KvMover.Prefix prefix
                ? transfers.stored(prefix)
                : 0;
        return stored < least ? inMemory : new SchedulerLoad.Reuse(stored, stored);
    }

    /** Does what is due. Call it after each of the engine's inputs, when no scheduler is at work. Returns whether any pipeline may have changed. */
    boolean advance() {
        if (transfers == null) {
            return false;
        }
        hasNews |= replicas.prune(this::evacuate);
        outgrowing.forEach(row -> evacuate(row, () -> {}));
        outgrowing.clear();
        for (RequestState row : homeless) {
            if (!row.isOver()) {
                SchedulerRequest sequence = row.sequence(context.world().nextId(), context.settings());
                resume(row, sequence, choose(row, sequence));
            }
        }
        homeless.clear();
        boolean isDue = hasNews || context.nowNanos() >= reviewNanos;
        if (isDue) {
            reviewNanos = context.nowNanos() + REVIEW_NANOS;
            long movable = replicas.all().stream()
                    .flatMap(each -> each.rows().stream().limit(CANDIDATES))
                    .filter(RequestState::mayLeavePrimary)
                    .count();
            // One pipeline more than requests stands ready for the next.
            replicas.review(
                    movable < 2
                            ? 0
                            : (int) (movable
                                    + 1
                                    + replicas.all().stream()
                                            .filter(this::isTooSmall)
                                            .count()));
            // One request moves at each input, so that no input takes long.
            hasNews = replicas.all().size() > 1 && primary.stands() && moveOne();
            replicas.watch();
        }
        return isDue;
    }

    long deadlineNanos() {
        return homeless.isEmpty() ? Long.MAX_VALUE : context.nowNanos();
    }

    /** Takes a request out of a replica that cannot go on with it. */
    private void evacuate(RequestState row, Runnable done) {
        if (!(row.replica instanceof ModelReplica source)) {
            return;
        }
        Runnable rescued = () -> {
            homeless.add(row);
            done.run();
        };
        if (transfers != null
                && source.scheduler.workload().job(row.session) instanceof SchedulerLoad.Job job
                && mayTravel(job)
                && source.cache.onDisk(row, row.sequence(row.session, context.settings()))
                        instanceof KvMover.Prefix prefix) {
            transfers.rescue(
                    prefix,
                    source.stages.mirrors(_ -> false),
                    source.scheduler.connector().hasStates(),
                    rescued);
        } else {
            rescued.run();
        }
        remove(row);
        row.status = RequestState.Status.QUEUED;
    }

    /** Pages travel between pipelines as files, which shorter sequences do not get. */
    private boolean mayTravel(SchedulerLoad.Job job) {
        return job.computed()
                > Math.max(KvTransferPlanner.LEAST_GAIN, context.settings().prefixMinTokens());
    }

    private void resume(RequestState row, SchedulerRequest sequence, ModelReplica target) {
        hasNews = true;
        row.through = target.stages.pipeline();
        if (target.stands()) {
            context.tell(row, new RequestEvent.Resumed(row.through, row.provenance.then(target.memory())));
        }
        target.scheduler.workload().expectMoved(sequence.session(), row.isForgotten);
        target.submit(row, sequence, true);
    }

    /** Makes the move that gains the most, or sends pages ahead for it. Returns whether a request has moved. */
    private boolean moveOne() {
        var loads = new HashMap<ModelReplica, ReplicaLoadBalancer.Load>();
        Function<ModelReplica, ReplicaLoadBalancer.Load> loadOf = replica -> loads.computeIfAbsent(replica, this::load);
        List<Move> moves = replicas.all().stream()
                .flatMap(source -> source.rows().reversed().stream()
                        .limit(CANDIDATES)
                        .flatMap(row -> bestMove(row, source, loadOf).stream()))
                .sorted(Comparator.comparingDouble(Move::gain).reversed())
                .limit(CANDIDATES)
                .toList();
        for (Move move : moves) {
            SchedulerRequest sequence = move.row.sequence(move.row.session, context.settings());
            // A request that is not admitted yet has a beginning in the cache all the same.
            SchedulerLoad.Job job = move.job.from(Math.max(
                    move.job.computed(), reuse(move.source, move.row, sequence).cached()));
            int held = reuse(move.target, move.row, sequence).cached();
            ReplicaLoadBalancer.Load there = loadOf.apply(move.target);
            boolean losesLittle = job.computed() - held < KvTransferPlanner.LEAST_GAIN
                    || !mayTravel(job)
                    || sentAhead.containsKey(move.row);
            if (losesLittle
                    && ReplicaLoadBalancer.gain(job, loadOf.apply(move.source), there, held) > 0
                    && (move.row.released.isEmpty()
                            || there.speed().prefillMicros(job.computed() - held) <= MOST_PAUSE_MICROS)) {
                context.out()
                        .accept(new EngineEffect.Note(
                                false,
                                "a request at token " + job.computed() + " of " + move.row.length() + " moves to "
                                        + move.target.stages.pipeline() + ", which has " + held));
                move.row.moves++;
                remove(move.row);
                resume(move.row, move.row.sequence(context.world().nextId(), context.settings()), move.target);
                return true;
            }
        }
        for (Move move : moves) {
            move.row.staysUntilNanos = context.nowNanos() + move.row.length() * REST_NANOS_A_TOKEN;
            sendAhead(move);
        }
        return false;
    }

    /** The best move of a request if its pages were everywhere. Only a pipeline with a free place and clearly less to do takes one. */
    private Optional<Move> bestMove(
            RequestState row, ModelReplica source, Function<ModelReplica, ReplicaLoadBalancer.Load> loadOf) {
        if (row.moves > MOST_MOVES
                || context.nowNanos() < row.staysUntilNanos
                || source.sharing.prefills(row.session)
                || !(source.scheduler.workload().job(row.session) instanceof SchedulerLoad.Job job)
                || job.isTied()) {
            return Optional.empty();
        }
        ModelReplica awaited = sentAhead.get(row) instanceof SentAhead sent ? sent.target : null;
        return replicas.all().stream()
                .filter(target ->
                        target.rows().size() <= Math.max(0, source.rows().size() - 2)
                                && target.rows().size()
                                        < context.settings().scheduling().maxActive()
                                && suits(target, row)
                                && row.length() < target.longestSequence()
                                && (!mayTravel(job) || haveOneCut(source, target))
                                && (target.memory().equals(source.memory())
                                        || !source.memory().exact()))
                .map(target -> new Move(
                        row,
                        job,
                        source,
                        target,
                        ReplicaLoadBalancer.gain(job, loadOf.apply(source), loadOf.apply(target), job.computed())))
                .filter(move -> move.gain > 0)
                .max(Comparator.comparing((Move move) -> move.target == awaited).thenComparingDouble(Move::gain));
    }

    /** Pages are sent ahead stage by stage. */
    private static boolean haveOneCut(ModelReplica source, ModelReplica target) {
        return source.stages.pipeline().hops().stream()
                .allMatch(hop -> target.stages
                        .pipeline()
                        .hopOf(hop.shard().layers().first())
                        .shard()
                        .layers()
                        .contains(hop.shard().layers()));
    }

    private boolean isAwaited(RequestState row, SentAhead sent) {
        return context.nowNanos() < sent.untilNanos
                || transfers != null && transfers.isMirroring(row.session, sent.target.stages.pipeline());
    }

    /** A pipeline awaits one request's pages at a time. */
    private void sendAhead(Move move) {
        RequestState row = move.row;
        if (row.moves < MOST_MOVES
                && mayTravel(move.job)
                && sentAhead.entrySet().stream()
                        .noneMatch(each -> (each.getKey() == row || each.getValue().target == move.target)
                                && isAwaited(each.getKey(), each.getValue()))
                && move.source.cache.onDisk(row, row.sequence(row.session, context.settings()))
                        instanceof KvMover.Prefix prefix) {
            sentAhead.put(row, new SentAhead(move.target, context.nowNanos() + (AHEAD_NANOS << row.moves++)));
            var mirrors = new ArrayList<@Nullable NodeId>();
            for (Pipeline.Hop hop : prefix.pipeline().hops()) {
                NodeId node = move.target
                        .stages
                        .pipeline()
                        .hopOf(hop.shard().layers().first())
                        .node()
                        .id();
                mirrors.add(context.world().trusts(node) ? node : null);
            }
            context.mover()
                    .protect(
                            new KvMover.KeepPrefix(prefix, mirrors),
                            move.job.computed(),
                            move.source.scheduler.connector().hasStates());
        }
    }
}
