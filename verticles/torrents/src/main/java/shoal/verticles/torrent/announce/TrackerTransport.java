package shoal.verticles.torrent.announce;

import io.vertx.core.Future;
import java.net.URI;
import shoal.codec.base.PeerAddress;
import shoal.core.tracker.AnnounceReply;
import shoal.core.tracker.AnnounceRequest;
import shoal.verticles.torrent.spi.Hearsay;

/** Carries one announce to a tracker. */
interface TrackerTransport {
    /** Completes on the caller's context, within a bounded time. The reply's peers are {@link #believed}, and a failure's message is a clause for the user. */
    Future<AnnounceReply> announce(URI tracker, AnnounceRequest request);

    void close();

    /** The reply without the peers that a tracker at this address cannot mean. */
    static AnnounceReply believed(AnnounceReply reply, PeerAddress tracker) {
        return reply instanceof AnnounceReply.Peers named
                ? new AnnounceReply.Peers(
                        Hearsay.believed(tracker, named.peers()),
                        named.intervalSeconds(),
                        named.minIntervalSeconds(),
                        named.warning(),
                        named.trackerId())
                : reply;
    }
}
