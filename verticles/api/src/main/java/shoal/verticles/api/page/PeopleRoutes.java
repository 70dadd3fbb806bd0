package shoal.verticles.api.page;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import io.vertx.ext.web.handler.BodyHandler;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.core.member.Member;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.order.Order;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Turns a person's link into a key, tells a client who it is, and clears its caches. @param people null in a role's process */
public record PeopleRoutes(
        CommandBus bus,
        JsonBodyParser bodies,
        ApiKeyAuthenticator keys,
        @Nullable PeopleRecord people) {
    /** Anybody may send this body, so it is small. */
    private static final int MAX_BYTES = 4096;

    /** Call it before the handler that reads larger bodies is mounted. */
    public void mount(Router router) {
        router.post("/v1/shoal/keys")
                .handler(BodyHandler.create(false).setBodyLimit(MAX_BYTES))
                .handler(JsonBodyParser::requireType)
                .handler(request -> bodies.read(request)
                        .compose(body -> redeem(request, body))
                        .onFailure(request::fail));
        router.get("/v1/shoal/me").handler(this::me);
        router.post("/v1/shoal/me/clear-cache")
                .handler(JsonBodyParser::requireType)
                .handler(this::clearCache);
    }

    /** No stranger's ticket gets further than this machine. */
    private Future<?> redeem(RoutingContext request, ObjectNode body) {
        String ticket = RequestFields.text(body, "", "ticket").strip().toLowerCase(Locale.ROOT);
        if (people == null
                || people.all().withTicket(ticket, people.nowSeconds()).isEmpty()) {
            keys.slowly(request, ticket, () -> request.fail(refusal(PeopleKeys.invalidLink())));
            return Future.succeededFuture();
        }
        String device = Bounds.abridge(body.path("device").asString(""), Member.MAX_NAME_BYTES);
        return bus.ask(BusAddresses.REDEEM_LINK, new PageAccessMessage.RedeemLink(ticket, device))
                .recover(failure -> Future.failedFuture(refusal(failure)))
                .onSuccess(given -> write(
                        request, JsonResponses.object().put("key", given.key()).put("name", given.name())));
    }

    private static ApiException refusal(Throwable failure) {
        String why = String.valueOf(failure.getMessage());
        return CommandException.codeOf(failure) == ErrorCode.NOT_ALLOWED
                ? ApiException.of(403, "link_invalid", why)
                : ApiException.notReady(why);
    }

    private void me(RoutingContext request) {
        Person person = ApiKeyAuthenticator.personOf(request);
        write(
                request,
                JsonResponses.object()
                        .put("name", person == null ? null : person.name())
                        .put("may_manage", ApiKeyAuthenticator.mayManage(request))
                        .put("daily_tokens", person == null ? 0 : person.dailyTokens())
                        .put(
                                "tokens_today",
                                person == null || people == null
                                        ? 0
                                        : people.usage().tokensToday(person)));
    }

    /** Clients that are no person share one cache. */
    private void clearCache(RoutingContext request) {
        if (people == null) {
            throw ApiException.of(
                    400,
                    "not_supported",
                    "a cluster of roles has no common record of caches. On each node, run: shoal prefix rm --kept");
        }
        bus.give(new Order.ClearCaches(
                        ApiKeyAuthenticator.personOf(request) instanceof Person person ? person.user() : ""))
                .onSuccess(machines -> {
                    ObjectNode json = JsonResponses.object()
                            .put("cleared", machines.cleared().size())
                            .put("pending", machines.pending().size())
                            .put("older", machines.older().size());
                    ArrayNode failed = json.putArray("failed");
                    machines.failed()
                            .forEach(each -> failed.addObject()
                                    .put("machine", each.machine())
                                    .put("trouble", each.trouble()));
                    write(request, json);
                })
                .onFailure(request::fail);
    }

    private static void write(RoutingContext request, ObjectNode json) {
        request.response().putHeader("Cache-Control", "no-store");
        JsonResponses.write(request, 200, json);
    }
}
