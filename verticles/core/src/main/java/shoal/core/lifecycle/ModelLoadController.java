package shoal.core.lifecycle;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * Decides which models are loaded and evicted, on the machine that is the swarm's steward. Models get room in the order of their
 * oldest requests. A model that must leave first stops taking requests, and goes once every machine has confirmed that none runs.
 *
 * <p>Sizes give a first estimate of what fits. Only a model's coordinator knows for sure, so its {@link Runner.State#LACKS_ROOM} makes
 * room too, one step at a time: first the other models' spares go, then the models.
 */
final class ModelLoadController {
    /** After a step, nodes have freed the memory and coordinators have tried again within this time. */
    private static final long SETTLE_NANOS = Duration.ofSeconds(2).toNanos();

    /** A model that is so many times smaller than another is seldom in its way. */
    private static final int SMALL = 10;

    private final NodeId self;
    private final long boot;
    private final ModelKeepAlive uses;
    private final MinimumResidencyTime turns = new MinimumResidencyTime();

    /** The kept models that are to be loaded unasked: new ones at once, and those that have made room when it is free again. */
    private final Set<String> owed = new LinkedHashSet<>();

    private final Set<String> displaced = new LinkedHashSet<>();

    /** For whom a model has left. Its size alone would let it return, and take the memory again before the other has loaded. */
    private final Map<String, String> yieldsTo = new HashMap<>();

    /** The models that were loaded ahead of the one whose turn it is, by that one. Each may pass it once, so it does not starve. */
    private final Map<String, Set<String>> passers = new HashMap<>();

    /** A coordinator's first plan may have been made before it knew all nodes. */
    private final Map<String, Long> lacksSinceNanos = new HashMap<>();

    /** The nodes of each loaded model's last pipeline. */
    private final Map<String, List<NodeId>> placedOn = new HashMap<>();

    /** The swarm's models, and the removed ones that are still loaded. */
    private final Map<String, Loadable> known = new HashMap<>();

    private Map<String, Load> plan = new LinkedHashMap<>();
    private ClusterReports swarm = new ClusterReports(Map.of(), Map.of(), List.of());
    private List<String> line = List.of();
    private long numbers;
    private long settledNanos;
    private long nowNanos;

    ModelLoadController(NodeId self, long boot, ModelKeepAlive uses) {
        this.self = self;
        this.uses = uses;
        this.boot = boot;
        numbers = boot;
    }

    void owe(String file) {
        owed.add(file);
    }

    /** Another machine decides. */
    void resign() {
        owed.clear();
        displaced.clear();
    }

    Map<String, Load> review(Map<String, Load> before, ClusterReports now, long nanos) {
        plan = new LinkedHashMap<>(before);
        swarm = now;
        nowNanos = nanos;
        known.keySet().retainAll(plan.keySet());
        placedOn.keySet().retainAll(plan.keySet());
        known.putAll(swarm.models());
        turns.observe(plan.values(), swarm, nanos);
        before.values().forEach(this::tend);
        lineUp();
        lacksSinceNanos.keySet().retainAll(line);
        yieldsTo.values().retainAll(line);
        passers.keySet().retainAll(line);
        line.stream().filter(this::lacksRoom).forEach(file -> lacksSinceNanos.putIfAbsent(file, nanos));
        if (plan.size() < before.size()) {
            settledNanos = nanos + SETTLE_NANOS;
            if (line.isEmpty()) {
                plan.replaceAll((_, load) -> load.withLean(false));
            }
        }
        serveQueue();
        loadKept();
        return plan;
    }

    private void tend(Load load) {
        String file = load.file();
        if (load.leaving()) {
            if (!swarm.isBusy(file)
                    && swarm.all()
                            .allMatch(report -> report.steward() == boot
                                    && report.echo(load).filter(Load::leaving).isPresent())) {
                plan.remove(file);
            }
        } else if (!(swarm.models().get(file) instanceof Loadable model
                        && model.edition().equals(load.edition()))
                || isIdle(load)
                        && (nowNanos >= uses.expiryNanos(file, swarm) || hasFailed(load) || hasLostItsRoom(load))) {
            plan.put(file, load.leave());
        } else if (!swarm.isPinned(file)
                && !swarm.isBusy(file)
                && plan.values().stream()
                        .anyMatch(other -> !other.file().equals(file)
                                && !other.leaving()
                                && known.get(other.file()) instanceof Loadable copy
                                && copy.weights().equals(model.weights()))) {
            evict(load); // Two stewards have loaded copies of one model.
        } else if (swarm.foremost(load).state() == Runner.State.READY) {
            plan.put(file, load.started());
            if (!swarm.foremost(load).nodes().placed().isEmpty()) {
                placedOn.put(file, swarm.foremost(load).nodes().placed());
            }
        }
    }

