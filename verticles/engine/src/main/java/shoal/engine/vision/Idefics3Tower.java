package shoal.engine.vision;

import java.util.ArrayList;
import java.util.List;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** {@code idefics3}: the SigLIP encoder of SmolVLM and Idefics 3, for one tile. It has learned positions, and no rope. */
final class Idefics3Tower implements VisionTower {
    private record Layer(
            Norm attentionNorm,
            Linear query,
            Linear key,
            Linear value,
            Linear out,
            Norm feedNorm,
            Linear up,
            Linear down) {}

    private final VisionWeights weights;
    private final Linear patchMatrix;
    private final HostWeights positions;
    private final List<Layer> layers = new ArrayList<>();
    private final Norm lastNorm;
    private final Linear projection;

    Idefics3Tower(VisionWeights weights, int patchValues, int patches, int perToken) {
        this.weights = weights;
        int hidden = weights.hidden;
        patchMatrix = weights.linear("v.patch_embd", hidden, patchValues);
        positions = weights.matrix("v.position_embd.weight", patches, hidden);
        // The files of SmolVLM's first months have these two names swapped.
        boolean isSwapped = weights.inner != hidden && weights.columns("v.blk.0.ffn_down.weight") == hidden;
        for (int i = 0; i < weights.layers; i++) {
            String block = "v.blk." + i + ".";
            layers.add(new Layer(
                    weights.layerNorm(block + "ln1", hidden),
                    weights.linear(block + "attn_q", hidden, hidden),
                    weights.linear(block + "attn_k", hidden, hidden),
                    weights.linear(block + "attn_v", hidden, hidden),
                    weights.linear(block + "attn_out", hidden, hidden),
                    weights.layerNorm(block + "ln2", hidden),
                    weights.linear(block + (isSwapped ? "ffn_down" : "ffn_up"), weights.inner, hidden),
                    weights.linear(block + (isSwapped ? "ffn_up" : "ffn_down"), hidden, weights.inner)));
        }
        lastNorm = weights.layerNorm("v.post_ln", hidden);
        projection = weights.linear("mm.model.fc", weights.projected, perToken * hidden);
    }

    @Override
    public @Nullable PatchRope rope(Patches patches) {
        return null;
    }

    @Override
    public float scoreScale() {
        return (float) (1 / Math.sqrt(weights.headSize));
    }

    @Override
    public Rows embed(Patches patches, Chunk chunk) {
        Rows stream = patchMatrix.apply(patches.values(chunk, weights.mean, weights.deviation));
        for (int i = 0; i < chunk.count(); i++) {
            int patch = chunk.first() + i;
            CpuRows.addTo(
                    stream,
                    i,
                    weights.row(positions, patches.row(patch) * patches.columns() + patches.column(patch)),
                    1);
        }
        return stream;
    }

    @Override
    public Heads heads(int index, EncoderRows stream) {
        Layer layer = layers.get(index);
        EncoderRows in = layer.attentionNorm.apply(stream);
        return new Heads(layer.query.apply(in), layer.key.apply(in), layer.value.apply(in));
    }

    @Override
    public EncoderRows finish(int index, EncoderRows stream, EncoderRows attended) {
        Layer layer = layers.get(index);
        EncoderRows middle = stream.add(layer.out.apply(attended));
        return middle.add(
                layer.down.apply(layer.up.apply(layer.feedNorm.apply(middle)).gelu()));
    }

    @Override
    public void project(int layer, EncoderRows stream, ObjIntConsumer<EncoderRows> out) {
        if (layer == layers.size() - 1) {
            out.accept(
                    projection.apply(
                            lastNorm.apply(stream.copy(projection.matrix().columns()))),
                    0);
        }
    }
}
