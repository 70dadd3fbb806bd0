package shoal.codec.residency;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.NodeId;

/** Adds a replica of a model while it has more requests than coordinators that serve them, and ends them when that has long been over. */
public final class Replicas {
    /** A shorter rush is over before a replica could help. */
    private static final long RUSH_NANOS = Duration.ofSeconds(3).toNanos();

    /** A client's next request follows its last within this time, so the rush goes on. */
    private static final long GAP_NANOS = Duration.ofMillis(1500).toNanos();

    /** Then the machines serve a single answer better, as its spares and helpers. */
    private static final long CALM_NANOS = Duration.ofMinutes(2).toNanos();

    /** A step mostly waits for memory, so each further answer in it adds only about this part of its time. */
    private static final double FURTHER_ANSWER = 0.2;

    private final Map<String, Rush> rushes = new HashMap<>();
    private final Map<String, Long> sharedNanos = new HashMap<>();

    private record Rush(long sinceNanos, long lastNanos) {}

    Replicas() {}

    /**
     * The part of the pipeline's speed that a further replica needs, so that its clients are no slower than they are without it. Requests are
     * spread evenly whatever the speeds, so all that it offers them is a smaller batch.
     *
     * @param requests that the pipeline has now
     * @param replicas that serve beside it already
     */
    public static double leastSpeed(int requests, int replicas) {
        double then = Math.max(1, requests * (replicas + 1.0) / (replicas + 2));
        return (1 + FURTHER_ANSWER * (then - 1)) / (1 + FURTHER_ANSWER * (Math.max(1, requests) - 1));
    }

    void retain(Set<String> files) {
        rushes.keySet().retainAll(files);
        sharedNanos.keySet().retainAll(files);
    }

    List<NodeId> review(Load load, SwarmReports swarm, long nowNanos) {
        String file = load.file();
        int running = swarm.running(file);
        long shared = sharedNanos.merge(file, nowNanos, (before, now) -> running > 1 ? now : before);
        if (load.lean()
                || swarm.isPinned(file)
                || swarm.needsStandbys(file)
                || nowNanos - shared >= CALM_NANOS && !swarm.isBusy(file)) {
            return List.of();
        }
        Map<NodeId, Runner> runners = swarm.runners(load);
        var machines = new ArrayList<>(load.replicas());
        machines.removeIf(id -> !swarm.reports().containsKey(id)
                || runners.get(id) instanceof Runner runner && runner.state() == Runner.State.STUCK);
        int serving = swarm.serving(load).size();
        if (running > serving && serving > machines.size()) {
            Rush rush = rushes.merge(
                    file,
                    new Rush(nowNanos, nowNanos),
                    (before, fresh) -> nowNanos - before.lastNanos() > GAP_NANOS
                            ? fresh
                            : new Rush(before.sinceNanos(), nowNanos));
            if (nowNanos - rush.sinceNanos() >= RUSH_NANOS) {
                rushes.remove(file);
                swarm.foremost(load).candidates().stream()
                        .filter(id -> !machines.contains(id)
                                && runners.get(id) instanceof Runner runner
                                && runner.state() == Runner.State.STANDS_BY)
                        .findFirst()
                        .ifPresent(machines::add);
            }
        }
        return machines;
    }
}
