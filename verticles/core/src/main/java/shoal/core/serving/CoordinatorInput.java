package shoal.core.serving;

import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.core.failover.LeaderElection;
import shoal.core.placement.PlacementInput;

/** What can happen to a {@link Coordinator}. */
public sealed interface CoordinatorInput
        permits EngineInput, CoordinatorInput.Placement, CoordinatorInput.Election, CoordinatorInput.JournalFrame {
    /** News of nodes, and answers to {@link CoordinatorEffect.Placement}. */
    record Placement(PlacementInput input) implements CoordinatorInput {}

    /** News of leases and of other coordinators. */
    record Election(LeaderElection.Input input) implements CoordinatorInput {}

    /** Another coordinator has answered {@link CoordinatorEffect.Look} with a frame of its journal. */
    record JournalFrame(NodeId from, Frame frame) implements CoordinatorInput {}
}
