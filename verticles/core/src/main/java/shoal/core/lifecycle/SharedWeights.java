package shoal.core.lifecycle;

import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.core.models.ModelFacts;
import shoal.core.models.SwarmModel;

/**
 * Chooses the one file under which all names of the same weights and adapters are loaded. Their system prompts, parameters, templates and
 * projectors travel with each job, so they share a coordinator, a batch and a prefix cache.
 *
 * <p>A model of {@code up} is always loaded under its own file, since it is loaded unasked.
 */
public final class SharedWeights {
    /** All machines choose alike, and removing a copy changes nothing. */
    private static final Comparator<SwarmModel> HOST_FIRST = Comparator.comparing((SwarmModel model) -> !model.kept())
            .thenComparing(model -> model.kept() ? Instant.EPOCH : model.modified())
            .thenComparing(SwarmModel::file);

    private SharedWeights() {}

    /** The files whose coordinator could answer for a model, its own among them. The one to load comes first. */
    public static List<String> hosts(Inventory inventory, String file) {
        SwarmModel model = inventory.model(file).orElse(null);
        if (model == null || model.kept() || digest(model).isEmpty()) {
            return List.of(file);
        }
        return inventory.models().stream()
                .filter(other -> digest(other).equals(digest(model)))
                .sorted(HOST_FIRST)
                .map(SwarmModel::servedFile)
                .toList();
    }

    /** The file that a request for a model waits for, and whose coordinator gets it. */
    public static String servedAs(ClusterState swarm, String file) {
        return staying(swarm, file)
                .orElseGet(() -> hosts(swarm.inventory(), file).getFirst());
    }

    /** As {@link ClusterState#loadedAs}. It looks only at the loads, since a listing asks it for each name. */
    public static String loadedAs(ClusterState swarm, String file) {
        return staying(swarm, file)
                .or(() -> loadsFor(swarm, file).map(ModelState::file).findFirst())
                .orElse(file);
    }

    /** A load under another name of these weights serves too, or the two would take turns. */
    private static Optional<String> staying(ClusterState swarm, String file) {
        return loadsFor(swarm, file)
                .filter(load -> load.phase() == ModelState.Phase.LOADING || load.phase() == ModelState.Phase.LOADED)
                .flatMap(load -> swarm.inventory().model(load.file()).stream())
                .min(HOST_FIRST)
                .map(SwarmModel::servedFile);
    }

    /** The loads of a model's {@link #hosts}. */
    private static Stream<ModelState> loadsFor(ClusterState swarm, String file) {
        String shared = swarm.inventory()
                .model(file)
                .filter(model -> !model.kept())
                .map(SharedWeights::digest)
                .orElse("");
        return swarm.loads().stream()
                .filter(load -> load.file().equals(file)
                        || !shared.isEmpty()
                                && swarm.inventory()
                                        .model(load.file())
                                        .filter(other -> digest(other).equals(shared))
                                        .isPresent());
    }

    private static String digest(SwarmModel model) {
        return model.facts() instanceof ModelFacts facts ? facts.digest() : "";
    }
}
