package shoal.verticles.api.routing;

import io.vertx.core.CompositeFuture;
import io.vertx.core.Future;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ModelPreset;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.Inventory;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.ModelState;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.lifecycle.Routing;
import shoal.core.lifecycle.SharedWeights;
import shoal.core.member.MachineNames;
import shoal.core.member.Member;
import shoal.core.models.SwarmModel;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.driver.SingleFlight;
import shoal.verticles.hub.ModelCatalogue;

/** The cluster state, as the HTTP routes read it. One event loop. */
public final class ClusterStateView {
    private static final Duration DESCRIBING = Duration.ofSeconds(2);

    /** One model whose machine is off must not hold up the list. */
    private static final Duration LISTING = Duration.ofMillis(500);

    private final CommandBus bus;
    private final CoordinatorProxyServer door;
    private final boolean hasRoster;
    private Inventory inventory = Inventory.NONE;
    private Map<String, RequestStatus> waits = Map.of();
    private final SingleFlight<ClusterState> unconfirmed;

    /** @param hasRoster false for a role, which knows other coordinators only by polling them */
    public ClusterStateView(CommandBus bus, CoordinatorProxyServer door, boolean hasRoster) {
        this.bus = bus;
        this.door = door;
        this.hasRoster = hasRoster;
        unconfirmed = new SingleFlight<>(() -> bus.clusterState(false));
        bus.listen(BusAddresses.MODEL_WAITS, now -> waits = now);
    }

    /** As {@link SharedWeights#servedAs}. The machine that has handed a request on may have chosen the model's own file. */
    String servedAs(ClusterState swarm, String file, boolean isForwarded) {
        if (isForwarded) {
            return swarm.cardsOf(file).findAny().isPresent() ? file : swarm.loadedAs(file);
        }
        return SharedWeights.servedAs(swarm, file);
    }

    /** As {@link Residency#waits}. */
    public Map<String, RequestStatus> waits() {
        return waits;
    }

    /** Why the model of this file does not answer, for one who has asked it by that name; null if it answers. */
    public @Nullable RequestStatus waitOf(String servedFile, String name) {
        return waits.get(servedFile) instanceof RequestStatus wait ? wait.about(name, this::spell) : null;
    }

    /** A coordinator names the symptom where a machine is missing: a timeout, or too little memory. This gives the cause in its place. */
    public ApiException explain(ApiException failure, ModelCard model) {
        if (failure.status() == 502 || failure.status() == 503) {
            for (String host : hosts(model.file())) {
                if (waitOf(host, model.name()) instanceof RequestStatus wait && wait.needsMachine()) {
                    return failure.causedBy(wait);
                }
            }
        }
        return failure;
    }

    /** As {@link SharedWeights#hosts}, by the cluster state that was read last. */
    List<String> hosts(String file) {
        return SharedWeights.hosts(inventory, file);
    }

    /** The listed models that a load answers for. */
    public List<SwarmModel> namesOf(ClusterState swarm, ModelState load) {
        return swarm.inventory().models().stream()
                .filter(model -> model.servedFile().equals(load.file())
                        || swarm.loadedAs(model.servedFile()).equals(load.file())
                                && swarm.loads().stream()
                                        .noneMatch(own -> own.file().equals(model.servedFile())))
                .sorted(Comparator.comparing(model -> !model.servedFile().equals(load.file())))
                .toList();
    }

    /** What a job for this model must bring to the coordinator of that file; null if that is its own. */
    JobMessage.@Nullable Variant variant(ModelCard model, String servedFile) {
        return model.file().equals(servedFile)
                ? null
                : new JobMessage.Variant(
                        presetOf(model),
                        stored(model.file()).map(SwarmModel::projector).orElse(null));
    }

    public Future<ClusterState> whole(boolean confirmed) {
        return (confirmed ? bus.clusterState(true) : unconfirmed.ask())
                .onSuccess(swarm -> inventory = swarm.inventory());
    }

    /** For the models' requests and keep-alives, which a member of a large swarm learns only by asking its controllers. */
    public Future<ClusterState> withUses(ClusterState swarm) {
        return isLarge() ? whole(true) : Future.succeededFuture(swarm);
    }

    /** By the cluster state that was read last. */
    boolean isLarge() {
        return inventory.isLarge();
    }

    /** A request that another machine has handed on sees this machine's coordinators alone. */
    public Future<ClusterState> of(RoutingContext request, boolean confirmed) {
        return of(isForwarded(request), confirmed);
    }

    Future<ClusterState> of(boolean isForwarded, boolean confirmed) {
        return isForwarded ? whole(false).map(ClusterState::alone) : whole(confirmed);
    }

    /** For lists: a machine answers at once, and a role polls first. */
    public Future<ClusterState> current(RoutingContext request) {
        return of(request, !hasRoster);
    }

    /** As {@link #current}, but a role whose own coordinator leads the model polls nobody. */
    public Future<ClusterState> about(RoutingContext request, String model) {
        return of(request, false)
                .compose(swarm -> hasRoster
                                || swarm.alone().cards().stream()
                                        .anyMatch(own -> own.leads() && (model.isEmpty() || model.equals(own.file())))
                        ? Future.succeededFuture(swarm)
                        : of(request, true));
    }

