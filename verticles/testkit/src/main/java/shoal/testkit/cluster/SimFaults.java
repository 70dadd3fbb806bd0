package shoal.testkit.cluster;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntConsumer;
import java.util.stream.Stream;
import shoal.codec.base.ContextLengths;
import shoal.core.failover.LeaderElection;
import shoal.core.serving.CoordinatorInput;

/** Does a {@link Scenario}'s faults to the machines, and undoes them. */
final class SimFaults {
    private static final int START_MILLIS = 2_000;

    private final Cluster cluster;
    private final Set<SimHost> gone = new HashSet<>();

    SimFaults(Cluster cluster) {
        this.cluster = cluster;
    }

    /** Whether the machines that are left without this one can coordinate, and hold the model by their honest and trusted nodes. */
    boolean canSpare(SimHost host) {
        return remaining().anyMatch(other -> other != host && other.spec.coordinates())
                && cluster.sizes.fitOn(
                        remaining()
                                .filter(other -> other != host && !other.spec.stranger() && !other.spec.lies())
                                .map(SimHost::hardware),
                        ContextLengths.LEAST);
    }

    /** The machines that are not gone for good. */
    Stream<SimHost> remaining() {
        return cluster.hosts.stream().filter(host -> !gone.contains(host));
    }

    void begin(Scenario.Fault fault, SimHost host) {
        Scenario.Kind kind =
                fault.kind() == Scenario.Kind.KILL && !canSpare(host) ? Scenario.Kind.RESTART : fault.kind();
        if (host.isDown) {
            return;
        }
        List<SimHost> chosen = cluster.hosts.stream()
                .filter(other -> other != host && (fault.others() >> other.number & 1) == 1)
                .toList();
        cluster.reach(kind);
        host.tell("suffers " + kind
                + (kind == Scenario.Kind.PARTITION || kind == Scenario.Kind.ONE_WAY ? " " + chosen : ""));
        Runnable undo = switch (kind) {
            case KILL, RESTART, POWER_CUT -> kill(host, kind);
            case FREEZE, SLEEP ->
                pause(host, kind == Scenario.Kind.SLEEP && fault.forMillis() > 4_000, kind == Scenario.Kind.SLEEP);
            case CUT_OFF -> part(List.of(host));
            case PARTITION ->
                part(Stream.concat(Stream.of(host), chosen.stream()).toList());
            case ONE_WAY -> {
                chosen.forEach(other -> cluster.streams.cut(host, other, 1));
                yield () -> chosen.forEach(other -> cluster.streams.cut(host, other, -1));
            }
            case NEW_ADDRESS -> {
                cluster.streams.sever(host);
                yield part(List.of(host));
            }
            case FULL_DISK -> {
                host.fullDisks++;
                yield () -> host.fullDisks--;
            }
        };
        cluster.streams.review();
        if (kind != Scenario.Kind.KILL) {
            cluster.simulation.after(
                    Duration.ofMillis(Math.max(fault.forMillis(), host.process().isDead() ? START_MILLIS : 0)), () -> {
                        host.tell("is over " + kind);
                        undo.run();
                        cluster.streams.review();
                    });
        }
    }

    private Runnable kill(SimHost host, Scenario.Kind kind) {
        SimProcess process = host.process();
        process.kill();
        host.isDown = true;
        if (kind == Scenario.Kind.KILL) {
            gone.add(host);
        }
        for (SimHost other : cluster.hosts) {
            if (kind != Scenario.Kind.POWER_CUT
                    && other.spec.coordinates()
                    && cluster.streams.reaches(host, other)
                    && cluster.streams.reaches(other, host)) {
                cluster.models()
                        .flatMap(model -> Stream.ofNullable(model.coordinator(other)))
                        .flatMap(watcher ->
                                Stream.of(watcher.nodes.watched.get(host), watcher.journals.watched.get(host)))
                        .filter(Objects::nonNull)
                        .forEach(watch ->
                                other.process().after(cluster.random.nextInt(1, 30), () -> watch.ended(process)));
            }
        }
        if (cluster.scenario.isOffice()) {
            cluster.models
                    .living()
                    .forEach(other -> other.host.process().after(SimStreams.IDLE_MILLIS, () -> other.lost(host)));
        }
        return () -> {
            host.isDown = false;
            host.start(false);
        };
    }

    /** @param notices whether it sleeps long enough for its wall clock to show that */
    private Runnable pause(SimHost host, boolean notices, boolean stopsClock) {
        host.isDown = true;
        host.process().pause(stopsClock);
        return () -> {
            host.isDown = false;
            host.process().resume();
            if (notices && host.spec.coordinates()) {
                host.process()
                        .after(
                                cluster.random.nextInt(1000),
                                () -> cluster.models()
                                        .forEach(model -> model.at(
                                                host,
                                                woken -> woken.feed(new CoordinatorInput.Election(
                                                        new LeaderElection.Input.Woke())))));
            }
        };
    }

    private Runnable part(List<SimHost> side) {
        IntConsumer change = by -> side.forEach(inside -> cluster.hosts.stream()
                .filter(other -> !side.contains(other))
                .forEach(outside -> {
                    cluster.streams.cut(inside, outside, by);
                    cluster.streams.cut(outside, inside, by);
                }));
        change.accept(1);
        return () -> change.accept(-1);
    }
}
