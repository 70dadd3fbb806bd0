package shoal.verticles.api.page;

import io.nayuki.qrcodegen.QrCode;
import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Right;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.order.InstallLine;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Lists a swarm's members, and takes the orders of this machine's user: invitations, the list of people, and the GPU. */
public record MemberRoutes(
        CommandBus bus, JsonBodyParser bodies, RoutePermissions rights, Profile profile, boolean hasRoster) {
    private static final Duration VALID = Duration.ofHours(24);

    /** The light margin that a QR code needs, in modules. */
    private static final int QUIET_ZONE = 4;

    public void mount(Router router) {
        router.get("/v1/shoal/members").handler(request -> answer(request, this::members));
        router.post("/v1/shoal/invitations").handler(request -> answer(request, this::invite));
        router.get("/v1/shoal/gpu")
                .handler(request -> answer(request, _ -> give(new Order.Gpu()).map(MemberRoutes::json)));
        router.post("/v1/shoal/gpu").handler(request -> answer(request, this::answerGpuOffer));
        router.get("/v1/shoal/people")
                .handler(
                        request -> answer(request, _ -> give(new Order.People()).map(MemberRoutes::json)));
        router.post("/v1/shoal/people").handler(request -> answer(request, this::addPerson));
        router.post("/v1/shoal/people/:name").handler(request -> answer(request, this::setPerson));
        router.delete("/v1/shoal/people/:name")
                .handler(request -> answer(
                        request,
                        _ -> give(new Order.RemovePerson(
                                        request.pathParam("name"),
                                        request.request().getParam("device")))
                                .map(MemberRoutes::json)));
    }

    private void answer(RoutingContext request, Function<RoutingContext, Future<ObjectNode>> json) {
        if (!hasRoster) {
            throw ApiException.notFound("a role's process has no members; start the swarm with shoal up");
        }
        request.response().putHeader("Cache-Control", "no-store");
        json.apply(request).onFailure(request::fail).onSuccess(body -> JsonResponses.write(request, 200, body));
    }

    private Future<ObjectNode> members(RoutingContext request) {
        return give(new Order.Members())
                .map(members -> json(members)
                        .put("invites_here", members.mayInvite())
                        .put("may_invite", mayInvite(members, request)));
    }

    private boolean mayInvite(Reply.Members members, RoutingContext request) {
        return members.mayInvite() && rights.is(RoutePermissions.Caller.OWN_USER, request);
    }

    private Future<ObjectNode> invite(RoutingContext request) {
        return give(new Order.Members())
                .compose(members -> {
                    if (!mayInvite(members, request)) {
                        throw ApiException.of(
                                403,
                                "permission_error",
                                "only the owner's machine or an administrator invites: run shoal invite there");
                    }
                    return bodies.read(request);
                })
                .compose(body ->
                        invite(invitation(RequestFields.text(body, "", "role")), RequestFields.flag(body, "install")));
    }

    private Future<ObjectNode> invite(Order.Invite order, boolean installs) {
        return give(order).compose(made -> {
            // QR has a denser mode for capitals, and join takes either case.
            ObjectNode json = withQrCode(made, made.code().toUpperCase(Locale.ROOT))
                    .put("local_only", profile.quic().isLoopback());
            return !installs
                    ? Future.succeededFuture(json)
                    : give(new Order.OfferProgram(String.valueOf(made.id())))
                            .map(offer -> json.put("line", InstallLine.forBash(offer, made.code()))
                                    .put("powershell_line", InstallLine.forPowerShell(offer, made.code())))
                            .otherwise(failure -> json.put("install_trouble", failure.getMessage()));
        });
    }

    private Future<ObjectNode> answerGpuOffer(RoutingContext request) {
        return bodies.read(request)
                .compose(body -> give(new Order.InstallGgml(RequestFields.flag(body, "install"))))
                .map(MemberRoutes::json);
    }

    private Future<ObjectNode> addPerson(RoutingContext request) {
        return bodies.read(request)
                .compose(body -> give(
                        new Order.AddPerson(RequestFields.text(body, "", "name"), false, null, mayManage(body), null)))
                .map(made -> withQrCode(made, Objects.requireNonNull(made.link())));
    }

    private static @Nullable Boolean mayManage(ObjectNode body) {
        return body.hasNonNull("may_manage") ? Boolean.valueOf(RequestFields.flag(body, "may_manage")) : null;
    }

    private Future<ObjectNode> setPerson(RoutingContext request) {
        return bodies.read(request)
                .compose(body -> give(new Order.SetPerson(
                        request.pathParam("name"),
                        mayManage(body),
                        body.hasNonNull("daily_tokens")
                                ? Long.valueOf(RequestFields.whole(body, "daily_tokens", 0, 0, Integer.MAX_VALUE))
                                : null)))
                .map(MemberRoutes::json);
    }

    private static Order.Invite invitation(String role) {
        if (!List.of("standby", "compute", "ask").contains(role)) {
            throw ApiException.wrong("role", "role must be standby, compute or ask");
        }
        return new Order.Invite(
                role.equals("ask") ? Right.ASK : Right.COMPUTE, VALID.toSeconds(), 1, role.equals("standby"), null);
    }

    private static ObjectNode withQrCode(Reply reply, String text) {
        ObjectNode made = json(reply);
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

    private static ObjectNode json(Reply reply) {
        return (ObjectNode) OrderCodec.json(reply);
    }

    private <R extends Reply> Future<R> give(Order<R> order) {
        return bus.give(order)
                .recover(failure -> Future.failedFuture(
                        failure instanceof CommandBus.LocalFailure
                                ? failure
                                : ApiException.notReady("this machine is still starting; try again in a moment")));
    }
}
