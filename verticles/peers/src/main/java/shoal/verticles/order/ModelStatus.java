package shoal.verticles.order;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import tools.jackson.databind.JsonNode;

/**
 * A coordinator's answer at {@code /v1/shoal/nodes}, which {@link OrderCodec} writes and reads. A range of layers is its first and its last.
 *
 * @param model the file's name; null until the coordinator has found one
 * @param reason why it is not ready
 * @param name that people know a pulled model by. The asking machine adds it
 */
public record ModelStatus(
        @Nullable String model,
        boolean ready,
        @Nullable String reason,
        String remedy,
        boolean waitsForNodes,
        int generations,
        List<Node> nodes,
        List<Group> groups,
        @Nullable Audits audits,
        List<Prompt> prompts,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Coordinator coordinator,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable String name) {

    /** @param layers that it holds, and stages those that it computes now */
    public record Node(
            String id,
            long pid,
            String role,
            List<List<Integer>> layers,
            @Nullable Integer epoch,
            String state,
            String kernels,
            String name,
            @Nullable String differs,
            @JsonUnwrapped Resources resources,
            List<List<Integer>> stages,
            List<Way> ways) {}

    /** @param memoryBytes null if the coordinator tells none of these */
    public record Resources(
            @Nullable Long memoryBytes,
            long usedBytes,
            double tokensPerSecondAlone,
            boolean onBattery,
            boolean inUse) {}

    public record Way(String to, String way, String why) {}

    public record Group(
            List<Integer> layers,
            double tokenMs,
            double exchangeMs,
            int exchanges,
            double gain,
            List<Member> members) {}

    public record Member(String node, String state, double share, long tokens, String trouble) {}

    public record Audits(
            int percent,
            long checkpoints,
            long confirmed,
            long redone,
            List<Liar> liars,
            long dissolved,
            List<String> excluded) {}

    public record Liar(String id, String charge, String time, String judge, String evidence, JsonNode verdict) {}

    public record Prompt(long read, long tokens, String text) {}

    public record Coordinator(String id, String name) {}

    public static List<ModelStatus> read(List<JsonNode> answers) {
        return answers.stream()
                .map(each -> OrderCodec.read(ModelStatus.class, each))
                .toList();
    }

    public static List<Integer> range(LayerRange layers) {
        return List.of(layers.first(), layers.last());
    }
}
