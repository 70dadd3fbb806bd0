package shoal.core.lifecycle;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.ModelRequestCounts.Hold;

/** Admits the requests of this machine's clients. Each waits until its model is ready, and then holds it in memory until it is over. */
final class RequestAdmission {
    /** A coordinator that has just started may miss a node for a moment, which is no reason to fail. */
    private static final long PATIENCE_NANOS = Duration.ofSeconds(3).toNanos();

    /** The next steward has noticed the loss of the last one by then. */
    private static final long TAKE_OVER_NANOS = Duration.ofSeconds(10).toNanos();

    final MissingFileWatchdog files;
    private final ModelKeepAlive uses;
    private final Consumer<LifecycleEffect> effects;
    private final Map<Long, Hold> holds = new HashMap<>();
    private final Map<String, ModelRequestCounts> byModel = new LinkedHashMap<>();
    private final Map<String, ModelKeepAlive.Wish> ended = new HashMap<>();

    /** The models that have been ready. From then on their coordinators say what is wrong, and hold requests through a failover. */
    private final Set<String> proven = new HashSet<>();

    private final Map<String, Long> stuckSinceNanos = new HashMap<>();

    /** Since when a model's leader is one that makes no reports. It may run from a profile, or only not have been reached yet. */
    private final Map<String, Long> unheardSinceNanos = new HashMap<>();

    /** The former weights of a model whose file was saved again. Its coordinators end once they have no request. */
    private final Map<String, String> replaced = new HashMap<>();

    private boolean wasOrphan;

    /** Until then no steward has been lost, and so none is about to take over. */
    private boolean hasMetCoordinator;

    /** When a steward was last within reach. */
    private long ledNanos;

    RequestAdmission(ModelKeepAlive uses, Consumer<LifecycleEffect> effects) {
        this.uses = uses;
        this.effects = effects;
        files = new MissingFileWatchdog(effects);
    }

    boolean hasWaiting() {
        return byModel.values().stream().anyMatch(own -> own.longestWaiting() != null);
    }

    void add(LifecycleInput.Acquire wish, long nowNanos) {
        remove(wish.request());
        long spellNanos = nowNanos - stuckSinceNanos.getOrDefault(wish.file(), nowNanos);
        holds.put(
                wish.request(),
                byModel.computeIfAbsent(wish.file(), _ -> new ModelRequestCounts())
                        .add(wish, nowNanos, spellNanos));
    }

    private @Nullable Hold remove(long request) {
        Hold hold = holds.remove(request);
        if (hold != null) {
            byModel.computeIfPresent(hold.wish.file(), (_, own) -> {
                own.remove(hold);
                return own.isEmpty() ? null : own;
            });
        }
        return hold;
    }

    void release(long request, long nowNanos) {
        if (remove(request) instanceof Hold hold && hold.isAdmitted()) {
            used(hold.wish.file(), Demand.UNSAID, nowNanos);
        }
    }

    void used(String file, long keepMillis, long nowNanos) {
        uses.note(file, nowNanos, keepMillis);
        ended.put(file, new ModelKeepAlive.Wish(nowNanos, uses.namedKeepMillis(file)));
    }

    void weightsChanged(Loadable before) {
        replaced.put(before.file(), before.weights());
        proven.remove(before.file());
        if (byModel.get(before.file()) instanceof ModelRequestCounts own) {
            own.weightsChanged();
        }
    }

    private boolean runsOldWeights(Load load, ClusterReports swarm) {
        return swarm.runners(load).values().stream()
                .anyMatch(runner -> runner.weights() instanceof Hash256 root
                        && root.toHex().equals(replaced.get(load.file()))
                        && swarm.models().get(load.file()) instanceof Loadable now
                        && !now.weights().equals(root.toHex()));
    }

    /** The model's load has ended, or another has begun. */
    void forget(String file) {
        ended.remove(file);
        replaced.remove(file);
        stuckSinceNanos.remove(file);
        unheardSinceNanos.remove(file);
        proven.remove(file);
    }