    private boolean hasFailed(Load load) {
        return load.starter() != null
                && !swarm.isKept(load.file())
                && swarm.foremost(load).state().isTrouble();
    }

    /** As after a lower memory setting. One that has lost a machine stays, and tells which it needs. */
    private boolean hasLostItsRoom(Load load) {
        Runner runner = swarm.foremost(load);
        return !swarm.isKept(load.file())
                && (runner.state() == Runner.State.LACKS_ROOM
                        || runner.shortage() instanceof MachineShortage shortage
                                && placedOn.get(load.file()) instanceof List<NodeId> nodes
                                && shortage.working().containsAll(nodes));
    }

    private boolean isIdle(Load load) {
        return !swarm.isBusy(load.file()) && !swarm.isAwaited(load.file());
    }

    private boolean lacksRoom(String file) {
        return plan.get(file) instanceof Load load && swarm.foremost(load).state() == Runner.State.LACKS_ROOM;
    }

    /** A place in the line is kept, since the reported times waver by the network's delay. Answers that have lost a machine go first. */
    private void lineUp() {
        Predicate<String> isStalled = file -> swarm.isBusy(file) && lacksRoom(file);
        List<String> wanted = swarm.models().keySet().stream()
                .filter(isStalled
                        .or(swarm::isAwaited)
                        .or(file -> swarm.isPinned(file)
                                && (!plan.containsKey(file) && !owed.contains(file)
                                        || lacksRoom(file)
                                                && !plan.keySet().stream().allMatch(swarm::isKept))))
                .sorted(Comparator.comparingLong(swarm::waitsSinceNanos))
                .toList();
        line = Stream.concat(line.stream().filter(wanted::contains), wanted.stream())
                .distinct()
                .sorted(Comparator.comparing(file -> !isStalled.test(file)))
                .toList();
    }

    private void serveQueue() {
        Loadable blocked = null;
        for (Loadable model : line.stream().map(swarm.models()::get).toList()) {
            Load load = plan.get(model.file());
            if (load == null && yieldsTo.containsKey(model.file())) {
                continue; // Were it to make room, it would evict the model that it waits for.
            }
            if (load == null && fits(model, plan.values())) {
                if (!isClearing() && (blocked == null || mayPass(model, blocked))) {
                    load(
                            model,
                            model.pinned()
                                            || owed.contains(model.file())
                                                    && swarm.coordinators().size() > 1
                                    ? null
                                    : self);
                }
            } else if (blocked == null && load == null) {
                blocked = model;
                makeRoom(model);
            } else if (blocked == null && lacksRoom(model.file())) {
                blocked = model;
                makeMoreRoom(model);
            }
        }
    }

    /** A model that fits need not wait with one that cannot be loaded before other models' answers have ended. */
    private boolean mayPass(Loadable model, Loadable blocked) {
        if (isSmall(model.file(), blocked) && plan.values().stream().anyMatch(Load::leaving)) {
            return true;
        }
        return waitsForAnswers(blocked)
                && !model.weights().equals(blocked.weights())
                && passers.computeIfAbsent(blocked.file(), _ -> new HashSet<>()).add(model.file());
    }

    private boolean waitsForAnswers(Loadable blocked) {
        return plan.values().stream()
                .filter(load -> !load.file().equals(blocked.file())
                        && !passers.getOrDefault(blocked.file(), Set.of()).contains(load.file()))
                .anyMatch(
                        load -> swarm.isBusy(load.file()) && (load.leaving() || turns.hasTurn(load, swarm, nowNanos)));
    }

    /** Layers that are about to go would make a coordinator place its own badly. */
    private boolean isClearing() {
        return nowNanos < settledNanos + SETTLE_NANOS
                && swarm.all().anyMatch(report -> !plan.keySet().containsAll(report.held()));
    }

