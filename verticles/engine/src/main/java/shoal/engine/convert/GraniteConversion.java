package shoal.engine.convert;

import java.util.List;
import shoal.engine.model.ModelConfig;

/** Converts what a checkpoint of Granite has beyond a plain decoder: four factors, and gate and up in one tensor. */
final class GraniteConversion {
    private GraniteConversion() {}

    static void writeMixture(GgufArchitectureMetadata keys, JsonValue text) {
        int experts = text.get("num_local_experts").integer(1, ModelConfig.MAX_EXPERTS);
        keys.putInt("expert_count", experts);
        keys.putInt("expert_used_count", text.get("num_experts_per_tok").integer(1, experts));
        writeFactors(keys, text);
    }

    /** All of Granite 4 has one class. Without Mamba layers and experts it computes what Granite 3 does. */
    static void writeDense(GgufArchitectureMetadata keys, JsonValue text) {
        JsonValue layers = text.get("layer_types");
        if (!layers.isPresent()
                || !layers.elements().stream().allMatch(each -> each.text().endsWith("attention"))) {
            throw layers.unsupported("only attention layers, and Mamba layers");
        }
        if (text.get("num_local_experts").integer(0, Integer.MAX_VALUE) > 0) {
            throw text.get("num_local_experts").unsupported("only 0 for Granite 4");
        }
        if (!text.get("position_embedding_type").text("").equals("rope")) {
            throw text.get("position_embedding_type").unsupported("only rope");
        }
        writeFactors(keys, text);
    }

    static void writeFactors(GgufArchitectureMetadata keys, JsonValue text) {
        keys.putFloat("attention.scale", text.get("attention_multiplier").positive());
        keys.putFloat("embedding_scale", text.get("embedding_multiplier").positive());
        keys.putFloat("residual_scale", text.get("residual_multiplier").positive());
        keys.putFloat("logit_scale", text.get("logits_scaling").positive());
    }

    static void claimDense(HfTensorMapper tensors, String to, String from, ModelConfig model) {
        tensors.claimHalves(
                List.of(to + "ffn_gate.weight", to + "ffn_up.weight"),
                from + "shared_mlp.input_linear.weight",
                List.of(),
                model.feedForward(),
                model.hidden());
        tensors.claimWeight(to + "ffn_down", from + "shared_mlp.output_linear", model.hidden(), model.feedForward());
    }

    static void claimMixture(HfTensorMapper tensors, String to, String from, ModelConfig model) {
        String block = from + "block_sparse_moe.";
        tensors.claimWeight(to + "ffn_gate_inp", block + "router.layer", model.experts(), model.hidden());
        tensors.claimHalves(
                List.of(to + "ffn_gate_exps.weight", to + "ffn_up_exps.weight"),
                block + "input_linear.weight",
                List.of((long) model.experts()),
                model.feedForward(),
                model.hidden());
        tensors.claimWeight(
                to + "ffn_down_exps", block + "output_linear", model.experts(), model.hidden(), model.feedForward());
    }
}
