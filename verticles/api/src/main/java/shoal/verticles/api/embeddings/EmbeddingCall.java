package shoal.verticles.api.embeddings;

import java.util.function.Function;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ObjectNode;

/**
 * One request in the coordinator's terms, with the way to write its answer.
 *
 * @param field the request's field that holds the inputs, for error messages
 * @param answer runs on a worker
 */
record EmbeddingCall(String field, JobMessage.Embed request, Function<JobMessage.Embedded, ObjectNode> answer) {}