    private boolean isSmall(String file, Loadable beside) {
        return swarm.models().get(file) instanceof Loadable model && model.bytes() <= beside.bytes() / SMALL;
    }

    private boolean fits(Loadable model, Collection<Load> beside) {
        List<Loadable> others = beside.stream()
                .flatMap(load -> Stream.ofNullable(known.get(load.file())))
                .toList();
        return others.stream().noneMatch(other -> other.weights().equals(model.weights()))
                && swarm.hasMemoryFor(model, others);
    }

    /** Idle ones first, and of those the least recently used. One with an earlier turn stays until its requests are admitted, and one that has passed while it delays nobody. */
    private List<Load> victims(Loadable model) {
        return plan.values().stream()
                .filter(load -> !load.leaving()
                        && !swarm.isPinned(load.file())
                        && !(passers.getOrDefault(model.file(), Set.of()).contains(load.file())
                                && waitsForAnswers(model))
                        && !line.subList(0, line.indexOf(model.file()) + 1).contains(load.file()))
                .sorted(Comparator.comparing((Load load) -> !isIdle(load))
                        .thenComparingLong(load -> uses.usedNanos(load.file())))
                .toList();
    }

    /** Keeps the most recently used models that fit beside the new one. */
    private void makeRoom(Loadable model) {
        List<Load> victims = victims(model);
        var staying = new ArrayList<>(plan.values());
        staying.removeIf(load -> load.leaving() || victims.contains(load));
        for (Load load : fits(model, staying) ? victims.reversed() : List.<Load>of()) {
            staying.add(load);
            if (!fits(model, staying)) {
                staying.removeLast();
                if (mustYield(load, model)) {
                    evict(load);
                }
            }
        }
    }

    private void makeMoreRoom(Loadable model) {
        List<Load> others = plan.values().stream()
                .filter(load -> !load.file().equals(model.file()))
                .toList();
        long settled = Math.max(settledNanos, lacksSinceNanos.getOrDefault(model.file(), nowNanos) + SETTLE_NANOS / 2);
        if (nowNanos < settled || isClearing() || others.stream().anyMatch(Load::leaving)) {
            return;
        }
        if (swarm.reports().size() > 1 && !others.stream().allMatch(Load::lean)) {
            others.forEach(load -> plan.put(load.file(), load.withLean(true)));
            settledNanos = nowNanos + SETTLE_NANOS;
        } else {
            victims(model).stream()
                    .min(Comparator.comparing(load -> isSmall(load.file(), model)))
                    .filter(load -> !isSmall(load.file(), model) || nowNanos >= settled + SETTLE_NANOS)
                    .filter(load -> mustYield(load, model))
                    .ifPresent(load -> {
                        evict(load);
                        yieldsTo.put(load.file(), model.file());
                        yieldsTo.remove(model.file()); // No two wait for each other.
                    });
        }
    }

    /** Answers that have lost their memory cannot wait for the end of a crowd's turn. */
    private boolean mustYield(Load load, Loadable to) {
        return swarm.isBusy(to.file()) || !turns.hasTurn(load, swarm, nowNanos);
    }

    private void evict(Load load) {
        plan.put(load.file(), load.leave());
        displaced.add(load.file());
    }

    private void loadKept() {
        boolean isFree =
                line.isEmpty() && plan.values().stream().allMatch(load -> swarm.isKept(load.file()) && !load.leaving());
        owed.removeIf(file -> !swarm.isKept(file) || plan.get(file) instanceof Load load && !load.leaving());
        displaced.removeIf(file -> !swarm.isKept(file));
        for (Loadable model : swarm.models().values()) {
            boolean mayReturn = isFree && displaced.contains(model.file());
            if (!plan.containsKey(model.file())
                    && (owed.contains(model.file()) || mayReturn && fits(model, plan.values()))) {
                load(
                        model,
                        swarm.coordinators().size() == 1 ? self : null); // A member may be in the middle of answers.
            }
        }
    }

    private void load(Loadable model, @Nullable NodeId starter) {
        owed.remove(model.file());
        displaced.remove(model.file());
        plan.put(model.file(), new Load(model.file(), model.edition(), ++numbers, starter, false, false));
    }
}
