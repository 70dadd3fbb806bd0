package shoal.verticles.coordinator.status;

import io.vertx.core.Future;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertCounts;
import shoal.core.placement.StageLoad;
import shoal.core.scheduling.HopTimes;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Engine;
import shoal.core.serving.Pipeline;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.experts.PagingStages;
import shoal.verticles.coordinator.images.ProjectorFinder;
import shoal.verticles.coordinator.model.NodeArithmetics;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;

/** Tells the HTTP server how the swarm is, and what its stages have done. One event loop. */
public record StatusReporter(
        Profile profile,
        CoordinatorDriver driver,
        SwarmStatus status,
        Audits audits,
        PagingStages paging,
        ProjectorFinder projectors,
        NodeArithmetics arithmetics,
        Supplier<List<StatusMessage.GroupState>> groups) {
    public void answer(CommandBus bus) {
        bus.answerLocally(
                BusAddresses.SWARM_STATE,
                wish -> wish.machines()
                        ? status.machines().map(this::state)
                        : Future.succeededFuture(state(List.of())));
        bus.answerLocally(
                BusAddresses.WORK,
                _ -> Future.succeededFuture(
                        new StatusMessage.Work(work(), audits.state(), duty(), status.nodeCounts(), groups.get())));
    }

    private StatusMessage.SwarmState state(List<StatusMessage.NodeState> machines) {
        ServedModel model = driver.model();
        Coordinator state = driver.state();
        boolean ready = driver.ready() != null;
        return new StatusMessage.SwarmState(
                model == null ? null : model.name(),
                model == null ? null : model.facts(driver.contextLength(profile), projectors.found() != null),
                ready,
                driver.accepting() != null,
                ready ? "" : driver.whyNotReady(),
                state == null ? 0 : state.requestCount(),
                machines,
                state != null && state.reconciler().waitsForNodes(),
                audits.state(),
                groups.get(),
                driver.engine() != null,
                driver.engine() instanceof Engine engine ? engine.prompts() : List.of(),
                model == null
                        ? Map.of()
                        : arithmetics.differences(
                                model,
                                machines.stream()
                                        .map(StatusMessage.NodeState::node)
                                        .toList()));
    }

    private StatusMessage.Duty duty() {
        return switch (driver.onDuty().duty()) {
            case SERVING, RECOVERING -> StatusMessage.Duty.SERVING;
            case STANDING_BY -> StatusMessage.Duty.STANDBY;
            case TAKING_OVER, NOT_READY -> StatusMessage.Duty.NOT_READY;
        };
    }

    private List<StatusMessage.ModelWork> work() {
        Engine engine = driver.engine();
        Pipeline pipeline = engine == null ? null : engine.pipeline();
        if (engine == null || pipeline == null) {
            return List.of();
        }
        Engine.Load counts = engine.load();
        Scheduler scheduler = counts.scheduler();

        HopTimes hops = scheduler.hops();
        return List.of(new StatusMessage.ModelWork(
                driver.knownModel().name(),
                hops.seen(),
                hops.sumMicros(),
                hops.micros(0.5),
                hops.micros(0.99),
                scheduler.replayedPositions(),
                scheduler.takenUpPositions(),
                engine.counts().drafted(),
                engine.counts().accepted(),
                new StatusMessage.ModelLoad(
                        counts.queued(),
                        scheduler.pagesUsed(),
                        counts.pages(),
                        engine.counts().reused(),
                        counts.failovers()),
                stages(pipeline, scheduler.load(), paging::counts),
                engine.replicaLoads().entrySet().stream()
                        .map(each -> stages(each.getKey(), each.getValue(), _ -> null))
                        .toList(),
                engine.sectionPositions()));
    }

    private static List<StatusMessage.StageWork> stages(
            Pipeline pipeline, StageLoad load, IntFunction<@Nullable ExpertCounts> experts) {
        return IntStream.range(0, Math.min(load.stages(), pipeline.hops().size()))
                .mapToObj(stage -> new StatusMessage.StageWork(
                        pipeline.node(stage),
                        pipeline.hops().get(stage).shard().layers(),
                        load.busyMicros(stage),
                        load.tokens(stage),
                        load.batches(stage),
                        experts.apply(stage)))
                .toList();
    }
}
