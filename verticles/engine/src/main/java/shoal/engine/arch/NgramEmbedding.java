package shoal.engine.arch;

import java.util.Arrays;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/** In one layer, Qwen 4 adds vectors that it looks up by hashes of the last few token ids. */
final class NgramEmbedding {
    private static final String TABLE = "per_layer_token_embd.weight";
    private static final String LAST_IDS = "last ids";
    private static final String CONVOLUTION = "ple_conv1d";

    private NgramEmbedding() {}

    /** The layer that has it, or -1. */
    static int layer(ModelConfig config, MetadataKeys keys) {
        int[] layers = keys.header().ints(keys.name("ple.layers"));
        if (layers != null && layers.length > 1) {
            throw new MalformedException(
                    keys.name("ple.layers") + " has " + layers.length + " entries, supported is one");
        }
        return layers == null || layers.length == 0 ? -1 : keys.ofLayer("ple.layers", 0, null, 0, config.layers() - 1);
    }

    private static int length(MetadataKeys keys) {
        return keys.bounded("ple.ngram_size", null, 2, 8);
    }

    /** @param width of all streams */
    static void keep(ModelLayout.Builder layout, MetadataKeys keys, int layer, int width) {
        long taps = keys.bounded("ple.conv_kernel", null, 2, RecurrentBlock.MAX_TAPS);
        layout.idsUpTo(layer)
                .keep(LAST_IDS, CachePart.state(layer, length(keys) - 1))
                .keep(CONVOLUTION, CachePart.state(layer, (taps - 1) * length(keys) * width));
    }

    static void add(Layer layer) {
        int hidden = layer.config.hidden();
        Slot found = lookUp(layer);
        Slot keys = layer.normGroups("ple_norm_key", layer.linear("ple_key", found, layer.x.width()), hidden);
        Slot queries = layer.normGroups("ple_norm_query", layer.join("streams", layer.x), hidden);
        Slot gates = layer.scale(layer.dots(keys, queries, layer.x.width() / hidden), 1 / Math.sqrt(hidden));
        layer.apply(layer.apply(gates, RowOp.Function.SIGNED_ROOT, 1e-6f, 0), RowOp.Function.SIGMOID);
        Slot values = layer.mix("streams", layer.linear("ple_value", found, hidden), gates);
        layer.addTo(layer.x, values);
        Slot smoothed =
                layer.convolve(CONVOLUTION, layer.normGroups("ple_norm_conv", values, hidden), length(layer.metadata));
        layer.addTo(layer.x, layer.apply(smoothed, RowOp.Function.SILU));
    }

    private static Slot lookUp(Layer layer) {
        MetadataKeys keys = layer.metadata;
        int heads = (length(keys) - 1) * keys.bounded("ple.heads_per_ngram", null, 1, 64);
        int size = keys.size("embedding_length_per_layer_input");
        int rows = Math.clamp(keys.header().requiredTensor(TABLE).dimensions().getLast(), 1, Integer.MAX_VALUE);
        long[] sizes = new long[heads];
        long[] offsets = new long[heads];
        for (int head = 0; head < heads; head++) {
            sizes[head] = keys.ofLayer("ple.head_vocab_sizes", head, null, 1, rows);
            offsets[head] = keys.ofLayer("ple.head_offsets", head, null, 0, rows - (int) sizes[head]);
        }
        String key = keys.name("ple.layer_multipliers");
        long[] multipliers = keys.header().requiredLongs(key);
        if (multipliers.length < length(keys)) {
            throw new MalformedException(key + " has " + multipliers.length + " entries, needed are " + length(keys));
        }
        Slot found = layer.slot("n-grams", heads * size);
        layer.add(new CacheOp.EmbedNgrams(
                layer.part(LAST_IDS),
                layer.stage.ids(),
                layer.weights.embeddings(TABLE, rows, size),
                Arrays.copyOf(multipliers, length(keys)),
                sizes,
                offsets,
                keys.bounded("ple.eos_token_id", null, 0, layer.config.vocabulary() - 1),
                found));
        return found;
    }
}
