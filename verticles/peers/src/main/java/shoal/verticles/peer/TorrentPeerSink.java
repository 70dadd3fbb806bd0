package shoal.verticles.peer;

import java.net.URI;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;

/** Takes the sources of a running fetch that are no Shoal peers. Its methods may be called from any thread, and take effect in their order. */
public interface TorrentPeerSink {
    /**
     * A part of the stored file that a web seed has as a file of its own (BEP 19).
     *
     * @param path below the web seed's folder, with slashes
     * @param offset where that file begins in the stored one; it may be negative
     */
    record WebFile(String path, long offset, long length) {}

    /** The peer answers requests from now on. @param pieces of the stored file; the fetch owns the set from now on */
    void joined(TorrentPeer peer, BitSet pieces);

    void has(TorrentPeer peer, int piece);

    /** Whole blocks have come. @param lease holds the data; the fetch releases it once */
    void arrived(TorrentPeer peer, long firstBlock, ByteBuffer data, PooledBuffer lease);

    /** What the peer still owes will not come. */
    void left(TorrentPeer peer);

    /** @param files empty for a torrent of one file; bytes that none of them covers are padding */
    void webSeed(URI address, List<WebFile> files);
}
