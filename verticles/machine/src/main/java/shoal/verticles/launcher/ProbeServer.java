package shoal.verticles.launcher;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.http.HttpServerRequest;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StatusMessage;

/**
 * Answers the liveness and readiness probes of an orchestrator or load balancer. It starts last, so a rendezvous or node that answers has
 * joined its cluster. A standby coordinator is ready too, unlike at {@code /health}, because it forwards requests.
 */
final class ProbeServer extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ProbeServer.class);

    private final CommandBus bus;
    private final Role role;
    private final String host;
    private final int port;

    ProbeServer(CommandBus bus, Role role, String host, int port) {
        this.bus = bus;
        this.role = role;
        this.host = host;
        this.port = port;
    }

    @Override
    public Future<?> start() {
        return vertx.createHttpServer()
                .requestHandler(this::answer)
                .listen(port, host)
                .onSuccess(server -> LOG.info("the {} answers probes at TCP port {}", role.text(), server.actualPort()))
                .recover(failure -> Future.failedFuture(new IllegalStateException("TCP " + host + ":" + port
                        + " cannot be used for probes: " + failure.getMessage()
                        + ". Choose another with --set health.port=N.")));
    }

    private void answer(HttpServerRequest request) {
        switch (request.path()) {
            case "/livez" -> reply(request, 200, "ok");
            case "/readyz" ->
                isReady().onSuccess(ready -> reply(request, ready ? 200 : 503, ready ? "ok" : "not ready"));
            case null, default -> reply(request, 404, "this port has /livez and /readyz");
        }
    }

    private Future<Boolean> isReady() {
        return role != Role.COORDINATOR
                ? Future.succeededFuture(true)
                : bus.ask(BusAddresses.WORK, new StatusMessage.AskWork())
                        .map(work -> work.duty() != StatusMessage.Duty.NOT_READY)
                        .otherwise(false);
    }

    private static void reply(HttpServerRequest request, int status, String text) {
        request.response()
                .setStatusCode(status)
                .putHeader("Content-Type", "text/plain; charset=utf-8")
                .end(text + "\n");
    }
}
