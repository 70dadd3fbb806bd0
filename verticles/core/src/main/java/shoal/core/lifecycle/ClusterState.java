package shoal.core.lifecycle;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ModelPreset;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;

/**
 * The swarm at one moment, as one process knows it: who is there, which models exist, and who holds and serves them. {@link ModelLifecycle}
 * keeps it. Lists, the status, the page and {@link Routing} read it.
 *
 * @param machines the members
 * @param cards of the coordinators that answer, this process's first
 * @param hasSteward whether a request could have its model loaded now
 * @param loads the most recently used first
 */
public record ClusterState(
        NodeId self,
        Inventory inventory,
        Map<NodeId, Seen> machines,
        List<CoordinatorStatus> cards,
        boolean hasSteward,
        List<ModelState> loads) {
    public enum Presence {
        /** It has not had the time to answer since this process started. */
        UNHEARD,
        ON,
        OFF
    }

    /** @param hasToldDisk whether {@code disk} is from after it was last off */
    public record Seen(Presence presence, DiskReport disk, boolean hasToldDisk) {}

    /**
     * How a model is, whichever machine coordinates it.
     *
     * @param file empty if there is no model to speak of
     * @param leader null if no coordinator is known to lead
     */
    public record Overview(
            String file,
            boolean ready,
            String trouble,
            @Nullable NodeId leader) {}

    public Presence presence(NodeId machine) {
        return machines.get(machine) instanceof Seen seen ? seen.presence : Presence.OFF;
    }

    public DiskSurvey survey(ModelList list) {
        return new DiskSurvey(
                list,
                inventory.members().stream()
                        .map(member -> machines.get(member.id()) instanceof Seen seen
                                ? new DiskSurvey.Seen(
                                        member, seen.presence == Presence.ON && seen.hasToldDisk, seen.disk)
                                : new DiskSurvey.Seen(member, false, DiskReport.NONE))
                        .toList());
    }

    /** The cluster state for a request that another machine has handed on, and that must go no further. */
    public ClusterState alone() {
        return with(this::isOwn);
    }

    public ClusterState others() {
        return with(card -> !isOwn(card));
    }

    private ClusterState with(Predicate<CoordinatorStatus> which) {
        return new ClusterState(
                self, inventory, machines, cards.stream().filter(which).toList(), hasSteward, loads);
    }

    public boolean isOwn(CoordinatorStatus card) {
        return card.coordinator().equals(self);
    }

    public Stream<CoordinatorStatus> cardsOf(String file) {
        return cards.stream().filter(card -> card.file().equals(file));
    }

    /** The coordinators that an answer could go on with, now or once they have found the model. */
    public List<NodeId> coordinatorsOf(String file) {
        return Stream.concat(cardsOf(file), cardsOf(""))
                .map(CoordinatorStatus::coordinator)
                .toList();
    }

    /** For each model that a coordinator has found, the one to ask about it. */
    public List<CoordinatorStatus> speakers() {
        return found().sorted()
                .map(file -> cardsOf(file)
                        .filter(card -> card.facts() != null)
                        .min(CoordinatorStatus.BEST_FIRST)
                        .orElseThrow())
                .toList();
    }

    private Stream<String> found() {
        return cards.stream()
                .filter(card -> card.facts() != null)
                .map(CoordinatorStatus::file)
                .distinct();
    }

    /** The swarm's models, and those of roles. One that was removed is not listed while its last answers end. */
    public List<ModelCard> models() {
        Stream<String> ofRoles = found().filter(file -> cardsOf(file)
                .anyMatch(card -> inventory.member(card.coordinator()).isEmpty()));
        return Stream.concat(inventory.models().stream().map(SwarmModel::servedFile), ofRoles)
                .distinct()
                .map(this::model)
                .toList();
    }

    /** The models that have a coordinator, under their files' names. */
    public List<ModelCard> running() {
        return found().map(file -> model(file, ModelPreset.NONE)).toList();
    }

    public ModelCard model(String file) {
        ModelPreset preset = inventory.model(file).map(SwarmModel::preset).orElse(ModelPreset.NONE);
        ModelCard own = model(file, preset);
        String loaded = loadedAs(file);
        if (loaded.equals(file)) {
            return own;
        }
        ModelCard shared = model(loaded, preset);
        int context = (shared.accepting() ? shared : own).facts().contextLength();
        return new ModelCard(
                file,
                shared.ready(),
                shared.accepting(),
                own.facts().with(context, own.facts().chatTemplate()),
                preset);
    }

    /** The file under which a model's weights are in memory, or on their way there; else its own. */
    public String loadedAs(String file) {
        return SharedWeights.loadedAs(this, file);
    }

    /** Only a coordinator that takes requests knows how much context its nodes hold. */
    private ModelCard model(String file, ModelPreset preset) {
        ModelFacts listed = inventory.model(file).map(SwarmModel::facts).orElse(ModelFacts.UNKNOWN);
        ModelFacts facts = cardsOf(file)
                .flatMap(card -> Stream.ofNullable(card.facts()))
                .findFirst()
                .orElse(listed);
        List<CoordinatorStatus> accepting =
                cardsOf(file).filter(card -> card.duty().takesRequests()).toList();
        int context = accepting.stream()
                .flatMap(card -> Stream.ofNullable(card.facts()))
                .map(ModelFacts::contextLength)
                .filter(tokens -> tokens > 0)
                .findFirst()
                .orElse(facts.contextLength());
        return new ModelCard(
                file,
                accepting.stream().anyMatch(CoordinatorStatus::isReady),
                !accepting.isEmpty(),
                facts.with(context, facts.chatTemplate().isEmpty() ? listed.chatTemplate() : facts.chatTemplate()),
                preset);
    }

    /** The file of the model that is listed under a name. Any other name stays as it is. */
    public String fileOf(String name) {
        return new ModelName(name)
                .among(inventory.models())
                .map(SwarmModel::servedFile)
                .orElse(name);
    }

    /** @param name one that no model has stands for this process's first running model */
    public Overview overview(String name) {
        String named = loadedAs(fileOf(name));
        boolean exists = inventory.model(named).isPresent() || found().anyMatch(named::equals);
        String file = exists ? named : firstRunning();
        return cardsOf(file)
                .min(Comparator.comparing((CoordinatorStatus card) -> !(isOwn(card) && card.leads()))
                        .thenComparing(CoordinatorStatus.BEST_FIRST))
                .map(card -> new Overview(
                        file,
                        card.isReady(),
                        card.isReady() || !card.trouble().isEmpty()
                                ? card.trouble()
                                : "the swarm is not ready; shoal status says why.",
                        card.leads() ? card.coordinator() : null))
                .orElseGet(() -> new Overview(file, false, whyUnloaded(file), null));
    }

    private String firstRunning() {
        List<CoordinatorStatus> own = alone().cards;
        Stream<ModelCard> running = (own.isEmpty() ? cards : own).stream().map(card -> model(card.file()));
        return (inventory.isOwner()
                        ? running.findFirst()
                        : running.min(ModelCard.FOR_CHAT.thenComparing(ModelCard::file)))
                .map(ModelCard::file)
                .orElse("");
    }

    private String whyUnloaded(String file) {
        if (!hasSteward) {
            return "no coordinator of the swarm answers. Switch on the owner's machine, or another that can take over.";
        }
        if (inventory.models().isEmpty()) {
            return "the swarm has no model yet. Add one: shoal pull MODEL";
        }
        return loads.stream()
                .filter(load -> (file.isEmpty() || load.file().equals(file))
                        && !load.reason().isEmpty())
                .map(load -> load.reason() + ".")
                .findFirst()
                .orElse(inventory
                                .model(file)
                                .map(model -> model.name() + " is not")
                                .orElse("no model is") + " loaded. A request loads it, and so does shoal run.");
    }

    /** A swarm that keeps no model loaded is healthy as long as it can load one. */
    public Overview health() {
        Overview first = overview("");
        boolean keepsOne = loads.stream()
                .anyMatch(load -> load.phase() != ModelState.Phase.LEAVING
                        && inventory.model(load.file()).filter(SwarmModel::kept).isPresent());
        return !first.ready && hasSteward && !keepsOne ? new Overview("", true, "", null) : first;
    }
}
