package shoal.verticles.order;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * An entry of {@code /v1/shoal/loads}: a model that is in memory, or is waited for.
 *
 * @param expiresIn in seconds; null if it stays
 * @param loadedAs the entry whose weights this name shares
 */
public record ModelLoad(
        String name,
        String state,
        String reason,
        long size,
        int requests,
        @Nullable Long expiresIn,

        @JsonProperty("wait") @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Cause cause,

        List<String> machines,
        List<String> replicas,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable String loadedAs) {

    /** What a request waits for. Errors and the comments of a stream have it too. */
    public record Cause(
            String kind, String text, String model, int count, String detail, String alternative, List<String> names) {}

    public static List<ModelLoad> read(JsonNode reply) {
        return reply.path("models")
                .valueStream()
                .map(each -> OrderCodec.read(ModelLoad.class, each))
                .toList();
    }

    /** The absent machines, of which it needs one. */
    public List<String> neededMachines() {
        return cause != null && cause.kind().startsWith("machine_") ? cause.names() : List.of();
    }
}
