package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.requests.InFlightRequest;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.client.CoordinatorHttpClient;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.WakeRequest;
import tools.jackson.databind.JsonNode;

/** The client of other machines' coordinators, so that one address is enough for a user. One event loop. */
public final class CoordinatorProxyClient {
    static final long WATCH_MILLIS = 250;

    /** The members of a large swarm pause so many times as long as a reply took, or their questions would keep a busy coordinator busy. */
    private static final int PAUSE_TO_QUESTION = 20;

    private static final long LONGEST_FRESH_MILLIS = 3000;

    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(2);

    /** So long the reply of a coordinator that serves is given to further answers, which bounds the questions of a crowd. */
    private static final long FRESH_MILLIS = 50;

    /** This is still less than the silence after which an answer asks. */
    private static final long FRESH_AMONG_MANY_MILLIS = 350;

    private final PeerNetwork peers;
    private final ClusterStateView clusterView;
    private final LocalJobSubmitter own;
    private final ApiMetrics metrics;
    private final String cluster;
    private final Map<Asked, Future<GenerationFrame.StateReport>> duties = new HashMap<>();

    private record Asked(NodeId coordinator, String model) {}

    public CoordinatorProxyClient(
            PeerNetwork peers,
            ClusterStateView clusterView,
            LocalJobSubmitter own,
            ApiMetrics metrics,
            String cluster) {
        this.peers = peers;
        this.clusterView = clusterView;
        this.own = own;
        this.metrics = metrics;
        this.cluster = cluster;
    }

    Vertx vertx() {
        return peers.vertx();
    }

    public NodeId own() {
        return peers.nodeId();
    }

    Future<List<NodeId>> coordinators(ModelCard model) {
        return clusterView.whole(false).map(swarm -> swarm.coordinatorsOf(model.file()));
    }

