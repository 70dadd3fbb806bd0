package shoal.core.lifecycle;

import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.core.models.SwarmModel;

/** Decides from a {@link ClusterState} which model a request means, and where it goes. */
public final class Routing {
    /** A request waits so long for one coordinator to replace another. */
    public static final Duration TAKE_OVER = Duration.ofSeconds(20);

    /**
     * @param isJob whether its own machine can own the answer, so that only a job has to travel
     * @param replica a coordinator that gets the job whether or not it leads; usually null
     * @param failed the coordinators that it has been handed to in vain
     */
    public record Wish(String file, boolean isJob, @Nullable NodeId replica, Set<NodeId> failed) {
        public Wish without(NodeId coordinator) {
            var all = new HashSet<>(failed);
            all.add(coordinator);
            return new Wish(file, isJob, replica, all);
        }
    }

    public sealed interface Route {
        record Here() implements Route {}

        /** @param asJob else the whole HTTP request is handed on */
        record There(NodeId coordinator, boolean asJob) implements Route {}

        record Wait() implements Route {}

        record Refuse(String why) implements Route {}
    }

    private Routing() {}

    public static Route route(ClusterState swarm, Wish wish, Duration waited) {
        if (wish.isJob && wish.replica instanceof NodeId replica) {
            return replica.equals(swarm.self()) ? new Route.Here() : new Route.There(replica, true);
        }
        List<CoordinatorStatus> cards = swarm.cardsOf(wish.file)
                .filter(card -> !wish.failed.contains(card.coordinator()))
                .toList();
        for (CoordinatorStatus card : cards) {
            if (card.duty().takesRequests()) {
                boolean asJob = wish.isJob && !swarm.inventory().isPrivate();
                return swarm.isOwn(card) ? new Route.Here() : new Route.There(card.coordinator(), asJob);
            }
        }
        boolean lacksLeader = cards.stream().noneMatch(CoordinatorStatus::leads);
        boolean isTakenOver = cards.stream()
                .anyMatch(card -> card.duty() == CoordinatorState.TAKING_OVER
                        || card.duty() == CoordinatorState.STANDING_BY && lacksLeader);
        if (isTakenOver && waited.compareTo(TAKE_OVER) < 0) {
            return new Route.Wait();
        }
        ClusterState.Overview model = swarm.overview(wish.file);
        return new Route.Refuse(
                model.file().equals(wish.file) && !model.ready()
                        ? model.trouble()
                        : "the coordinator of this model does not answer; ask again");
    }

    /**
     * Finds a model, ready or not. An empty name and {@code default} mean the default one.
     *
     * @param meansDefault accepts further names that do so where no model is called like that
     * @throws CommandException with {@link ErrorCode#NOT_FOUND}, or {@link ErrorCode#NOT_READY} while it is too early to tell
     */
    public static ModelCard find(ClusterState swarm, String name, Predicate<String> meansDefault) {
        if (name.isEmpty() || name.equals("default")) {
            return byDefault(swarm);
        }
        if (new ModelName(name).among(swarm.inventory().models()).orElse(null) instanceof SwarmModel listed) {
            return swarm.model(listed.servedFile());
        }
        List<ModelCard> all = swarm.models();
        List<ModelCard> meant = new ModelName(name).candidates(all);
        if (meant.size() == 1) {
            return meant.getFirst();
        }
        if (meant.size() > 1) {
            throw new CommandException(
                    ErrorCode.NOT_FOUND, "'" + name + "' may mean " + quoted(meant, " or ") + "; name one of them");
        }
        if (meansDefault.test(name)) {
            return byDefault(swarm);
        }
        boolean hasRoster = swarm.inventory().hasRoster();
        if (!hasRoster && swarm.cardsOf("").findAny().isPresent()) {
            byDefault(swarm); // The own coordinator's trouble says more.
            throw new CommandException(
                    ErrorCode.NOT_READY,
                    "the model '" + name
                            + "' is not known yet, and a coordinator is still looking for its model; ask again");
        }
        throw new CommandException(
                ErrorCode.NOT_FOUND,
                "the model '" + name + "' is not served here; "
                        + (all.isEmpty() ? "the swarm has none yet" : all.size() == 1 ? "served is " : "served are ")
                        + quoted(all, ", ") + (hasRoster ? ". shoal pull adds a model" : ""));
    }

    /** One that stays loaded, and else the one that was last used or pulled. Without a list it is the one that runs. */
    private static ModelCard byDefault(ClusterState swarm) {
        List<SwarmModel> all = swarm.inventory().models();
        List<ModelCard> kept = all.stream()
                .filter(SwarmModel::kept)
                .map(model -> swarm.model(model.servedFile()))
                .toList();
        if (!kept.isEmpty()) {
            return swarm.inventory().isOwner()
                    ? kept.getFirst()
                    : Collections.min(kept, ModelCard.FOR_CHAT.thenComparing(ModelCard::file));
        }
        Stream<SwarmModel> used = swarm.loads().stream().flatMap(load -> swarm.inventory().model(load.file()).stream());
        return Stream.concat(
                        used,
                        all.stream()
                                .sorted(Comparator.comparing(SwarmModel::modified)
                                        .reversed()))
                .map(model -> swarm.model(model.servedFile()))
                .min(ModelCard.FOR_CHAT)
                .or(() -> Optional.of(swarm.overview("").file())
                        .filter(file -> !file.isEmpty())
                        .map(swarm::model))
                .orElseThrow(() -> new CommandException(
                        ErrorCode.NOT_READY, swarm.overview("").trouble()));
    }

    private static String quoted(List<ModelCard> cards, String between) {
        return cards.stream().map(each -> "'" + each.name() + "'").collect(Collectors.joining(between));
    }
}
