package shoal.codec.residency;

import java.util.List;
import java.util.Optional;
import shoal.codec.base.NodeId;
import shoal.codec.member.ControlPlane;
import shoal.codec.member.MachineNames;
import shoal.codec.member.Member;
import shoal.codec.models.SwarmModel;

/**
 * The machines and models that a swarm has, by its roster and its list. A role has {@link #NONE}.
 *
 * @param isOwner whether this machine owns the swarm
 * @param isPrivate whether members lack the presets' texts, and so cannot own an answer
 * @param models those that stay loaded come first
 */
public record Inventory(List<Member> members, boolean isOwner, boolean isPrivate, List<SwarmModel> models)
        implements ResidencyInput {
    public static final Inventory NONE = new Inventory(List.of(), true, false, List.of());

    public Optional<SwarmModel> model(String file) {
        return models.stream().filter(model -> model.servedFile().equals(file)).findFirst();
    }

    public Optional<Member> member(NodeId machine) {
        return members.stream().filter(member -> member.id().equals(machine)).findFirst();
    }

    /** Puts the names that people know in the place of machines' ids and of pulled models' files. */
    public String spell(String message) {
        String spelt = MachineNames.of(members).spell(message);
        for (SwarmModel model : models) {
            spelt = model.kept() ? spelt : spelt.replace(model.file(), model.name());
        }
        return spelt;
    }

    /** Whether it is that of a swarm with invitations, which loads its models on demand. */
    public boolean hasRoster() {
        return !members.isEmpty();
    }

    /** As {@link ControlPlane#isLarge}. */
    public boolean isLarge() {
        return ControlPlane.isLarge(members.size());
    }
}
