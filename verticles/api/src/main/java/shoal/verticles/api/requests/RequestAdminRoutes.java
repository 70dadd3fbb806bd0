package shoal.verticles.api.requests;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.member.Member;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import shoal.verticles.order.RequestList;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Lets a machine's user list and cancel requests: on an administrator those of the whole swarm, and elsewhere that machine's. */
public final class RequestAdminRoutes {
    /** A machine that has just lost its power still counts as connected, and the list must come within a second. */
    private static final Duration LISTING = Duration.ofMillis(700);

    /** A busy machine needs seconds to end a full queue. The wait for one that has died ends sooner, with its connection. */
    private static final Duration CANCELLING = Duration.ofMinutes(1);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final JsonBodyParser bodies;
    private final @Nullable RequestAdminHandler here;

    /** @param book null in a role's process */
    public RequestAdminRoutes(
            PeerNetwork peers,
            CommandBus bus,
            JsonBodyParser bodies,
            @Nullable LocalSwarmRecords book,
            InFlightRequests open,
            Supplier<Map<String, RequestStatus>> waits) {
        this.peers = peers;
        this.bus = bus;
        this.bodies = bodies;
        here = book == null ? null : new RequestAdminHandler(peers.vertx(), bus, book, open, waits);
    }

    public void mount(Router router) {
        router.get("/v1/shoal/requests").handler(request -> answer(request, this::list));
        router.post("/v1/shoal/requests/cancel")
                .handler(request -> answer(request, own -> bodies.read(request).compose(body -> cancel(own, body))));
        if (here instanceof RequestAdminHandler own) {
            bus.answerLocally(BusAddresses.REQUESTS, _ -> own.list(true));
            bus.answerLocally(BusAddresses.CANCEL_REQUESTS, wish -> own.cancel(wish, true));
        }
    }

    private void answer(RoutingContext request, Function<RequestAdminHandler, Future<ObjectNode>> json) {
        if (here == null) {
            throw ApiException.notFound("a role's process lists no requests; start the swarm with shoal up");
        }
        request.response().putHeader("Cache-Control", "no-store");
        json.apply(here).onFailure(request::fail).onSuccess(body -> JsonResponses.write(request, 200, body));
    }

    private Future<ObjectNode> list(RequestAdminHandler own) {
        return gather(
                own.book(),
                own::list,
                new MemberOrder.Requests(),
                LISTING,
                all -> RequestList.union(all).within(RequestList.MAX_LINES));
    }

    private Future<ObjectNode> cancel(RequestAdminHandler own, ObjectNode body) {
        // A misspelt field must not widen the choice.
        if (body.isEmpty() || !List.of("id", "model", "who").containsAll(body.propertyNames())) {
            throw ApiException.refused("choose the requests by id, model or who, and by nothing else");
        }
        var wish = new MemberOrder.CancelRequests(text(body, "id"), text(body, "model"), text(body, "who"));
        return gather(
                own.book(),
                ofSwarm -> own.cancel(wish, ofSwarm),
                wish,
                CANCELLING,
                all -> new Reply.Cancelled(
                        all.stream().mapToInt(Reply.Cancelled::cancelled).sum()));
    }

    private static @Nullable String text(ObjectNode body, String field) {
        return body.has(field) ? RequestFields.text(body, "", field) : null;
    }

    /** Members keep a connection to each administrator, so none is dialled. */
    private <R> Future<ObjectNode> gather(
            LocalSwarmRecords book,
            Function<Boolean, Future<R>> own,
            MemberOrder<R> order,
            Duration patience,
            Function<List<R>, R> merge) {
        boolean ofSwarm = book.isAdministrator();
        ObjectNode json = JsonResponses.object().put("whole_swarm", ofSwarm);
        json.putArray("silent");
        ArrayNode otherVersions = json.putArray("older");
        book.roster().members().stream()
                .filter(member -> ofSwarm && book.versions().runsOther(member.id()))
                .forEach(member -> otherVersions.add(member.name()));
        Future<R> mine = own.apply(ofSwarm);
        var asked = new ArrayList<>(List.of(mine));
        return peers.connected()
                .compose(all -> {
                    for (PeerConnection peer : all) {
                        if (ofSwarm
                                && !peer.id().equals(book.machine())
                                && book.roster().member(peer.id()).orElse(null) instanceof Member member
                                && member.right().includes(Right.ASK)) {
                            asked.add(order.sendTo(peer, patience)
                                    .timeout(patience.toMillis(), TimeUnit.MILLISECONDS)
                                    .andThen(reply -> noteFailure(json, member, reply.cause())));
                        }
                    }
                    return Future.join(asked).transform(_ -> mine);
                })
                .map(_ -> json.setAll((ObjectNode) OrderCodec.json(merge.apply(asked.stream()
                        .flatMap(each -> Stream.ofNullable(each.result()))
                        .toList()))));
    }

    /** A machine that is not ready serves no HTTP, and so has no requests. */
    private static void noteFailure(ObjectNode json, Member member, @Nullable Throwable failure) {
        ErrorCode code = failure instanceof PeerRefusedException refused ? refused.code() : ErrorCode.LOST;
        if (failure != null && code != ErrorCode.NOT_READY) {
            json.withArrayProperty("silent").add(member.name());
        }
    }
}
