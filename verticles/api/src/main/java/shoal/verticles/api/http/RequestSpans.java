package shoal.verticles.api.http;

import io.vertx.core.Handler;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.RoutingContext;
import java.util.Collection;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.TraceContext;
import shoal.verticles.trace.Span;
import shoal.verticles.trace.Tracer;

/**
 * Gives a request a server span, which continues the client's {@code traceparent} and ends with the last byte of the response.
 *
 * @param routes the paths that are traced; any other path is text of the client's, and must not become a span's name
 */
public record RequestSpans(Tracer tracer, Collection<String> routes) implements Handler<RoutingContext> {
    private static final String KEY = "shoal.span";

    @Override
    public void handle(RoutingContext request) {
        String route = request.normalizedPath();
        if (routes.contains(route)) {
            HttpServerRequest http = request.request();
            String method = http.method().name();
            Span span = tracer.begin(method + " " + route, Tracer.Kind.SERVER, sentBy(request), System.nanoTime())
                    .set("http.request.method", method)
                    .set("http.route", route)
                    .set("url.path", route)
                    .set("url.scheme", http.isSSL() ? "https" : "http");
            request.put(KEY, span);
            request.addEndHandler(_ -> end(span, request));
        }
        request.next();
    }

    private static void end(Span span, RoutingContext request) {
        if (request.response().headWritten()) {
            int status = request.response().getStatusCode();
            span.set("http.response.status_code", status);
            if (status >= 500) {
                span.fail(String.valueOf(status));
            }
        }
        span.end();
    }

    /** Returns {@link Span#NONE} for a request that is not traced here. */
    public static Span of(RoutingContext request) {
        return request.get(KEY, Span.NONE);
    }

    /** The parent of further spans. A process that exports no traces passes the client's context on. */
    public static @Nullable TraceContext context(RoutingContext request) {
        TraceContext own = of(request).context();
        return own != null ? own : sentBy(request);
    }

    private static @Nullable TraceContext sentBy(RoutingContext request) {
        return TraceContext.parse(request.request().getHeader(TraceContext.HEADER));
    }
}
