package shoal.core.tracker;

import java.net.URI;
import java.util.HexFormat;
import shoal.codec.base.Hash160;

/**
 * What a client tells a tracker.
 *
 * @param port 0 if the client takes no connections
 * @param left -1 while the size is not known
 * @param key a random number by which the tracker knows the client after a change of address
 * @param trackerId what the tracker has asked to be sent back, one character a byte; empty for nothing
 */
public record AnnounceRequest(
        Hash160 infoHash,
        Hash160 peerId,
        int port,
        long uploaded,
        long downloaded,
        long left,
        AnnounceEvent event,
        int wanted,
        int key,
        String trackerId) {
    /** Many trackers refuse port 0, so clients say 1 for it. */
    static final int NO_PORT = 1;

    private static final int UNKNOWN_LEFT = 16_384;

    int toldPort() {
        return port == 0 ? NO_PORT : port;
    }

    long toldLeft() {
        return left < 0 ? UNKNOWN_LEFT : left;
    }

    /** The address to GET (BEP 3). The tracker's own query is kept, since it may hold a passkey. */
    public URI toUrl(URI tracker) {
        return URI.create(tracker + (tracker.getRawQuery() == null ? "?" : "&")
                + "info_hash=" + TrackerQuery.escape(infoHash.toLatin1())
                + "&peer_id=" + TrackerQuery.escape(peerId.toLatin1())
                + "&port=" + toldPort() + "&uploaded=" + uploaded + "&downloaded=" + downloaded + "&left=" + toldLeft()
                + "&compact=1&no_peer_id=1&numwant=" + wanted + "&key="
                + HexFormat.of().toHexDigits(key)
                + (event == AnnounceEvent.NONE ? "" : "&event=" + event.word())
                + (trackerId.isEmpty() ? "" : "&trackerid=" + TrackerQuery.escape(trackerId)));
    }
}
