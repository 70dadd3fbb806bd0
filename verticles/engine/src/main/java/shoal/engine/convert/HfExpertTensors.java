package shoal.engine.convert;

import java.util.List;
import java.util.stream.IntStream;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.model.ModelConfig;

/** The routed experts of a checkpoint, which stores them stacked or one by one. */
record HfExpertTensors(int count, int used, int width) {
    static HfExpertTensors read(JsonValue text, String usedKey) {
        int count = text.get("num_experts").integer(1, ModelConfig.MAX_EXPERTS);
        return new HfExpertTensors(
                count,
                text.get(usedKey).integer(1, count),
                text.get("moe_intermediate_size")
                        .or(text.get("expert_intermediate_size"))
                        .integer(1, ModelConfig.MAX_FEED_FORWARD));
    }

    void writeTo(GgufArchitectureMetadata keys) {
        keys.putInt("expert_count", count);
        keys.putInt("expert_used_count", used);
        keys.putInt("expert_feed_forward_length", width);
    }

    void claim(HfTensorMapper tensors, String to, String from, int hidden) {
        if (tensors.has(from + "gate_up_proj")) {
            tensors.claim(
                    to + "ffn_gate_up_exps.weight", from + "gate_up_proj", Transform.NONE, count, 2L * width, hidden);
            tensors.claim(to + "ffn_down_exps.weight", from + "down_proj", Transform.NONE, count, hidden, width);
            return;
        }
        for (String matrix : List.of("gate", "up", "down")) {
            boolean down = matrix.equals("down");
            tensors.claimStack(
                    to + "ffn_" + matrix + "_exps.weight",
                    IntStream.range(0, count)
                            .mapToObj(expert -> from + expert + "." + matrix + "_proj.weight")
                            .toList(),
                    down ? hidden : width,
                    down ? width : hidden);
        }
    }
}
