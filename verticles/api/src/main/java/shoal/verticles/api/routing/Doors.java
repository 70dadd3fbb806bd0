package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.dht.DhtKeys;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Role;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TraceContext;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The other coordinators' HTTP servers: which models they serve, and the way to them, so that one address is enough for a client. A
 * request is handed on by QUIC as it is, and the answer comes back byte by byte. One event loop.
 */
public final class Doors {
    static final Comparator<Served> READY_FIRST =
            Comparator.comparing(each -> !each.card().accepting());

    private static final Logger LOG = LoggerFactory.getLogger(Doors.class);
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final Duration LOOK_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(5);
    private static final long FRESH_NANOS = Duration.ofSeconds(2).toNanos();
    /** A coordinator that did not answer is left alone for this long. */
    private static final long REST_NANOS = Duration.ofSeconds(3).toNanos();

    private static final Duration LOOKUP_PATIENCE = Duration.ofMillis(500);
    private static final Duration WATCH_INTERVAL = Duration.ofMillis(250);
    private static final Duration TAKE_OVER = Duration.ofSeconds(20);

    private static final int MAX_PAGE_BYTES = 512 * 1024;
    private static final int MAX_MODELS_EACH = 64;

    private final Vertx vertx;
    private final Peers endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final Map<NodeId, Long> silentSince = new LinkedHashMap<>();
    private List<Served> known = List.of();
    private List<Contact> listed = List.of();
    private long takeOverUntilNanos = System.nanoTime();
    private long knownSince;
    private boolean oneSearches;
    private @Nullable Future<List<Served>> looking;

    /** A model that another coordinator serves. */
    record Served(ModelCard card, Contact coordinator) {}

    public Doors(Vertx vertx, Peers endpoint, CommandBus bus, Profile profile) {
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

    /** Whether a coordinator that might serve this model has not answered yet, for a request that has waited since then. */
    boolean awaitsAnswer(String model, long sinceNanos) {
        return !silentSince.isEmpty()
                && System.nanoTime() - sinceNanos < TAKE_OVER.toNanos()
                && known.stream()
                        .noneMatch(each ->
                                each.card().file().equals(model) && each.card().accepting());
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
            return Future.join(asking).transform(_ -> {
                var all = new ArrayList<Served>();
                asking.stream().filter(Future::succeeded).forEach(answer -> all.addAll(answer.result()));
                oneSearches = asking.stream()
                        .anyMatch(
                                answer -> answer.succeeded() && answer.result().isEmpty());
                return Future.succeededFuture(List.copyOf(all));
            });
        });
    }

    /** A lookup waits long for a machine that has just died, so the last list stands in for a slow one. */
    private Future<List<Contact>> others() {
        var key = new Local.FindProviders(DhtKeys.cluster(profile.cluster().name()));
        Future<?> lookup = bus.ask(Addresses.FIND_PROVIDERS, key)
                .onSuccess(found -> listed = found.records().stream()
                        .map(SignedRecord::record)
                        .filter(record ->
                                new String(record.payload(), StandardCharsets.UTF_8).equals(Role.COORDINATOR.text()))
                        .map(ProviderRecord::provider)
                        .filter(coordinator -> !coordinator.id().equals(endpoint.nodeId()))
                        .filter(coordinator -> profile.coordinator().trusts(coordinator.id()))
                        .toList())
                .onFailure(failure -> LOG.debug("the DHT was not asked: {}", failure.getMessage()));
        return (listed.isEmpty() ? lookup : lookup.timeout(LOOKUP_PATIENCE.toMillis(), TimeUnit.MILLISECONDS))
                .transform(_ -> Future.succeededFuture(listed));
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
    public Future<List<JsonNode>> askEachModel(String path) {
        return askEachModel(path, MAX_PAGE_BYTES);
    }

    Future<List<JsonNode>> askEachModel(String path, int maxBytes) {
        return models().compose(served -> {
            var byModel = new TreeMap<String, Future<JsonNode>>();
            served.stream()
                    .sorted(READY_FIRST)
                    .forEach(each -> byModel.computeIfAbsent(
                            each.card().file(),
                            _ -> get(each.coordinator(), path, PAGE_TIMEOUT, maxBytes)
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
            for (JsonNode each : JSON.readTree(body.getBytes()).path("data")) {
                String id = each.path("id").asString("");
                if (!id.isEmpty() && models.size() < MAX_MODELS_EACH) {
                    models.add(new Served(ModelCard.of(each), coordinator));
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
