package shoal.verticles.api.embeddings;

import java.util.function.Function;
import shoal.codec.models.ModelFacts;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.bus.JobMessage;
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

    /** Counts what the inputs grow to: a vector for each, or the query beside each, as far as the model reads it. */
    void countIn(RequestFootprint footprint, ModelFacts model) {
        long inputs = request.inputs().size();
        if (request.query() instanceof String query) {
            footprint.add(
                    inputs * Math.min(RequestFootprint.bytesOf(query), model.contextLength()),
                    "a query for each of its documents");
        } else {
            footprint.add(inputs * model.hidden() * BYTES_PER_VALUE, "its vectors");
        }
    }
}
