package shoal.verticles.api.http;

import io.vertx.core.Handler;
import io.vertx.ext.web.RoutingContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.bus.CommandBus;

/** Answers a failed request with an error in one vendor's form. */
public record Failures(ErrorForm form, ApiMetrics metrics) implements Handler<RoutingContext> {
    private static final Logger LOG = LoggerFactory.getLogger(Failures.class);

    @Override
    public void handle(RoutingContext request) {
        ApiException failure = explain(request);
        metrics.answered(failure.status());
        Replies.write(request, failure.status(), form.write(failure));
    }

    private static ApiException explain(RoutingContext request) {
        return switch (request.failure()) {
            case ApiException known -> known;
            case CommandBus.LocalFailure refused -> ApiException.refused(String.valueOf(refused.getMessage()));
            case null ->
                request.statusCode() == 413
                        ? JsonBodies.tooLarge()
                        : ApiException.of(request.statusCode(), "invalid_request", "the request is no good");
            default -> {
                LOG.warn("a request failed", request.failure());
                yield ApiException.of(500, "server_error", "this machine failed; its log says why");
            }
        };
    }
}
