package shoal.core.lifecycle;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.lifecycle.RequestStatus.Kind;
import shoal.core.member.Member;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelFacts;
import shoal.core.models.Supply;
import shoal.core.models.SwarmModel;

/** Finds the one reason for which a model does not answer at present. */
final class WaitDiagnosis {
    /** An office has dozens of machines that are off. */
    private static final int MOST_NAMES = 3;

    /** An unloaded model is offered only if it leaves this part of the memory to its KV cache. */
    private static final double CACHE_SHARE = 0.2;

    /** The steward plans a load within this time, unless something that this machine has not heard of is in the way. */
    private static final long PLAN_MILLIS = 1000;

    private final MissingFileWatchdog files;
    private final Supplier<Inventory> inventory;
    private final Supplier<Map<NodeId, ClusterState.Seen>> machines;

    /** The nodes of each model's last pipeline, also after its unload. */
    private final Map<String, List<NodeId>> lastNodes = new HashMap<>();

    WaitDiagnosis(
            MissingFileWatchdog files,
            Supplier<Inventory> inventory,
            Supplier<Map<NodeId, ClusterState.Seen>> machines) {
        this.files = files;
        this.inventory = inventory;
        this.machines = machines;
    }

    /**
     * The reasons of the planned and the awaited models that do not serve, by their files.
     *
     * @param isOrphan whether no steward is within reach
     */
    Map<String, RequestStatus> review(Map<String, Load> plan, ClusterReports swarm, boolean isOrphan) {
        lastNodes.keySet().retainAll(swarm.models().keySet());
        var waits = new HashMap<String, RequestStatus>();
        for (Load load : plan.values()) {
            List<NodeId> placed = swarm.foremost(load).nodes().placed();
            if (!placed.isEmpty()) {
                lastNodes.put(load.file(), placed);
            }
            if (load.leaving() || !RequestAdmission.isServed(load, swarm)) {
                waits.put(load.file(), of(load.file(), plan, swarm, isOrphan));
            }
        }
        swarm.models().keySet().stream()
                .filter(file -> !waits.containsKey(file) && swarm.isAwaited(file))
                .forEach(file -> waits.put(file, of(file, plan, swarm, isOrphan)));
        return waits;
    }

    private RequestStatus of(String file, Map<String, Load> plan, ClusterReports swarm, boolean isOrphan) {
        Load load = plan.get(file);
        String name = swarm.name(file);
        Runner runner = load == null ? Runner.STARTING : swarm.foremost(load);
        if (runner.shortage() instanceof MachineShortage shortage
                && missingMachines(file, shortage, swarm) instanceof RequestStatus missing) {
            return missing.offering(alternative(file, plan, swarm));
        }
        if (load != null && load.leaving()) {
            return RequestStatus.of(Kind.LEAVING, name, List.of(), "");
        }
        Supply supply = files.supplyOf(file);
        if (supply.kind() != Supply.Kind.AT_HAND && supply.kind() != Supply.Kind.COMING) {
            return RequestStatus.of(Kind.FILES, name, List.of(), supply.why().replaceFirst("\\.$", ""))
                    .offering(supply.kind() == Supply.Kind.AWAY ? alternative(file, plan, swarm) : "");
        }
        String why = runner.why().isEmpty() ? supply.why() : runner.why();
        if (runner.state() == Runner.State.STUCK || runner.state() == Runner.State.NOT_FOUND) {
            return RequestStatus.of(Kind.CANNOT_LOAD, name, List.of(), why);
        }
        if (isOrphan && runner.state() == Runner.State.STARTING) {
            return RequestStatus.of(Kind.NO_COORDINATOR, name, List.of(), "");
        }
        if (runner.state() == Runner.State.LACKS_ROOM) {
            // Layers that a program has loaded leave by no wait.
            boolean hasRival = plan.size() > 1
                    || swarm.all().anyMatch(report -> !Set.of(file).containsAll(report.held()));
            return hasRival ? forMemory(name, plan, swarm) : RequestStatus.of(Kind.CANNOT_LOAD, name, List.of(), why);
        }
        return load == null
                        && swarm.models().get(file) instanceof Loadable model
                        && inLine(model, plan, swarm) instanceof RequestStatus behind
                ? behind
                : RequestStatus.of(Kind.LOADING, name, List.of(), why);
    }

