package shoal.engine.arch;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.CheckpointFamily.Trait;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.PictureRow;
import shoal.engine.model.Weights;

/** Llama 2 and 3, Mistral, TinyLlama, SmolLM2, and Mixtral's experts (llama.cpp, architecture llama). */
final class LlamaArchitecture implements Convertible {
    private static final CheckpointFamily LLAMA = new CheckpointFamily(
            "Llama",
            "llama",
            Map.of("llama", "LlamaForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.INTERLEAVED_ROPE),
            Map.of("max_position_embeddings", 2_048),
            null);

    private static final CheckpointFamily MISTRAL = new CheckpointFamily(
            "Mistral",
            "llama",
            Map.of("mistral", "MistralForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.INTERLEAVED_ROPE),
            Map.of(
                    "max_position_embeddings",
                    131_072,
                    "num_key_value_heads",
                    8,
                    "use_sliding_window",
                    true,
                    "sliding_window",
                    4_096),
            null);

    private static final CheckpointFamily SMOLVLM = new CheckpointFamily(
            "SmolVLM",
            "llama",
            Map.of("idefics3", "Idefics3ForConditionalGeneration", "smolvlm", "SmolVLMForConditionalGeneration"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.INTERLEAVED_ROPE, Trait.IDEFICS_VISION),
            Map.of("max_position_embeddings", 2_048, "num_attention_heads", 32),
            null);

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(LLAMA, MISTRAL, SMOLVLM);
    }

    @Override
    public String name() {
        return "llama";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {

        return PictureRow.isIdefics(keys.header())
                ? new ModelLayout.Builder(config)
                        .attentionEverywhere()
                        .pictures(1)
                        .build()
                : Convertible.super.layout(config, keys);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.rope(rope);
            layer.attend(new Op.Scores(
                    StageBlocks.usualScale(config), weights.corrections().window(), 0, null));
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() > 0) {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
            } else {
                layer.gated(Op.Gating.SILU);
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
