package shoal.core.lifecycle;

import java.util.List;
import java.util.Set;
import shoal.codec.base.NodeId;

/** What a {@link ModelLifecycle} wants. */
public sealed interface LifecycleEffect {
    /** Send this machine's report. The other replies with its own. */
    record Exchange(NodeId with, Report report) implements LifecycleEffect {}

    /** Find out whether a machine is there that exchanges no reports with this one. */
    record Probe(NodeId machine) implements LifecycleEffect {}

    /** Every machine that seemed to be on has answered or fallen silent since the oldest open {@link LifecycleInput.Look}. */
    record Confirmed() implements LifecycleEffect {}

    /**
     * Start a coordinator, after all earlier effects for that model.
     *
     * @param leads whether it needs no election
     * @param machines those that answer at present
     */
    record Start(long run, String file, boolean leads, List<NodeId> machines) implements LifecycleEffect {}

    /**
     * Tell a running coordinator what the other models leave to it.
     *
     * @param neighbours differs whenever another model's layers have come or gone on some machine
     */
    record Steer(String file, boolean lean, int neighbours) implements LifecycleEffect {}

    /** @param unloads whether the model leaves the swarm, and not only this coordinator */
    record Stop(String file, boolean unloads) implements LifecycleEffect {}

    /** From now on, layers of these models alone belong in this machine's memory. */
    record Keep(Set<String> files) implements LifecycleEffect {}

    /** The request goes to the model's leader, or is told what is wrong. */
    record Admit(long request) implements LifecycleEffect {}

    record Wait(long request, String why) implements LifecycleEffect {}

    /** Find out whether that model's files can come, and tell it by {@link LifecycleInput.Supplied}. */
    record AskSupply(String file) implements LifecycleEffect {}

    /** A request whose files cannot come is refused after its admission too. */
    record Refuse(long request, String why) implements LifecycleEffect {}
}
