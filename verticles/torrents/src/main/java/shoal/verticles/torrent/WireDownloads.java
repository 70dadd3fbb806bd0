package shoal.verticles.torrent;

import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.MalformedException;
import shoal.core.bittorrent.FileSpan;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.TorrentPeerSink;

/** The requests to one peer, of all files together: it keeps to the peer's queue length, and hands each block to the source that asked. */
final class WireDownloads {
    /** What clients assume of a peer that does not say how many requests it queues (BEP 10). */
    private static final int ASSUMED_QUEUE = 250;

    private static final int MAX_QUEUE = 2000;
    private static final int UNASKED_BLOCKS_ALLOWED = 64;
    private static final long REJECTED_PAUSE_NANOS = 1_000_000_000L;

    private final TorrentSwarm swarm;
    private final PeerSession session;
    private final Map<TorrentPeerSink, WireSource> sources = new LinkedHashMap<>();
    /** Blocks that were cancelled may still come. */
    private long unaskedAllowed = UNASKED_BLOCKS_ALLOWED;

    private long receivedBytes;
    private long pausedUntilNanos = Long.MIN_VALUE;

    WireDownloads(TorrentSwarm swarm, PeerSession session) {
        this.swarm = swarm;
        this.session = session;
    }

    /** Joins the fetches that run and leaves those that have ended; leaves all while the peer gives nothing. */
    void update(boolean gives, BitSet has) {
        boolean usable = gives && StateMachineDriver.nowNanos() >= pausedUntilNanos;
        Map<TorrentPeerSink, FileSpan> wanted = usable ? swarm.fetches() : Map.of();
        List.copyOf(sources.keySet()).stream()
                .filter(fetch -> !wanted.containsKey(fetch))
                .forEach(this::leave);
        wanted.forEach((fetch, span) ->
                sources.computeIfAbsent(fetch, _ -> new WireSource(swarm, session, this, fetch, span, has)));
    }

    private void leave(TorrentPeerSink fetch) {
        Objects.requireNonNull(sources.remove(fetch)).end();
    }

    void has(int piece, BitSet has) {
        sources.values().forEach(source -> source.has(source.span.storedPiecesAround(piece, has)));
    }

    void hasMore(BitSet has) {
        sources.values().forEach(source -> source.has(source.span.storedPieces(has)));
    }

    void arrived(PeerMessage.Piece piece) {
        boolean asked = false;
        for (WireSource source : sources.values()) {
            asked |= source.arrived(piece.block(), piece.data());
        }
        if (asked) {
            receivedBytes += piece.block().size();
            swarm.countDownloaded(piece.block().size());
        } else if (--unaskedAllowed < 0) {
            throw new MalformedException("it sends pieces that were not requested");
        }
    }

    /** A piece must come whole from one peer, so all that this one owes goes to others, and it is asked again after a pause. */
    void rejected(Block block) {
        if (sources.values().stream().anyMatch(source -> source.owes(block))) {
            pausedUntilNanos = StateMachineDriver.nowNanos() + REJECTED_PAUSE_NANOS;
            List.copyOf(sources.keySet()).forEach(this::leave);
        }
    }

    void cancel(Block block) {
        unaskedAllowed++;
        session.wire.send(new PeerMessage.Cancel(block));
    }

    /** Delivers the completed data, and refills the peer's request queue. */
    void flush() {
        int said = session.extensions().maxRequests();
        // One place stays free, since Transmission rejects the request that fills its queue.
        int room = Math.clamp(said == 0 ? ASSUMED_QUEUE : said - 1, 1, MAX_QUEUE);
        for (WireSource source : sources.values()) {
            source.deliver();
            room -= source.outstanding();
        }
        for (WireSource source : sources.values()) {
            room -= source.ask(room);
        }
    }

    long receivedBytes() {
        return receivedBytes;
    }
}
