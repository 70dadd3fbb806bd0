package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Duty;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TraceContext;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Coordinators;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.WakeRequest;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The cluster's other coordinators: which models they have, which of them leads, and the way to them, so that one address is enough for a
 * client. One event loop.
 */
public final class ProxyClient {
    static final Comparator<Served> READY_FIRST =
            Comparator.comparing((Served each) -> !each.card().accepting()).thenComparing(each -> !each.leads());

    private static final Logger LOG = LoggerFactory.getLogger(ProxyClient.class);
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final Duration LOOK_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(5);
    private static final long FRESH_NANOS = Duration.ofSeconds(2).toNanos();
    /** A coordinator that did not answer is left alone for this long. */
    private static final long REST_NANOS = Duration.ofSeconds(3).toNanos();

    private static final Duration LOOKUP_TIMEOUT = Duration.ofMillis(500);
    /** A coordinator that has just died or fallen asleep is not awaited for longer, if others have answered for all models. */
    private static final Duration STRAGGLER_TIMEOUT = Duration.ofMillis(300);

    private static final Duration WATCH_INTERVAL = Duration.ofMillis(250);
    private static final Duration TAKE_OVER = Duration.ofSeconds(20);

    private static final int MAX_PAGE_BYTES = 512 * 1024;
    private static final int MAX_MODELS_EACH = 64;

    private final Vertx vertx;
    private final Peers endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final boolean hasRoster;

    private final Map<NodeId, Long> silentSince = new LinkedHashMap<>();
    private final Map<Asked, Future<Frame.OnDuty>> duties = new HashMap<>();
    private List<Served> known = List.of();
    private List<Contact> listed = List.of();
    private long takeOverUntilNanos = System.nanoTime();
    private long knownSince;
    private boolean oneSearches;
    private @Nullable Future<List<Served>> looking;

    private record Asked(NodeId coordinator, String model) {}

    /**
     * A model that another coordinator has.
     *
     * @param machine its name in the roster, or empty
     * @param trouble why it is not ready, or empty
     * @param takesJobs whether its version lets other machines own their answers
     */
    record Served(
            ModelCard card, Contact coordinator, String machine, boolean leads, String trouble, boolean takesJobs) {}

    public ProxyClient(Vertx vertx, Peers endpoint, CommandBus bus, Profile profile, boolean hasRoster) {
        this.hasRoster = hasRoster;

        this.vertx = vertx;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
    }

    /** Models that other coordinators of the cluster serve, as they say now or said a moment ago. */
    Future<List<Served>> models() {
        if (knownSince != 0 && System.nanoTime() - knownSince < FRESH_NANOS) {
            return Future.succeededFuture(known);
        }
        Future<List<Served>> under = looking;
        if (under != null) {
            return under;
        }
        Future<List<Served>> begun = look().onSuccess(found -> {
            known = found;
            knownSince = System.nanoTime();
        });
        looking = begun;
        begun.onComplete(_ -> looking = null);
        return begun;
    }

    /** As {@link #models}, but asks anew if none was known to take requests for a model that has just been loaded. */
    Future<List<Served>> modelsWith(String file) {
        return models().compose(all -> {
            if (all.stream()
                    .noneMatch(each ->
                            each.card().accepting() && each.card().file().equals(file))) {
                knownSince = 0;
                looking = null;
            }
            return models();
        });
    }

    /** Returns at once, and refreshes the list for the next call. */
    List<Served> lastKnown() {
        models();
        return known;
    }

    /** Whether a coordinator had not found its model yet, when they were last asked. */
    boolean oneSearches() {
        return oneSearches;
    }

    /** Whether a coordinator has fallen silent just now, so that a standby may be taking its model over. */
    boolean expectsTakeOver() {
        return System.nanoTime() - takeOverUntilNanos < 0;
    }

    boolean isOwn(NodeId coordinator) {
        return coordinator.equals(endpoint.nodeId());
    }

    Vertx vertx() {
        return vertx;
    }

    NodeId own() {
        return endpoint.nodeId();
    }

    /** The coordinators that were last known, this process's among them. */
    List<NodeId> coordinators() {
        return Stream.concat(
                        Stream.ofNullable(bus.coordinators().isEmpty() ? null : own()),
                        listed.stream().map(Contact::id))
                .toList();
    }

