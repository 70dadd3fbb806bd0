package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.member.MachineNames;
import shoal.codec.residency.ModelState;
import shoal.codec.wire.Availability;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.routing.OwnCoordinator.Own;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.membership.SwarmModel;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Finds the coordinator of the model that a request names. Generations and embeddings are answered here, and only their jobs travel, so
 * that they outlive that coordinator. Any other request is forwarded to it as it is. One event loop.
 */
public final class ModelRouter {
    /** The key under which a request notes the coordinator that its jobs go to first. */
    private static final String FIRST = "coordinator";

    /** The same for the replica that was chosen for it. */
    private static final String REPLICA = "replica";

    private static final Local.SwarmState NO_COORDINATOR = new Local.SwarmState(
            null,
            null,
            false,
            false,
            "no coordinator of the swarm answers. Is the owner's machine running?",
            0,
            List.of());
    /** A member's default model. The owner's is its first. */
    private static final Comparator<ModelCard> FOR_CHAT = Comparator.comparing(
                    (ModelCard card) -> !card.facts().capabilities().contains("completion"))
            .thenComparing(ModelCard::file);

    private final JsonBodies bodies;
    private final ApiMetrics metrics;
    private final ProxyClient proxy;
    private final ProxyServer inner;
    private final OwnCoordinator own;
    private final Membership membership;
    private final OnDemand demand;

    /** A removed model is not listed while its last answers end. */
    private final Set<String> everStored = new HashSet<>();

    /** Answers a request for a model that is coordinated here. A failure, thrown or returned, is sent to the client. */
    @FunctionalInterface
    public interface Route {
        Future<?> answer(RoutingContext request, ObjectNode body, ModelCard model);
    }

    /**
     * What a swarm's roster says. A cluster without one has {@link #NONE}.
     *
     * @param machine this machine's name
     * @param models all that the swarm has, loaded or not
     * @param isPrivate whether their presets lack what only the owner's coordinators may know
     * @param isMember whether another machine owns the swarm
     */
    public record Membership(
            Supplier<String> machine,
            Supplier<List<SwarmModel>> models,
            BooleanSupplier isPrivate,
            boolean isMember,
            Supplier<MachineNames> names,
            boolean loadsOnDemand) {
        public static final Membership NONE =
                new Membership(() -> "", List::of, () -> false, false, () -> MachineNames.NONE, false);
    }

    /**
     * The state of a model's swarm, from whichever machine it is seen.
     *
     * @param coordinator the one that leads; null if none is known to
     * @param machine its name in the roster, or empty
     */
    public record Overview(
            boolean ready, String trouble, @Nullable NodeId coordinator, String machine) {}

    public ModelRouter(
            JsonBodies bodies,
            ApiMetrics metrics,
            ProxyClient proxy,
            ProxyServer inner,
            OwnCoordinator own,
            Membership membership,
            OnDemand demand) {
        this.own = own;
        this.membership = membership;
        this.demand = demand;

        this.bodies = bodies;
        this.metrics = metrics;
        this.proxy = proxy;
        this.inner = inner;
    }

    public Handler<RoutingContext> to(Route route) {
        return to(route, _ -> false);
    }

    /** As {@link #to(Route)}, for a route that needs of a coordinator only what {@link #own} gives. */
    public Handler<RoutingContext> owning(Route route) {
        return owning(route, _ -> false);
    }

    public Handler<RoutingContext> owning(Route route, Predicate<String> meansOwn) {
        return handler(route, meansOwn, true);
    }

    /**
     * Runs a job of a request that came by {@link #owning}, or with no request on this process's coordinator.
     *
     * @param awaited is told now and then what a silent answer waits for, in machines' names
     */
    public OwnedAnswer own(
            @Nullable RoutingContext request,
            ModelCard model,
            Local.Job job,
            Consumer<Local> client,
            Consumer<String> awaited) {
        var answer = new OwnedAnswer(proxy, own, model, job, client, why -> awaited.accept(spell(why)));
        answer.begin(request == null ? proxy.own() : request.get(FIRST, proxy.own()));
        return answer;
    }

