package shoal.verticles.torrent.announce;

import io.vertx.core.Future;
import java.net.URI;
import shoal.codec.tracker.AnnounceReply;
import shoal.codec.tracker.AnnounceRequest;

/** Carries one announce to a tracker. */
interface TrackerTransport {
    /** Completes on the caller's context, within a bounded time. A failure's message is a clause for the user. */
    Future<AnnounceReply> announce(URI tracker, AnnounceRequest request);

    void close();
}
