package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/** DeepSeek V4's attention: a sliding window, and one compressed row for each block of older text. A row is key and value at once. */
final class CompressedAttention {
    /** Blocks of this size overlap, and an indexer chooses among them. */
    private static final int SPARSE_RATIO = 4;

    private static final String COMPRESSOR = "attn_compressor";
    private static final String INDEXER = "indexer_compressor";
    private static final String OPEN = " of the open block";

    /** Values are rotated too, so a head's result is rotated back. */
    private record Rotation(RopeTable forth, RopeTable back) {
        Rotation(RopeTable table) {
            this(Ropes.shortened(table, table.magnitude()), Ropes.reversed(table));
        }
    }

    private final Rotation plain;
    private final Rotation compressed;

    CompressedAttention(StageBlocks stage, int contextLength) {
        float base = stage.metadata.positive("attention.compress_rope_freq_base", null);
        plain = new Rotation(Ropes.plain(stage.config, stage.config.ropeBase(), RopeTable.Pairing.NEIGHBOURS));
        compressed = new Rotation(
                Ropes.scaled(stage.config, base, stage.weights, contextLength, RopeTable.Pairing.NEIGHBOURS));
    }

    static void keep(ModelLayout.Builder layout, ModelConfig config, MetadataKeys keys, int layer) {
        layout.keep(ATTENTION, CachePart.rows(layer, config.headSize(), 1, keys.size("attention.sliding_window")));
        int ratio = LayerKinds.compressRatio(keys, layer);
        if (ratio > 0) {
            keep(layout, COMPRESSOR, layer, config.headSize(), ratio);
        }
        if (ratio == SPARSE_RATIO) {
            keep(layout, INDEXER, layer, keys.size("attention.indexer.key_length"), ratio);
        }
    }

    private static void keep(ModelLayout.Builder layout, String name, int layer, int size, int ratio) {
        long overlap = overlap(ratio);
        layout.keep(name, CachePart.rows(layer, size, ratio, 0))
                .keep(name + OPEN, CachePart.state(layer, overlap * ratio * 2 * overlap * size));
    }

    private static int overlap(int ratio) {
        return ratio == SPARSE_RATIO ? 2 : 1;
    }

    /** delta = attention over the layer's input. */
    void attend(Layer layer) {
        MetadataKeys keys = layer.metadata;
        int heads = layer.config.heads();
        int size = layer.config.headSize();
        int ratio = LayerKinds.compressRatio(keys, layer.index());
        Rotation rotation = ratio == 0 ? plain : compressed;
        Slot row = layer.linear("attn_kv", layer.input(), size);
        Slot latent = layer.normed(
                "attn_q_a_norm", layer.linear("attn_q_a", layer.input(), keys.size("attention.q_lora_rank")));
        rotate(
                layer,
                layer.normRuns(layer.linear("attn_q_b", latent, layer.queries()), size),
                size,
                rotation.forth(),
                0);
        rotate(layer, layer.normRuns("attn_kv_a_norm", row, size), size, rotation.forth(), 0);
        layer.add(new CacheOp.StoreRows(layer.part(ATTENTION), row));
        CacheOp.Blocks blocks = null;
        if (ratio > 0) {
            compress(layer, COMPRESSOR, size, ratio);
            blocks = new CacheOp.Blocks(
                    layer.part(COMPRESSOR), ratio, ratio == SPARSE_RATIO ? select(layer, latent) : null);
        }
        var scores = new Op.Scores(
                StageBlocks.usualScale(layer.config), keys.size("attention.sliding_window"), 0, layer.sinks());
        layer.add(new CacheOp.AttendRows(
                layer.part(ATTENTION), layer.queries(), heads, 1, 0, scores, blocks, layer.attended()));
        rotate(layer, layer.attended(), size, rotation.back(), 0);
        Slot grouped = layer.perHead(
                "attn_output_a",
                layer.attended(),
                keys.divisor("attention.output_group_count", heads),
                keys.size("attention.output_lora_rank"));
        layer.linear("attn_output_b", grouped, layer.delta);
    }

    private void compress(Layer layer, String name, int size, int ratio) {
        int width = overlap(ratio) * size;
        Slot both = layer.join(
                "values and scores",
                layer.linear(name + "_kv", layer.input(), width),
                layer.linear(name + "_gate", layer.input(), width));
        Slot row = layer.slot(name, size);
        layer.add(new CacheOp.Compress(
                layer.part(name + OPEN),
                both,
                layer.weights.table(layer.tensor(name + "_ape.weight"), ratio, width, false),
                ratio,
                row));
        rotate(layer, layer.normRuns(name + "_norm", row, size), size, compressed.forth(), 1 - ratio);
        layer.add(new CacheOp.StoreRows(layer.part(name), row));
    }

    private Slot select(Layer layer, Slot latent) {
        int heads = layer.metadata.count("attention.indexer.head_count");
        int size = layer.metadata.size("attention.indexer.key_length");
        compress(layer, INDEXER, size, SPARSE_RATIO);
        Slot queries = layer.linear("indexer.attn_q_b", latent, heads * size);
        rotate(layer, queries, size, compressed.forth(), 0);
        Slot selected = layer.slot("selected", layer.metadata.size("attention.indexer.top_k"));
        layer.add(new CacheOp.SelectBlocks(
                layer.part(INDEXER), queries, layer.linear("indexer.proj", layer.input(), heads), selected));
        return selected;
    }

    /** Rotates the last values of each head. */
    private static void rotate(Layer layer, Slot values, int size, RopeTable table, int shift) {
        layer.add(new RowOp.Rotate(values, size, size - 2 * table.pairs(), table, shift, null));
    }
}
