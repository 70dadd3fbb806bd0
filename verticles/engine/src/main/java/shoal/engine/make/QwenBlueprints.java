package shoal.engine.make;

import static shoal.engine.make.Blueprint.STREAMS;

import java.util.List;
import java.util.function.IntConsumer;
import shoal.codec.gguf.MetadataValue.Array;

/** The tensors and keys of Qwen's vision families, and of those with Gated DeltaNet layers. */
final class QwenBlueprints {
    /** The recipe whose n-gram table is several times the rest, as in the published models. */
    static final String WITH_LARGE_TABLE = "qwen4exp-table-6b";

    private static final int FULL_ATTENTION_INTERVAL = 4;
    private static final int TAPS = 4;

    private QwenBlueprints() {}

    static void qwen2vl(Blueprint b) {
        int eighth = b.recipe.headSize() / 16;
        b.keys.put("rope.dimension_sections", Array.ofInts(2 * eighth, 3 * eighth, 3 * eighth, 0));
        TransformerBlueprints.plain(b);
        b.eachLayer(_ -> b.attentionBiases());
    }

    static void qwen3vl(Blueprint b) {
        int sixteenth = b.recipe.headSize() / 32;
        b.keys.put("rope.dimension_sections", Array.ofInts(6 * sixteenth, 5 * sixteenth, 5 * sixteenth, 0));
        b.number("n_deepstack_layers", Math.min(3, b.recipe.layers() - 1));
        TransformerBlueprints.plain(b);
        b.eachLayer(_ -> b.headNorms());
    }

    static void qwen35(Blueprint b) {
        ropeSections(b);
        b.draftBlock(hybrid(b, List.of("ssm_beta", "ssm_alpha")));
    }

    static void qwen3next(Blueprint b) {
        hybrid(b, List.of("ssm_ba"));
    }

    /** Returns what adds one layer. */
    private static IntConsumer hybrid(Blueprint b, List<String> gates) {
        DeltaNet net = DeltaNet.of(b);
        IntConsumer each = layer -> {
            b.norms("attn_norm", "post_attention_norm");
            if (attends(layer) || layer == b.recipe.layers()) {
                gatedAttention(b);
            } else {
                b.weight("attn_qkv", b.hidden, net.channels());
                b.weight("attn_gate", b.hidden, net.inner());
                gates.forEach(name -> b.weight(name, b.hidden, 2 * net.heads() / gates.size()));
                net.recurrence(b);
            }
            feedForward(b);
        };
        b.norms("output_norm");
        b.eachLayer(each);
        return each;
    }

    static void qwen4(Blueprint b) {
        DeltaNet net = DeltaNet.of(b);
        int wide = STREAMS * b.hidden;
        int rank = b.hidden / 8;
        int indexSize = b.recipe.headSize() / 2;
        int indexHeads = 4;
        ropeSections(b);
        b.number("hyper_connection.count", STREAMS);
        b.number("hyper_connection.low_rank", rank);
        b.number("attention.indexer.head_count", indexHeads);
        b.number("attention.indexer.key_length", indexSize);
        b.number("attention.indexer.top_k", 2048);
        b.perLayer("attention.compress_ratios", layer -> attends(layer) ? 4 : 0);
        b.weight("output_hc_norm", wide);
        b.weight("output_hc_down", wide, rank);
        b.weight("output_hc_up", rank, wide);
        b.eachLayer(layer -> {
            for (String mixer : List.of("hc_attn", "hc_ffn")) {
                b.weight(mixer + "_norm", wide);
                b.weight(mixer + "_down_inject", wide, rank + STREAMS);
                b.weight(mixer + "_up", rank, wide);
            }
            if (attends(layer)) {
                gatedAttention(b);
                b.weight("indexer.q_proj", b.hidden, indexHeads * indexSize);
                b.weight("indexer.k_proj", b.hidden, indexSize);
                b.weight("indexer.q_norm", indexSize);
                b.weight("indexer.k_norm", indexSize);
            } else {
                b.weight("attn_qkv_gate", b.hidden, net.channels() + net.inner());
                b.weight("ssm_beta_alpha", b.hidden, 2 * net.heads());
                net.recurrence(b);
            }
            feedForward(b);
        });
        ngrams(b, 1);
    }

