package shoal.engine.generate;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.group.Cut;
import shoal.bridge.kernel.group.Packing;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerWeights;
import shoal.core.group.StageWork;
import shoal.core.placement.CutCosts;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * Estimates what a group's schedule asks for, from the model's metadata alone, since a coordinator has no tensors. It takes each layer for a
 * transformer's: attention, and then a gated feed-forward part or experts.
 *
 * @param kind of the weights, as {@link LayerWeights#kind}
 * @param contextLength that must fit, as for {@link ContextMemory#cuts}
 */
public record GroupWork(ContextMemory memory, String kind, int contextLength) {
    private static final Set<String> UNQUANTISED = Set.of("F32", "F16", "BF16", "F8_E4M3");

    public StageWork of(LayerWeights.Part stage) {
        ModelConfig config = memory.config();
        LayerRange layers = stage.layers();
        int dealt = dealtLayers(layers).size();
        boolean last = layers.last() == config.layers() - 1;
        double queries = (double) config.heads() * config.headSize();
        double keysAndValues = 2.0 * config.kvHeads() * config.headSize();
        // The sizes are rows of the hidden width.
        double feedForward = 3.0 * config.feedForward() * Math.max(1, config.experts()) * layers.count();
        double rows = (2 * queries + keysAndValues) * layers.count() + feedForward + (last ? config.vocabulary() : 0);
        long headBytes = (long) (stage.tokenBytes() * (queries + keysAndValues) * dealt / rows);
        long expertBytes = config.experts() == 0 ? 0 : (long) (stage.tokenBytes() * feedForward / rows);
        CutCosts cuts = memory.cuts(List.of(layers), contextLength);
        long context = cuts.contextBytes(0, 0);
        return new StageWork(
                layers,
                new StageWork.Weights(
                        stage.tokenBytes() - headBytes - expertBytes,
                        Math.max(0, stage.memoryBytes() - stage.tokenBytes()) + context),
                new StageWork.Heads(config.kvHeads(), headBytes, dealt == 0 ? 0 : context),
                new StageWork.Experts(config.experts(), config.expertsUsed(), expertBytes),
                exchanges(layers.count(), dealt, last));
    }

    /** The layers whose KV heads are dealt out. Windows, states and latent rows stay with the leader. */
    private Set<Integer> dealtLayers(LayerRange layers) {
        return memory.layout().keptBy(layers).stream()
                .map(ModelLayout.Kept::part)
                .filter(part -> part.kind() == CachePart.Kind.KEYS_AND_VALUES && part.window() == 0)
                .map(CachePart::layer)
                .filter(layers::contains)
                .collect(Collectors.toSet());
    }

    private StageWork.Exchanges exchanges(int layers, int dealt, boolean last) {
        ModelConfig config = memory.config();
        boolean mixture = config.experts() > 0;
        long queries = (long) config.heads() * config.headSize();
        long hidden = (long) Float.BYTES * config.hidden();
        long feedForward = mixture
                ? config.expertsUsed() * hidden
                : input(config.feedForward(), Cut.Rows.unit(config.feedForward())) + hidden;
        long keysAndValues = 2L * Float.BYTES * config.kvHeads() * config.headSize();
        // The stage's input is one more. A last stage also gathers before it drops the rows without logits, and gathers
        // the logits.
        int count = layers * (mixture ? 3 : 4) + layers - dealt + (last ? 3 : 1);
        return new StageWork.Exchanges(
                count,
                hidden + layers * (input(queries, queries / config.kvHeads()) + hidden + feedForward),
                layers * keysAndValues
                        + (layers - dealt) * Float.BYTES * queries
                        + (last ? (long) Float.BYTES * config.vocabulary() : 0));
    }

    /** The bytes of values that only a matrix reads. They are packed if they are dealt out in whole blocks. */
    private long input(long values, long unit) {
        return UNQUANTISED.contains(kind.split("/", -1)[0]) || unit % Packing.BLOCK != 0
                ? Float.BYTES * values
                : values * Packing.BLOCK_BYTES / Packing.BLOCK;
    }
}
