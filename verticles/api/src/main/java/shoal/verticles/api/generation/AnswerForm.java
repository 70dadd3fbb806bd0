package shoal.verticles.api.generation;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * How a client wants its answer.
 *
 * @param journal what another coordinator needs to go on with the stream; null if the stream is not resumable
 */
public record AnswerForm(
        String idPrefix,
        Framing framing,
        Function<Answer.Source, Answer> writer,
        @Nullable ObjectNode journal) {}
