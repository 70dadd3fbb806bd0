package shoal.core.lifecycle;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.member.ControlPlane;
import shoal.core.member.MachineNames;
import shoal.core.member.Member;
import shoal.core.models.SwarmModel;

/** The machines and models that a swarm has, by its roster and its list. A role has {@link #NONE}. */
public final class Inventory implements LifecycleInput {
    public static final Inventory NONE = new Inventory(List.of(), true, false, List.of());

    private final List<Member> members;
    private final boolean isOwner;
    private final boolean isPrivate;
    private final List<SwarmModel> models;

    /** A listing asks for each model, and a list may have hundreds. */
    private final Map<String, SwarmModel> byFile = new HashMap<>();

    public Inventory(List<Member> members, boolean isOwner, boolean isPrivate, List<SwarmModel> models) {
        this.members = members;
        this.isOwner = isOwner;
        this.isPrivate = isPrivate;
        this.models = models;
        models.forEach(model -> byFile.putIfAbsent(model.servedFile(), model));
    }

    public List<Member> members() {
        return members;
    }

    /** Whether this machine owns the swarm. */
    public boolean isOwner() {
        return isOwner;
    }

    /** Whether members lack the presets' texts, and so cannot own an answer. */
    public boolean isPrivate() {
        return isPrivate;
    }

    /** Those that stay loaded come first. */
    public List<SwarmModel> models() {
        return models;
    }

    public Optional<SwarmModel> model(String file) {
        return Optional.ofNullable(byFile.get(file));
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

    @Override
    public boolean equals(@Nullable Object any) {
        return any == this
                || any instanceof Inventory other
                        && members.equals(other.members)
                        && isOwner == other.isOwner
                        && isPrivate == other.isPrivate
                        && models.equals(other.models);
    }

    @Override
    public int hashCode() {
        return Objects.hash(members, isOwner, isPrivate, models);
    }
}
