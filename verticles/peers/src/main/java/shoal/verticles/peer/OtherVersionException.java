package shoal.verticles.peer;

import io.vertx.core.Future;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Protocol;

/** A member, or the running machine of a command, has another version of Shoal. Only {@link Protocol#UPGRADE} connects the two. */
public final class OtherVersionException extends PeerRefusedException {
    private static final long serialVersionUID = 1L;

    private final transient PeerConnection upgradeChannel;

    public OtherVersionException(PeerConnection upgradeChannel, String sentence) {
        super(ErrorCode.VERSION, sentence);
        this.upgradeChannel = upgradeChannel;
    }

    /** The peer, also if it has another version. For the orders of an upgrade. */
    public static Future<PeerConnection> ofAnyVersion(Future<PeerConnection> connected) {
        return connected.recover(failure -> failure instanceof OtherVersionException other
                ? Future.succeededFuture(other.upgradeChannel)
                : Future.failedFuture(failure));
    }
}
