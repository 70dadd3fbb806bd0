package shoal.core.lifecycle;

import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;

/**
 * The live machines' reports, and what follows from them for loading models.
 *
 * @param reports this machine's own among them
 * @param coordinators the machines that may coordinate, in the order in which they become the steward
 */
record ClusterReports(Map<String, Loadable> models, Map<NodeId, Dated> reports, List<NodeId> coordinators) {
    record Dated(Report report, long nanos) {}

    Stream<Report> all() {
        return reports.values().stream().map(Dated::report);
    }

    /**  A machine speaks for its own coordinators alone. */
    Stream<CoordinatorStatus> cards() {
        return coordinators.stream()
                .filter(reports::containsKey)
                .flatMap(id -> Objects.requireNonNull(reports.get(id)).report().runners().values().stream()
                        .filter(runner -> runner.card() instanceof CoordinatorStatus card
                                && card.coordinator().equals(id)))
                .map(runner -> Objects.requireNonNull(runner.card()));
    }

    long memoryBytes() {
        return all().mapToLong(Report::memoryBytes).sum();
    }

    /** By sizes alone. A model that is larger than all memory pages its experts, or cannot run, so its size says nothing. */
    boolean hasMemoryFor(Loadable model, List<Loadable> beside) {
        long memory = memoryBytes();
        return Stream.concat(beside.stream().filter(other -> !other.pinned()), Stream.of(model))
                        .mapToLong(Loadable::bytes)
                        .filter(bytes -> bytes <= memory)
                        .sum()
                <= memory;
    }

    /** Those of an earlier load of the model are left out. */
    Map<NodeId, Runner> runners(Load load) {
        var found = new LinkedHashMap<NodeId, Runner>();
        for (NodeId id : coordinators) {
            if (reports.get(id) instanceof Dated(Report report, long _)
                    && report.echo(load).isPresent()
                    && report.runners().get(load.file()) instanceof Runner runner) {
                found.put(id, runner);
            }
        }
        return found;
    }

    /** Of two leaders only the one that was heard last counts, since a report outlives its machine by some seconds. */
    Collection<Runner> currentRunners(Load load) {
        Map<NodeId, Runner> runners = runners(load);
        List.copyOf(runners.keySet()).stream()
                .filter(id -> isReadyLeader(Objects.requireNonNull(runners.get(id))))
                .sorted(Comparator.comparingLong(
                        id -> -Objects.requireNonNull(reports.get(id)).nanos()))
                .skip(1)
                .forEach(runners::remove);
        return runners.values();
    }

    /** The coordinator that says most about the model. */
    Runner foremost(Load load) {
        return runners(load).values().stream()
                .min(Comparator.comparing(Runner::state))
                .orElse(Runner.STARTING);
    }

    boolean hasReadyLeader(Load load) {
        return runners(load).values().stream().anyMatch(ClusterReports::isReadyLeader);
    }

    private static boolean isReadyLeader(Runner runner) {
        return runner.state() == Runner.State.READY;
    }

    private Stream<Demand> demands(String file) {
        return all().flatMap(report -> Stream.ofNullable(report.demands().get(file)));
    }

    int running(String file) {
        return demands(file).mapToInt(Demand::running).sum();
    }

    boolean isBusy(String file) {
        return running(file) > 0
                || all().anyMatch(report -> report.runners().get(file) instanceof Runner runner && runner.busy());
    }

    /** {@link Long#MAX_VALUE} if no request waits for it. */
    long waitsSinceNanos(String file) {
        long since = Long.MAX_VALUE;
        for (Dated each : reports.values()) {
            if (each.report().demands().get(file) instanceof Demand demand && demand.waitedMillis() >= 0) {
                since = Math.min(
                        since,
                        each.nanos() - Duration.ofMillis(demand.waitedMillis()).toNanos());
            }
        }
        return since;
    }

    boolean isAwaited(String file) {
        return waitsSinceNanos(file) != Long.MAX_VALUE;
    }

    boolean hasWaited(String file, long millis) {
        return demands(file).anyMatch(demand -> demand.waitedMillis() > millis);
    }

    boolean isPinned(String file) {
        return models.get(file) instanceof Loadable model && model.pinned();
    }

    boolean isKept(String file) {
        return models.get(file) instanceof Loadable model && model.kept();
    }

    String name(String file) {
        return models.get(file) instanceof Loadable model ? model.name() : file;
    }
}