    /** @param meansOwn accepts the names that stand for the own model where no model is called so */
    public Handler<RoutingContext> to(Route route, Predicate<String> meansOwn) {
        return handler(route, meansOwn, false);
    }

    private Handler<RoutingContext> handler(Route route, Predicate<String> meansOwn, boolean owns) {
        return request -> bodies.read(request)
                .compose(body -> answer(request, body, route, meansOwn, owns))
                .onFailure(request::fail);
    }

    /** As {@link #owning}, for a body that has been read. */
    public Future<Boolean> answer(RoutingContext request, ObjectNode body, Route route) {
        return answer(request, body, route, _ -> false, true);
    }

    private Future<Boolean> answer(
            RoutingContext request, ObjectNode body, Route route, Predicate<String> meansOwn, boolean owns) {
        return load(request, body, meansOwn)
                .compose(model -> wake(request, model)
                        .transform(_ -> dispatch(request, body, model, route, owns, System.nanoTime())));
    }

    /** Finds a request's model, and keeps that loaded until the response is over. Another machine does so for what it forwards. */
    private Future<ModelCard> load(RoutingContext request, ObjectNode body, Predicate<String> meansOwn) {
        String name = body.path("model").asString("");
        if (isForwarded(request) || !membership.loadsOnDemand()) {
            return find(request, name, meansOwn);
        }
        return choose(request, name, meansOwn)
                .compose(model -> stored(model.file()).isEmpty()
                        ? Future.succeededFuture(model)
                        : demand.acquire(request, body, model, this::spell).compose(replica -> {
                            everStored.add(model.file());
                            replica.ifPresent(id -> request.put(REPLICA, id));
                            return loaded(model).compose(demand::requireFiles);
                        }));
    }

    /** As {@link #find}, but one of the swarm's models is found without asking any coordinator. */
    public Future<ModelCard> choose(RoutingContext request, String name, Predicate<String> meansOwn) {
        List<SwarmModel> all = membership.models().get();
        boolean isUnnamed = name.isEmpty() || name.equals("default");
        Optional<ModelCard> named = isUnnamed ? Optional.empty() : meant(name, stored());
        if (named.isPresent()) {
            return Future.succeededFuture(named.get());
        }
        List<ModelCard> kept =
                all.stream().filter(SwarmModel::kept).map(ModelCard::unloaded).toList();
        if (all.isEmpty()
                || !isUnnamed && !meansOwn.test(name)
                || membership.isMember() && kept.size() > 1 && kept.stream().anyMatch(ModelCard::isStarting)) {
            return find(request, name, meansOwn);
        }
        if (!kept.isEmpty()) {
            return Future.succeededFuture(membership.isMember() ? Collections.min(kept, FOR_CHAT) : kept.getFirst());
        }
        return demand.loads()
                .map(loads -> Stream.concat(
                                loads.models().stream().flatMap(state -> stored(state.file()).stream()),
                                all.stream()
                                        .sorted(Comparator.comparing(SwarmModel::modified)
                                                .reversed()))
                        .map(ModelCard::unloaded)
                        .min(Comparator.comparing(
                                card -> !card.facts().capabilities().contains("completion")))
                        .orElseThrow());
    }

    /** The model as its coordinators describe it. */
    private Future<ModelCard> loaded(ModelCard model) {
        return own.all().compose(all -> {
            Optional<Local.SwarmState> here = all.stream()
                    .map(Own::state)
                    .filter(state -> model.file().equals(state.model()))
                    .findFirst();
            return (here.filter(Local.SwarmState::accepting).isPresent()
                            ? Future.succeededFuture(List.<ProxyClient.Served>of())
                            : proxy.modelsWith(model.file()))
                    .map(served -> merged(all, served).stream()
                            .filter(card -> card.file().equals(model.file()))
                            .map(this::withPreset)
                            .findFirst()
                            .orElseThrow(() -> ApiException.notReady(all.stream()
                                    .map(Own::state)
                                    .filter(state -> state.model() == null)
                                    .findFirst()
                                    .orElse(NO_COORDINATOR)
                                    .trouble())));
        });
    }

