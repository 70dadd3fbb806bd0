package shoal.bridge.convert;

import java.util.List;
import shoal.bridge.model.ModelConfig;

/** What a checkpoint of Granite's mixtures has beyond a plain decoder: four factors, and experts with gate and up in one tensor. */
final class GraniteMixture {
    private GraniteMixture() {}

    static void writeTo(ArchitectureKeys keys, JsonValue text) {
        int experts = text.get("num_local_experts").integer(1, ModelConfig.MAX_EXPERTS);
        keys.putInt("expert_count", experts);
        keys.putInt("expert_used_count", text.get("num_experts_per_tok").integer(1, experts));
        keys.putFloat("attention.scale", text.get("attention_multiplier").positive());
        keys.putFloat("embedding_scale", text.get("embedding_multiplier").positive());
        keys.putFloat("residual_scale", text.get("residual_multiplier").positive());
        keys.putFloat("logit_scale", text.get("logits_scaling").positive());
    }

    static void claim(CheckpointTensors tensors, String to, String from, ModelConfig model) {
        String block = from + "block_sparse_moe.";
        tensors.claimWeight(to + "ffn_gate_inp", block + "router.layer", model.experts(), model.hidden());
        tensors.claimHalves(
                List.of(to + "ffn_gate_exps.weight", to + "ffn_up_exps.weight"),
                block + "input_linear.weight",
                model.experts(),
                model.feedForward(),
                model.hidden());
        tensors.claimWeight(
                to + "ffn_down_exps", block + "output_linear", model.experts(), model.hidden(), model.feedForward());
    }
}
