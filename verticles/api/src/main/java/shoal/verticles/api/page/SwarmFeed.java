package shoal.verticles.api.page;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.Router;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.wire.Role;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.routing.LocalJobSubmitter;
import shoal.verticles.api.routing.ModelJson;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import tools.jackson.databind.node.ObjectNode;

/**
 * Sends the state of the swarm to its viewers every second. Those of one model share one look, and without viewers none is taken. One
 * event loop.
 */
public final class SwarmFeed {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmFeed.class);
    private static final long INTERVAL_MILLIS = 1000;

    private final Vertx vertx;
    private final CommandBus bus;
    private final ModelRouter models;
    private final ApiMetrics metrics;
    private final NodeId self;
    private final Profile profile;
    private final LocalJobSubmitter own;
    /** By the files of the models that they watch; empty for the default one. */
    private final Map<String, Set<HttpServerResponse>> viewers = new HashMap<>();

    private final Transfers transfers = new Transfers();

    public SwarmFeed(
            Vertx vertx, CommandBus bus, ModelRouter models, ApiMetrics metrics, NodeId self, Profile profile) {
        this.vertx = vertx;
        this.bus = bus;
        this.models = models;
        own = models.here();
        this.metrics = metrics;
        this.self = self;
        this.profile = profile;
    }

    public void mount(Router router) {

        bus.onBroadcast(this::heard);
        router.get("/v1/shoal/events").handler(request -> {
            String name = request.request().getParam("model", "");
            models.clusterView()
                    .about(request, name)
                    .compose(swarm -> {
                        String file = swarm.overview(name).file();
                        return models.proxy()
                                .offer(
                                        request,
                                        swarm,
                                        card -> isServedElsewhere(swarm, file)
                                                && card.file().equals(file)
                                                && card.duty().takesRequests(),
                                        status -> status == 200)
                                .onSuccess(forwarded -> {
                                    if (!forwarded) {
                                        add(request.response(), file);
                                    }
                                });
                    })
                    .onFailure(request::fail);
        });
    }

    private static boolean isServedElsewhere(ClusterState swarm, String file) {
        return swarm.model(file).accepting() && !swarm.alone().model(file).accepting();
    }

    private void heard(String broadcast) {
        try {
            Envelope.Request said = EnvelopeCodec.readRequest(broadcast);
            if (said.command() instanceof Command.ShardProgress progress) {
                transfers.heard(said.from(), progress, System.nanoTime());
            }
        } catch (EnvelopeCodec.BadRequestException | MalformedException bad) {
            LOG.debug("a broadcast was passed over: {}", bad.getMessage());
        }
    }

    private void add(HttpServerResponse viewer, String model) {
        viewer.setChunked(true)
                .putHeader("Content-Type", "text/event-stream")
                .putHeader("Cache-Control", "no-cache")
                .writeHead();
        boolean isFirst = !viewers.containsKey(model);
        Set<HttpServerResponse> all = viewers.computeIfAbsent(model, _ -> new HashSet<>());
        all.add(viewer);
        if (isFirst) {
            look(model, all, new SwarmEvents(self));
        }
    }

    private void look(String model, Set<HttpServerResponse> all, SwarmEvents image) {
        all.removeIf(HttpServerResponse::closed);
        if (all.isEmpty()) {
            viewers.remove(model);
            return;
        }
        models.clusterView()
                .whole(false)
                .compose(swarm -> {
                    ClusterState.Overview shown = swarm.overview(model);
                    if (isServedElsewhere(swarm, shown.file())) {
                        // The viewers come again, and are forwarded.
                        all.stream().filter(viewer -> !viewer.closed()).forEach(HttpServerResponse::end);
                        all.clear();
                    }
                    return event(image, swarm, shown);
                })
                .onSuccess(event -> all.stream()
                        // Each event tells the whole state, so a slow viewer can skip some.
                        .filter(viewer -> !viewer.closed() && !viewer.writeQueueFull())
                        .forEach(viewer -> viewer.write(event)))
                .onFailure(failure -> LOG.debug("the feed skips a look: {}", failure.getMessage()))
                .onComplete(_ -> vertx.setTimer(INTERVAL_MILLIS, _ -> look(model, all, image)));
    }

    private Future<String> event(SwarmEvents image, ClusterState swarm, ClusterState.Overview shown) {
        List<ModelCard> cards = swarm.running();
        if (swarm.alone().cardsOf(shown.file()).findAny().isEmpty()
                || !(own.orSearching(shown.file()) instanceof CommandBus coordinator)) {
            ModelCard model = cards.stream()
                    .filter(card -> card.file().equals(shown.file()))
                    .findFirst()
                    .orElse(null);
            var state = new StatusMessage.SwarmState(
                    model == null ? null : model.file(),
                    model == null ? null : model.facts(),
                    shown.ready(),
                    false,
                    shown.trouble(),
                    0,
                    List.of(),
                    false,
                    ProofMessage.AuditState.NONE,
                    List.of(),
                    false,
                    List.of(),
                    Map.of());
            return Future.succeededFuture(event(image, state, StatusMessage.Work.NONE, cards, ""));
        }
        return coordinator
                .ask(BusAddresses.SWARM_STATE, new StatusMessage.AskSwarm(true))
                .compose(state -> coordinator
                        .ask(BusAddresses.WORK, new StatusMessage.AskWork())
                        .map(work -> event(image, state, work, cards, own.waitingReason(coordinator))));
    }

    private String event(
            SwarmEvents image,
            StatusMessage.SwarmState state,
            StatusMessage.Work work,
            List<ModelCard> cards,
            String waitingReason) {
        long now = System.nanoTime();
        ObjectNode json = image.next(new SwarmEvents.Look(
                now, state, work.models().stream().findFirst().orElse(null), metrics.generatedTokens()));
        json.putArray("models").addAll(cards.stream().map(ModelJson::entry).toList());
        transfers.write(json.putArray("transfers"), now);
        if (state.ready()) {
            json.putNull("problem");
        } else {
            json.putObject("problem")
                    .put(
                            "message",
                            models.clusterView().spell(waitingReason.isEmpty() ? state.trouble() : waitingReason))
                    .put("remedy", remedy(state, waitingReason));
        }
        return "data: " + json + "\n\n";
    }

    private String remedy(StatusMessage.SwarmState state, String waitingReason) {
        if (state.model() == null) {
            return models.demand().isOn()
                    ? ""
                    : "The rendezvous must have the model in its seed directory. It takes a while to hash a large one.";
        }
        if (!models.clusterView().remedy(state).isEmpty()) {
            return models.clusterView().remedy(state);
        }
        long nodes = state.nodes().stream()
                .filter(each -> each.role().equals(Role.NODE.text()))
                .count();
        if (!waitingReason.isEmpty()
                || !state.accepting() && nodes < profile.coordinator().nodes()) {
            boolean invites =
                    state.nodes().stream().anyMatch(each -> !each.name().isEmpty());
            return (invites
                            ? "Other machines join by an invitation from shoal invite. A node joins with: "
                            : "A node joins with: ")
                    + joinCommand();
        }
        return state.accepting()
                ? "Other nodes are taking over, and answers will go on."
                : "If this lasts, run shoal doctor on each node.";
    }

    private String joinCommand() {
        Profile.Cluster cluster = profile.cluster();
        return "shoal node --config node --bootstrap "
                + shellWord(profile.bootstrap().getFirst())
                + (cluster.name().equals("shoal") ? "" : " --cluster " + shellWord(cluster.name()))
                + (cluster.secretFile() == null ? "" : " --listen-addr ITS_ADDRESS --set cluster.secretFile=FILE");
    }

    private static String shellWord(String text) {
        return text.matches("[\\w./:-]+") ? text : "'" + text.replace("'", "'\\''") + "'";
    }
}