    /** A running answer cannot wait for the cluster state, so it asks a coordinator what that does. All who ask meanwhile share the question. */
    Future<GenerationFrame.StateReport> duty(NodeId coordinator, ModelCard model) {
        var key = new Asked(coordinator, model.file());
        Future<GenerationFrame.StateReport> asked = duties.get(key);
        if (asked == null) {
            asked = coordinator.equals(own())
                    ? own.duty(model.file())
                    : peers.connect(coordinator)
                            .compose(peer -> duty(peer, model))
                            .timeout(ASK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            duties.put(key, asked);
            long begunNanos = System.nanoTime();
            asked.onComplete((reply, failure) -> {
                long freshMillis = Math.max(
                        failure == null && reply.duty() == CoordinatorState.SERVING
                                ? clusterView.isLarge() ? FRESH_AMONG_MANY_MILLIS : FRESH_MILLIS
                                : 0,
                        clusterView.isLarge()
                                ? Math.min(
                                        LONGEST_FRESH_MILLIS,
                                        PAUSE_TO_QUESTION * (System.nanoTime() - begunNanos) / 1_000_000)
                                : 0);
                if (freshMillis > 0) {
                    vertx().setTimer(freshMillis, _ -> duties.remove(key));
                } else {
                    duties.remove(key);
                }
            });
        }
        return asked;
    }

    private Future<GenerationFrame.StateReport> duty(PeerConnection peer, ModelCard model) {
        var question = new GenerationFrame.AskState(Hash256.parse(model.facts().digest()));
        return peer.ask(StreamKind.GENERATE, question, ASK_TIMEOUT).map(GenerationFrame.StateReport.class::cast);
    }

    /** As {@link LocalJobSubmitter#start}, at another coordinator. */
    JobAttempt start(NodeId coordinator, String model, JobMessage.Job job, Consumer<JobMessage> heard) {
        Future<FrameStream> stream = peers.connect(coordinator).compose(peer -> peer.open(StreamKind.PROXY));
        return new RemoteJobAttempt(vertx(), stream, model, job, heard);
    }

    /** Has the other coordinators wake their sleeping nodes, and completes with whether one has. */
    Future<Boolean> wake() {
        return clusterView
                .whole(false)
                .compose(swarm -> peers.connected()
                        .compose(all -> Future.all(all.stream()
                                .filter(peer -> peer.isCoordinatorOf(cluster))
                                .filter(peer -> !peer.info().isMachine(Right.FILES)
                                        || !swarm.inventory().hasRoster()
                                        || swarm.cards().stream()
                                                .anyMatch(card -> card.leads()
                                                        && card.coordinator().equals(peer.id())))
                                .map(peer -> WakeRequest.send(peer, _ -> {}))
                                .toList())))
                .map(answers -> answers.list().contains(true));
    }

    /** Asks a coordinator of each model on the other machines for a JSON page. An error is a page too. */
    public Future<List<JsonNode>> askOthers(String path, String user, int maxBytes) {
        return clusterView
                .whole(true)
                .compose(swarm ->
                        CoordinatorHttpClient.ofEach(peers, swarm.others().speakers(), path, user, maxBytes));
    }

    /**
     * Offers a request to other machines' coordinators in turn, and completes with whether one has answered it.
     *
     * @param wanted which status is taken; for any other the client is told nothing yet
     */
    public Future<Boolean> offer(
            RoutingContext request, ClusterState swarm, Predicate<CoordinatorStatus> which, IntPredicate wanted) {
        Future<Boolean> answered = Future.succeededFuture(false);
        var asked = new HashSet<NodeId>();
        for (CoordinatorStatus card : swarm.others().cards().stream()
                .filter(which)
                .sorted(CoordinatorStatus.BEST_FIRST)
                .toList()) {
            if (asked.add(card.coordinator())) {
                answered = answered.compose(done -> done
                        ? Future.succeededFuture(true)
                        : handOn(clusterView.requester(request), null, card.coordinator(), card.file(), wanted)
                                .otherwise(false));
            }
        }
        return answered;
    }

    /** As {@link #offer}, until one has what the request asks for. */
    public Future<Boolean> offerToAny(RoutingContext request) {
        return clusterView
                .of(request, true)
                .compose(swarm -> offer(request, swarm, _ -> true, status -> status != 404 && status != 503));
    }

    /** Hands on a request that is about no model. */
    public Future<Boolean> handOn(RoutingContext request, NodeId machine) {
        return handOn(clusterView.requester(request), null, machine, "", _ -> true);
    }

    /** Fails if the coordinator is gone before it has answered. @param body in place of the request's own; null for that */
    Future<Boolean> handOnWhole(WaitingClient request, @Nullable Buffer body, NodeId coordinator, String model) {
        return handOn(request, body, coordinator, model, status -> {
            metrics.answered(status);
            return true;
        });
    }

    private Future<Boolean> handOn(
            WaitingClient request, @Nullable Buffer body, NodeId coordinator, String model, IntPredicate wanted) {
        ProxyFrame.ProxiedAsk ask = request.asAsk(body);
        return peers.connect(coordinator)
                .compose(peer -> peer.open(StreamKind.PROXY))
                .timeout(ASK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .compose(stream -> Future.future(taken -> {
                    var handed = new ProxiedRequest(request, stream, wanted, taken);
                    if (request.trace() instanceof TraceContext trace) {
                        stream.send(new ProxyFrame.ProxiedTrace(trace));
                    }
                    handed.begin(ask);
                    request.refusal.onSuccess(why -> handed.refuse(ApiException.notReady(why)));
                    if (request.listed instanceof InFlightRequest open) {
                        open.handedOn(coordinator, handed::refuse);
                    }
                    if (!model.isEmpty()) {
                        watch(handed, coordinator, model);
                    }
                }));
    }

    /** A dead coordinator's connection takes ten seconds to time out. A standby that is ready in its place tells of the death sooner. */
    private void watch(ProxiedRequest request, NodeId coordinator, String model) {
        vertx().timer(WATCH_MILLIS).compose(_ -> clusterView.whole(false)).onSuccess(swarm -> {
            if (request.isOver()) {
                return;
            }
            if (!swarm.coordinatorsOf(model).contains(coordinator)
                    && swarm.model(model).accepting()) {
                request.abandon();
            } else {
                watch(request, coordinator, model);
            }
        });
    }
}
