package shoal.codec.gguf;

import java.util.Arrays;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/** Determines which stages need a tensor. A model and its shards give the same answers. */
public final class TensorPlaces {
    /** The architecture of the draft files that Gemma 4 has beside its models. */
    public static final String DRAFT_FILE = "gemma4-assistant";

    private static final String EMBEDDING = "token_embd.weight";
    private static final String PER_LAYER_TABLE = "per_layer_token_embd.weight";

    /** Of a table, memory is planned for so much, which holds the rows of frequent tokens. */
    private static final long CACHED_TABLE_BYTES = 64L << 20;

    private final int blocks;
    private final int layers;
    private final int ngramLayer;
    private final boolean tied;
    private final boolean draftEmbeds;
    private final boolean lfm2;

    /** @throws MalformedException if the number of layers makes no sense */
    public TensorPlaces(Gguf model) {
        String family = model.architecture();
        layers = layerCount(model);
        blocks = blockCount(model);
        int[] ngramLayers = model.ints(family + ".ple.layers");
        ngramLayer = ngramLayers == null || ngramLayers.length == 0 ? -1 : Math.clamp(ngramLayers[0], 0, layers - 1);
        tied = SplitPlanner.hasTiedHead(model);
        String draft = "blk." + layers + ".nextn.";
        draftEmbeds = hasDraftFile(model)
                || (model.tensor(draft + "eh_proj.weight") != null
                        && model.tensor(draft + "embed_tokens.weight") == null);
        lfm2 = family.startsWith("lfm2");
    }

    /** The layers that every token passes: {@code block_count} without draft blocks. A vocabulary file will do. */
    public static int layerCount(Gguf model) {
        String prefix = model.architecture() + ".";
        int count = model.requiredInt(prefix + "block_count");
        if (count < 1 || count > LayerRange.MAX_LAYERS) {
            throw new MalformedException(prefix + "block_count is " + count + ", allowed 1.." + LayerRange.MAX_LAYERS);
        }
        int drafts = model.intValue(prefix + "nextn_predict_layers", 0);
        if (drafts < 0 || drafts >= count) {
            throw new MalformedException(prefix + "nextn_predict_layers is " + drafts + ", allowed 0.." + (count - 1));
        }
        // Some files of DeepSeek V4 name a draft block, and list its ratio, but neither hold nor count it.
        int[] ratios = model.ints("deepseek4.attention.compress_ratios");
        return ratios != null && ratios.length > count ? count : count - drafts;
    }

    /** Layers and draft blocks. */
    public static int blockCount(Gguf model) {
        return model.requiredInt(model.architecture() + ".block_count") + (hasDraftFile(model) ? 1 : 0);
    }

    /**
     * Whether the header includes that of a separate draft file. Its keys then keep their names, and its tensors are those of one more
     * block, as {@code blk.N.draft.NAME}.
     */
    public static boolean hasDraftFile(Gguf model) {
        return !model.architecture().equals(DRAFT_FILE) && model.metadata().containsKey(DRAFT_FILE + ".block_count");
    }

    /** The layers that a file has: a shard's range, or all. */
    public static LayerRange layersIn(Gguf file) {
        return new LayerRange(
                file.intValue(ShardKeys.LAYERS_FIRST, 0), file.intValue(ShardKeys.LAYERS_LAST, layerCount(file) - 1));
    }

    public int layers() {
        return layers;
    }

    /**
     * The one layer that needs a tensor, or -1. Draft blocks go with the last layer.
     *
     * @throws MalformedException if it names a block that the model does not have
     */
    public int layerOf(String name) {
        return name.equals(PER_LAYER_TABLE) ? ngramLayer : Math.min(layers - 1, SplitPlanner.layerOf(name, blocks));
    }

    public boolean isOfDraftBlock(String name) {
        return SplitPlanner.layerOf(name, blocks) >= layers;
    }

    public boolean isNeeded(String name, LayerRange range) {
        int layer = layerOf(name);
        return layer >= 0 ? range.contains(layer) : belongs(name, range.first() == 0, range.last() >= layers - 1);
    }

    private boolean isTable(String name) {
        return name.equals(PER_LAYER_TABLE) || name.equals(EMBEDDING) && !tied;
    }

    /** Whether it is a large table, whose rows are read from the disk as tokens need them. */
    public boolean staysOnDisk(TensorInfo tensor) {
        return isTable(tensor.name()) && tensor.sizeBytes() > CACHED_TABLE_BYTES;
    }

    public long memoryBytes(TensorInfo tensor) {
        return staysOnDisk(tensor) ? CACHED_TABLE_BYTES : tensor.sizeBytes();
    }

    /** The layer in which each token reads all of a tensor, or -1: it reads one row of a table, and nothing of a draft block. */
    int passedIn(String name) {
        if (isTable(name) || isOfDraftBlock(name)) {
            return -1;
        }
        int layer = layerOf(name);
        return layer < 0 && belongs(name, false, true) ? layers - 1 : layer;
    }

    /** Whether a tensor outside of the layers belongs to a stage that is the first, the last, both or neither. */
    boolean belongs(String name, boolean first, boolean last) {
        if (name.equals(EMBEDDING)) {
            return first || (last && (tied || draftEmbeds));
        }
        // LFM2 calls its output norm token_embd_norm.
        if (startsWithAny(name, "output", "cls", "dense_", "altup_unembd")
                || (lfm2 && name.startsWith("token_embd_norm"))) {
            return last;
        }
        return first || !startsWithAny(name, "token_embd", "token_types", "position_embd", "per_layer_", "altup_");
    }

    private static boolean startsWithAny(String name, String... prefixes) {
        return Arrays.stream(prefixes).anyMatch(name::startsWith);
    }
}
