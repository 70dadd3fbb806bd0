package shoal.engine.vision;

import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** The first step of a projector. Many threads call it at once. */
interface PatchEmbedding {
    /** The residual stream before the first layer of a {@link VisionTower}, or else the tokens' vectors. */
    Rows embed(Patches patches, Chunk chunk);
}
