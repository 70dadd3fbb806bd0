package shoal.engine.make;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.function.IntConsumer;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/**
 * Collects the tensors of a random model, and the keys that its family adds to those of every {@link Recipe} or replaces. The parts that
 * several families share are here.
 */
final class Blueprint {
    /** The values of {@code expert_gating_func}. */
    static final int SOFTMAX = 1;

    static final int SIGMOID = 2;

    static final int ROOT_OF_SOFTPLUS = 4;

    /** Residual streams of the families that have several. */
    static final int STREAMS = 4;

    final Recipe recipe;
    final int hidden;

    /** Without the architecture's prefix. */
    final SequencedMap<String, MetadataValue> keys = new LinkedHashMap<>();

    final List<TensorInfo> tensors = new ArrayList<>();
    private String prefix = "";

    Blueprint(Recipe recipe) {
        this.recipe = recipe;
        hidden = recipe.hidden();
        weight("token_embd", hidden, recipe.vocabulary());
        if (!recipe.tied()) {
            weight("output", hidden, recipe.vocabulary());
        }
        number("attention.key_length", recipe.headSize());
        number("attention.value_length", recipe.headSize());
        if (recipe.experts() > 0) {
            number("expert_feed_forward_length", recipe.feedForward());
        }
    }

    void number(String key, int value) {
        keys.put(key, new MetadataValue.UInt32(value));
    }

    void real(String key, float value) {
        keys.put(key, new MetadataValue.Float32(value));
    }

    void perLayer(String key, IntUnaryOperator value) {
        keys.put(
                key,
                MetadataValue.Array.ofInts(
                        IntStream.range(0, recipe.layers()).map(value).toArray()));
    }

    /** A window or the like: 2,048 positions of a context of 131,072, and so few of a tiny one that a short text exceeds them. */
    int span() {
        return recipe.context() / 64;
    }

    void yarn(float factor) {
        keys.put("rope.scaling.type", new MetadataValue.Text("yarn"));
        real("rope.scaling.factor", factor);
        number("rope.scaling.original_context_length", (int) (recipe.context() / factor));
    }

    /** One shared expert, and chosen weights that are normalised and then scaled. */
    void scaledRouting(int gating, float scale) {
        number("expert_gating_func", gating);
        number("expert_shared_count", 1);
        real("expert_weights_scale", scale);
        keys.put("expert_weights_norm", new MetadataValue.Bool(true));
    }

    /** Tensors that the action adds belong to the layer that it is given. */
    void eachLayer(IntConsumer action) {
        for (int layer = 0; layer < recipe.layers(); layer++) {
            inLayer(layer, action);
        }
    }

    /** Adds a layer after the last one, which drafts the token after the next. */
    void draftBlock(IntConsumer action) {
        number("block_count", recipe.layers() + 1);
        number("nextn_predict_layers", 1);
        inLayer(recipe.layers(), action.andThen(_ -> {
            weight("nextn.eh_proj", 2 * hidden, hidden);
            norms("nextn.enorm", "nextn.hnorm", "nextn.shared_head_norm");
        }));
    }

    private void inLayer(int layer, IntConsumer action) {
        prefix = "blk." + layer + ".";
        action.accept(layer);
        prefix = "";
    }

    void tensor(String name, GgmlType type, int... dimensions) {
        tensors.add(new TensorInfo(
                prefix + name, Arrays.stream(dimensions).asLongStream().boxed().toList(), type, 0));
    }

    void tensor(String name, int... dimensions) {
        tensor(name, GgmlType.F32, dimensions);
    }

    void weight(String name, int... dimensions) {
        tensor(name + ".weight", dimensions);
    }

    /** Norms of the hidden size. */
    void norms(String... names) {
        for (String name : names) {
            weight(name, hidden);
        }
    }

    int queryWidth() {
        return recipe.heads() * recipe.headSize();
    }

    int keyWidth() {
        return recipe.kvHeads() * recipe.headSize();
    }

    void attention() {
        attention(queryWidth());
    }

    void attention(int queryRows) {
        weight("attn_q", hidden, queryRows);
        weight("attn_k", hidden, keyWidth());
        weight("attn_v", hidden, keyWidth());
        weight("attn_output", queryWidth(), hidden);
    }

    void attentionBiases() {
        tensor("attn_q.bias", queryWidth());
        tensor("attn_k.bias", keyWidth());
        tensor("attn_v.bias", keyWidth());
    }

    void headNorms() {
        weight("attn_q_norm", recipe.headSize());
        weight("attn_k_norm", recipe.headSize());
    }

    void wideNorms() {
        weight("attn_q_norm", queryWidth());
        weight("attn_k_norm", keyWidth());
    }

    void dense(int width) {
        gated("", width);
    }

    /** The experts with their router and the shared one, or the dense feed-forward of a recipe without experts. */
    void feedForward() {
        if (recipe.experts() == 0) {
            dense(recipe.feedForward());
            return;
        }
        weight("ffn_gate_inp", hidden, recipe.experts());
        weight("ffn_gate_exps", hidden, recipe.feedForward(), recipe.experts());
        weight("ffn_up_exps", hidden, recipe.feedForward(), recipe.experts());
        weight("ffn_down_exps", recipe.feedForward(), hidden, recipe.experts());
        if (recipe.sharedFeedForward() > 0) {
            gated("_shexp", recipe.sharedFeedForward());
        }
    }

    void routerBias() {
        tensor("exp_probs_b.bias", recipe.experts());
    }

    /** Layer 0 is dense and as wide as the chosen experts together; the others have experts and a biased router. */
    void denseThenExperts(int layer) {
        if (layer == 0) {
            int width = recipe.expertsUsed() * recipe.feedForward();
            number("leading_dense_block_count", 1);
            number("feed_forward_length", width);
            dense(width);
        } else {
            feedForward();
            routerBias();
        }
    }

    private void gated(String suffix, int width) {
        weight("ffn_gate" + suffix, hidden, width);
        weight("ffn_up" + suffix, hidden, width);
        weight("ffn_down" + suffix, width, hidden);
    }
}
