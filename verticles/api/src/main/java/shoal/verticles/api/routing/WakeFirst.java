package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;

/** Holds a request back while sleeping nodes are woken for it. Whatever comes of that, the request goes on to its route. */
public record WakeFirst(CommandBus bus, ModelRouter models, boolean isGateway) implements Handler<RoutingContext> {
    /** A gateway's list of ready models may be this old. */
    private static final Duration STALE_LIST = Duration.ofMillis(2100);

    @Override
    public void handle(RoutingContext request) {
        Future<Boolean> isReady = isGateway
                ? models.all(request).map(cards -> cards.stream().anyMatch(ModelCard::ready))
                : models.swarm().map(Local.SwarmState::ready);
        isReady.compose(ready ->
                        ready ? Future.succeededFuture(false) : bus.ask(Addresses.NEED_NODES, new Local.NeedNodes()))
                .compose(woken -> woken && isGateway
                        ? request.vertx().timer(STALE_LIST.toMillis())
                        : Future.<Void>succeededFuture())
                .onComplete(_ -> request.next());
    }
}
