package shoal.verticles.api;

import io.vertx.core.Future;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.Inventory;
import shoal.core.models.SwarmModel;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StatusMessage;

/** The cluster state of a role whose coordinator is as a test says. Its swarm is private. */
final class FixedClusterState {
    private FixedClusterState() {}

    static void answer(CommandBus bus, NodeId self, StatusMessage.SwarmState state) {
        answer(bus, self, () -> state, List::of);
    }

    static void answer(
            CommandBus bus, NodeId self, Supplier<StatusMessage.SwarmState> states, Supplier<List<SwarmModel>> models) {
        bus.answerLocally(BusAddresses.SWARM_STATE, _ -> Future.succeededFuture(states.get()));
        bus.answerLocally(BusAddresses.CLUSTER_STATE, _ -> {
            StatusMessage.SwarmState state = states.get();
            var card = new CoordinatorStatus(
                    self,
                    Objects.requireNonNullElse(state.model(), ""),
                    state.facts(),
                    state.ready() ? CoordinatorState.SERVING : CoordinatorState.NOT_READY,
                    state.ready(),
                    state.trouble());
            return Future.succeededFuture(new ClusterState(
                    self,
                    new Inventory(List.of(), true, true, models.get()),
                    Map.of(),
                    List.of(card),
                    false,
                    List.of()));
        });
    }
}
