package shoal.core.lifecycle;

import java.util.List;
import java.util.Set;
import shoal.codec.base.NodeId;
import shoal.core.models.DiskReport;
import shoal.core.models.Supply;

/** What can happen to a {@link Residency}. */
public sealed interface ResidencyInput
        permits Inventory,
                ResidencyInput.Swarm,
                ResidencyInput.Acquire,
                ResidencyInput.Release,
                ResidencyInput.Unload,
                ResidencyInput.Heard,
                ResidencyInput.Answered,
                ResidencyInput.Stirred,
                ResidencyInput.Unreachable,
                ResidencyInput.Ran,
                ResidencyInput.Holds,
                ResidencyInput.Cards,
                ResidencyInput.Disk,
                ResidencyInput.Look,
                ResidencyInput.Supplied,
                ResidencyInput.Tick {
    /**
     * @param machines all that may ask, this one included
     * @param coordinators those that may coordinate, in the roster's order
     */
    record Swarm(List<NodeId> machines, List<NodeId> coordinators, List<Loadable> models) implements ResidencyInput {}

    /** @param keepMillis as {@link Demand#keepMillis} */
    record Acquire(long request, String file, long keepMillis) implements ResidencyInput {}

    /** The request is over, whether it was admitted or not. */
    record Release(long request) implements ResidencyInput {}

    /** The model is to leave as soon as it is idle. */
    record Unload(String file) implements ResidencyInput {}

    /** A machine's report, whether it asks with it or replies. */
    record Heard(NodeId from, Report report) implements ResidencyInput {}

    /** A connection to that machine has come or gone. */
    record Stirred(NodeId machine) implements ResidencyInput {}

    /** It is there, but makes no reports to this machine. */
    record Answered(NodeId machine) implements ResidencyInput {}

    /** It cannot be dialled. */
    record Unreachable(NodeId machine) implements ResidencyInput {}

    /** @param run as in {@link ResidencyEffect.Start} */
    record Ran(long run, Runner runner) implements ResidencyInput {}

    /** Layers of these models are in this machine's memory. */
    record Holds(Set<String> files) implements ResidencyInput {}

    /** All that a role, or a version whose reports have no cards, says of its models. It is empty once that is gone. */
    record Cards(NodeId coordinator, List<CoordinatorCard> cards) implements ResidencyInput {}

    /** @param isCurrent false for what an earlier process has noted */
    record Disk(NodeId machine, DiskReport report, boolean isCurrent) implements ResidencyInput {}

    /**
     * Someone reads the cluster state, so it should be fresh.
     *
     * @param confirms whether {@link ResidencyEffect.Confirmed} is awaited
     */
    record Look(boolean confirms) implements ResidencyInput {}

    record Supplied(String file, Supply supply) implements ResidencyInput {}

    record Tick() implements ResidencyInput {}
}
