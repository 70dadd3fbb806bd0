package shoal.codec.serving;

import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import shoal.codec.base.Epoch;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.StageLoad;
import shoal.codec.prefix.PageHashes;

/**
 * Decides which requests wait while the stages restore their beginnings from the nodes' disks. A request waits no longer than reading
 * its prompt would take, and whatever fails only has the prompt computed.
 */
final class PrefixRestores {
    /** Fewer tokens are computed in about the time that asking for them takes. */
    static final int LEAST_GAIN = 256;

    /** Restored pages are counted only when they are there, so few restores run at a time. */
    private static final int MOST_RESTORES = 2;

    private static final int MOST_WAITING = 64;
    private static final long LEAST_WAIT_NANOS = Duration.ofSeconds(10).toNanos();

    private record Waiting(Scheduler.Request request, long untilNanos) {}

    /** @param request the session of the request that began it */
    private record Restore(Epoch epoch, List<Integer> prompt, long request, String user, boolean stale) {}

    private final long number;
    private final Stages stages;
    private final Scheduler scheduler;
    private final Surroundings world;
    private final Consumer<EngineEffect> out;
    private final Consumer<Scheduler.Request> release;
    private final Map<Long, Waiting> waiting = new LinkedHashMap<>();
    private final Map<Long, Restore> running = new HashMap<>();

    /** @param release takes a request that waits no longer */
    PrefixRestores(
            long number,
            Stages stages,
            Scheduler scheduler,
            Surroundings world,
            Consumer<EngineEffect> out,
            Consumer<Scheduler.Request> release) {
        this.number = number;
        this.stages = stages;
        this.scheduler = scheduler;
        this.world = world;
        this.out = out;
        this.release = release;
    }

    /** Returns whether the request waits here. */
    boolean hold(Scheduler.Request request, long nowNanos) {
        if (request.promptSize() <= LEAST_GAIN
                || waiting.size() >= MOST_WAITING
                || stages.areJoined() && !mayGain(request)) {
            return false;
        }
        StageLoad load = scheduler.load();
        double micros = IntStream.range(0, load.stages())
                .mapToDouble(stage -> (double) load.busyMicros(stage) / Math.max(1, load.tokens(stage)))
                .max()
                .orElse(0);
        long patience = Math.max(LEAST_WAIT_NANOS, (long) (1000 * micros * request.promptSize()));
        waiting.put(request.session(), new Waiting(request, nowNanos + patience));
        return true;
    }

    private boolean mayGain(Scheduler.Request request) {
        return scheduler.cachedFor(request) + LEAST_GAIN < request.promptSize();
    }

    void forget(long session) {
        waiting.remove(session);
    }

    /** What is being restored now may be wrong. */
    void invalidate() {
        running.replaceAll((_, each) -> new Restore(each.epoch(), each.prompt(), each.request(), each.user(), true));
    }

    long deadlineNanos() {
        return waiting.isEmpty()
                ? Long.MAX_VALUE
                : waiting.values().stream().mapToLong(Waiting::untilNanos).min().orElseThrow();
    }

    /** Begins the restores that can begin, and releases the requests that have nothing to wait for. */
    void advance(long nowNanos) {
        for (Waiting each : waiting.isEmpty() ? List.<Waiting>of() : List.copyOf(waiting.values())) {
            Scheduler.Request request = each.request();
            // Prompts that begin alike wait for one restore, and then find it in memory.
            boolean isUnderWay = running.values().stream()
                    .anyMatch(other -> Users.scope(other.user()).equals(Users.scope(request.user()))
                            && beginAlike(other.prompt(), request.tokens()));
            if (nowNanos < each.untilNanos() && (isUnderWay || !stages.areJoined())) {
                continue;
            }
            if (nowNanos < each.untilNanos() && hasRoomFor(request.user()) && mayGain(request)) {
                begin(request);
            } else {
                release(request.session());
            }
        }
    }

    /** One user's restores leave room for another's. */
    private boolean hasRoomFor(String user) {
        boolean hasOne = running.values().stream().anyMatch(each -> each.user().equals(user));
        return running.size() < MOST_RESTORES + (hasOne ? 0 : 1);
    }

    private static boolean beginAlike(List<Integer> one, List<Integer> other) {
        return one.subList(0, PageHashes.PAGE_POSITIONS).equals(other.subList(0, PageHashes.PAGE_POSITIONS));
    }

    private void begin(Scheduler.Request request) {
        long session = world.nextId();
        List<Integer> prompt = request.tokens().subList(0, request.promptSize());
        running.put(session, new Restore(stages.pipeline().epoch(), prompt, request.session(), request.user(), false));
        out.accept(new EngineEffect.RestorePrefix(
                new EngineEffect.Prefix(
                        number, stages.pipeline(), stages.order(), prompt, session, Users.scope(request.user())),
                scheduler.cachedFor(request) + LEAST_GAIN,
                LEAST_GAIN));
    }

    /** @param keep gives the restored session to the scheduler */
    void restored(EngineInput.Restored result, Consumer<Scheduler.Input> keep) {
        Restore restore = running.remove(result.session());
        if (restore == null) {
            return;
        }
        if (result.positions() != 0) {
            int usable = restore.stale() ? 0 : Math.max(0, result.positions());
            keep.accept(new Scheduler.Input.Restored(
                    restore.epoch(), result.session(), restore.prompt().subList(0, usable), restore.user()));
        }
        // After a move the pages are on the old stages, so the request waits for another restore.
        if (stages.isAt(restore.epoch())) {
            release(restore.request());
        }
    }

    private void release(long session) {
        Waiting left = waiting.remove(session);
        if (left != null) {
            release.accept(left.request());
        }
    }
}
