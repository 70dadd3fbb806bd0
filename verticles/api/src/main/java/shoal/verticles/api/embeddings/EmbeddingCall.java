package shoal.verticles.api.embeddings;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.core.models.ModelFacts;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * One request in the coordinator's terms, with the way to write its answer.
 *
 * @param field the request's field that holds the inputs, for error messages
 * @param answer runs on a worker
 */
record EmbeddingCall(String field, JobMessage.Embed request, Function<JobMessage.Embedded, ObjectNode> answer) {
    /** A value of a vector is held as a float, and then as about a dozen digits. */
    private static final int BYTES_PER_VALUE = 2;

    private static final String VECTORS = "its vectors";
    private static final String QUERIES = "a query for each of its documents";

    /** Reserves what {@link #countIn} will count, by a body that has not been checked. */
    static void reserveIn(RequestFootprint footprint, ObjectNode body, boolean reranks, ModelFacts model) {
        JsonNode list = body.path(reranks ? "documents" : "input");
        long inputs = list.isArray() && !list.path(0).isNumber() ? list.size() : 1;
        String query = reranks ? body.path("query").asString("") : null;
        footprint.reserve(inputs * bytesPerInput(query, model), reranks ? QUERIES : VECTORS);
    }

    void countIn(RequestFootprint footprint, ModelFacts model) {
        footprint.add(
                request.inputs().size() * bytesPerInput(request.query(), model),
                request.query() == null ? VECTORS : QUERIES);
    }

    /** An input grows by its vector, or by the query beside it, as far as the model reads it. */
    private static long bytesPerInput(@Nullable String query, ModelFacts model) {
        return query == null
                ? (long) model.hidden() * BYTES_PER_VALUE
                : Math.min(RequestFootprint.bytesOf(query), model.contextLength());
    }
}