    /** Two hash heads each for pairs and triples of tokens. */
    private static void ngrams(Blueprint b, int layer) {
        int rows = b.recipe.name().equals(WITH_LARGE_TABLE) ? 5_000_001 : b.recipe.vocabulary() - 1;
        int wide = STREAMS * b.hidden;
        b.keys.put("ple.layers", Array.ofInts(layer));
        b.number("ple.ngram_size", 3);
        b.number("ple.heads_per_ngram", 2);
        b.number("ple.conv_kernel", TAPS);
        b.number("ple.eos_token_id", b.recipe.vocabulary() - 1);
        b.number("embedding_length_per_layer_input", b.hidden / 4);
        b.keys.put("ple.layer_multipliers", Array.ofUnsignedLongs(0x9e3779b97f5L, 0xbf58476d1cfL, 0x94d049bb133L));
        b.keys.put("ple.head_offsets", Array.ofUnsignedLongs(0, rows, 2L * rows, 3L * rows));
        b.keys.put("ple.head_vocab_sizes", Array.ofUnsignedLongs(rows, rows - 2, rows - 4, rows));
        b.weight("per_layer_token_embd", b.hidden / 4, 4 * rows);
        String prefix = "blk." + layer + ".ple_";
        b.weight(prefix + "key", b.hidden, wide);
        b.weight(prefix + "value", b.hidden, b.hidden);
        b.weight(prefix + "conv1d", TAPS, wide);
        List.of("norm_key", "norm_query", "norm_conv").forEach(name -> b.weight(prefix + name, wide));
    }

    private static boolean attends(int layer) {
        return (layer + 1) % FULL_ATTENTION_INTERVAL == 0;
    }

    private static void ropeSections(Blueprint b) {
        int pairs = b.recipe.headSize() / 8;
        b.keys.put("rope.dimension_sections", Array.ofInts((pairs + 2) / 3, (pairs + 1) / 3, pairs / 3, 0));
    }

    private static void gatedAttention(Blueprint b) {
        b.attention(2 * b.queryWidth());
        b.headNorms();
    }

    private static void feedForward(Blueprint b) {
        b.feedForward();
        if (b.recipe.sharedFeedForward() > 0) {
            b.weight("ffn_gate_inp_shexp", b.hidden);
        }
    }

    /** @param heads of values; the published mixtures have two for each head of keys */
    private record DeltaNet(int size, int keyHeads, int heads) {
        /** Also writes the keys. */
        static DeltaNet of(Blueprint b) {
            Recipe recipe = b.recipe;
            var net = new DeltaNet(
                    recipe.headSize() / 2, recipe.heads() * (recipe.experts() > 0 ? 1 : 2), 2 * recipe.heads());
            b.real("attention.layer_norm_rms_epsilon", 1e-6f);
            b.number("rope.dimension_count", recipe.headSize() / 4);
            b.number("full_attention_interval", FULL_ATTENTION_INTERVAL);
            b.number("ssm.conv_kernel", TAPS);
            b.number("ssm.state_size", net.size);
            b.number("ssm.group_count", net.keyHeads);
            b.number("ssm.time_step_rank", net.heads);
            b.number("ssm.inner_size", net.inner());
            return net;
        }

        int inner() {
            return heads * size;
        }

        int channels() {
            return 2 * keyHeads * size + inner();
        }

        void recurrence(Blueprint b) {
            b.weight("ssm_conv1d", TAPS, channels());
            b.tensor("ssm_dt.bias", heads);
            b.tensor("ssm_a", heads);
            b.weight("ssm_norm", size);
            b.weight("ssm_out", inner(), b.hidden);
        }
    }
}
