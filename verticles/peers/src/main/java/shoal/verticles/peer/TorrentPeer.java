package shoal.verticles.peer;

/** A torrent client or a tab as a source of one file. Its methods may be called from any thread, and take effect in their order. */
public interface TorrentPeer {
    /** What the peer is banned under, if it comes to that. It stays the same over all of the peer's connections. */
    String identity();

    boolean isBrowser();

    /** Asks for neighbouring blocks of the stored file. */
    void request(long firstBlock, int blockCount);

    void cancel(long firstBlock, int blockCount);

    /** Closes the connection, and makes none before a time on the machines' clock. */
    void drop(String why, long untilNanos);
}
