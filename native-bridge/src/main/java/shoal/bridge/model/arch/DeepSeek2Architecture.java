package shoal.bridge.model.arch;

import static shoal.bridge.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.model.Architecture;
import shoal.bridge.model.MetadataKeys;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.ModelLayout;
import shoal.bridge.model.Weights;
import shoal.codec.base.LayerRange;

/**
 * DeepSeek V2, V3 and R1, Kimi K2 and GLM-4.7-Flash: multi-head latent attention keeps one row for all heads. Files from before
 * April 2025 lack the matrices for that, and keep the keys and values of each head.
 */
final class DeepSeek2Architecture implements Architecture {
    /** The first files of GLM-4.7-Flash do not say that it routes by sigmoid. */
    private static final int VOCABULARY_OF_GLM = 154_880;

    private record Heads(boolean latent, int rank, int keySize, int valueSize) {
        static Heads read(ModelConfig config, MetadataKeys keys) {
            boolean latent = keys.has("attention.key_length_mla");
            String suffix = latent ? "_mla" : "";
            return new Heads(
                    latent,
                    keys.size("attention.kv_lora_rank"),
                    keys.bounded("attention.key_length" + suffix, null, config.ropeDimensions() + 1, 65_536),
                    keys.size("attention.value_length" + suffix));
        }
    }

    @Override
    public String name() {
        return "deepseek2";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config).draftBlock(keys);
        var heads = Heads.read(config, keys);
        int size = heads.latent()
                ? heads.rank() + config.ropeDimensions()
                : config.heads() * (heads.keySize() + heads.valueSize());
        for (int layer = 0; layer < layout.blocks(); layer++) {
            layout.keep(ATTENTION, CachePart.rows(layer, size, 1, 0));
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        MetadataKeys keys = stage.metadata;
        var heads = Heads.read(config, keys);
        // With this key, YaRN lengthens the scores and not the rotation.
        float slope = keys.positiveUnlessZero("rope.scaling.yarn_log_multiplier", 0);
        RopeTable rope = Ropes.shortened(
                Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS),
                Ropes.yarnLength(keys, slope > 0 ? 0.1 : 0));
        double length = rope.magnitude() * Ropes.yarnLength(keys, slope);
        var scores = Op.Scores.scaled((float) (length * length / Math.sqrt(heads.keySize())));
        Routing.Score score = config.vocabulary() == VOCABULARY_OF_GLM ? Routing.Score.SIGMOID : Routing.Score.SOFTMAX;
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.linear("attn_output", attention(layer, heads, rope, scores), layer.delta);
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.afterDenseLayers(layer, score, false);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }

    private static Slot attention(Layer layer, Heads shape, RopeTable rope, Op.Scores scores) {
        int heads = layer.config.heads();
        int turned = layer.config.ropeDimensions();
        int still = shape.keySize() - turned;
        int part = layer.part(ATTENTION);
        List<Slot> row = layer.fused("attn_kv_a_mqa", layer.input(), shape.rank(), turned);
        Slot queries = queries(layer, heads * shape.keySize());
        layer.add(new RowOp.Rotate(queries, shape.keySize(), still, rope, 0, null));
        layer.temper(queries, "attention.temperature_length");
        layer.add(new Op.Rope(row.getLast(), 1, turned, rope));
        Slot latent = layer.normRuns("attn_kv_a_norm", row.getFirst(), shape.rank());
        if (shape.latent()) {
            layer.add(new CacheOp.StoreRows(part, layer.join("cached", latent, row.getLast())));
            Slot absorbed = layer.perHead(
                    "attn_k_b",
                    layer.gather("unrotated", heads, Scope.ofHeads(queries, heads, 0, still)),
                    heads,
                    shape.rank());
            Slot asking = layer.gather(
                    "queries",
                    heads,
                    Scope.ofHeads(absorbed, heads, 0, shape.rank()),
                    Scope.ofHeads(queries, heads, still, turned));
            layer.add(new CacheOp.AttendRows(part, asking, heads, 1, 0, scores, null, absorbed));
            return layer.perHead("attn_v_b", absorbed, heads, shape.valueSize());
        }
        Slot expanded = layer.linear("attn_kv_b", latent, heads * (still + shape.valueSize()));
        Slot keys =
                layer.gather("keys", heads, Scope.ofHeads(expanded, heads, 0, still), RowOp.Columns.all(row.getLast()));
        Slot values = layer.gather("values", heads, Scope.ofHeads(expanded, heads, still, shape.valueSize()));
        layer.add(new CacheOp.StoreRows(part, layer.join("cached", keys, values)));
        layer.add(new CacheOp.AttendRows(part, queries, heads, heads, keys.width(), scores, null, values));
        return values;
    }

    private static Slot queries(Layer layer, int width) {
        int rank = layer.metadata.bounded("attention.q_lora_rank", 0, 0, ModelConfig.MAX_HIDDEN);
        if (rank == 0 || layer.has("attn_q")) {
            return layer.linear("attn_q", layer.input(), width);
        }
        return layer.linear(
                "attn_q_b", layer.normed("attn_q_a_norm", layer.linear("attn_q_a", layer.input(), rank)), width);
    }
}