    /** Null if nothing is in its way, so that it is about to be loaded. */
    private static @Nullable RequestStatus inLine(Loadable model, Map<String, Load> plan, ClusterReports swarm) {
        List<Loadable> loaded = plan.keySet().stream()
                .flatMap(file -> Stream.ofNullable(swarm.models().get(file)))
                .toList();
        List<String> twins = plan.values().stream()
                .filter(load -> swarm.models().get(load.file()) instanceof Loadable other
                        ? other.weights().equals(model.weights())
                        : swarm.foremost(load).weights() instanceof Hash256 root
                                && root.toHex().equals(model.weights()))
                .map(load -> swarm.models().containsKey(load.file()) ? swarm.name(load.file()) : "a removed model")
                .toList();
        if (!twins.isEmpty()) {
            return RequestStatus.of(Kind.SAME_WEIGHTS, model.name(), twins, "");
        }
        if (!swarm.hasMemoryFor(model, loaded) || loaded.size() < plan.size()) {
            return forMemory(model.name(), plan, swarm);
        }
        long sinceNanos = swarm.waitsSinceNanos(model.file());
        return swarm.models().keySet().stream()
                .filter(other -> !other.equals(model.file())
                        && (swarm.waitsSinceNanos(other) < sinceNanos
                                || plan.get(other) instanceof Load load
                                        && swarm.foremost(load).state() == Runner.State.LACKS_ROOM))
                .min(Comparator.comparingLong(swarm::waitsSinceNanos))
                .map(first -> RequestStatus.of(Kind.TURN, model.name(), List.of(swarm.name(first)), ""))
                .orElseGet(() -> swarm.hasWaited(model.file(), PLAN_MILLIS)
                        ? RequestStatus.of(Kind.TURN, model.name(), List.of(), "")
                        : null);
    }

    private static RequestStatus forMemory(String name, Map<String, Load> plan, ClusterReports swarm) {
        List<String> busy = plan.values().stream()
                .filter(other -> other.leaving() && swarm.isBusy(other.file()))
                .map(other -> swarm.name(other.file()))
                .toList();
        return RequestStatus.of(Kind.MEMORY, name, busy, "");
    }

    /** Null if the return of no machine is known to help. Those that have held the model are sure to. */
    private @Nullable RequestStatus missingMachines(String file, MachineShortage shortage, ClusterReports swarm) {
        Map<NodeId, ClusterState.Seen> seen = machines.get();
        Predicate<Member> isOff = member ->
                seen.get(member.id()) instanceof ClusterState.Seen it && it.presence() == ClusterState.Presence.OFF;
        List<Member> missing = inventory.get().members().stream()
                .filter(member -> member.right().includes(Right.COMPUTE)
                        && !shortage.working().contains(member.id()))
                .toList();
        List<Member> holders = missing.stream()
                .filter(member -> lastNodes.getOrDefault(file, List.of()).contains(member.id()))
                .toList();
        List<Member> off =
                (holders.isEmpty() ? missing : holders).stream().filter(isOff).toList();
        if (holders.isEmpty() && (off.isEmpty() || isTooLargeWith(off, seen, file, swarm))) {
            return null;
        }
        return RequestStatus.of(
                off.isEmpty() ? Kind.MACHINE_SILENT : Kind.MACHINE_OFF,
                swarm.name(file),
                (off.isEmpty() ? holders : off)
                        .stream().limit(MOST_NAMES).map(Member::name).toList(),
                "");
    }

    /** A machine that has been off since this one started has not told its memory. */
    private static boolean isTooLargeWith(
            List<Member> off, Map<NodeId, ClusterState.Seen> seen, String file, ClusterReports swarm) {
        List<Long> memories = off.stream()
                .map(member ->
                        Objects.requireNonNull(seen.get(member.id())).disk().memoryBytes())
                .toList();
        return !memories.contains(0L)
                && swarm.models().get(file) instanceof Loadable model
                && model.bytes()
                        > swarm.memoryBytes()
                                + memories.stream().mapToLong(Long::longValue).sum();
    }

    /** A model of the same use that serves, else the largest one that the machines that are on can load; empty if there is none. */
    private String alternative(String file, Map<String, Load> plan, ClusterReports swarm) {
        Optional<String> use = inventory.get().model(file).flatMap(WaitDiagnosis::use);
        List<DiskReport> disks = machines.get().values().stream()
                .filter(each -> each.presence() == ClusterState.Presence.ON)
                .map(ClusterState.Seen::disk)
                .toList();
        String weights = swarm.models().get(file) instanceof Loadable own ? own.weights() : "";
        Predicate<Loadable> serves =
                other -> plan.get(other.file()) instanceof Load load && !load.leaving() && swarm.hasReadyLeader(load);
        return inventory.get().models().stream()
                .filter(other -> use.isPresent() && use(other).equals(use))
                .sorted(Comparator.comparing(other -> other.preset().changesAnswers()))
                .flatMap(other -> Stream.ofNullable(swarm.models().get(other.servedFile()))
                        .filter(it -> !it.weights().equals(weights))
                        .filter(serves.or(it -> !plan.containsKey(it.file())
                                && it.bytes() <= (1 - CACHE_SHARE) * swarm.memoryBytes()
                                && other.weights() instanceof FileEntry whole
                                && DiskReport.cover(disks, whole.piecesRoot()))))
                .min(Comparator.comparing((Loadable other) -> !serves.test(other))
                        .thenComparingLong(other -> -other.bytes()))
                .map(Loadable::name)
                .orElse("");
    }

    /** Whether it writes, embeds or reranks. */
    private static Optional<String> use(SwarmModel model) {
        return model.facts() instanceof ModelFacts facts
                ? facts.capabilities().stream().findFirst()
                : Optional.empty();
    }
}
