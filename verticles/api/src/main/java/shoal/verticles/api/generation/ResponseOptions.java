package shoal.verticles.api.generation;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * The options with which a client wants its response written.
 *
 * @param journal what another coordinator needs to go on with the stream; null if the stream is not resumable
 */
public record ResponseOptions(
        String idPrefix,
        StreamFraming framing,
        Function<ResponseWriter.Source, ResponseWriter> writer,
        @Nullable ObjectNode journal) {}
