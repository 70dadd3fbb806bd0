package shoal.engine.vision;

import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** {@code gemma4uv}: Gemma 4 12B reads pictures with its own layers, so its projector only embeds the patches. */
final class Gemma4Embedding implements PatchEmbedding {
    /** PyTorch's default. The file names only that of the last norm. */
    private static final float EPSILON = 1e-5f;

    private final VisionWeights weights;
    private final Norm ofPixels;
    private final Linear embedding;
    private final Norm ofPatches;

    /** The columns' table, then the rows'. */
    private final HostWeights positions;

    private final Norm ofPlaced;
    private final Linear projection;

    Gemma4Embedding(VisionWeights weights, int patchValues) {
        this.weights = weights;
        ofPixels = weights.layerNorm("v.patch_norm.1", patchValues, EPSILON);
        embedding = weights.linear("v.patch_embd", weights.hidden, patchValues);
        ofPatches = weights.layerNorm("v.patch_norm.2", weights.hidden, EPSILON);
        positions = weights.table("v.position_embd.weight", weights.hidden);
        ofPlaced = weights.layerNorm("v.patch_norm.3", weights.hidden, EPSILON);
        projection = weights.linear("mm.input_projection", weights.projected, weights.hidden);
    }

    @Override
    public Rows embed(Patches patches, Chunk chunk) {
        Rows stream = ofPatches.apply(
                embedding.apply(ofPixels.apply(patches.values(chunk, weights.mean, weights.deviation))));
        Gemma4Tower.addPositions(weights, positions, stream, patches, chunk);
        return projection.apply(weights.rmsNorm(weights.hidden).apply(ofPlaced.apply(stream)));
    }
}
