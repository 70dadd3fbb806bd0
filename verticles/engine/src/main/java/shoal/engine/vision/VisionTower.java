package shoal.engine.vision;

import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderRows;

/** The layers of one kind of projector. Every method works on the patches of whole tokens, and many threads call it at once. */
interface VisionTower extends PatchEmbedding {
    record Heads(EncoderRows queries, EncoderRows keys, EncoderRows values) {}

    /** Null if its positions are all learned. */
    @Nullable PatchRope rope(Patches patches);

    float scoreScale();

    /** What a layer's attention reads, before rope. */
    Heads heads(int layer, EncoderRows stream);

    /** Adds a layer's attention and feed-forward network to the stream, in place. */
    EncoderRows finish(int layer, EncoderRows stream, EncoderRows attended);

    /**
     * Emits what the stream gives after a layer: a row for each token, and which part of the token's vector that is.
     */
    void project(int layer, EncoderRows stream, ObjIntConsumer<EncoderRows> out);
}
