package shoal.bridge.vision;

import java.util.function.ObjIntConsumer;
import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** The layers of one kind of projector. Every method works on a chunk of whole tokens, and many threads call it at once. */
interface VisionTower extends PatchEmbedding {
    record Heads(Rows queries, Rows keys, Rows values) {}

    double ropeBase();

    float scoreScale();

    /** What a layer's attention reads, before rope. */
    Heads heads(int layer, Rows stream);

    void turn(PatchRope rope, Rows rows, Patches patches, int firstPatch);

    /** Adds a layer's attention and feed-forward network to the stream. */
    void finish(int layer, Rows stream, Rows attended);

    /**
     * Emits what the stream gives after a layer: a row for each token, and which part of the token's vector that is.
     */
    void project(int layer, Rows stream, Chunk chunk, ObjIntConsumer<Rows> out);
}
