package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixMessage;
import shoal.core.scheduling.KvConnector;

/**
 * Schedules an engine's transfers of KV pages, as requests to the nodes (ADR 72). It has no socket, thread or clock of its own, so the
 * product and the cluster simulation run the same code. Whatever fails here only has pages computed again.
 */
public final class KvTransferScheduler implements KvMover {
    private static final int MOST_ASKED = 64;

    /** What is skipped goes with the conversation's next turn. */
    private static final int MOST_MIRRORS = 256;

    /** A lost node's connection may seem open for so long, and lookups would wait for it. */
    private static final long SILENT_NANOS = Duration.ofSeconds(15).toNanos();

    private record Hashed(List<Integer> tokens, PageHashes pages) {}

    final KvCacheDirectory directory = new KvCacheDirectory();
    final KvTransferPlanner planner;
    final PendingKvRequests questions;
    final KvTransferQueue queue = new KvTransferQueue();
    final LongSupplier clock;
    final Consumer<EngineEffect> out;
    private final Hash256 model;
    private final Surroundings world;
    private final List<KvRestoreJob> restores = new ArrayList<>();
    private final KvEvacuation evacuation = new KvEvacuation(this);
    private final List<KvMirrorJob> mirrors = new ArrayList<>();
    private final Map<NodeId, Long> lostNanos = new HashMap<>();

    /** One entry for each write that is under way. */
    private final List<KvTransferPlanner.Stage> writing = new ArrayList<>();

    /** Each pipeline is asked about the same sequence in turn. */
    private @Nullable Hashed hashed;

    public KvTransferScheduler(
            long engine, EngineSettings settings, Surroundings world, Consumer<EngineEffect> out, LongSupplier clock) {
        this.world = world;
        this.out = out;
        this.clock = clock;
        model = settings.root();
        planner = new KvTransferPlanner(directory, clock, settings.prefixMinTokens());
        questions = new PendingKvRequests(engine, out, directory, clock);
    }

    /** A person gets what their own requests have left, or a prefix that was made for all. */
    @Override
    public void restore(Restore wish) {
        Prefix prefix = wish.prefix();
        KvConnector.Wait wait = wish.awaited();
        PrefixMessage.Subject own = subject(prefix, wait.most(), prefix.scope());
        // An inexact conversation goes on with any kernels, and inexact kernels go on with what CPUs have prefilled.
        Arithmetic arithmetic = Arithmetic.parse(prefix.order());
        List<Arithmetic> usable = wish.mayBeForeign()
                ? List.of(
                        arithmetic.dependsOnBatch() ? arithmetic.onCpus(world.cpuOrder()) : arithmetic,
                        arithmetic.onAnyKernels())
                : List.of(arithmetic);
        var queries = new ArrayList<KvCacheDirectory.Query>();
        usable.forEach(each -> queries.add(new KvCacheDirectory.Query(
                new PrefixMessage.Subject(model, each.textInLookups(), own.pages()), false)));
        if (!prefix.scope().isEmpty()) {
            queries.add(new KvCacheDirectory.Query(subject(prefix, wait.most(), ""), true));
        }
        List<KvTransferPlanner.Stage> stages = stages(prefix).stream()
                .filter(stage -> wait.refilled().isEmpty() || wait.refilled().contains(stage.index()))
                .toList();
        var job = new KvRestoreJob(
                this, wish, new KvTransferPlanner.Need(queries, stages, wait.held(), wish.nanosPerPosition()));
        restores.add(job);
        queue.add(KvTransferQueue.Kind.LOOKUP, wait.request().user(), job::lookUp);
    }

    /** The nodes that a lookup may ask for loans. */
    List<NodeId> lenders(Pipeline pipeline) {
        return world.lenders().stream()
                .filter(node -> pipeline.runsOn(node) || !isLost(node))
                .sorted(Comparator.comparing(node -> !pipeline.runsOn(node)))
                .limit(MOST_ASKED)
                .toList();
    }

    private PrefixMessage.Subject subject(Prefix prefix, int positions, String scope) {
        int[] tokens = prefix.prompt().stream().mapToInt(Integer::intValue).toArray();
        return new PrefixMessage.Subject(
                model, orderOf(prefix), PageHashes.of(tokens, Math.min(positions, tokens.length - 1), scope));
    }

    private static String orderOf(Prefix prefix) {
        return Arithmetic.parse(prefix.order()).textInLookups();
    }

    static List<KvTransferPlanner.Stage> stages(Prefix prefix) {
        Pipeline pipeline = prefix.pipeline();
        return IntStream.range(0, pipeline.hops().size())
                .mapToObj(index -> new KvTransferPlanner.Stage(
                        index,
                        pipeline.node(index),
                        pipeline.hops().get(index).shard().layers()))
                .toList();
    }

    static List<NodeId> nodes(Prefix prefix) {
        return stages(prefix).stream()
                .map(KvTransferPlanner.Stage::node)
                .distinct()
                .toList();
    }

    @Override
    public void introduce(Prefix prefix, int positions, List<@Nullable NodeId> to) {
        if (to.stream().anyMatch(Objects::nonNull)) {
            var query = new KvCacheDirectory.Query(subject(prefix, positions, prefix.scope()), false);
            for (KvTransferPlanner.Stage stage : stages(prefix)) {
                if (to.get(stage.index()) instanceof NodeId mirror) {
                    new KvMirrorJob(this, prefix, query, stage, mirror, false).introduce();
                }
            }
        }
    }