    Map<String, Demand> demands(long nowNanos) {
        var all = new HashMap<String, Demand>();
        var wanted = new HashSet<>(byModel.keySet());
        wanted.addAll(ended.keySet());
        wanted.forEach(file -> {
            ModelRequestCounts own = byModel.get(file);
            int running = own == null ? 0 : own.running();
            long waited = own != null && own.longestWaiting() instanceof Hold first
                    ? (nowNanos - first.sinceNanos) / 1_000_000
                    : -1;
            all.put(
                    file,
                    ended.get(file) instanceof ModelKeepAlive.Wish(long nanos, long keepMillis)
                            ? new Demand(running, waited, (nowNanos - nanos) / 1_000_000, keepMillis)
                            : new Demand(running, waited, -1, Demand.UNSAID));
        });
        return all;
    }

    /**
     * Returns whether a request has stopped waiting.
     *
     * @param isOrphan whether no steward is within reach
     */
    boolean review(Map<String, Load> plan, ClusterReports swarm, boolean isOrphan, long nowNanos) {
        plan.values().forEach(load -> observe(load, plan, swarm, nowNanos));
        ledNanos = isOrphan && wasOrphan ? ledNanos : nowNanos;
        wasOrphan = isOrphan;
        hasMetCoordinator |= swarm.coordinators().stream().anyMatch(swarm.reports()::containsKey);
        boolean isAbandoned = isOrphan && !hasMetCoordinator || nowNanos - ledNanos >= TAKE_OVER_NANOS;
        boolean changed = endVainWaits(plan, swarm, nowNanos);
        for (ModelRequestCounts own : List.copyOf(byModel.values())) {
            changed |= endWaits(own, plan, swarm, isOrphan, isAbandoned, nowNanos);
        }
        return changed;
    }

    /** A model's requests differ only in their age, so those behind one that goes on waiting need no look. */
    private boolean endWaits(
            ModelRequestCounts own,
            Map<String, Load> plan,
            ClusterReports swarm,
            boolean isOrphan,
            boolean isAbandoned,
            long nowNanos) {
        boolean changed = false;
        while (own.longestWaiting() instanceof Hold hold) {
            String file = hold.wish.file();
            Load load = plan.get(file);
            Loadable model = swarm.models().get(file);
            if (model == null) {
                refuse(hold, "the model " + file + " has been removed");
            } else if (load != null
                    && !load.leaving()
                    && !files.holdsBack(file, nowNanos)
                    && !runsOldWeights(load, swarm)
                    && load.edition().equals(model.edition())
                    && (proven.contains(file)
                            || isReady(load, swarm, nowNanos)
                            || hasGivenUp(own, hold, swarm.foremost(load), nowNanos))) {
                used(file, hold.wish.keepMillis(), nowNanos);
                admit(own, hold);
            } else if (isOrphan && model.pinned()
                    || isAbandoned
                            && model.kept()
                            && (hasMetCoordinator || nowNanos - hold.sinceNanos >= PATIENCE_NANOS)) {
                admit(own, hold); // A coordinator from a profile may serve it.
            } else if (isAbandoned && nowNanos - hold.sinceNanos >= PATIENCE_NANOS) {
                refuse(
                        hold,
                        "no machine that could load " + model.name()
                                + " answers. Is the owner's machine running, with the same version of Shoal?");
            } else if (!model.pinned()
                    && swarm.models().values().stream()
                            .anyMatch(other -> other.pinned() && other.weights().equals(model.weights()))) {
                refuse(
                        hold,
                        model.name()
                                + " shares its weights with a model that stays loaded for a coordinator that runs from a profile. End that, or ask for the loaded model");
            } else {
                break;
            }
            changed = true;
        }
        return changed;
    }

    private boolean endVainWaits(Map<String, Load> plan, ClusterReports swarm, long nowNanos) {
        files.review(
                byModel.keySet(),
                plan.values().stream()
                        .filter(load -> hasPipeline(load, swarm))
                        .map(Load::file)
                        .collect(Collectors.toSet()),
                plan.keySet(),
                nowNanos);
        int before = holds.size();
        new LinkedHashMap<>(byModel).forEach((file, own) -> {
            for (boolean areAdmitted : List.of(true, false)) {
                if (files.isInVain(file, areAdmitted, nowNanos)) {
                    own.all(areAdmitted)
                            .forEach(hold -> refuse(hold, files.supplyOf(file).refusalOf(swarm.name(file))));
                }
            }
            if (plan.get(file) instanceof Load load && !hasPipeline(load, swarm)) {
                own.withOldWeights()
                        .forEach(hold -> refuse(hold, "the file of " + swarm.name(file) + " has changed. Ask again"));
            }
        });
        return holds.size() < before;
    }

