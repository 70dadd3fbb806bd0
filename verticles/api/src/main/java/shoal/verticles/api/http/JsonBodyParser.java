package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.JsonFault;
import shoal.verticles.driver.FairWorkerQueue;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.TokenStreamContext;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Parses and checks request bodies off the event loop. */
public final class JsonBodyParser {
    /** Of a body without its images. */
    public static final int MAX_BYTES = 8 << 20;

    public static final int MAX_WITH_IMAGES = 32 << 20;

    /** The fields in which the vendors put base64. */
    private static final Set<String> IMAGE_FIELDS = Set.of("url", "image_url", "data", "images", "file_data", "blob");

    private static final int MAX_DEPTH = 64;

    /**
     * For an object, a list, a field or a string, however short. The tree and its copy as maps take about 140 bytes, and both wait for the
     * tokenizer. More than twice that is counted, so that a full budget leaves half of the heap free.
     */
    private static final int HEAP_PER_NODE = 320;

    /** So many requests are read at once. One takes up to a second, if it is made for that: a schema becomes a grammar there. */
    private static final int READERS = 2;

    private static final JsonMapper JSON = JsonMapper.builder(JsonFactory.builder()
                    .streamReadConstraints(StreamReadConstraints.builder()
                            .maxNestingDepth(MAX_DEPTH)
                            .maxStringLength(MAX_WITH_IMAGES)
                            .build())
                    .build())
            .build();

    private final WorkerExecutor readers;

    private final FairWorkerQueue turns = new FairWorkerQueue(READERS);
    private final Function<RoutingContext, String> users;
    private final HttpResourceBudget budget;

    /** @param users names who a request is from; they take turns */
    public JsonBodyParser(Vertx vertx, Function<RoutingContext, String> users, HttpResourceBudget budget) {
        this.budget = budget;
        this.users = users;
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
        return read(budget.attach(request, users.apply(request)), request.body().buffer());
    }

    /** @param body whose own bytes are counted already */
    public Future<ObjectNode> read(RequestFootprint footprint, @Nullable Buffer body) {
        return footprint.holdDuring(onWorker(footprint.user(), () -> object(footprint, body)));
    }

    /** Holds a body against the {@link FieldSupportTable} of its route, which may change it. */
    public Future<RequestWarnings> checked(RoutingContext request, ObjectNode body) {
        return checked(users.apply(request), request.currentRoute().getPath(), body);
    }

    public Future<RequestWarnings> checked(String user, String route, ObjectNode body) {
        return onWorker(user, () -> FieldSupportTable.of(route).apply(body));
    }

    public <T> Future<T> onWorker(RoutingContext request, Callable<T> work) {
        return onWorker(users.apply(request), work);
    }

    public <T> Future<T> onWorker(String user, Callable<T> work) {
        return turns.run(user, () -> readers.executeBlocking(work, false));
    }

    static ApiException tooLarge() {
        return ApiException.tooLarge("the body has more than " + MAX_BYTES + " bytes, or more than " + MAX_WITH_IMAGES
                + " with its pictures and files");
    }

    /** Parses JSON that a request refers to, and counts it as a part of that request. It blocks. */
    public static JsonNode include(String json, RequestFootprint footprint, String cause) {
        Shape shape = shapeOf(JSON.createParser(json));
        long bytes = RequestFootprint.bytesOf(json);
        long text = bytes - shape.imageBytes;
        footprint.addText(text, cause);
        footprint.add(Math.max(bytes, shape.treeBytes) - text, cause);
        return JsonMapper.shared().readTree(json);
    }

    /** @param treeBytes what its values take as a tree, apart from their text, in bytes of a body */
    private record Shape(long imageBytes, long treeBytes) {}

    /** Counts without building a tree, which takes many times the size of a body of small values. */
    private static Shape shapeOf(JsonParser json) {
        long imageBytes = 0;
        long nodes = 0;
        try (JsonParser parser = json) {
            for (JsonToken token = parser.nextToken(); token != null; token = parser.nextToken()) {
                TokenStreamContext place = parser.streamReadContext();
                String field = (place.inArray() ? place.getParent() : place).currentName();
                if (token == JsonToken.VALUE_STRING && field != null && IMAGE_FIELDS.contains(field)) {
                    imageBytes += parser.getStringLength();
                }
                if (token.isStructStart() || token == JsonToken.VALUE_STRING || token == JsonToken.PROPERTY_NAME) {
                    nodes++;
                }
            }
        } catch (JacksonException malformed) {
            // The tree's reader stops at the same place, and names the fault.
        }
        return new Shape(imageBytes, nodes * HEAP_PER_NODE / HttpResourceBudget.HEAP_PER_BODY_BYTE);
    }

    private static ObjectNode object(RequestFootprint footprint, @Nullable Buffer body) {
        byte[] bytes = body == null ? new byte[0] : body.getBytes();
        try {
            Shape shape = shapeOf(JSON.createParser(bytes));
            if (bytes.length - shape.imageBytes > MAX_BYTES) {
                throw tooLarge();
            }
            footprint.setText(bytes.length - shape.imageBytes);
            footprint.admit(Math.max(0, shape.treeBytes - bytes.length), "its many small values");
            if (JSON.readTree(bytes) instanceof ObjectNode object) {
                return object;
            }
            throw ApiException.refused("the body is no JSON object");
        } catch (JacksonException malformed) {
            throw ApiException.refused("the body " + JsonFault.of(malformed));
        }
    }
}