    public Optional<SwarmModel> stored(String file) {
        return membership.models().get().stream()
                .filter(model -> model.servedFile().equals(file))
                .findFirst();
    }

    private List<ModelCard> stored() {
        return membership.models().get().stream().map(ModelCard::unloaded).toList();
    }

    public OnDemand demand() {
        return demand;
    }

    /** Holds a request back while sleeping nodes are woken for it. */
    private Future<Boolean> wake(RoutingContext request, ModelCard model) {
        return model.ready()
                ? Future.succeededFuture(false)
                : swarm(model.file(), true)
                        .compose(here -> here.bus() instanceof CommandBus bus
                                        && here.state().leads()
                                        && model.file().equals(here.state().model())
                                ? bus.ask(Addresses.NEED_NODES, new Local.NeedNodes(_ -> {}))
                                : isForwarded(request) ? Future.succeededFuture(false) : proxy.wake());
    }

    private Future<Boolean> dispatch(
            RoutingContext request, ObjectNode body, ModelCard model, Route route, boolean owns, long sinceNanos) {
        return swarm(model.file(), true).map(Own::state).compose(state -> {
            if (owns && request.get(REPLICA) instanceof NodeId replica) {
                return route.answer(request.put(FIRST, replica), body, model).map(true);
            }
            boolean isOwn = model.file().equals(state.model());
            if (isOwn && state.accepting()) {
                return route.answer(request, body, model).map(true);
            }
            Future<@Nullable Contact> elsewhere =
                    isForwarded(request) ? Future.succeededFuture(null) : proxy.find(model.file());
            return elsewhere.compose(there -> {
                if (there == null) {
                    return isWorthWaiting(request, model, sinceNanos)
                            .compose(waits -> waits
                                    ? proxy.pause()
                                            .compose(_ -> dispatch(request, body, model, route, owns, sinceNanos))
                                    : isOwn
                                            ? overview(model.file(), isForwarded(request))
                                                    .compose(swarm ->
                                                            Future.failedFuture(ApiException.notReady(swarm.trouble())))
                                            : Future.failedFuture(ApiException.notReady("the model '" + model.name()
                                                    + "' is not ready; /health of its coordinator says why")));
                }
                if (owns
                        && proxy.allTakeJobs(model.file())
                        && !membership.isPrivate().getAsBoolean()) {
                    return route.answer(request.put(FIRST, there.id()), body, model)
                            .map(true);
                }
                return addressed(body, model).compose(sent -> forward(request, sent, model.file(), there));
            });
        });
    }

    /** A request waits while one coordinator replaces another. */
    private Future<Boolean> isWorthWaiting(RoutingContext request, ModelCard model, long sinceNanos) {
        if (isForwarded(request) || request.response().closed()) {
            return Future.succeededFuture(false);
        }
        return proxy.expectsTakeOver() ? Future.succeededFuture(true) : proxy.isAboutToServe(model, sinceNanos);
    }

    /** Tells of this machine's default model. A swarm that keeps none loaded is ready as long as it can load one. */
    public Future<Overview> overview(RoutingContext request) {
        return overview("", isForwarded(request))
                .compose(swarm -> swarm.ready()
                        ? Future.succeededFuture(swarm)
                        : demand.loads()
                                .map(loads -> loads.hasSteward()
                                                && loads.models().stream()
                                                        .noneMatch(state -> state.phase() != ModelState.Phase.LEAVING
                                                                && stored(state.file())
                                                                        .filter(SwarmModel::kept)
                                                                        .isPresent())
                                        ? new Overview(true, "", null, "")
                                        : swarm));
    }

