package shoal.engine.vision;

import java.util.ArrayList;
import java.util.List;
import java.util.function.ObjIntConsumer;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** {@code gemma4v}: the vision encoder of Gemma 4. */
final class Gemma4Tower implements VisionTower {
    private record Attention(
            Norm before,
            Linear query,
            Linear key,
            Linear value,
            Norm queryNorm,
            Norm keyNorm,
            Linear out,
            Norm after) {}

    private record FeedForward(Norm before, Linear gate, Linear up, Linear down, Norm after) {}

    private final VisionWeights weights;
    private final int pooled;
    private final Linear embedding;

    /** The columns' table, then the rows'. */
    private final HostWeights positions;

    private final List<Attention> attentions = new ArrayList<>();
    private final List<FeedForward> feeds = new ArrayList<>();
    private final float[] outputBias;
    private final float[] outputScale;
    private final Linear projection;

    /** @param pooled patches of a token */
    Gemma4Tower(VisionWeights weights, int patchValues, int pooled) {
        this.weights = weights;
        this.pooled = pooled;
        int hidden = weights.hidden;
        embedding = weights.linear("v.patch_embd", hidden, patchValues);
        positions = weights.table("v.position_embd.weight", hidden);
        for (int i = 0; i < weights.layers; i++) {
            String block = "v.blk." + i + ".";
            attentions.add(new Attention(
                    weights.rmsNorm(block + "ln1", hidden),
                    weights.linear(block + "attn_q", hidden, hidden),
                    weights.linear(block + "attn_k", hidden, hidden),
                    weights.linear(block + "attn_v", hidden, hidden),
                    weights.rmsNorm(block + "attn_q_norm", weights.headSize),
                    weights.rmsNorm(block + "attn_k_norm", weights.headSize),
                    weights.linear(block + "attn_out", hidden, hidden),
                    weights.rmsNorm(block + "attn_post_norm", hidden)));
            feeds.add(new FeedForward(
                    weights.rmsNorm(block + "ln2", hidden),
                    weights.linear(block + "ffn_gate", weights.inner, hidden),
                    weights.linear(block + "ffn_up", weights.inner, hidden),
                    weights.linear(block + "ffn_down", hidden, weights.inner),
                    weights.rmsNorm(block + "ffn_post_norm", hidden)));
        }
        outputBias = weights.vector("v.std_bias", hidden, 0);
        outputScale = weights.vector("v.std_scale", hidden, 1);
        projection = weights.linear("mm.input_projection", weights.projected, hidden);
    }

    @Override
    public PatchRope rope(Patches patches) {
        return new PatchRope(weights.headSize, 100, 1, patches, patches::column, patches::row);
    }

    @Override
    public float scoreScale() {
        return 1;
    }

    @Override
    public Rows embed(Patches patches, Chunk chunk) {
        Rows pixels = patches.values(chunk, weights.mean, weights.deviation);
        float[] values = pixels.values();
        for (int i = 0; i < pixels.size(); i++) {
            values[i] = 2 * values[i] - 1;
        }
        Rows stream = embedding.apply(pixels);
        addPositions(weights, positions, stream, patches, chunk);
        return stream;
    }

    static void addPositions(VisionWeights weights, HostWeights positions, Rows stream, Patches patches, Chunk chunk) {
        for (int i = 0; i < chunk.count(); i++) {
            CpuRows.addTo(stream, i, weights.row(positions, patches.column(chunk.first() + i)), 1);
            CpuRows.addTo(stream, i, weights.row(positions, positions.rows() / 2 + patches.row(chunk.first() + i)), 1);
        }
    }

    @Override
    public Heads heads(int layer, EncoderRows stream) {
        Attention attention = attentions.get(layer);
        EncoderRows in = attention.before.apply(stream);
        return new Heads(
                attention.queryNorm.apply(attention.query.apply(in)),
                attention.keyNorm.apply(attention.key.apply(in)),
                weights.rmsNorm(weights.headSize).apply(attention.value.apply(in)));
    }

    @Override
    public EncoderRows finish(int layer, EncoderRows stream, EncoderRows attended) {
        Attention attention = attentions.get(layer);
        EncoderRows middle = stream.add(attention.after.apply(attention.out.apply(attended)));
        FeedForward feed = feeds.get(layer);
        EncoderRows in = feed.before.apply(middle);
        return middle.add(feed.after.apply(feed.down.apply(feed.gate.apply(in).gate(feed.up.apply(in)))));
    }

    @Override
    public void project(int layer, EncoderRows stream, ObjIntConsumer<EncoderRows> out) {
        if (layer < weights.layers - 1) {
            return;
        }
        int hidden = weights.hidden;
        EncoderRows tokens = stream.pool(pooled, (float) Math.sqrt(hidden) / pooled, outputBias, outputScale);
        out.accept(projection.apply(weights.rmsNorm(hidden).apply(tokens)), 0);
    }
}
