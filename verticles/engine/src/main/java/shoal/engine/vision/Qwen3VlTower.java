package shoal.engine.vision;

import java.util.ArrayList;
import java.util.List;
import java.util.function.ObjIntConsumer;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** {@code qwen3vl_merger}: the vision encoder of Qwen3-VL and Qwen 3.5. */
final class Qwen3VlTower implements VisionTower {
    private record Layer(Norm attentionNorm, Linear qkv, Linear out, Norm feedNorm, Linear up, Linear down) {}

    /** Turns the four patches of a token into one part of its vector. */
    private record Merger(int afterLayer, Norm norm, Linear up, Linear down) {}

    private final VisionWeights weights;
    private final Linear firstFrame;
    private final HostWeights secondFrame;
    private final HostWeights positions;
    private final List<Layer> layers = new ArrayList<>();

    /** The one that replaces the embedding, then the deepstack ones. */
    private final List<Merger> mergers = new ArrayList<>();

    Qwen3VlTower(VisionWeights weights, int patchValues) {
        this.weights = weights;
        int hidden = weights.hidden;
        firstFrame = weights.linear("v.patch_embd", hidden, patchValues);
        secondFrame = weights.matrix("v.patch_embd.weight.1", hidden, patchValues);
        positions = weights.table("v.position_embd.weight", hidden);
        addMerger(weights.layers - 1, weights.layerNorm("v.post_ln", hidden), "mm.0", "mm.2");
        for (int i = 0; i < weights.layers; i++) {
            String block = "v.blk." + i + ".";
            layers.add(new Layer(
                    weights.layerNorm(block + "ln1", hidden),
                    weights.linear(block + "attn_qkv", 3 * hidden, hidden),
                    weights.linear(block + "attn_out", hidden, hidden),
                    weights.layerNorm(block + "ln2", hidden),
                    weights.linear(block + "ffn_up", weights.inner, hidden),
                    weights.linear(block + "ffn_down", hidden, weights.inner)));
            String deep = "v.deepstack." + i + ".";
            if (weights.has(deep + "fc1.weight")) {
                addMerger(i, weights.layerNorm(deep + "norm", 4 * hidden), deep + "fc1", deep + "fc2");
            }
        }
    }

    private void addMerger(int layer, Norm norm, String up, String down) {
        int merged = 4 * weights.hidden;
        mergers.add(new Merger(
                layer, norm, weights.linear(up, merged, merged), weights.linear(down, weights.projected, merged)));
    }

    @Override
    public PatchRope rope(Patches patches) {
        return new PatchRope(weights.headSize, 10_000, 2, patches, patches::row, patches::column);
    }

    @Override
    public float scoreScale() {
        return (float) (1 / Math.sqrt(weights.headSize));
    }

    /** A picture counts as two equal frames of a video. The square table of positions is stretched over it bilinearly. */
    @Override
    public Rows embed(Patches patches, Chunk chunk) {
        Rows pixels = patches.values(chunk, weights.mean, weights.deviation);
        Rows stream = firstFrame.apply(pixels).add(pixels.times(secondFrame));
        int side = (int) Math.sqrt(positions.rows());
        for (int i = 0; i < chunk.count(); i++) {
            double y = patches.row(chunk.first() + i) * (side - 1.0) / (patches.rows() - 1);
            double x = patches.column(chunk.first() + i) * (side - 1.0) / (patches.columns() - 1);
            for (int row = (int) y; row <= Math.ceil(y); row++) {
                for (int column = (int) x; column <= Math.ceil(x); column++) {
                    double share = (1 - Math.abs(y - row)) * (1 - Math.abs(x - column));
                    CpuRows.addTo(stream, i, weights.row(positions, row * side + column), (float) share);
                }
            }
        }
        return stream;
    }

    @Override
    public Heads heads(int layer, EncoderRows stream) {
        EncoderRows in = layers.get(layer).attentionNorm.apply(stream);
        Linear qkv = layers.get(layer).qkv;
        return new Heads(
                qkv.third(0).apply(in), qkv.third(1).apply(in), qkv.third(2).apply(in));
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
        for (int part = 0; part < mergers.size(); part++) {
            Merger merger = mergers.get(part);
            if (merger.afterLayer == layer) {
                EncoderRows merged = merger.norm.apply(stream.copy(4 * weights.hidden));
                out.accept(merger.down.apply(merger.up.apply(merged).gelu()), part);
            }
        }
    }
}
