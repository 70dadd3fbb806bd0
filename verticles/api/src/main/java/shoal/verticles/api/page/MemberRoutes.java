package shoal.verticles.api.page;

import io.nayuki.qrcodegen.QrCode;
import io.vertx.core.Future;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpVersion;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.http.SameOrigin;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Lists a swarm's members, and makes invitations for its administrators. */
public record MemberRoutes(CommandBus bus, JsonBodies bodies, Profile profile, boolean hasRoster) {
    private static final Duration VALID = Duration.ofHours(24);
    private static final Pattern LOOPBACK = Pattern.compile("(?i)localhost|127(\\.\\d+){3}|\\[?::1]?|(0:){7}1");

    /** The light margin that a QR code needs, in modules. */
    private static final int QUIET_ZONE = 4;

    public void mount(Router router) {
        router.get("/v1/shoal/members").handler(request -> answer(request, this::members));
        router.post("/v1/shoal/invitations").handler(request -> answer(request, this::invite));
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
                .map(json -> isOwnUser(request) ? json : json.put("may_invite", false));
    }

    private Future<ObjectNode> invite(RoutingContext request) {
        return members(request)
                .compose(roster -> {
                    if (!roster.path("may_invite").asBoolean()) {
                        throw ApiException.of(
                                403,
                                "permission_error",
                                "only the owner's machine or an administrator invites: open its own page on localhost or with its key, or run shoal invite there");
                    }
                    return bodies.read(request);
                })
                .compose(body -> give(invitation(Fields.text(body, "", "role"))))
                .map(this::withQrCode);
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

    /**
     * Coming from loopback is not enough. So do the requests that members hand on, with this machine's key, and those of a
     * reverse proxy, and those of a foreign page that points its own host name here.
     */
    private boolean isOwnUser(RoutingContext request) {
        HttpServerRequest http = request.request();
        var authority = http.authority();
        if (authority == null || !SameOrigin.holds(http, profile.api())) {
            return false;
        }
        // Where there is a key, no request gets here without it.
        return profile.api().keyFile() != null
                || LOOPBACK.matcher(http.remoteAddress().hostAddress()).matches()
                        && LOOPBACK.matcher(authority.host()).matches()
                        && http.version() != HttpVersion.HTTP_1_0 // nginx forwards so, and by default adds no header.
                        && Stream.ofNullable(http.getHeader("Referer"))
                                .allMatch(page -> page.startsWith("http://" + authority + "/"))
                        && Stream.of("Forwarded", "X-Forwarded-For", "X-Real-IP")
                                .noneMatch(http.headers()::contains);
    }

    /** QR has a denser mode for capitals, and {@code join} takes either case. */
    private ObjectNode withQrCode(ObjectNode invitation) {
        QrCode code = QrCode.encodeText(invitation.path("code").asString().toUpperCase(Locale.ROOT), QrCode.Ecc.LOW);
        ArrayNode rows = invitation.putArray("qr");
        for (int y = -QUIET_ZONE; y < code.size + QUIET_ZONE; y++) {
            var row = new StringBuilder();
            for (int x = -QUIET_ZONE; x < code.size + QUIET_ZONE; x++) {
                row.append(code.getModule(x, y) ? '1' : '0');
            }
            rows.add(row.toString());
        }
        return invitation.put("local_only", profile.quic().isLoopback());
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
