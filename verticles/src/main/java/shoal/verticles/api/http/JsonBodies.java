package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.util.Locale;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.JsonFault;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Parses and checks request bodies off the event loop. */
public final class JsonBodies {
    public static final int MAX_BYTES = 8 << 20;
    private static final int MAX_DEPTH = 64;

    /** So many requests are read at once. One takes up to a second, if it is made for that: a schema becomes a grammar there. */
    private static final int READERS = 2;

    private static final JsonMapper JSON = JsonMapper.builder(JsonFactory.builder()
                    .streamReadConstraints(StreamReadConstraints.builder()
                            .maxNestingDepth(MAX_DEPTH)
                            .build())
                    .build())
            .build();

    private final WorkerExecutor readers;

    public JsonBodies(Vertx vertx) {
        readers = vertx.createSharedWorkerExecutor("api-reader", READERS);
    }

    /** @throws ApiException for another content type, which any web page could send without a preflight */
    public static void requireType(RoutingContext request) {
        String type = request.request().getHeader("Content-Type");
        if (type == null || !type.toLowerCase(Locale.ROOT).startsWith("application/json")) {
            throw ApiException.of(
                    415, "unsupported_media_type", "the body must be sent with Content-Type: application/json");
        }
        request.next();
    }

    public Future<ObjectNode> read(RoutingContext request) {
        Buffer body = request.body().buffer();
        return onWorker(() -> object(body));
    }

    public <T> Future<T> onWorker(Callable<T> work) {
        return readers.executeBlocking(work, false);
    }

    private static ObjectNode object(@Nullable Buffer body) {
        try {
            if (body != null && JSON.readTree(body.getBytes()) instanceof ObjectNode object) {
                return object;
            }
            throw ApiException.refused("the body is no JSON object");
        } catch (JacksonException malformed) {
            throw ApiException.refused("the body " + JsonFault.of(malformed));
        }
    }
}
