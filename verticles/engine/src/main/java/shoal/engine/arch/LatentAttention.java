package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * Multi-head latent attention (DeepSeek-V2 report, section 2.1), which keeps one row for all heads. Files from before April 2025 lack
 * the matrices for that, and keep the keys and values of each head.
 */
final class LatentAttention {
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

    final RopeTable rope;
    private final Heads shape;
    private final Op.Scores scores;

    LatentAttention(StageBlocks stage, int contextLength) {
        MetadataKeys keys = stage.metadata;
        shape = Heads.read(stage.config, keys);
        // With this key, YaRN lengthens the scores and not the rotation.
        float slope = keys.positiveUnlessZero("rope.scaling.yarn_log_multiplier", 0);
        rope = Ropes.shortened(
                Ropes.scaled(stage.config, stage.weights, contextLength, RopeTable.Pairing.NEIGHBOURS),
                Ropes.yarnLength(keys, slope > 0 ? 0.1 : 0));
        double length = rope.magnitude() * Ropes.yarnLength(keys, slope);
        scores = Op.Scores.scaled((float) (length * length / Math.sqrt(shape.keySize())));
    }

    static void keep(ModelLayout.Builder layout, ModelConfig config, MetadataKeys keys, int layer) {
        var heads = Heads.read(config, keys);
        int size = heads.latent()
                ? heads.rank() + config.ropeDimensions()
                : config.heads() * (heads.keySize() + heads.valueSize());
        layout.keep(ATTENTION, CachePart.rows(layer, size, 1, 0));
    }

    /** delta = attention over all positions. */
    void attend(Layer layer) {
        attend(layer, _ -> null);
    }

    /** @param choice gets the queries' latent vector, and gives the blocks that a token sees, or null for all */
    void attend(Layer layer, Function<Slot, CacheOp.@Nullable Blocks> choice) {
        int heads = layer.config.heads();
        int turned = layer.config.ropeDimensions();
        List<Slot> row = turned == 0
                ? List.of(layer.linear("attn_kv_a_mqa", layer.input(), shape.rank()))
                : layer.fused("attn_kv_a_mqa", layer.input(), shape.rank(), turned);
        int rank = layer.metadata.bounded("attention.q_lora_rank", 0, 0, ModelConfig.MAX_HIDDEN);
        boolean direct = rank == 0 || layer.has("attn_q");
        Slot source =
                direct ? layer.input() : layer.normed("attn_q_a_norm", layer.linear("attn_q_a", layer.input(), rank));
        Slot queries = layer.linear(direct ? "attn_q" : "attn_q_b", source, heads * shape.keySize());
        if (turned > 0) {
            layer.add(new RowOp.Rotate(queries, shape.keySize(), shape.keySize() - turned, rope, 0, null));
            layer.add(new Op.Rope(row.getLast(), 1, turned, rope));
        }
        layer.temper(queries, "attention.temperature_length");
        layer.normRuns("attn_kv_a_norm", row.getFirst(), shape.rank());
        CacheOp.Blocks blocks = choice.apply(source);
        layer.linear(
                "attn_output",
                shape.latent() ? absorbed(layer, queries, row, blocks) : expanded(layer, queries, row, blocks),
                layer.delta);
    }

    /**
     * Prompts take this form too, although it is slow for them, so that a replay gives the same bits as the answer's steps.
     *
     * @param row the latent vector, and the rotated part of the key if there is one
     */
    private Slot absorbed(Layer layer, Slot queries, List<Slot> row, CacheOp.@Nullable Blocks blocks) {
        int heads = layer.config.heads();
        int turned = layer.config.ropeDimensions();
        int still = shape.keySize() - turned;
        int part = layer.part(ATTENTION);
        layer.add(new CacheOp.StoreRows(part, layer.join("cached", row.toArray(Slot[]::new))));
        Slot absorbed = layer.perHead(
                "attn_k_b",
                layer.gather("unrotated", heads, Scope.ofHeads(queries, heads, 0, still)),
                heads,
                shape.rank());
        Slot asking = turned == 0
                ? layer.join("queries", absorbed)
                : layer.gather(
                        "queries",
                        heads,
                        Scope.ofHeads(absorbed, heads, 0, shape.rank()),
                        Scope.ofHeads(queries, heads, still, turned));
        layer.add(new CacheOp.AttendRows(part, asking, heads, 1, 0, scores, blocks, absorbed));
        return layer.perHead("attn_v_b", absorbed, heads, shape.valueSize());
    }

    private Slot expanded(Layer layer, Slot queries, List<Slot> row, CacheOp.@Nullable Blocks blocks) {
        if (row.size() == 1) {
            throw new MalformedException(layer.metadata.name("attention.key_length_mla")
                    + " is missing, which a model without rope needs; convert the model anew");
        }
        int heads = layer.config.heads();
        int still = shape.keySize() - layer.config.ropeDimensions();
        int part = layer.part(ATTENTION);
        Slot expanded = layer.linear("attn_kv_b", row.getFirst(), heads * (still + shape.valueSize()));
        Slot keys =
                layer.gather("keys", heads, Scope.ofHeads(expanded, heads, 0, still), RowOp.Columns.all(row.getLast()));
        Slot values = layer.gather("values", heads, Scope.ofHeads(expanded, heads, still, shape.valueSize()));
        layer.add(new CacheOp.StoreRows(part, layer.join("cached", keys, values)));
        layer.add(new CacheOp.AttendRows(part, queries, heads, heads, keys.width(), scores, blocks, values));
        return values;
    }
}