    /** @param file of a model; empty for the default one */
    public Future<Overview> overview(String file, boolean ownOnly) {
        return swarm(file, ownOnly)
                .map(Own::state)
                .compose(state -> state.leads() || ownOnly || state.model() == null
                        ? Future.succeededFuture(overviewOf(state))
                        : proxy.models()
                                .map(all -> all.stream()
                                        .filter(each -> each.leads()
                                                && each.card().file().equals(state.model()))
                                        .min(ProxyClient.READY_FIRST)
                                        .map(leader -> new Overview(
                                                leader.card().ready(),
                                                leader.card().ready()
                                                                || !leader.trouble()
                                                                        .isEmpty()
                                                        ? leader.trouble()
                                                        : "the swarm is not ready; shoal status says why.",
                                                leader.coordinator().id(),
                                                leader.machine()))
                                        .orElse(overviewOf(state))));
    }

    /** As this process's coordinator knows it. */
    public Overview overviewOf(Local.SwarmState state) {
        return new Overview(
                state.ready(),
                spell(state.trouble()),
                state.leads() ? proxy.own() : null,
                state.leads() ? membership.machine().get() : "");
    }

    /** Adds to a list of models what another machine that has asked for it needs to know of this coordinator. */
    public Future<ObjectNode> introduce(RoutingContext request, ObjectNode list) {
        return !isForwarded(request)
                ? Future.succeededFuture(list)
                : own.all().map(all -> {
                    Local.SwarmState first =
                            all.isEmpty() ? NO_COORDINATOR : all.getFirst().state();
                    list.putObject("coordinator")
                            .put("name", membership.machine().get())
                            .put("leads", first.leads())
                            .put("reason", first.trouble());
                    for (JsonNode card : list.path("data")) {
                        all.stream()
                                .map(Own::state)
                                .filter(state -> card.path("id").asString().equals(state.model()))
                                .forEach(state -> ((ObjectNode) card)
                                        .put("leads", state.leads())
                                        .put("reason", state.trouble()));
                    }
                    return list;
                });
    }

    /** Forwards a request if another coordinator leads its model, and completes with whether that one took it. */
    public Future<Boolean> forwardToLeader(RoutingContext request) {
        return swarm(request)
                .map(Own::state)
                .compose(state -> (state.leads()
                                ? Future.succeededFuture(List.<ProxyClient.Served>of())
                                : others(request))
                        .compose(all -> all.stream()
                                .filter(each ->
                                        each.leads() && each.card().file().equals(state.model()))
                                .min(ProxyClient.READY_FIRST)
                                .map(leader -> proxy.handOn(
                                                request,
                                                null,
                                                leader.coordinator(),
                                                user(request),
                                                status -> status == 200)
                                        .otherwise(false))
                                .orElse(Future.succeededFuture(false))));
    }

    /** The other machine may have another default, and an older one knows its model by the file alone. Completes with null where the body will do as it came. */
    private Future<@Nullable Buffer> addressed(ObjectNode body, ModelCard model) {
        String asked = body.path("model").asString("");
        return !model.file().equals(asked)
                ? bodies.onWorker(
                        () -> Buffer.buffer(JsonMapper.shared().writeValueAsBytes(body.put("model", model.file()))))
                : Future.succeededFuture(null);
    }

    /** Until the first byte of the answer, a standby can get the request in place of a coordinator that is gone. */
    private Future<Boolean> forward(RoutingContext request, @Nullable Buffer body, String model, Contact there) {
        return proxy.handOn(request, body, there, user(request), _ -> true)
                .recover(failure -> proxy.successor(model, there)
                        .compose(next -> next == null || request.response().closed()
                                ? Future.failedFuture(failure)
                                : proxy.handOn(request, body, next, user(request), _ -> true)))
                .onSuccess(_ -> metrics.answered(request.response().getStatusCode()))
                .recover(failure -> Future.failedFuture(ApiException.of(
                        502,
                        "server_error",
                        "the coordinator " + there.id().toShortHex() + ", which serves this model, did not answer: "
                                + failure.getMessage() + "; ask again")));
    }