    /** A coordinator stays ready for requests while it replaces its pipeline, so only its card tells. */
    private static boolean hasPipeline(Load load, ClusterReports swarm) {
        return hasUnheardLeader(load, swarm)
                || swarm.runners(load).values().stream()
                        .anyMatch(runner -> runner.card() instanceof CoordinatorStatus card
                                ? card.isReady()
                                : runner.state() == Runner.State.READY);
    }

    /** Tells the requests that still wait why, if that is news. */
    void explain(Map<String, RequestStatus> waits) {
        byModel.forEach((file, own) -> {
            if (own.longestWaiting() != null && waits.get(file) instanceof RequestStatus wait) {
                own.explain(wait.sentence(), effects);
            }
        });
    }

    private void observe(Load load, Map<String, Load> plan, ClusterReports swarm, long nowNanos) {
        Runner runner = swarm.foremost(load);
        if (hasUnheardLeader(load, swarm)) {
            unheardSinceNanos.putIfAbsent(load.file(), nowNanos);
        } else {
            unheardSinceNanos.remove(load.file());
        }
        boolean mayGetRoom = runner.state() == Runner.State.LACKS_ROOM
                && plan.keySet().stream().anyMatch(other -> !other.equals(load.file()) && !swarm.isPinned(other));
        // Once a coordinator takes no requests, they wait here for its load, and are told how far that is.
        if (mayGetRoom
                || runner.state() == Runner.State.LOADING && !runner.why().isEmpty()
                || swarm.runners(load).values().stream().allMatch(each -> each.state() == Runner.State.STARTING)) {
            proven.remove(load.file());
        } else if (isReady(load, swarm, nowNanos)) {
            proven.add(load.file());
        }
        if (!mayGetRoom && runner.state().isTrouble()) {
            stuckSinceNanos.putIfAbsent(load.file(), nowNanos);
        } else if (stuckSinceNanos.remove(load.file()) instanceof Long since
                && byModel.get(load.file()) instanceof ModelRequestCounts own) {
            own.wasStuck(nowNanos - since);
        }
    }

    /** A leader that makes no reports is taken to be ready. */
    static boolean isServed(Load load, ClusterReports swarm) {
        return swarm.hasReadyLeader(load) || hasUnheardLeader(load, swarm);
    }

    private static boolean hasUnheardLeader(Load load, ClusterReports swarm) {
        return swarm.foremost(load).leader() instanceof NodeId leader
                && !swarm.reports().containsKey(leader);
    }

    private boolean isReady(Load load, ClusterReports swarm, long nowNanos) {
        return swarm.hasReadyLeader(load)
                || nowNanos - unheardSinceNanos.getOrDefault(load.file(), nowNanos) >= PATIENCE_NANOS;
    }

    /** The coordinator then tells the cause. It tries again each second, so the spells between its attempts add up. */
    private boolean hasGivenUp(ModelRequestCounts own, Hold hold, Runner runner, long nowNanos) {
        // A file that has just been put back is found at the next attempt after its check.
        if (runner.state() == Runner.State.NOT_FOUND && nowNanos - hold.sinceNanos < PATIENCE_NANOS) {
            return false;
        }
        return stuckSinceNanos.get(hold.wish.file()) instanceof Long since
                && own.stuckNanos(hold) + nowNanos - since >= PATIENCE_NANOS;
    }

    private void admit(ModelRequestCounts own, Hold hold) {
        own.admit(hold);
        effects.accept(new LifecycleEffect.Admit(hold.wish.request()));
    }

    private void refuse(Hold hold, String why) {
        remove(hold.wish.request());
        effects.accept(new LifecycleEffect.Refuse(hold.wish.request(), why));
    }
}
