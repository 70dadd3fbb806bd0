package shoal.verticles.api.http;

import io.vertx.core.Handler;
import io.vertx.ext.web.RoutingContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.bus.CommandBus;

/** Answers a failed request with an error in one vendor's form. */
public record FailureHandler(ErrorFormat form, ApiMetrics metrics) implements Handler<RoutingContext> {
    private static final Logger LOG = LoggerFactory.getLogger(FailureHandler.class);

    @Override
    public void handle(RoutingContext request) {
        ApiException failure = explain(request);
        metrics.answered(failure.status());
        if (failure.code().equals(ApiException.OVER_QUOTA)
                && !request.response().headWritten()) {
            request.response().putHeader("X-Should-Retry", "false"); // OpenAI's and Anthropic's clients obey it.
        }
        JsonResponses.write(request, failure.status(), form.write(failure));
    }

    private static ApiException explain(RoutingContext request) {
        if (request.failure() != null) {
            return explain(request.failure());
        }
        return request.statusCode() == 413
                ? JsonBodyParser.tooLarge()
                : ApiException.of(request.statusCode(), "invalid_request", "the request is no good");
    }

    /** What a client is told of a failure. An unexpected one is logged. */
    public static ApiException explain(Throwable failure) {
        return switch (failure) {
            case ApiException known -> known;
            case CommandBus.LocalFailure refused -> ApiException.refused(String.valueOf(refused.getMessage()));
            default -> {
                LOG.warn("a request failed", failure);
                yield ApiException.of(500, "server_error", "this machine failed; its log says why");
            }
        };
    }
}