    /** Forwards a request if only another coordinator has this model ready, and completes with whether that one took it. */
    public Future<Boolean> tryForward(RoutingContext request, String model) {
        return swarm(request)
                .map(Own::state)
                .compose(state -> {
                    String name = model.isEmpty() ? state.model() : fileOf(model);
                    if (name == null || isForwarded(request) || name.equals(state.model()) && state.accepting()) {
                        return Future.succeededFuture(false);
                    }
                    return proxy.find(name)
                            .compose(there -> there == null
                                    ? Future.succeededFuture(false)
                                    : proxy.handOn(request, null, there, user(request), status -> status == 200));
                })
                .otherwise(false);
    }

    /** The file of the model that is listed under a name. Any other name stays as it is. */
    public String fileOf(String name) {
        return new ModelName(name).among(stored()).map(ModelCard::file).orElse(name);
    }

    /** Asks the other coordinators in turn, and completes with whether one of them answered the request. */
    public Future<Boolean> forwardToAny(RoutingContext request) {
        return others(request).compose(served -> {
            Future<Boolean> found = Future.succeededFuture(false);
            for (Contact next : served.stream()
                    .sorted(ProxyClient.READY_FIRST)
                    .map(ProxyClient.Served::coordinator)
                    .distinct()
                    .toList()) {
                found = found.compose(done -> done
                        ? Future.succeededFuture(true)
                        : proxy.handOn(request, null, next, user(request), status -> status != 404 && status != 503)
                                .otherwise(false));
            }
            return found;
        });
    }

    /** Asks a coordinator of each other model for a JSON page. An error is a page too. */
    public Future<List<JsonNode>> askOthers(String path, int maxBytes) {
        return proxy.askEachModel(path, maxBytes);
    }

    /** Finds a model, ready or not. An empty name and {@code default} mean the own one. */
    public Future<ModelCard> find(RoutingContext request, String name) {
        return membership.loadsOnDemand() && (name.isEmpty() || name.equals("default")) && !isForwarded(request)
                ? choose(request, name, _ -> false).compose(model -> find(request, model.file(), _ -> false))
                : find(request, name, _ -> false);
    }

    private Future<ModelCard> find(RoutingContext request, String name, Predicate<String> meansOwn) {
        return swarm(name, isForwarded(request)).map(Own::state).compose(state -> {
            if (name.isEmpty() || name.equals("default") || name.equals(state.model())) {
                return Future.succeededFuture(own(state));
            }
            return own.all().compose(all -> {
                // A request for a model of this machine waits for no other.
                Optional<ModelCard> here = merged(all, List.of()).stream()
                        .map(this::withPreset)
                        .filter(card -> card.name().equals(name))
                        .findFirst();
                return here.isPresent()
                        ? Future.succeededFuture(here.get())
                        : others(request).map(served -> {
                            List<ModelCard> cards = listed(all, served);
                            ModelCard found = meant(name, cards)
                                    .or(() -> meansOwn.test(name) ? Optional.of(own(state)) : Optional.empty())
                                    .orElseThrow(() -> unknown(name, state, cards));
                            if (found.isStarting()) {
                                throw ApiException.notReady("the model '" + found.name()
                                        + "' is still starting, or its coordinator does not answer; ask again");
                            }
                            return found;
                        });
            });
        });
    }

    private static Optional<ModelCard> meant(String name, List<ModelCard> cards) {
        List<ModelCard> found = new ModelName(name).candidates(cards);
        if (found.size() > 1) {
            throw ApiException.of(
                    404, "model_not_found", "'" + name + "' may mean " + quoted(found, " or ") + "; name one of them");
        }
        return found.stream().findFirst();
    }

    private static String quoted(List<ModelCard> cards, String between) {
        return cards.stream().map(each -> "'" + each.name() + "'").collect(Collectors.joining(between));
    }

