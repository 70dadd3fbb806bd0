package shoal.engine.arch;

import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.PictureRow;

/**
 * Qwen's interleaved M-RoPE, and what else its layers take from pictures.
 *
 * @param offsets null where every token has one position
 */
record QwenPositions(RopeTable table, @Nullable Slot offsets, List<Slot> deepstack) {
    private static final String OFFSETS = "position offsets";
    private static final String DEEPSTACK = "deepstack ";
    private static final String SECTIONS = "rope.dimension_sections";

    /** Lets a model see, if its file has sections of positions. */
    static ModelLayout.Builder layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config);
        if (keys.has(SECTIONS)) {
            int depth = depth(config, keys);
            layout.pictures(1 + depth).carry(new ModelLayout.Carried(OFFSETS, 3, 0, config.layers() - 1, true));
            for (int i = 0; i < depth; i++) {
                layout.carry(new ModelLayout.Carried(DEEPSTACK + i, config.hidden(), 0, i, false));
            }
        }
        return layout;
    }

    private static int depth(ModelConfig config, MetadataKeys keys) {
        return keys.bounded("n_deepstack_layers", 0, 0, Math.min(config.layers(), 32));
    }

    /** It is called after the embedding. */
    static QwenPositions of(StageBlocks stage, int contextLength) {
        RopeTable table = Ropes.scaled(stage.config, stage.weights, contextLength, RopeTable.Pairing.HALVES);
        for (int pair = 0; stage.metadata.has(SECTIONS) && pair < table.pairs(); pair++) {
            // llama.cpp does not turn the pairs beyond a section's length.
            if (pair / 3 >= stage.metadata.ofLayer(SECTIONS, pair % 3, null, 0, ModelConfig.MAX_HIDDEN)) {
                table.frequencies()[pair] = 0;
            }
        }
        if (stage.layout.pictureWidth() == 0 || stage.isDraftBlock()) {
            return new QwenPositions(table, null, List.of());
        }
        int hidden = stage.config.hidden();
        return new QwenPositions(
                table,
                stage.ofPictures(OFFSETS, PictureRow.OFFSETS, 3),
                IntStream.range(0, depth(stage.config, stage.metadata))
                        .mapToObj(i -> stage.ofPictures(DEEPSTACK + i, PictureRow.VECTOR + (i + 1) * hidden, hidden))
                        .toList());
    }

    void rotate(Layer layer) {
        for (Slot slot : List.of(layer.queries(), layer.keys())) {
            layer.add(new RowOp.Rotate(slot, layer.config.headSize(), 0, table, 0, offsets));
        }
    }

    void addDeepstack(Layer layer) {
        if (layer.index() < deepstack.size()) {
            layer.addTo(layer.x, deepstack.get(layer.index()));
        }
    }
}