    @Override
    public void protect(KeepPrefix wish, int positions, boolean hasStates) {
        Prefix prefix = wish.prefix();
        var query = new KvCacheDirectory.Query(subject(prefix, positions, prefix.scope()), false);
        stages(prefix).forEach(stage -> protect(wish, query, stage, hasStates));
    }

    private void protect(
            KeepPrefix wish, KvCacheDirectory.Query query, KvTransferPlanner.Stage stage, boolean hasStates) {
        Prefix prefix = wish.prefix();
        Runnable written = wish.mirrors().get(stage.index()) instanceof NodeId mirror
                        && world.trusts(stage.node())
                        && mirrors.size() < MOST_MIRRORS
                ? enqueue(new KvMirrorJob(this, prefix, query, stage, mirror, hasStates))
                : () -> {};
        // A node takes few writes at a time, and the parts of prompts must leave room for whole ones.
        if (writing.contains(stage)
                && query.subject().pages().positions() + PageHashes.PAGE_POSITIONS
                        < prefix.prompt().size()) {
            written.run();
            return;
        }
        writing.add(stage);
        var keep = new PrefixMessage.Keep(
                query.subject(), new PrefixMessage.Place(prefix.engine(), stage.index(), prefix.session()));
        questions.ask(stage.node(), prefix.scope(), keep.toFrame(), _ -> {
            writing.remove(stage);
            questions.find(stage.node(), prefix.scope(), query, _ -> written.run());
        });
    }

    /** A sequence has one job at a time for each mirror, and only its latest one waits behind that. */
    private Runnable enqueue(KvMirrorJob job) {
        List<KvMirrorJob> earlier = mirrors.stream().filter(job::continues).toList();
        mirrors.add(job);
        if (earlier.isEmpty()) {
            start(job);
        } else {
            mirrors.removeAll(earlier.subList(1, earlier.size()));
        }
        return job::written;
    }

    private void start(KvMirrorJob job) {
        queue.add(
                KvTransferQueue.Kind.MIRROR,
                "",
                done -> job.start(() -> {
                    done.run();
                    mirrors.remove(job);
                    mirrors.stream().filter(job::continues).findFirst().ifPresent(this::start);
                }));
    }

    /** Whether pages of a session are on their way to the disks of another pipeline. */
    public boolean isMirroring(long session, Pipeline target) {
        return mirrors.stream().anyMatch(job -> job.brings(session, target));
    }

    /** How much of a sequence the disks of its pipeline's own nodes have confirmed. */
    public int stored(Prefix prefix) {
        if (hashed == null || hashed.tokens != prefix.prompt()) {
            hashed = new Hashed(
                    prefix.prompt(),
                    subject(prefix, Integer.MAX_VALUE, prefix.scope()).pages());
        }
        var query = new KvCacheDirectory.Query(new PrefixMessage.Subject(model, orderOf(prefix), hashed.pages), false);
        return stages(prefix).stream()
                .mapToInt(stage -> directory.longest(stage.node(), query, stage.layers()))
                .min()
                .orElseThrow();
    }

    /** As {@link KvEvacuation#add}. */
    public void rescue(Prefix prefix, List<@Nullable NodeId> spares, boolean hasStates, Runnable done) {
        evacuation.add(
                prefix,
                subject(prefix, Integer.MAX_VALUE, prefix.scope()),
                spares,
                hasStates,
                world.holders(prefix.pipeline()).positionBytes(),
                done);
    }

    boolean isLost(NodeId node) {
        lostNanos.values().removeIf(nanos -> clock.getAsLong() - nanos > SILENT_NANOS);
        return lostNanos.containsKey(node);
    }

    /** A prompt is paused for these pages, so they pass the queue. */
    @Override
    public void copy(CopyPages wish, @Nullable Prefix prefix, Consumer<PagesCopied> done) {
        new KvPageCopyJob(this, wish, prefix == null ? null : subject(prefix, wish.to(), prefix.scope()), done)
                .start(world::nextId);
    }

    @Override
    public void cancelCopies(Predicate<String> scopes) {

        hashed = null;
        evacuation.cancel(scopes);

        mirrors.forEach(job -> job.cancelIf(scopes));
    }

    @Override
    public void lost(NodeId node) {
        lostNanos.put(node, clock.getAsLong());
        directory.lost(node);
        questions.lost(node);
    }

    @Override
    public void advance(EngineInput input) {
        if (input instanceof EngineInput.Close) {
            questions.returnAllLoans();
            return;
        }
        if (input instanceof EngineInput.KvReply reply) {
            questions.hear(reply.question(), reply.frame());
        }
        questions.advance();
        restores.forEach(KvRestoreJob::review);
        queue.advance();
        restores.removeIf(KvRestoreJob::isOver);
    }

    @Override
    public long deadlineNanos() {
        long deadline = questions.deadlineNanos();
        for (KvRestoreJob job : restores) {
            deadline = Math.min(deadline, job.deadlineNanos());
        }
        return deadline;
    }
}