    /** Without a roster, nobody knows which model a coordinator will have once it has found one. */
    private ApiException unknown(String name, Local.SwarmState state, List<ModelCard> cards) {
        if (membership.loadsOnDemand() || !stored().isEmpty() || state.model() != null && !proxy.oneSearches()) {
            return notServed(name, cards);
        }
        return ApiException.notReady(
                state.model() == null
                        ? state.trouble()
                        : "the model '" + name
                                + "' is not known yet, and a coordinator is still looking for its model; ask again");
    }

    private ModelCard own(Local.SwarmState state) {
        ModelCard own = ModelCard.of(state);
        if (own == null) {
            throw ApiException.notReady(state.trouble());
        }
        return withPreset(own);
    }

    private ModelCard withPreset(ModelCard card) {
        return card.with(stored(card.file()).map(SwarmModel::preset).orElse(ModelPreset.NONE));
    }

    private ApiException notServed(String name, List<ModelCard> served) {
        return ApiException.of(
                404,
                "model_not_found",
                "the model '" + name + "' is not served here; "
                        + (served.isEmpty()
                                ? "the swarm has none yet"
                                : served.size() == 1 ? "served is " : "served are ")
                        + quoted(served, ", ") + (membership.loadsOnDemand() ? ". shoal pull adds a model" : ""));
    }

    /** Lists the cluster's models, the own ones first. Another coordinator is told of these only, under their files' names. */
    public Future<List<ModelCard>> all(RoutingContext request) {
        return isForwarded(request) ? own.all().map(all -> merged(all, List.of())) : all();
    }

    /** Lists them all, also for a request that was forwarded here. */
    public Future<List<ModelCard>> all() {
        return proxy.models().compose(served -> own.all().map(all -> listed(all, served)));
    }

    private List<ModelCard> listed(List<Own> here, List<ProxyClient.Served> served) {
        var all = new LinkedHashMap<String, ModelCard>();
        stored().forEach(card -> all.put(card.file(), card));
        everStored.addAll(all.keySet());
        merged(here, served).stream()
                .filter(card -> all.containsKey(card.file()) || !everStored.contains(card.file()))
                .forEach(card -> all.put(card.file(), card));
        return all.values().stream().map(this::withPreset).toList();
    }

    /** Lists those that run under their files' names, as last heard of, without waiting for the other coordinators. */
    public Future<List<ModelCard>> lastKnown() {
        return own.all().map(all -> merged(all, proxy.lastKnown()));
    }

    private static List<ModelCard> merged(List<Own> here, List<ProxyClient.Served> served) {
        var all = new LinkedHashMap<String, ModelCard>();
        Stream.concat(
                        here.stream().flatMap(each -> Stream.ofNullable(ModelCard.of(each.state()))),
                        served.stream().map(ProxyClient.Served::card))
                .forEach(card -> all.merge(card.file(), card, ModelCard::and));
        return List.copyOf(all.values());
    }

    private Future<List<ProxyClient.Served>> others(RoutingContext request) {
        return isForwarded(request) ? Future.succeededFuture(List.of()) : proxy.models();
    }

    private boolean isForwarded(RoutingContext request) {
        return inner.user(request.request()) != null;
    }

    /** For the model that a request names in its query, or else the default one. */
    public Future<Own> swarm(RoutingContext request) {
        return swarm(fileOf(request.request().getParam("model", "")), isForwarded(request));
    }

