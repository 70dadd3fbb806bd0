package shoal.engine.convert;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.SequencedMap;
import java.util.TreeMap;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.CheckpointFamily;
import shoal.engine.arch.CheckpointFamily.Trait;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.model.ModelConfig;

/** A checkpoint of a {@link CheckpointFamily}: a text generator, or an embedding model that was made from one. */
record DecoderHfCheckpoint(HfCheckpointFolder folder, HfConfigConverter config) implements HfCheckpoint {
    @Override
    public SequencedMap<String, MetadataValue> metadata() throws IOException {
        var metadata = new LinkedHashMap<>(config.metadata());
        metadata.putAll(TokenizerMetadata.read(folder, config.model().vocabulary(), config::setting));
        if (SentenceTransformersConfig.pools(folder)) {
            JsonValue lowerCase = SentenceTransformersConfig.lowerCase(folder);
            if (lowerCase.flag(false)) {
                throw lowerCase.unsupported("only false for this tokenizer");
            }
            SentenceTransformersConfig.writeTo(
                    new GgufArchitectureMetadata(config.family().architecture(), metadata),
                    folder,
                    config.model().contextLength());
        }
        return metadata;
    }

    @Override
    public HfTensorMapper tensors(Safetensors stored) {
        var tensors = new HfTensorMapper(
                stored, HfTensorMapper::isIgnored, config.model().headSize(), config.ropeFactors());
        ModelConfig model = config.model();
        tensors.claimEnds(
                SentenceTransformersConfig.pools(folder)
                        || config.setting("tie_word_embeddings").flag(false),
                model.vocabulary(),
                model.hidden());
        for (int layer = 0; layer < model.layers(); layer++) {
            claimLayer(tensors, "blk." + layer + ".", "layers." + layer + ".");
        }
        claimNorm(tensors, "output_norm", "norm", model.hidden());

        if (config.family().has(Trait.IDEFICS_VISION)) {
            ProjectorConverter.PARTS.forEach(tensors::drop);
        }
        tensors.requireAllClaimed(config.family().title());
        return tensors;
    }

    private void claimLayer(HfTensorMapper tensors, String to, String from) {
        CheckpointFamily family = config.family();
        ModelConfig model = config.model();
        int hidden = model.hidden();
        int queries = model.heads() * model.headSize();
        int keys = model.kvHeads() * model.headSize();
        Transform rotated = family.has(Trait.INTERLEAVED_ROPE) ? Transform.INTERLEAVE_HEAD_HALVES : Transform.NONE;
        boolean outputBias = !family.has(Trait.QKV_BIAS)
                && config.text().get("attention_bias").flag(false);
        boolean qkvBias = outputBias || family.has(Trait.QKV_BIAS);
        boolean mlpBias = config.text().get("mlp_bias").flag(false);
        tensors.claimLinear(to + "attn_q", from + "self_attn.q_proj", rotated, queries, hidden, qkvBias);
        tensors.claimLinear(to + "attn_k", from + "self_attn.k_proj", rotated, keys, hidden, qkvBias);
        tensors.claimLinear(to + "attn_v", from + "self_attn.v_proj", Transform.NONE, keys, hidden, qkvBias);
        tensors.claimLinear(to + "attn_output", from + "self_attn.o_proj", Transform.NONE, hidden, queries, outputBias);
        if (family.has(Trait.GRANITE_MIXTURE)) {
            GraniteConversion.claimMixture(tensors, to, from, model);
        } else if (family.has(Trait.GRANITE_4)) {
            GraniteConversion.claimDense(tensors, to, from, model);
        } else {
            tensors.claimLinear(
                    to + "ffn_gate", from + "mlp.gate_proj", Transform.NONE, model.feedForward(), hidden, mlpBias);
            tensors.claimLinear(
                    to + "ffn_up", from + "mlp.up_proj", Transform.NONE, model.feedForward(), hidden, mlpBias);
            tensors.claimLinear(
                    to + "ffn_down", from + "mlp.down_proj", Transform.NONE, hidden, model.feedForward(), mlpBias);
        }
        new TreeMap<>(family.layerNorms())
                .forEach((name, stored) -> claimNorm(tensors, to + name, from + stored, hidden));
        if (family.has(Trait.QK_NORM)) {
            claimNorm(tensors, to + "attn_q_norm", from + "self_attn.q_norm", model.headSize());
            claimNorm(tensors, to + "attn_k_norm", from + "self_attn.k_norm", model.headSize());
        }
    }

    private void claimNorm(HfTensorMapper tensors, String to, String from, int size) {
        tensors.claim(
                to + ".weight",
                from + ".weight",
                config.family().has(Trait.ZERO_CENTRED_NORMS) ? Transform.ADD_ONE : Transform.NONE,
                size);
    }
}