    /** The same with those that are connected now. A lookup goes on in the background. */
    Future<List<NodeId>> discover() {
        models();
        return connected()
                .map(all -> Stream.concat(coordinators().stream(), all.stream().map(Contact::id))
                        .distinct()
                        .toList());
    }

    private Future<List<Contact>> connected() {
        return endpoint.connected()
                .map(peers -> peers.stream()
                        .filter(peer -> peer.isCoordinatorOf(profile.cluster().name())
                                && peer.isReachable()
                                && profile.coordinator().trusts(peer.id()))
                        .map(PeerConnection::contact)
                        .toList());
    }

    /** Asks a coordinator what it does for a model. All who ask meanwhile share the question. */
    Future<Frame.OnDuty> duty(NodeId coordinator, ModelCard model) {
        var key = new Asked(coordinator, model.file());
        Future<Frame.OnDuty> asked = duties.get(key);
        if (asked == null) {
            asked = isOwn(coordinator)
                    ? ownDuty(model)
                    : endpoint.connect(coordinator)
                            .compose(peer -> peer.has(Feature.TAKEOVER)
                                    ? peer.ask(
                                                    StreamKind.GENERATE,
                                                    new Frame.AskDuty(peer.has(Feature.MACHINE) ? rootOf(model) : null),
                                                    LOOK_TIMEOUT)
                                            .map(Frame.OnDuty.class::cast)
                                    : Future.succeededFuture(dutyByCard(coordinator)))
                            .timeout(LOOK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            duties.put(key, asked);
            asked.onComplete(_ -> duties.remove(key));
        }
        return asked;
    }

    private static @Nullable Hash256 rootOf(ModelCard model) {
        return model.facts().digest().matches("[0-9a-f]{64}")
                ? Hash256.parse(model.facts().digest())
                : null;
    }

    private Future<Frame.OnDuty> ownDuty(ModelCard model) {
        return Future.all(bus.coordinators().stream()
                        .map(each -> each.ask(Addresses.DUTY, new Frame.AskDuty()))
                        .toList())
                .map(all -> all.<Frame.OnDuty>list().stream()
                        .filter(each -> each.model().equals(rootOf(model)))
                        .findFirst()
                        .orElse(new Frame.OnDuty(Hash256.ZERO, Duty.NOT_READY, "")));
    }

    private Frame.OnDuty dutyByCard(NodeId older) {
        return known.stream()
                .filter(each ->
                        each.coordinator().id().equals(older) && each.card().accepting())
                .map(each -> new Frame.OnDuty(Hash256.parse(each.card().facts().digest()), Duty.SERVING, ""))
                .findFirst()
                .orElse(new Frame.OnDuty(Hash256.ZERO, Duty.NOT_READY, ""));
    }

    /** Whether a coordinator will soon take requests for the model, although none did when they were last asked. */
    Future<Boolean> isAboutToServe(ModelCard model, long sinceNanos) {
        if (System.nanoTime() - sinceNanos > TAKE_OVER.toNanos()) {
            return Future.succeededFuture(false);
        }
        List<Future<Frame.OnDuty>> asked =
                coordinators().stream().map(each -> duty(each, model)).toList();
        return Future.join(asked)
                .timeout(STRAGGLER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .transform(_ -> {
                    Set<Duty> told = asked.stream()
                            .filter(reply -> reply.succeeded()
                                    && reply.result()
                                            .model()
                                            .toHex()
                                            .equals(model.facts().digest()))
                            .map(reply -> reply.result().duty())
                            .collect(Collectors.toSet());
                    boolean serves = told.stream().anyMatch(Duty::takesRequests);
                    knownSince = serves ? 0 : knownSince;
                    // A standby whose leader is alive but slow to answer counts too, since a load balancer takes it for
                    // ready.
                    return Future.succeededFuture(serves
                            || told.contains(Duty.TAKING_OVER)
                            || told.equals(Set.of(Duty.STANDING_BY)) && !hasLeader(model));
                });
    }

    private boolean hasLeader(ModelCard model) {
        return known.stream()
                .anyMatch(each -> each.card().file().equals(model.file()) && (each.leads() || !each.takesJobs()));
    }

    /** Whether an answer of this model can go on with any of its coordinators. */
    boolean allTakeJobs(String model) {
        return known.stream().filter(each -> each.card().file().equals(model)).allMatch(Served::takesJobs);
    }

    /** As {@link OwnCoordinator#start}, at another coordinator. */
    Attempt start(NodeId coordinator, String model, Local.Job job, Consumer<Local> heard) {
        Future<FrameStream> stream = endpoint.connect(coordinator).compose(peer -> {
            if (peer.has(Feature.TAKEOVER)) {
                return peer.open(StreamKind.DOOR);
            }
            heard.accept(
                    new Local.GenerationNews.Broken(
                            ErrorCode.LOST,
                            "an older Shoal has taken over, which cannot go on with this answer. Ask again, and update Shoal there"));
            return Future.failedFuture("it is too old");
        });
        return new RemoteAttempt(vertx, stream, model, job, heard);
    }

    /** Has the other coordinators wake their sleeping nodes, and completes with whether one has. */
    Future<Boolean> wake() {
        return endpoint.connected()
                .compose(all -> Future.all(all.stream()
                        .filter(peer -> peer.isCoordinatorOf(profile.cluster().name()))
                        .map(peer -> WakeRequest.send(peer, _ -> {}))
                        .toList()))
                .map(answers -> answers.list().contains(true))
                .onSuccess(woken -> knownSince = woken ? 0 : knownSince);
    }

    /** Completes when it is worth asking again. */
    Future<Void> pause() {
        return vertx.timer(WATCH_INTERVAL.toMillis());
    }

    /** Where requests for a model are taken, or null. */
    Future<@Nullable Contact> find(String model) {
        return models().map(all -> all.stream()
                .filter(each -> each.card().accepting() && each.card().file().equals(model))
                .map(Served::coordinator)
                .findFirst()
                .orElse(null));
    }

    /** No request waits for a coordinator that was silent before; it is asked on the side, and counts again once it answers. */
    private Future<List<Served>> look() {
        return others().compose(coordinators -> {
            long now = System.nanoTime();
            silentSince
                    .keySet()
                    .retainAll(coordinators.stream().map(Contact::id).toList());
            var asking = new ArrayList<Future<List<Served>>>();
            for (Contact each : coordinators) {
                Long since = silentSince.get(each.id());
                if (since == null) {
                    asking.add(ask(each));
                } else if (now - since > REST_NANOS) {
                    silentSince.put(each.id(), now);
                    ask(each).onSuccess(_ -> silentSince.remove(each.id()));
                }
            }
            Promise<Void> enough = Promise.promise();
            Future.join(asking).onComplete(_ -> enough.tryComplete());
            long timer = vertx.setPeriodic(STRAGGLER_TIMEOUT.toMillis(), _ -> {
                Set<String> served = models(
                        answered(asking).stream().filter(each -> each.card().accepting()));
                if (!served.isEmpty() && served.containsAll(models(known.stream())) && !known.isEmpty()) {
                    enough.tryComplete();
                }
            });
            return enough.future().map(_ -> {
                vertx.cancelTimer(timer);
                oneSearches = asking.stream()
                        .anyMatch(answer -> !answer.isComplete()
                                || answer.succeeded() && answer.result().isEmpty());
                return answered(asking);
            });
        });
    }

    private static List<Served> answered(List<Future<List<Served>>> asking) {
        return asking.stream()
                .filter(Future::succeeded)
                .flatMap(answer -> answer.result().stream())
                .toList();
    }

    private static Set<String> models(Stream<Served> served) {
        return served.map(each -> each.card().file()).collect(Collectors.toSet());
    }

    /** A lookup waits long for a machine that has just died, so the last list stands in for a slow one. A member calls the machines of its roster anyway, and its lookup would not end before one of them answers. */
    private Future<List<Contact>> others() {
        Future<?> lookup = Coordinators.listed(bus, profile.cluster().name(), own())
                .onSuccess(found -> listed = found.stream()
                        .filter(each -> profile.coordinator().trusts(each.id()))
                        .toList())
                .onSuccess(found -> found.forEach(endpoint::introduce))
                .onFailure(failure -> LOG.debug("the DHT was not asked: {}", failure.getMessage()));
        return connected()
                .compose(near -> (listed.isEmpty() && near.isEmpty() && !hasRoster
                                ? lookup
                                : lookup.timeout(LOOKUP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                        .transform(_ -> {
                            var all = new LinkedHashMap<NodeId, Contact>();
                            Stream.concat(listed.stream(), near.stream())
                                    .forEach(each -> all.putIfAbsent(each.id(), each));
                            listed = List.copyOf(all.values());
                            return Future.succeededFuture(listed);
                        }));
    }

    /** Waits for a standby to take the model over from a coordinator that is gone. Completes with null where there is none. */
    Future<@Nullable Contact> successor(String model, Contact gone) {
        return successor(model, gone, System.nanoTime() + TAKE_OVER.toNanos());
    }

    private Future<@Nullable Contact> successor(String model, Contact gone, long untilNanos) {
        return models().compose(all -> {
            List<Served> others = others(all, model, gone);
            Contact ready = others.stream()
                    .filter(each -> each.card().accepting())
                    .map(Served::coordinator)
                    .findFirst()
                    .orElse(null);
            return ready != null || others.isEmpty() || System.nanoTime() - untilNanos > 0
                    ? Future.succeededFuture(ready)
                    : pause().compose(_ -> successor(model, gone, untilNanos));
        });
    }

    private static List<Served> others(List<Served> all, String model, Contact coordinator) {
        return all.stream()
                .filter(each -> each.card().file().equals(model)
                        && !each.coordinator().id().equals(coordinator.id()))
                .toList();
    }

    /** A dead coordinator's connection takes ten seconds to time out. A standby that is ready in its place tells of the death sooner. */
    private void watch(HandedOn request, Contact coordinator) {
        known.stream()
                .filter(each -> each.coordinator().id().equals(coordinator.id()))
                .map(each -> each.card().file())
                .filter(model -> !others(known, model, coordinator).isEmpty())
                .findFirst()
                .ifPresent(model -> vertx.setPeriodic(WATCH_INTERVAL.toMillis(), timer -> {
                    if (request.isOver()) {
                        vertx.cancelTimer(timer);
                    } else if (others(lastKnown(), model, coordinator).stream()
                                    .anyMatch(each -> each.card().accepting())
                            && silentSince.containsKey(coordinator.id())) {
                        request.abandon();
                    }
                }));
    }

    /** Asks a coordinator which model it serves. */
    private Future<List<Served>> ask(Contact coordinator) {
        return get(coordinator, "/v1/models", LOOK_TIMEOUT, MAX_PAGE_BYTES)
                .map(body -> read(coordinator, body))
                .onFailure(failure -> {
                    LOG.debug("coordinator {} does not answer: {}", coordinator, failure.getMessage());
                    if (silentSince.put(coordinator.id(), System.nanoTime()) == null
                            && known.stream()
                                    .anyMatch(each -> each.card().accepting()
                                            && each.coordinator().id().equals(coordinator.id()))) {
                        takeOverUntilNanos = System.nanoTime() + TAKE_OVER.toNanos();
                    }
                });
    }

    /** Asks one coordinator of each model for a JSON page: the one that is ready, if any is. Those that fail are left out. */
    Future<List<JsonNode>> askEachModel(String path, int maxBytes) {
        return askEachModel(models(), path, maxBytes);
    }

    /** The same, with this machine's coordinators among them. */
    public Future<List<JsonNode>> askEachModelHereToo(String path) {
        Future<List<Served>> here = bus.coordinators().isEmpty()
                ? Future.succeededFuture(List.of())
                : ask(endpoint.contact()).otherwise(List.of());
        Future<List<Served>> all = here.compose(own -> !own.isEmpty()
                        && own.size() == bus.coordinators().size()
                        && own.stream().allMatch(Served::leads)
                ? Future.succeededFuture(own)
                : models().map(others ->
                        Stream.concat(own.stream(), others.stream()).toList()));
        return askEachModel(all, path, MAX_PAGE_BYTES);
    }

    private Future<List<JsonNode>> askEachModel(Future<List<Served>> coordinators, String path, int maxBytes) {
        return coordinators.compose(served -> {
            var byModel = new TreeMap<String, Future<JsonNode>>();
            served.stream()
                    .sorted(READY_FIRST)
                    .forEach(each -> byModel.computeIfAbsent(
                            each.card().file(),
                            file -> get(
                                            each.coordinator(),
                                            path + "?model=" + URLEncoder.encode(file, StandardCharsets.UTF_8),
                                            PAGE_TIMEOUT,
                                            maxBytes)
                                    .map(body -> JSON.readTree(body.getBytes()))));
            return Future.join(List.copyOf(byModel.values()))
                    .transform(_ -> Future.succeededFuture(byModel.values().stream()
                            .filter(Future::succeeded)
                            .map(Future::result)
                            .toList()));
        });
    }

    private Future<Buffer> get(Contact coordinator, String path, Duration timeout, int maxBytes) {
        Promise<Buffer> told = Promise.promise();
        var body = Buffer.buffer();
        open(coordinator).onFailure(told::tryFail).onSuccess(stream -> {
            stream.onClose(() -> told.tryFail("it closed the stream"));
            stream.onEnd(() -> {
                stream.end();
                told.tryComplete(body);
            });
            stream.onFrame(frame -> {
                if (frame instanceof Frame.DoorBytes(ByteBuffer bytes)
                        && body.length() + bytes.remaining() <= maxBytes) {
                    body.appendBuffer(Buffer.buffer(Frame.copy(bytes)));
                } else if (!(frame instanceof Frame.DoorHead)) {
                    told.tryFail("it answered " + frame.type());
                    stream.reset();
                }
            });
            stream.send(new Frame.DoorAsk("GET", path, "", "", ByteBuffer.allocate(0)));
            told.future().onFailure(_ -> stream.reset());
        });
        vertx.setTimer(timeout.toMillis(), _ -> told.tryFail("it takes too long"));
        return told.future();
    }

    private static List<Served> read(Contact coordinator, Buffer body) {
        var models = new ArrayList<Served>();
        try {
            JsonNode list = JSON.readTree(body.getBytes());
            JsonNode self = list.path("coordinator");
            for (JsonNode each : list.path("data")) {
                String id = each.path("id").asString("");
                if (!id.isEmpty() && models.size() < MAX_MODELS_EACH) {
                    ModelCard card = ModelCard.of(each);
                    JsonNode of = each.has("leads") ? each : self;
                    models.add(new Served(
                            card,
                            coordinator,
                            self.path("name").asString(""),
                            of.path("leads").asBoolean(card.accepting()),
                            of.path("reason").asString(""),
                            self.isObject()));
                }
            }
        } catch (JacksonException noList) {
            LOG.debug("{} told no models: {}", coordinator, noList.getOriginalMessage());
        }
        return models;
    }

    private Future<FrameStream> open(Contact coordinator) {
        return endpoint.connect(coordinator)
                .compose(peer -> peer.open(StreamKind.DOOR))
                .timeout(LOOK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }

    // ------------------------------------------------------------------------------------------- handing on

    /**
     * Hands a request on, and the answer back.
     *
     * @param body in place of the request's own; null for that
     * @param wanted which status is taken; for any other the client is told nothing yet
     * @return whether it was; fails if the coordinator is gone before it has answered
     */
    Future<Boolean> handOn(
            RoutingContext request, @Nullable Buffer body, Contact coordinator, String user, IntPredicate wanted) {
        Promise<Boolean> taken = Promise.promise();
        Buffer sent =
                body != null || request.body() == null ? body : request.body().buffer();
        var ask = new Frame.DoorAsk(
                request.request().method().name(),
                request.request().uri(),
                bounded(request.request().getHeader("Last-Event-ID")),
                user,
                ByteBuffer.wrap(sent == null ? new byte[0] : sent.getBytes()));
        open(coordinator)
                .onFailure(failure -> {
                    knownSince = 0;
                    taken.tryFail(failure);
                })
                .onSuccess(stream -> {
                    var handed = new HandedOn(request.response(), stream, wanted, taken);
                    TraceContext trace = RequestSpans.context(request);
                    if (trace != null && stream.peer().has(Feature.TRACES)) {
                        stream.send(new Frame.DoorTrace(trace));
                    }
                    handed.begin(ask);
                    watch(handed, coordinator);
                });
        return taken.future();
    }

    private static String bounded(@Nullable String header) {
        return header == null || header.length() > Frame.MAX_TEXT_BYTES / 4 ? "" : header;
    }
}