    /**
     * The coordinator here of a model, and else that of the default model. On a member that has none yet, what the others say stands in.
     *
     * @param ownOnly whether no other machine is asked
     */
    public Future<Own> swarm(String file, boolean ownOnly) {
        return own.all().compose(all -> {
            List<Own> found = all.stream()
                    .filter(each -> ModelCard.of(each.state()) != null)
                    .toList();
            Optional<Own> here = all.stream()
                    .filter(each -> file.equals(each.state().model()))
                    .findFirst()
                    .or(() -> membership.isMember() && found.size() == all.size()
                            ? found.stream().min(Comparator.comparing(each -> own(each.state()), FOR_CHAT))
                            : Optional.empty());
            Own first = all.isEmpty() ? new Own(null, NO_COORDINATOR) : all.getFirst();
            Future<Own> best = here.isPresent() || ownOnly || !membership.isMember()
                    ? Future.succeededFuture(here.orElse(first))
                    : proxy.models().map(served -> standIn(served, file).orElse(first));
            return best.compose(one -> file.equals(one.state().model())
                            || one.state() != NO_COORDINATOR && stored(file).isEmpty()
                    ? Future.succeededFuture(one)
                    : orUnloaded(one, file));
        });
    }

    /** A model without a coordinator is no trouble in a swarm that would load it. */
    private Future<Own> orUnloaded(Own other, String file) {
        return demand.loads()
                .map(loads -> !loads.hasSteward()
                                || other.bus() != null && other.state().model() == null
                        ? other
                        : new Own(
                                null,
                                new Local.SwarmState(
                                        null,
                                        null,
                                        false,
                                        false,
                                        loads.models().stream()
                                                .filter(state -> (file.isEmpty()
                                                                || state.file().equals(file))
                                                        && !state.reason().isEmpty())
                                                .map(state -> spell(state.reason()) + ".")
                                                .findFirst()
                                                .orElse(
                                                        stored().isEmpty()
                                                                ? "the swarm has no model yet. Add one: shoal pull MODEL"
                                                                : stored(file)
                                                                                .map(model -> model.name() + " is not")
                                                                                .orElse("no model is")
                                                                        + " loaded. A request loads it, and so does shoal run."),
                                        0,
                                        List.of())));
    }

    /** It never accepts a request itself, so each one goes to another machine. */
    private static Optional<Own> standIn(List<ProxyClient.Served> served, String file) {
        return served.stream()
                .map(ProxyClient.Served::card)
                .min(Comparator.comparing((ModelCard card) -> !card.file().equals(file))
                        .thenComparing(card -> !card.ready())
                        .thenComparing(FOR_CHAT))
                .map(card -> new Own(
                        null,
                        new Local.SwarmState(
                                card.file(),
                                card.facts(),
                                card.ready(),
                                false,
                                card.ready() ? "" : "the swarm is not ready; shoal status says why.",
                                0,
                                List.of())));
    }

    /** This machine's coordinators, in the order of the swarm's models. */
    public Future<List<Own>> coordinators() {
        return own.all();
    }

    /** The coordinator here of a model that a {@link Route} was given. */
    public CommandBus coordinator(ModelCard model) {
        if (own.of(model.file()) instanceof CommandBus bus) {
            return bus;
        }
        throw ApiException.notReady("the model '" + model.name() + "' is not coordinated here any more; ask again");
    }

    /** A message with the names of the machines that it mentions. */
    public String spell(String message) {
        return membership.names().get().spell(message);
    }

    /** As {@link MachineNames#remedy}, for a state that lists its machines; empty unless it waits for more. */
    public String remedy(Local.SwarmState state) {
        return !state.waitsForNodes()
                ? ""
                : membership
                        .names()
                        .get()
                        .remedy(
                                state.nodes().stream()
                                        .map(Local.NodeState::node)
                                        .collect(Collectors.toSet()),
                                state.nodes().stream()
                                        .filter(each -> each.state().equals(Availability.RESTING.text()))
                                        .map(Local.NodeState::node)
                                        .collect(Collectors.toSet()));
    }

    public boolean isMember() {
        return membership.isMember();
    }

    /** Names the client for the fair queue, by the address that its request comes from. */
    public String user(RoutingContext request) {
        String elsewhere = inner.user(request.request());
        if (elsewhere != null) {
            return elsewhere;
        }
        return request.request().remoteAddress() == null
                ? ""
                : String.valueOf(request.request().remoteAddress().hostAddress());
    }
}
