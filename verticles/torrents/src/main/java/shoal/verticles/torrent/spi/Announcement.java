package shoal.verticles.torrent.spi;

import io.vertx.core.Future;

/** One swarm at one tracker, or in the DHT. */
public interface Announcement {
    /** The download has become whole. */
    void completed();

    /** The swarm lacks peers. This may be called every few seconds, so the announcement keeps to its own minimum interval. */
    void findMore();

    /**
     * Describes the source and its outcome, for a message: {@code udp://host:6969 (does not answer)}. It holds no
     * passkey.
     */
    String status();

    /** Takes leave; completes within two seconds, and never fails. */
    Future<Void> stop();
}