    /** As {@link Routing#find}. Only a confirmed cluster state says that there is no such model. */
    public Future<ModelCard> find(RoutingContext request, String name, Predicate<String> meansDefault) {
        return find(isForwarded(request), name, meansDefault);
    }

    Future<ModelCard> find(boolean isForwarded, String name, Predicate<String> meansDefault) {
        return of(isForwarded, false)
                .map(swarm -> Routing.find(swarm, name, hasRoster ? meansDefault : _ -> false))
                .recover(_ -> of(isForwarded, true).map(swarm -> Routing.find(swarm, name, meansDefault)))
                .recover(failure -> Future.failedFuture(
                        switch (CommandException.codeOf(failure)) {
                            case NOT_FOUND ->
                                ApiException.of(404, "model_not_found", String.valueOf(failure.getMessage()));
                            case NOT_READY -> ApiException.notReady(spell(String.valueOf(failure.getMessage())));
                            default -> failure;
                        }));
    }

    /** Finds a model whose header is known, ready or not. A private swarm's members get it without the texts of its preset. */
    public Future<ModelCard> describe(RoutingContext request, String name) {
        return find(request, name, _ -> false)
                .compose(found -> about(request, found.file()).map(swarm -> {
                    ModelCard model = swarm.model(found.file());
                    if (model.isStarting()) {
                        throw ApiException.notReady("the model '" + model.name()
                                + "' is still starting, or its coordinator does not answer; ask again");
                    }
                    return withholdsTexts(request)
                            ? new ModelCard(
                                    model.file(),
                                    model.ready(),
                                    model.accepting(),
                                    model.facts(),
                                    ModelPreset.named(model.preset().names()))
                            : model;
                }))
                .compose(model -> withHeldContext(model, DESCRIBING));
    }

    /** The swarm's models, each with the context that a request can get. */
    public Future<List<ModelCard>> listed(ClusterState swarm) {
        return Future.all(swarm.models().stream()
                        .map(model -> withHeldContext(model, LISTING))
                        .toList())
                .map(CompositeFuture::list);
    }

    /** A model that is not loaded gets the context that a placement would give it, if that is known in a moment. */
    private Future<ModelCard> withHeldContext(ModelCard model, Duration patience) {
        return model.accepting() || !hasRoster
                ? Future.succeededFuture(model)
                : bus.ask(BusAddresses.LONGEST_CONTEXT, model.file())
                        .timeout(patience.toMillis(), TimeUnit.MILLISECONDS)
                        .otherwise(0)
                        .map(tokens -> tokens == 0
                                ? model
                                : new ModelCard(
                                        model.file(),
                                        model.ready(),
                                        false,
                                        model.facts().with(tokens, model.facts().chatTemplate()),
                                        model.preset()));
    }

    /** Whether the client must not learn the models' system prompts and messages, as text or as tokens. */
    public boolean withholdsTexts(RoutingContext request) {
        return inventory.isPrivate() && CoordinatorProxyServer.asksOnly(request.request());
    }

    /** By the cluster state that was read last. */
    public Optional<SwarmModel> stored(String file) {
        return inventory.model(file);
    }

    /** The model's preset, over the sampling that the catalogue has for it. */
    public ModelPreset presetOf(ModelCard model) {
        return ModelCatalogue.withSampling(
                model.preset(), stored(model.file()).map(SwarmModel::source).orElse(model.file()));
    }

    /** Empty for a role. */
    public String nameOf(NodeId machine) {
        return inventory.member(machine).map(Member::name).orElse("");
    }

    /** As {@link Inventory#spell}. */
    public String spell(String message) {
        return inventory.spell(message);
    }

    /** As {@link MachineNames#remedy}, for a state that lists its machines; empty unless it waits for more. */
    public String remedy(StatusMessage.SwarmState state) {
        Function<Predicate<StatusMessage.NodeState>, Set<NodeId>> ids = which -> state.nodes().stream()
                .filter(which)
                .map(StatusMessage.NodeState::node)
                .collect(Collectors.toSet());
        return state.waitsForNodes()
                ? MachineNames.of(inventory.members())
                        .remedy(
                                ids.apply(_ -> true),
                                ids.apply(node -> node.state().equals(Availability.RESTING.text())))
                : "";
    }

    /** Returns the same object at each call. Call it once the request has passed its guards. */
    public WaitingClient requester(RoutingContext request) {
        String key = WaitingClient.class.getName();
        if (request.get(key) == null) {
            request.put(key, new WaitingHttpClient(request, user(request), forwarder(request)));
        }
        return request.get(key);
    }

    /** The machine that has handed a request on; null for one that came here directly. */
    public @Nullable NodeId forwarder(RoutingContext request) {
        return isForwarded(request)
                ? NodeId.parse(request.request().getHeader(CoordinatorProxyServer.FORWARDER))
                : null;
    }

    public boolean isForwarded(RoutingContext request) {
        return door.user(request.request()) != null;
    }

    /** Names the client for queues and caches: a person, or else the address that its request comes from. */
    public String user(RoutingContext request) {
        if (door.user(request.request()) instanceof String elsewhere) {
            return elsewhere;
        }
        if (ApiKeyAuthenticator.personOf(request) instanceof Person person) {
            return person.user();
        }
        return request.request().remoteAddress() == null
                ? ""
                : String.valueOf(request.request().remoteAddress().hostAddress());
    }
}
