package shoal.verticles.machine;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelState;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.RequestIntakeMode;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.client.DrainWait;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/**
 * Lets the answers that need this machine finish before it ends. Whoever waits repeats {@link Order.Drain}. When the orders stop and the
 * machine has not ended, as after Ctrl-C in {@code shoal down}, it takes requests again. One event loop.
 */
final class Drain {
    private static final Duration LEASE = Duration.ofSeconds(5);
    private static final Duration COORDINATOR_TIMEOUT = Duration.ofSeconds(3);

    /** Lets the last events reach the clients, and the machines with copies. */
    private static final Duration LINGER = Duration.ofMillis(500);

    private final Machine machine;
    private final CommandBus bus;
    private final Vertx vertx;
    private final SwarmView view;
    private long lease = -1;
    private int inPipelines;
    private volatile boolean hasMetAnswers;
    private volatile boolean isClosed;
    private volatile boolean wasGivenTime;

    Drain(Machine machine, SwarmView view) {
        this.machine = machine;
        this.view = view;
        bus = machine.running().bus();
        vertx = machine.running().peers().vertx();
    }

    Future<Reply.Unfinished> carryOut(Order.Drain order) {
        vertx.cancelTimer(lease);
        isClosed |= order.last();
        wasGivenTime |= !order.last();
        return bus.clusterState(false)
                .compose(this::count)
                .compose(answers -> {
                    hasMetAnswers |= answers > 0;
                    var reply = new Reply.Unfinished(answers);
                    return order.last() && hasMetAnswers
                            ? vertx.timer(LINGER.toMillis()).map(reply)
                            : Future.succeededFuture(reply);
                })
                .andThen(_ -> {
                    vertx.cancelTimer(lease);
                    lease = vertx.setTimer(LEASE.toMillis(), _ -> reopen());
                });
    }

    /** The own clients' answers are mostly among those in the pipelines, so the greater number counts. */
    private Future<Integer> count(ClusterState swarm) {
        Set<String> withSuccessor = swarm.cards().stream()
                .filter(card -> !swarm.isOwn(card) && card.duty() != CoordinatorState.NOT_READY)
                .map(CoordinatorStatus::file)
                .collect(Collectors.toUnmodifiableSet());
        return steer(new RequestIntakeMode(
                        isClosed ? RequestIntakeMode.Phase.CLOSED : RequestIntakeMode.Phase.DRAINING, withSuccessor))
                .compose(own -> countInPipelines(swarm, withSuccessor).map(all -> {
                    inPipelines = all;
                    if (all > own) {
                        // Other machines' clients use the layers. Their coordinator now moves these, or takes no new
                        // requests.
                        bus.tell(BusAddresses.DRAIN_LAYERS, true);
                    }
                    return Math.max(own, all);
                }));
    }

    private Future<Integer> steer(RequestIntakeMode intake) {
        return machine.api() == null ? Future.succeededFuture(0) : bus.ask(BusAddresses.INTAKE, intake);
    }

    /** The answers of the models of which this machine computes a stage, or which it alone can coordinate. */
    private Future<Integer> countInPipelines(ClusterState swarm, Set<String> withSuccessor) {
        List<String> onlyHere = swarm.cards().stream()
                .filter(swarm::isOwn)
                .map(CoordinatorStatus::file)
                .filter(file -> !withSuccessor.contains(file))
                .toList();
        if (!machine.holdsLayers() && onlyHere.isEmpty()) {
            return Future.succeededFuture(0);
        }
        return view.models(swarm)
                .map(models -> models.stream()
                        .filter(model -> hasStage(model, swarm.self()) || onlyHere.contains(model.model()))
                        .mapToInt(ModelStatus::generations)
                        .sum())
                .timeout(COORDINATOR_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .otherwise(Math.max(inPipelines, lastReported(swarm, onlyHere)));
    }

    /** Stands in for a coordinator that replies late. The machines' reports lack the answers of roles . */
    private static int lastReported(ClusterState swarm, List<String> onlyHere) {
        return swarm.loads().stream()
                .filter(load -> load.nodes().contains(swarm.self()) || onlyHere.contains(load.file()))
                .mapToInt(ModelState::running)
                .sum();
    }

    /** A pipeline that only finishes its answers is not ready, and its coordinator then names no stages. */
    private static boolean hasStage(ModelStatus model, NodeId self) {
        return model.nodes().stream()
                .anyMatch(node ->
                        node.id().equals(self.toHex()) && !(model.ready() ? node.stages() : node.layers()).isEmpty());
    }

    private void reopen() {
        if (machine.endpoint().isPresent()) {
            isClosed = false;
            wasGivenTime = false;
            hasMetAnswers = false;
            inPipelines = 0;
            var _ = steer(RequestIntakeMode.OPEN);
            bus.tell(BusAddresses.DRAIN_LAYERS, false);
        }
    }

    /** Drains for a signal, unless a command has done so. It blocks, on any thread. Returns as {@link shoal.verticles.launcher.Membership#finishAnswers}. */
    boolean beforeExit(Duration limit) {
        if (!isClosed) {
            try {
                DrainWait.await(
                        order -> bus.await(
                                bus.give(order).timeout(DrainWait.ORDER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)),
                        limit,
                        "A second Ctrl-C or signal ends Shoal at once.",
                        machine.environment()::note,
                        _ -> {});
            } catch (InterruptedException killed) {
                Thread.currentThread().interrupt();
            }
        }
        return hasMetAnswers || !wasGivenTime;
    }
}
