package shoal.core.lifecycle;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** Starts and stops this machine's coordinators, so that they follow the plan. One that has requests is never stopped. */
final class CoordinatorReconciler {
    private final NodeId self;
    private final Consumer<LifecycleEffect> effects;
    private final Map<String, Running> all = new LinkedHashMap<>();
    private long runs;

    private static final class Running {
        final LifecycleEffect.Start start;
        Loadable model;
        Runner runner = Runner.STARTING;
        LifecycleEffect.@Nullable Steer steered;

        Running(LifecycleEffect.Start start, Loadable model) {
            this.start = start;
            this.model = model;
        }
    }

    CoordinatorReconciler(NodeId self, Consumer<LifecycleEffect> effects) {
        this.self = self;
        this.effects = effects;
    }

    void ran(long run, Runner runner) {
        all.values().stream().filter(each -> each.start.run() == run).forEach(each -> each.runner = runner);
    }

    Map<String, Runner> states() {
        return all.values().stream().collect(Collectors.toMap(each -> each.start.file(), each -> each.runner));
    }

    boolean any() {
        return !all.isEmpty();
    }

    /** Returns whether one has started or stopped. Outside of the control plane only a leader stays, since its end would cost a failover. */
    boolean follow(Map<String, Load> plan, ClusterReports swarm, boolean isController) {
        boolean may = swarm.coordinators().contains(self);
        boolean changed = false;
        for (Running each : List.copyOf(all.values())) {
            String file = each.start.file();
            Load load = plan.get(file);
            if (!each.model.isHashed()
                    && each.runner.weights() != null
                    && swarm.models().get(file) instanceof Loadable listed
                    && listed.edition().equals(each.model.edition())) {
                each.model = listed; // It has found its file by name, and must end too if that is saved again.
            }
            boolean stays = load != null
                    && (isController || each.runner.state().leads())
                    && load.edition().equals(each.model.edition())
                    && !hasWrongWeights(each, swarm.models().get(file));
            if (!may || !stays && !each.runner.busy()) {
                all.remove(file);
                effects.accept(new LifecycleEffect.Stop(
                        file, load == null || !load.edition().equals(each.model.edition())));
                changed = true;
            }
        }
        for (Load load : plan.values()) {
            String file = load.file();
            // The answers of a model that is leaving may still need a coordinator.
            if (isController
                    && !all.containsKey(file)
                    && (!load.leaving() || swarm.isBusy(file))
                    && swarm.models().get(file) instanceof Loadable model
                    && model.edition().equals(load.edition())) {
                var start = new LifecycleEffect.Start(
                        ++runs,
                        file,
                        self.equals(load.starter()),
                        List.copyOf(swarm.reports().keySet()));
                all.put(file, new Running(start, model));
                effects.accept(start);
                changed = true;
            }
            if (all.get(file) instanceof Running running) {
                steer(running, load, swarm);
            }
        }
        return changed;
    }

    /** The roster can name a model before the list has its files, or while the list still has those of its predecessor. */
    private static boolean hasWrongWeights(Running running, @Nullable Loadable now) {
        return now != null
                && now.isHashed()
                && !now.weights().equals(running.model.weights())
                && (running.model.isHashed() || running.runner.state() == Runner.State.NOT_FOUND);
    }

    private void steer(Running running, Load load, ClusterReports swarm) {
        int neighbours = swarm.all()
                .flatMapToInt(report -> report.held().stream()
                        .filter(other -> !other.equals(load.file()))
                        .mapToInt(other -> Objects.hash(report.boot(), other)))
                .sum();
        var steer = new LifecycleEffect.Steer(load.file(), load.lean(), neighbours);
        if (!steer.equals(running.steered)) {
            running.steered = steer;
            effects.accept(steer);
        }
    }
}
