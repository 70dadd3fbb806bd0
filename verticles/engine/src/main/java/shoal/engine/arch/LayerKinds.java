package shoal.engine.arch;

import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/** Reads the keys by which the attention of a model's layers differs. */
final class LayerKinds {
    private LayerKinds() {}

    /** @param period the last of every so many layers sees all positions, unless the file has a pattern */
    static boolean hasWindow(MetadataKeys keys, int layer, int period) {
        String key = "attention.sliding_window_pattern";
        return keys.isArray(key)
                ? keys.ofLayer(key, layer, null, 0, 1) == 1
                : (layer + 1) % keys.bounded(key, period, 1, LayerRange.MAX_LAYERS) != 0;
    }

    /** 0 for none. */
    static int window(MetadataKeys keys, @Nullable Integer absent) {
        return keys.bounded("attention.sliding_window", absent, 0, ModelConfig.MAX_CONTEXT);
    }

    /** 0 for a layer without attention. */
    static int kvHeads(ModelConfig config, MetadataKeys keys, int layer) {
        String key = "attention.head_count_kv";
        int heads = keys.ofLayer(key, layer, config.kvHeads(), 0, config.heads());
        if (heads > 0 && config.heads() % heads != 0) {
            throw new MalformedException(
                    keys.name(key) + "[" + layer + "] is " + heads + ", allowed are divisors of " + config.heads());
        }
        return heads;
    }

    /** Tokens in a block of compressed or sparse attention; 0 for a layer without blocks. */
    static int compressRatio(MetadataKeys keys, int layer) {
        return keys.ofLayer("attention.compress_ratios", layer, 0, 0, 1_024);
    }

    /** The layout of a model whose layers differ only in having a window or not. */
    static ModelLayout withWindows(ModelConfig config, MetadataKeys keys, int window, int period) {
        var layout = new ModelLayout.Builder(config);
        for (int layer = 0; layer < config.layers(); layer++) {
            layout.keep(
                    ModelLayout.Builder.ATTENTION,
                    CachePart.keysAndValues(
                            layer, config.kvHeads(), config.headSize(), hasWindow(keys, layer, period) ? window : 0));
        }
        return layout.build();
    }
}
