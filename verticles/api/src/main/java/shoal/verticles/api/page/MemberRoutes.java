package shoal.verticles.api.page;

import io.nayuki.qrcodegen.QrCode;
import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.http.RouteRights;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Lists a swarm's members, and takes the orders of this machine's user: invitations, and the list of people. */
public record MemberRoutes(CommandBus bus, JsonBodies bodies, RouteRights rights, Profile profile, boolean hasRoster) {
    private static final Duration VALID = Duration.ofHours(24);

    /** The light margin that a QR code needs, in modules. */
    private static final int QUIET_ZONE = 4;

    public void mount(Router router) {
        router.get("/v1/shoal/members").handler(request -> answer(request, this::members));
        router.post("/v1/shoal/invitations").handler(request -> answer(request, this::invite));
        router.get("/v1/shoal/people")
                .handler(request -> answer(request, _ -> give(Replies.object().put("order", "people"))));
        router.post("/v1/shoal/people").handler(request -> answer(request, this::addPerson));
        router.delete("/v1/shoal/people/:name")
                .handler(request -> answer(
                        request,
                        _ -> give(Replies.object()
                                .put("order", "remove-person")
                                .put("name", request.pathParam("name")))));
    }

    private void answer(RoutingContext request, Function<RoutingContext, Future<ObjectNode>> json) {
        if (!hasRoster) {
            throw ApiException.notFound("a role's process has no members; start the swarm with shoal up");
        }
        request.response().putHeader("Cache-Control", "no-store");
        json.apply(request).onFailure(request::fail).onSuccess(body -> Replies.write(request, 200, body));
    }

    private Future<ObjectNode> members(RoutingContext request) {
        return give(Replies.object().put("order", "members"))
                .map(json -> json.put("invites_here", json.path("may_invite").asBoolean())
                        .put(
                                "may_invite",
                                json.path("may_invite").asBoolean()
                                        && rights.is(RouteRights.Caller.OWN_USER, request)));
    }

    private Future<ObjectNode> invite(RoutingContext request) {
        return members(request)
                .compose(roster -> {
                    if (!roster.path("may_invite").asBoolean()) {
                        throw ApiException.of(
                                403,
                                "permission_error",
                                "only the owner's machine or an administrator invites: run shoal invite there");
                    }
                    return bodies.read(request);
                })
                .compose(body -> give(invitation(Fields.text(body, "", "role"))))
                // QR has a denser mode for capitals, and join takes either case.
                .map(made -> withQrCode(made, made.path("code").asString().toUpperCase(Locale.ROOT))
                        .put("local_only", profile.quic().isLoopback()));
    }

    private Future<ObjectNode> addPerson(RoutingContext request) {
        return bodies.read(request)
                .compose(body -> give(Replies.object()
                        .put("order", "add-person")
                        .put("name", Fields.text(body, "", "name"))
                        .put(
                                "may_manage",
                                Fields.isGiven(body.path("may_manage"))
                                        ? Boolean.valueOf(Fields.flag(body, "may_manage"))
                                        : null)))
                .map(made -> withQrCode(made, made.path("link").asString()));
    }

    private static ObjectNode invitation(String role) {
        if (!List.of("standby", "compute", "ask").contains(role)) {
            throw ApiException.wrong("role", "role must be standby, compute or ask");
        }
        return Replies.object()
                .put("order", "invite")
                .put("right", role.equals("ask") ? "ASK" : "COMPUTE")
                .put("may_coordinate", role.equals("standby"))
                .put("seconds", VALID.toSeconds())
                .put("uses", 1);
    }

    private static ObjectNode withQrCode(ObjectNode made, String text) {
        QrCode code = QrCode.encodeText(text, QrCode.Ecc.LOW);
        ArrayNode rows = made.putArray("qr");
        for (int y = -QUIET_ZONE; y < code.size + QUIET_ZONE; y++) {
            var row = new StringBuilder();
            for (int x = -QUIET_ZONE; x < code.size + QUIET_ZONE; x++) {
                row.append(code.getModule(x, y) ? '1' : '0');
            }
            rows.add(row.toString());
        }
        return made;
    }

    private Future<ObjectNode> give(ObjectNode order) {
        return bus.ask(Addresses.ORDER, order.toString())
                .recover(failure -> Future.failedFuture(
                        failure instanceof CommandBus.LocalFailure
                                ? failure
                                : ApiException.notReady("this machine is still starting; try again in a moment")))
                .map(text -> (ObjectNode) JsonMapper.shared().readTree(text));
    }
}
