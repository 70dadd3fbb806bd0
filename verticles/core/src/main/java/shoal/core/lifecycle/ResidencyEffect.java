package shoal.core.lifecycle;

import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** What a {@link Residency} wants. */
public sealed interface ResidencyEffect {
    /** Send this machine's report. The other replies with its own. */
    record Exchange(NodeId with, Report report) implements ResidencyEffect {}

    /** Find out whether a machine is there that exchanges no reports with this one. */
    record Probe(NodeId machine) implements ResidencyEffect {}

    /** Every machine that seemed to be on has answered or fallen silent since the oldest open {@link ResidencyInput.Look}. */
    record Confirmed() implements ResidencyEffect {}

    /**
     * Start a coordinator, after all earlier effects for that model.
     *
     * @param leads whether it needs no election
     * @param replica always false
     * @param machines those that answer at present
     */
    record Start(long run, String file, boolean leads, boolean replica, List<NodeId> machines)
            implements ResidencyEffect {}

    /**
     * Tell a running coordinator what the other models leave to it.
     *
     * @param neighbours differs whenever another model's layers have come or gone on some machine
     */
    record Steer(String file, boolean lean, int neighbours) implements ResidencyEffect {}

    /** @param unloads whether the model leaves the swarm, and not only this coordinator */
    record Stop(String file, boolean unloads) implements ResidencyEffect {}

    /** From now on, layers of these models alone belong in this machine's memory. */
    record Keep(Set<String> files) implements ResidencyEffect {}

    /** @param at always null. The request goes to the model's leader, or is told what is wrong */
    record Admit(long request, @Nullable NodeId at) implements ResidencyEffect {}

    record Wait(long request, String why) implements ResidencyEffect {}

    /** Find out whether that model's files can come, and tell it by {@link ResidencyInput.Supplied}. */
    record AskSupply(String file) implements ResidencyEffect {}

    /** A {@linkplain Residency#watchingFiles watched} request can be refused after its admission too. */
    record Refuse(long request, String why) implements ResidencyEffect {}
}
