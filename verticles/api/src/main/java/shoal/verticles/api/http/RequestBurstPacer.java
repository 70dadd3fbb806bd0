package shoal.verticles.api.http;

import io.vertx.core.Handler;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import shoal.verticles.driver.FairWorkerQueue;

/**
 * Routes a burst of requests with bodies a few at a time. Netty hands over all that have arrived in one go, and a question for the health,
 * or another client's request, would wait until thousands are routed. One event loop.
 */
public final class RequestBurstPacer implements Handler<HttpServerRequest> {
    /** Of one address, before the event loop looks at its sockets again. */
    private static final int AT_ONCE = 16;

    private final Vertx vertx;
    private final Handler<HttpServerRequest> router;
    private final FairWorkerQueue turns = new FairWorkerQueue(AT_ONCE);

    public RequestBurstPacer(Vertx vertx, Handler<HttpServerRequest> router) {
        this.vertx = vertx;
        this.router = router;
    }

    @Override
    public void handle(HttpServerRequest request) {
        if (!HttpMethod.POST.equals(request.method())) {
            router.handle(request);
            return;
        }
        request.pause();
        var _ = turns.run(ApiKeyAuthenticator.addressOf(request), () -> {
            if (!request.response().closed()) {
                router.handle(request.resume());
            }
            return vertx.timer(1);
        });
    }
}
