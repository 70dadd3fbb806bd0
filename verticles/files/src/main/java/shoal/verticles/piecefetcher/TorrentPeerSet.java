package shoal.verticles.piecefetcher;

import io.vertx.core.Context;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bitfield;
import shoal.core.swarm.PeerKey;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.peer.TorrentPeer;
import shoal.verticles.peer.TorrentPeerSink;

/** The torrent clients and tabs that answer requests for one fetch. The torrent verticle owns their connections. */
final class TorrentPeerSet implements TorrentPeerSink {
    private static final int MAX_REMEMBERED = 4096;

    private final Context context;
    private final PieceTransfer transfer;
    private final DownloadSourceList sources;
    private final FileDownload.Settings settings;
    private final Metainfo file;
    private final Map<TorrentPeer, DownloadSource> joined = new HashMap<>();
    /** A peer keeps its key when it comes back, so that its next ban is longer. */
    private final SequencedMap<String, PeerKey> keys = new LinkedHashMap<>();

    private boolean over;

    TorrentPeerSet(
            Context context,
            PieceTransfer transfer,
            DownloadSourceList sources,
            FileDownload.Settings settings,
            Metainfo file) {
        this.context = context;
        this.transfer = transfer;
        this.sources = sources;
        this.settings = settings;
        this.file = file;
    }

    @Override
    public void joined(TorrentPeer peer, BitSet pieces) {
        later(() -> {
            PeerKey key = keys.computeIfAbsent(peer.identity(), _ -> sources.newKey());
            if (keys.size() > MAX_REMEMBERED) {
                keys.pollFirstEntry();
            }
            var source = new DownloadSource(peer, key);
            joined.put(peer, source);
            transfer.join(source, Bitfield.of(pieces, file.pieces().count()));
        });
    }

    @Override
    public void has(TorrentPeer peer, int piece) {
        later(() -> {
            DownloadSource source = joined.get(peer);
            if (source != null) {
                transfer.has(source, piece, 1);
            }
        });
    }

    @Override
    public void arrived(TorrentPeer peer, long firstBlock, ByteBuffer data, PooledBuffer lease) {
        context.runOnContext(_ -> {
            try {
                DownloadSource source = joined.get(peer);
                if (source != null) {
                    transfer.arrived(source, new PieceFrame.PieceData(file.piecesRoot(), firstBlock, data), lease);
                }
            } finally {
                lease.release();
            }
        });
    }

    @Override
    public void left(TorrentPeer peer) {
        later(() -> remove(peer));
    }

    @Override
    public void webSeed(URI address, List<WebFile> files) {
        later(() -> {
            sources.add(WebSeedClient.ofTorrent(settings.web(), address, files));
            sources.connectDue(StateMachineDriver.nowNanos());
        });
    }

    /** Drops a peer that the download has banned. It runs on the fetch's context. */
    void drop(DownloadSource source, String why) {
        TorrentPeer peer = Objects.requireNonNull(source.foreign);
        peer.drop(why, source.nextTryNanos);
        remove(peer);
    }

    /** On the fetch's context. */
    void end() {
        over = true;
        joined.values().forEach(DownloadSource::reset);
        joined.clear();
    }

    private void remove(TorrentPeer peer) {
        DownloadSource source = joined.remove(peer);
        if (source != null) {
            source.reset();
            transfer.left(source, true);
        }
    }

    private void later(Runnable action) {
        context.runOnContext(_ -> {
            if (!over) {
                action.run();
            }
        });
    }
}
