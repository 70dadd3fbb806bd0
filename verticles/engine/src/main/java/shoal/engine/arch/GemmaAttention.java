package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * The attention of Gemma 4 and 3n. Their last layers read the keys and values of the last two that own any. Where a cut parts them,
 * those travel with each token, and the later stage stores them again.
 */
final class GemmaAttention {
    static final String KEYS = "keys of layer ";
    static final String VALUES = "values of layer ";

    private final RopeTable rope;
    private final RopeTable nearRope;
    private final @Nullable Slot ahead;

    /** It is made after the embedding. @param ahead as in {@link CacheOp.AttendSpans} */
    GemmaAttention(StageBlocks stage, int contextLength, @Nullable Slot ahead) {
        this.ahead = ahead;
        int near = nearHeadSize(stage.config, stage.metadata);
        rope = Ropes.scaled(stage.config, stage.weights, contextLength, RopeTable.Pairing.HALVES);
        nearRope = Ropes.plain(
                stage.metadata.bounded("rope.dimension_count_swa", near, 2, near),
                stage.metadata.positive("rope.freq_base_swa", 10_000f),
                RopeTable.Pairing.HALVES);
        for (int i = 0; i < stage.kept.size(); i++) {
            CachePart part = stage.kept.get(i).part();
            int width = part.heads() * part.size();
            if (part.layer() < stage.range.first()) {
                stage.add(new Op.Store(
                        i, stage.slot(KEYS + part.layer(), width), stage.slot(VALUES + part.layer(), width)));
            }
        }
    }

    RopeTable rope(boolean windowed) {
        return windowed ? nearRope : rope;
    }

    private static int nearHeadSize(ModelConfig config, MetadataKeys keys) {
        return keys.bounded("attention.key_length_swa", config.headSize(), 2, 65_536);
    }

    /** @param owners how many first layers have keys and values of their own */
    static ModelLayout.Builder keep(ModelLayout.Builder layout, ModelConfig config, MetadataKeys keys, int owners) {
        boolean drafts = layout.blocks() > config.layers();
        IntPredicate near = layer -> LayerKinds.hasWindow(keys, layer, 5);
        if ((drafts || owners < config.layers()) && (owners < 2 || !near.test(owners - 2) || near.test(owners - 1))) {
            throw new MalformedException(keys.name("attention.shared_kv_layers")
                    + " must begin after a layer with a window and one without; this variant is not supported");
        }
        for (int layer = 0; layer < owners; layer++) {
            boolean windowed = near.test(layer);
            var part = CachePart.keysAndValues(
                    layer,
                    LayerKinds.kvHeads(config, keys, layer),
                    windowed ? nearHeadSize(config, keys) : config.headSize(),
                    windowed ? keys.size("attention.sliding_window") : 0);
            List<Integer> readers = layer < owners - 2
                    ? List.of()
                    : IntStream.range(owners, config.layers())
                            .filter(reader -> near.test(reader) == windowed)
                            .boxed()
                            .toList();
            layout.keep(new ModelLayout.Kept(ATTENTION, part, readers));
            if (!readers.isEmpty() || (drafts && layer >= owners - 2)) {
                int last = drafts ? config.layers() : readers.getLast();
                for (String name : List.of(KEYS, VALUES)) {
                    layout.carry(
                            new ModelLayout.Carried(name + layer, part.heads() * part.size(), layer + 1, last, false));
                }
            }
        }
        return layout;
    }

    /** delta = norm(attention over the layer's input). */
    void attend(Layer layer) {
        CachePart part = layer.useOwnHeads();
        RopeTable table = rope(part.window() > 0);
        boolean owns = part.layer() == layer.index();
        if (layer.has("attn_qkv") || (owns && layer.has("attn_v"))) {
            layer.project();
        } else {
            layer.linear("attn_q", layer.input(), layer.queries());
            if (owns) {
                layer.join(layer.values().name(), layer.linear("attn_k", layer.input(), layer.keys()));
            }
        }
        if (owns) {
            store(layer, part, table);
        } else {
            layer.normRuns("attn_q_norm", layer.queries(), part.size());
            layer.add(new Op.Rope(layer.queries(), layer.config.heads(), part.size(), table));
            List.of("attn_k", "attn_v", "attn_k_norm")
                    .forEach(name -> layer.weights.ignore(layer.tensor(name + ".weight")));
        }
        Op.Attention attention = layer.attention(new Op.Scores(1f, part.window(), 0, null));
        layer.add(part.window() > 0 && ahead != null ? new CacheOp.AttendSpans(attention, ahead, false) : attention);
        layer.linear("attn_output", layer.attended(), layer.delta);
        layer.normDelta("post_attention_norm");
    }

    private static void store(Layer layer, CachePart part, RopeTable table) {
        layer.normHeads();
        layer.normRuns(layer.values(), part.size());
        layer.rope(table);
        layer.store();
        if (layer.stage.layout.carriedInto(layer.stage.range.last() + 1).stream()
                .anyMatch(each -> each.name().equals(KEYS + layer.index()))) {
            layer.join(KEYS + layer.index(), layer.keys());
            layer.join(VALUES + layer.index(), layer.values());
        }
    }
}
