package shoal.engine.arch;

import java.util.List;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * Gemma 4's separate draft file, as the model's draft block. Its few narrow layers have only queries. They attend to the keys and values
 * of the model's last two layers that own any, which come with the block's rows and which it stores again. The row at a position has the
 * model's state there, and the id of the token that follows.
 */
final class GemmaAssistant {
    private static final String NEAR = "near";
    private static final String FAR = "far";

    private final ModelConfig config;
    private final MetadataKeys keys;
    private final int layers;
    private final int hidden;
    private final int heads;

    /** The model's parts, with a window and without. */
    private final CachePart near;

    private final CachePart far;

    /** @throws MalformedException if the draft file was made for another model */
    GemmaAssistant(ModelLayout model, MetadataKeys ofModel, int owners) {
        config = model.config();
        near = model.kept().get(owners - 2).part();
        far = model.kept().get(owners - 1).part();
        keys = new MetadataKeys(ofModel.header(), TensorPlaces.DRAFT_FILE);
        layers = keys.bounded("block_count", null, 1, 16);
        hidden = keys.size("embedding_length");
        heads = keys.bounded(
                "attention.head_count", null, 1, ModelConfig.MAX_HIDDEN / Math.max(near.size(), far.size()));
        requireSame("hidden size", keys.size("embedding_length_out"), config.hidden());
        requireSame("head size", keys.size("attention.key_length"), far.size());
        requireSame("head size in windows", keys.size("attention.key_length_swa"), near.size());
        for (int layer = 0; layer < layers; layer++) {
            int kvHeads = (isNear(layer) ? near : far).heads();
            requireSame("KV heads", keys.ofLayer("attention.head_count_kv", layer, heads, 1, heads), kvHeads);
            if (heads % kvHeads != 0) {
                throw new MalformedException(
                        keys.name("attention.head_count") + " is " + heads + ", no multiple of " + kvHeads);
            }
        }
    }

    private static void requireSame(String what, int ofDraft, int ofModel) {
        if (ofDraft != ofModel) {
            throw new MalformedException("the draft file is for another model: it expects " + what + " " + ofDraft
                    + ", and this model has " + ofModel + ". Take the draft file that is published with this model");
        }
    }

    private boolean isNear(int layer) {
        return LayerKinds.hasWindow(keys, layer, layers);
    }

    /** It keeps what has left the window too, since a draft block has no snapshots to go back to. */
    void keep(ModelLayout.Builder layout) {
        layout.keep(NEAR, CachePart.keysAndValues(config.layers(), near.heads(), near.size(), 0))
                .keep(FAR, CachePart.keysAndValues(config.layers(), far.heads(), far.size(), 0));
    }

    /**
     * For the model's last stage, once it has both layers' keys. It undoes their rotation, because the block counts positions from where
     * it began to read. The rows are written now with any state, so that the later layers can still skip the tokens of a prompt.
     */
    void takeKeysAndValues(StageBlocks stage, GemmaAttention attention) {
        for (CachePart part : List.of(near, far)) {
            stage.add(new Op.Rope(
                    carried(stage, GemmaAttention.KEYS, part),
                    part.heads(),
                    part.size(),
                    Ropes.reversed(attention.rope(part.window() > 0))));
        }
        stage.passToDraft(stage.x);
    }

    private static Slot carried(Scope scope, String name, CachePart part) {
        return scope.slot(name + part.layer(), part.heads() * part.size());
    }

    StageProgram program(StageBlocks stage, GemmaAttention attention) {
        Layer block = stage.layers().iterator().next();
        for (CachePart part : List.of(near, far)) {
            Slot unrotated = carried(block, GemmaAttention.KEYS, part);
            block.add(new Op.Rope(unrotated, part.heads(), part.size(), attention.rope(part.window() > 0)));
            block.add(new Op.Store(part(block, part), unrotated, carried(block, GemmaAttention.VALUES, part)));
        }
        var file = new Scope(block, block.tensor("draft."), false);
        // The frequencies are the model's, and the centroids only narrow down which logits are computed.
        List.of("rope_freqs.weight", "masked_embd_centroids.weight", "masked_embd_ordering")
                .forEach(name -> file.weights.ignore(file.tensor(name)));
        Slot token = block.slot("embedded", config.hidden());
        block.add(new ProductOp.Lookup(stage.tokenMatrix("token_embd"), stage.ids(), token));
        block.scale(token, Math.sqrt(config.hidden()));
        Slot x = file.linear("nextn.pre_projection", block.join("token and state", token, stage.x), hidden);
        for (int index = 0; index < layers; index++) {
            var layer = new Scope(block, file.tensor("blk." + index + "."), false);
            CachePart part = isNear(index) ? near : far;
            Slot attended = attend(layer, x, part, part(block, part), attention.rope(isNear(index)));
            layer.addTo(
                    x, layer.normRuns("post_attention_norm", layer.linear("attn_output", attended, hidden), hidden));
            Slot input = layer.normed("ffn_norm", x);
            int width = keys.ofLayer("feed_forward_length", index, null, 1, ModelConfig.MAX_FEED_FORWARD);
            Slot gated = layer.gate(
                    layer.linear("ffn_gate", input, width), layer.linear("ffn_up", input, width), Op.Gating.GELU);
            layer.addTo(x, layer.normRuns("post_ffw_norm", layer.linear("ffn_down", gated, hidden), hidden));
            layer.add(new RowOp.Affine(x, layer.vector("layer_output_scale", 1), null));
        }
        Slot state = file.normed("output_norm", x);
        stage.passToDraft(file.linear("nextn.post_projection", state, config.hidden()));
        stage.logits(state, (_, picked) -> picked, file.tensor("token_embd"));
        return stage.build();
    }

    private static int part(Layer block, CachePart ofModel) {
        return block.part(ofModel.window() > 0 ? NEAR : FAR);
    }

    /** The query stands one position after its row, and has no key of its own. */
    private Slot attend(Scope layer, Slot x, CachePart part, int cached, RopeTable rope) {
        Slot queries = layer.linear("attn_q", layer.normed("attn_norm", x), heads * part.size());
        layer.normRuns("attn_q_norm", queries, part.size());
        // No operation rotates beyond a row's position p, but p + p - (p - 1) is the next one.
        layer.add(new Op.Rope(queries, heads, part.size(), rope));
        layer.add(new Op.Rope(queries, heads, part.size(), rope));
        layer.add(new RowOp.Rotate(queries, part.size(), 0, Ropes.reversed(rope), -1, null));
        Slot attended = layer.slot("attended", queries.width());
        int window = part.window() == 0 ? 0 : Math.max(1, part.window() - 1);
        layer.add(new Op.Attention(cached, queries, heads, new Op.Scores(1f, window, 0, null), attended));
        return attended;
    }
}
