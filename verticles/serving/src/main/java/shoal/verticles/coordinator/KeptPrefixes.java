package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.StageLoad;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PrefixMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.Peers;

/**
 * Stands before one model's scheduler. A long prompt waits here while the stages restore its beginning from the nodes' disks, and once
 * it is read they are told to keep it. Whatever fails only has the prompt computed. One event loop.
 */
final class KeptPrefixes {
    private static final Logger LOG = LoggerFactory.getLogger(KeptPrefixes.class);

    /** Fewer tokens are computed in about the time that asking for them takes. */
    private static final int LEAST_GAIN = 256;

    /** Restored pages are counted only when they are there, so few restores run at a time. */
    private static final int MOST_RESTORES = 2;

    private static final int MOST_WAITING = 64;
    private static final long LEAST_WAIT_MILLIS = 10_000;

    private final Vertx vertx;
    private final Peers peers;
    private final Profile profile;
    private final long number;
    private final Hash256 model;
    private final Scheduler scheduler;
    private final Consumer<Scheduler.Input> feed;
    private final Map<Long, Scheduler.Request> waiting = new HashMap<>();

    /** By their first page: prompts that begin alike wait for one restore, and then find it in memory. */
    private final Map<List<Integer>, Future<?>> restores = new HashMap<>();

    private final Map<Long, Scheduler.Request> unread = new HashMap<>();
    /** A swarm takes requests a moment before its stages have joined, and the first one after a restart needs its prefix most. */
    private final Promise<Void> joined = Promise.promise();

    private @Nullable PipelinePrefixes stages;
    private String order = "";

    /** Whether sequences in memory may have been computed in another order. Nothing is written then. */
    private boolean mixed;

    /** The same for values of an inexact helper, which the order does not name. */
    private boolean inexact;

    KeptPrefixes(
            Peers peers,
            Profile profile,
            long number,
            Hash256 model,
            Scheduler scheduler,
            Consumer<Scheduler.Input> feed) {
        this.vertx = peers.vertx();
        this.peers = peers;
        this.profile = profile;
        this.number = number;
        this.model = model;
        this.scheduler = scheduler;
        this.feed = feed;
    }

    /** The stages of a pipeline have joined. @param orders of their sums; roundedAfter as {@link Pipeline#roundedAfter} */
    void placed(Pipeline now, List<String> orders, List<Integer> roundedAfter, Predicate<NodeId> barred) {
        String before = order;
        order = orders.stream().distinct().count() == 1 && roundedAfter.isEmpty()
                ? orders.getFirst()
                : "cut "
                        + Hash256.sha256((orders + " "
                                        + now.hops().stream()
                                                .map(hop -> hop.shard().layers())
                                                .toList() + roundedAfter)
                                .getBytes(StandardCharsets.UTF_8));
        mixed = scheduler.size() > 0 && (mixed || !before.isEmpty() && !before.equals(order));
        stages = new PipelinePrefixes(peers, profile, number, now, barred);
        vertx.runOnContext(_ -> joined.tryComplete()); // The scheduler hears of the stages first.
    }

    /** No generation runs or waits, so values of another order are left only in the prefix cache. */
    void idle() {
        if (mixed) {
            mixed = false;
            feed.accept(new Scheduler.Input.DropKept());
        }
    }

    void helpedInexactly(boolean may) {
        inexact = may;
    }

    void submit(Scheduler.Request request) {
        boolean isText = request.pictures().isEmpty() && request.promptSize() > LEAST_GAIN;
        if (isText && request.promptSize() > profile.prefix().minTokens()) {
            unread.put(request.session(), request);
        }
        if (!isText || request.scorePrompt() || waiting.size() >= MOST_WAITING) {
            feed.accept(new Scheduler.Input.Submit(request));
            return;
        }
        waiting.put(request.session(), request);
        long timer = vertx.setTimer(patienceMillis(request), _ -> release(request.session()));
        joined.future()
                .transform(_ -> restores.getOrDefault(firstPage(request), Future.succeededFuture()))
                .transform(_ -> restore(request))
                .onComplete(_ -> {
                    vertx.cancelTimer(timer);
                    release(request.session());
                });
    }

    /** A request waits no longer than reading its prompt would take. The restore goes on, and serves the next one. */
    private long patienceMillis(Scheduler.Request request) {
        StageLoad load = scheduler.load();
        double micros = IntStream.range(0, load.stages())
                .mapToDouble(stage -> (double) load.busyMicros(stage) / Math.max(1, load.tokens(stage)))
                .max()
                .orElse(0);
        return Math.max(LEAST_WAIT_MILLIS, (long) (micros * request.promptSize() / 1000));
    }

    /** Hands a request to the scheduler now, if it still waits here. */
    void release(long session) {
        Scheduler.Request request = waiting.remove(session);
        if (request != null) {
            feed.accept(new Scheduler.Input.Submit(request));
        }
    }

    private static List<Integer> firstPage(Scheduler.Request request) {
        return request.tokens().subList(0, PageHashes.PAGE_POSITIONS);
    }

    private Future<?> restore(Scheduler.Request request) {
        PipelinePrefixes through = stages;
        int least = scheduler.cachedFor(request) + LEAST_GAIN;
        if (through == null
                || least >= request.promptSize()
                || !waiting.containsKey(request.session())
                || restores.size() >= MOST_RESTORES
                || restores.containsKey(firstPage(request))) {
            return Future.succeededFuture();
        }
        long session = ThreadLocalRandom.current().nextLong() | 1;
        Promise<Void> over = Promise.promise();
        restores.put(firstPage(request), over.future());
        return subject(request)
                .compose(subject -> through.restore(subject, session, least, LEAST_GAIN))
                .onComplete((positions, failure) -> {
                    if (failure != null) {
                        LOG.info("a kept prefix is not used: {}", failure.getMessage());
                    }
                    if (failure != null || positions > 0) {
                        List<Integer> tokens = request.tokens().subList(0, failure == null ? positions : 0);
                        feed.accept(new Scheduler.Input.Restored(through.epoch(), session, tokens));
                    }
                    restores.remove(firstPage(request));
                    release(request.session());
                    vertx.runOnContext(_ -> over.complete()); // The scheduler takes its input first.
                });
    }

    private Future<PrefixMessage.Subject> subject(Scheduler.Request request) {
        String computedIn = order;
        return vertx.executeBlocking(
                () -> {
                    int[] tokens = request.tokens().stream()
                            .mapToInt(Integer::intValue)
                            .toArray();
                    return new PrefixMessage.Subject(
                            model, computedIn, PageHashes.of(tokens, request.promptSize() - 1));
                },
                false);
    }

    /** All stages have computed a request's prompt. */
    void read(long session) {
        Scheduler.Request request = unread.isEmpty() ? null : unread.remove(session);
        PipelinePrefixes through = stages;
        if (request != null && through != null && !mixed && !inexact) {
            subject(request).onSuccess(subject -> through.keep(subject, session));
        }
    }

    /** A stage has computed wrongly. The later stages computed from its results, so no node's kept prefixes can be believed. */
    void purge() {
        unread.clear();
        PipelinePrefixes.purge(peers, model);
    }

    void failed(long session) {
        unread.remove(session);
    }
}
