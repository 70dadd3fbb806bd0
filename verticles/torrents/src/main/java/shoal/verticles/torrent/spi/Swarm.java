package shoal.verticles.torrent.spi;

import java.net.URI;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;

/** One torrent under one info-hash, as a {@link Discovery} sees it. A hybrid torrent is two of these. */
public interface Swarm {
    /** @param left -1 while the metadata is not known */
    record Progress(long uploaded, long downloaded, long left) {}

    Hash160 infoHash();

    Hash160 peerId();

    /** The torrent's name, for the log. */
    String name();

    /** Whether the hash is a truncated v2 one, which no browser client knows. */
    boolean isV2();

    /** The trackers that this process may contact, of all kinds. */
    List<URI> trackers();

    /** Whether the DHT may learn of it. The answer turns false if the metadata calls the torrent private. */
    boolean isPublic();

    /** Where this process takes TCP and uTP connections; 0 if it takes none. */
    int port();

    Progress progress();

    /** How many more connections are welcome. */
    int room();

    /** Addresses to dial; names are allowed. */
    void found(List<Endpoint> peers);

    /** Takes a stream that the discovery has set up itself. @param initiator whether this side sends its handshake first */
    void connected(ByteStream stream, boolean initiator);

    /** The file of a torrent of one file; null for other torrents, and until its v2 tree is known. */
    @Nullable SharedFile file();
}
