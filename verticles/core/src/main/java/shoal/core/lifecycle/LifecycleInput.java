package shoal.core.lifecycle;

import java.util.List;
import java.util.Set;
import shoal.codec.base.NodeId;
import shoal.core.models.DiskReport;
import shoal.core.models.Supply;

/** What can happen to a {@link ModelLifecycle}. */
public sealed interface LifecycleInput
        permits Inventory,
                LifecycleInput.Swarm,
                LifecycleInput.Acquire,
                LifecycleInput.Release,
                LifecycleInput.Unload,
                LifecycleInput.Heard,
                LifecycleInput.Answered,
                LifecycleInput.Stirred,
                LifecycleInput.Unreachable,
                LifecycleInput.Ran,
                LifecycleInput.Holds,
                LifecycleInput.Cards,
                LifecycleInput.Disk,
                LifecycleInput.Look,
                LifecycleInput.Supplied,
                LifecycleInput.Tick {
    /**
     * @param machines all that may ask, this one included
     * @param coordinators those that may coordinate, in the roster's order
     */
    record Swarm(List<NodeId> machines, List<NodeId> coordinators, List<Loadable> models) implements LifecycleInput {}

    /** @param keepMillis as {@link Demand#keepMillis} */
    record Acquire(long request, String file, long keepMillis) implements LifecycleInput {}

    /** The request is over, whether it was admitted or not. */
    record Release(long request) implements LifecycleInput {}

    /** The model is to leave as soon as it is idle. */
    record Unload(String file) implements LifecycleInput {}

    /** A machine's report, whether it asks with it or replies. */
    record Heard(NodeId from, Report report) implements LifecycleInput {}

    /** A connection to that machine has come or gone. */
    record Stirred(NodeId machine) implements LifecycleInput {}

    /** It is there, but makes no reports to this machine. */
    record Answered(NodeId machine) implements LifecycleInput {}

    /** It cannot be dialled. */
    record Unreachable(NodeId machine) implements LifecycleInput {}

    /** @param run as in {@link LifecycleEffect.Start} */
    record Ran(long run, Runner runner) implements LifecycleInput {}

    /** Layers of these models are in this machine's memory. */
    record Holds(Set<String> files) implements LifecycleInput {}

    /** All that a role says of its models. It is empty once that is gone. */
    record Cards(NodeId coordinator, List<CoordinatorStatus> cards) implements LifecycleInput {}

    /** @param isCurrent false for what an earlier process has noted */
    record Disk(NodeId machine, DiskReport report, boolean isCurrent) implements LifecycleInput {}

    /**
     * Someone reads the cluster state, so it should be fresh.
     *
     * @param confirms whether {@link LifecycleEffect.Confirmed} is awaited
     */
    record Look(boolean confirms) implements LifecycleInput {}

    record Supplied(String file, Supply supply) implements LifecycleInput {}

    record Tick() implements LifecycleInput {}
}
