package shoal.verticles.experts;

import io.vertx.core.Context;
import shoal.codec.wire.Right;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.store.ModelFileStore;

/**
 * What a node's stages reach other holders with.
 *
 * @param context owns all streams
 */
public record HolderNetwork(Context context, ModelFileStore store, CommandBus bus, String cluster) {
    /** Whether a peer may see activations, and so also which experts they choose. */
    public boolean isColleague(PeerConnection peer) {
        return peer.isTrusted()
                && peer.right().includes(Right.COMPUTE)
                && peer.cluster().equals(cluster);
    }
}
