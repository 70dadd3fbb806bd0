package shoal.core.serving;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Provenance;
import shoal.core.placement.PlacementEffect;

/** An action for the driver of a {@link Coordinator}. */
public sealed interface CoordinatorEffect
        permits EngineEffect,
                CoordinatorEffect.Placement,
                CoordinatorEffect.Look,
                CoordinatorEffect.Follow,
                CoordinatorEffect.Acknowledge,
                CoordinatorEffect.Unfollow,
                CoordinatorEffect.Leads,
                CoordinatorEffect.SteppedDown,
                CoordinatorEffect.Ready {
    /** Plans, loads and heartbeats. The coordinator carries out the effects of {@link PlacementReconciler} that concern pipelines itself. */
    record Placement(PlacementEffect effect) implements CoordinatorEffect {}

    /** Ask each of the model's other coordinators for its journal, unless that stream is open. */
    record Look() implements CoordinatorEffect {}

    /** Watch this leader. */
    record Follow(NodeId leader) implements CoordinatorEffect {}

    /** Tell the leader that one more frame of its journal is here. */
    record Acknowledge(NodeId leader) implements CoordinatorEffect {}

    /** Close the stream of this coordinator's journal. */
    record Unfollow(NodeId coordinator) implements CoordinatorEffect {}

    /** @param inherited how the last leader's stages computed; null if none is known */
    record Leads(int term, @Nullable Provenance inherited) implements CoordinatorEffect {}

    /** Close the followers' streams. */
    record SteppedDown() implements CoordinatorEffect {}

    /** Requests take this route from now on. */
    record Ready(PlacementEffect.Use use) implements CoordinatorEffect {}
}
