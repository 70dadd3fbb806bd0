package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * The indexer of DeepSeek's sparse attention (DeepSeek-V3.2 report, section 2.1), which chooses the positions that a token sees. A
 * layer without one takes the choice of the layer before, so the choice travels with a token where a cut parts the two.
 *
 * @param pool how many positions share a key, and are chosen together
 * @param chooses whether a layer with attention has an indexer of its own
 */
record Indexer(int heads, int size, int pool, int chosen, IntPredicate chooses) {
    private static final String KEYS = "index";
    private static final String OPEN_POOL = "open pool";
    private static final String CHOICE = "choice of layer ";

    /** @param usually tells which layers choose where the file does not */
    static Indexer read(MetadataKeys keys, IntPredicate usually) {
        int pool = keys.bounded("attention.indexer.kpool", 1, 1, 1_024);
        if (!keys.flag("attention.indexer.kpool_select_tail", true)) {
            throw new MalformedException(
                    keys.name("attention.indexer.kpool_select_tail") + " is false; this variant is not supported");
        }
        return new Indexer(
                keys.count("attention.indexer.head_count"),
                keys.size("attention.indexer.key_length"),
                pool,
                keys.bounded("attention.indexer.top_k", null, pool, ModelConfig.MAX_HIDDEN) / pool,
                layer -> keys.ofLayer("attention.indexer.types", layer, usually.test(layer) ? 1 : 0, 0, 1) == 1);
    }

    /** It is called for each of the model's layers that has attention, in their order. */
    void keep(ModelLayout.Builder layout, int layer) {
        if (chooses.test(layer)) {
            layout.keep(KEYS, CachePart.rows(layer, size, pool, 0));
            if (pool > 1) {
                layout.keep(OPEN_POOL, CachePart.state(layer, 2L * pool * size));
            }
            return;
        }
        int owner = layout.lastKeeping(KEYS)
                .orElseThrow(() -> new MalformedException("layer " + layer
                        + " takes the indexer of an earlier layer, and none has one; convert the model anew"));
        layout.carry(new ModelLayout.Carried(CHOICE + owner, chosen, owner + 1, layer, true));
    }

    /**
     * Returns what the layer sees. A draft block sees all positions, as in llama.cpp, and so needs no snapshots.
     *
     * @param latent the latent vector of the attention's queries
     */
    CacheOp.@Nullable Blocks choose(Layer layer, Slot latent, RopeTable rope) {
        if (layer.stage.isDraftBlock() || !chooses.test(layer.index())) {
            layer.weights.header().tensors().stream()
                    .map(TensorInfo::name)
                    .filter(name -> name.startsWith(layer.tensor("indexer")))
                    .forEach(layer.weights::ignore);
            return layer.stage.isDraftBlock() ? null : new CacheOp.Blocks(layer.part(ATTENTION), pool, choice(layer));
        }
        Slot queries = layer.linear("indexer.attn_q_b", latent, heads * size);
        Slot key = layer.slot("index key", size);
        layer.add(new Op.LayerNorm(
                layer.linear("indexer.attn_k", layer.input(), size),
                layer.vector("indexer.k_norm", size),
                layer.weights.optionalVector(layer.tensor("indexer.k_norm.bias"), size),
                layer.metadata.positive("attention.layer_norm_epsilon", 1e-6f),
                key));
        if (rope.pairs() > 0) {
            layer.add(new RowOp.Rotate(queries, size, 0, rope, 0, null));
            layer.add(new RowOp.Rotate(key, size, 0, rope, 0, null));
        }
        layer.add(new CacheOp.StoreRows(layer.part(KEYS), pool > 1 ? pooled(layer, key) : key));
        Slot choice = choice(layer);
        layer.add(new CacheOp.SelectBlocks(
                layer.part(KEYS), queries, layer.linear("indexer.proj", layer.input(), heads), choice));
        return new CacheOp.Blocks(layer.part(ATTENTION), pool, choice);
    }

    /** Choices that no later layer reads share one slot. */
    private Slot choice(Layer layer) {
        return layer.slot(
                layer.stage.layout.carried().stream()
                        .filter(each -> each.name().startsWith(CHOICE))
                        .filter(each -> each.first() - 1 <= layer.index() && layer.index() <= each.last())
                        .map(ModelLayout.Carried::name)
                        .findFirst()
                        .orElse("selected"),
                chosen);
    }

    private Slot pooled(Layer layer, Slot key) {
        Slot pooled = layer.slot("pooled key", size);
        layer.add(new CacheOp.Compress(
                layer.part(OPEN_POOL),
                layer.join("key and scores", key, layer.linear("indexer_compressor_gate", layer.input(), size)),
                layer.weights.table(layer.tensor("indexer_compressor_ape.weight"), pool, size, false),
                pool,
                pooled));
        return pooled;
    }
}
