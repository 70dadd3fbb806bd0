package shoal.verticles.torrent;

import java.util.BitSet;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.TorrentInfo;
import shoal.core.bittorrent.ExtensionHandshake;
import shoal.core.bittorrent.MetadataMessage;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Signal;
import shoal.verticles.torrent.spi.ByteStream;

/** One peer of a swarm after the handshake. The session tracks its pieces and dispatches its messages. */
final class PeerSession implements PeerWire.Owner {
    /** The numbers under which this side takes the extensions. */
    private static final int METADATA_ID = 1;

    private static final int PEX_ID = 2;
    private static final String CLIENT = "Shoal";

    final PeerWire wire;
    final Hash160 peerId;
    final boolean isInitiator;
    /** Whether it takes hash requests; libtorrent closes a v1 connection that carries one. */
    final boolean speaksV2;
    /** Where it takes connections, once that is known. */
    @Nullable Endpoint address;

    private final TorrentSwarm swarm;
    private final PeerMessage.Handshake handshake;
    private final WireUploads uploads;
    private final PeerExchange exchange;
    private final WireDownloads downloads;
    private final BitSet has = new BitSet();
    private ExtensionHandshake extensions = ExtensionHandshake.NONE;
    private boolean hasAll;
    private boolean chokesUs = true;
    private boolean isChoked = true;
    private boolean interests;

    // What walks through all pieces waits for the end of a read, which may hold 100,000 such messages.
    private boolean owesFit;
    private boolean owesUpdate;

    PeerSession(
            TorrentSwarm swarm, PeerWire wire, PeerMessage.Handshake handshake, boolean isInitiator, boolean speaksV2) {
        this.swarm = swarm;
        this.wire = wire;
        this.handshake = handshake;
        this.isInitiator = isInitiator;
        this.speaksV2 = speaksV2;
        peerId = handshake.peerId();
        uploads = new WireUploads(swarm, wire, handshake.fast());
        downloads = new WireDownloads(swarm, this);
        exchange = new PeerExchange(swarm, this);
    }

    void start() {
        TorrentInfo info = swarm.link().info();
        BitSet ours = swarm.pieces();
        if (info != null && !ours.isEmpty()) {
            boolean all =
                    handshake.fast() && ours.cardinality() == info.pieces().count();
            wire.send(
                    all
                            ? Signal.HAVE_ALL
                            : new PeerMessage.Holds(
                                    (BitSet) ours.clone(), info.pieces().count()));
        } else if (handshake.fast()) {
            wire.send(Signal.HAVE_NONE);
        }
        introduce();
    }

    private void introduce() {
        TorrentInfo info = swarm.link().info();
        if (handshake.extended()) {
            wire.send(new ExtensionHandshake(
                            METADATA_ID,
                            swarm.isPublic() ? PEX_ID : 0,
                            info == null ? 0 : info.bytes().remaining(),
                            swarm.network.port(),
                            WireUploads.MAX_QUEUED,
                            CLIENT)
                    .toMessage());
        }
    }

    /** Interprets the peer's earlier messages, now that the swarm has its metadata. */
    void metadataArrived() {
        introduce();
        fit();
    }

    @Override
    public void heard(PeerWire from, PeerMessage message) {
        switch (message) {
            case PeerMessage.Piece piece -> downloads.arrived(piece);
            case PeerMessage.Request(PeerMessage.Block block) -> uploads.requested(block, isChoked);
            case PeerMessage.Cancel(PeerMessage.Block block) -> uploads.cancelled(block);
            case PeerMessage.Reject(PeerMessage.Block block) -> downloads.rejected(block);
            case PeerMessage.Have(int piece) -> has(piece);
            case PeerMessage.Holds(BitSet pieces, int _) -> {
                has.or(pieces);
                owesFit = true;
            }
            case Signal signal -> signalled(signal);
            case PeerMessage.Extended(int id, byte[] payload) -> extended(id, payload);
            case PeerMessage.HashRequest(PeerMessage.HashRange range) -> uploads.hashesRequested(range);
            case PeerMessage.Hashes(PeerMessage.HashRange range, byte[] hashes) ->
                swarm.metadata.hashesArrived(this, range, hashes);
            case PeerMessage.HashReject(PeerMessage.HashRange range) -> swarm.metadata.hashesRejected(this, range);
            case PeerMessage.Other _, PeerMessage.Handshake _ -> {}
        }
    }

    @Override
    public void readEnded() {
        if (owesFit) {
            fit();
        } else if (owesUpdate) {
            update();
        }
        owesFit = false;
        owesUpdate = false;
        downloads.flush();
        uploads.pump();
    }

    private void signalled(Signal signal) {
        switch (signal) {
            case CHOKE -> {
                chokesUs = true;
                downloads.update(false, has);
            }
            case UNCHOKE -> {
                chokesUs = false;
                owesUpdate = true;
            }
            // There is no tit-for-tat: the upload scheduler gives every leecher the same share.
            case INTERESTED -> {
                if (isChoked) {
                    isChoked = false;
                    wire.send(Signal.UNCHOKE);
                }
            }
            case HAVE_ALL -> {
                owesFit |= !hasAll;
                hasAll = true;
            }
            case KEEP_ALIVE, NOT_INTERESTED, HAVE_NONE -> {}
        }
    }

    private void has(int piece) {
        TorrentInfo info = swarm.link().info();
        if (info != null && piece >= info.pieces().count()) {
            throw new MalformedException("it says it has piece " + piece + " of a torrent with "
                    + info.pieces().count());
        }
        if (!has.get(piece)) {
            has.set(piece);
            downloads.has(piece, has);
            owesUpdate |= !interests;
        }
    }

    /** Cuts what the peer has said to the torrent's count of pieces, and offers it to the fetches anew. */
    private void fit() {
        TorrentInfo info = swarm.link().info();
        if (info != null) {
            has.clear(info.pieces().count(), PeerMessage.MAX_PIECES);
            has.set(0, hasAll ? info.pieces().count() : 0);
            downloads.hasMore(has);
        }
        update();
    }

    private void extended(int id, byte[] payload) {
        if (id == 0) {
            // Transmission 3 reads what came together with our handshake only when more bytes follow.
            wire.send(Signal.KEEP_ALIVE);
            extensions = extensions.updatedBy(payload);
            Endpoint remote = wire.stream.remote();
            if (remote != null && extensions.port() > 0 && !isBrowser()) {
                swarm.connections.listensAt(this, new Endpoint(remote.host(), extensions.port()));
            }
            swarm.metadata.askOn();
        } else if (id == PEX_ID) {
            exchange.heard(payload);
        } else if (id == METADATA_ID) {
            MetadataMessage message = MetadataMessage.parse(payload);
            if (message.kind() != MetadataMessage.Kind.REQUEST) {
                swarm.metadata.answered(this, message);
            } else if (extensions.metadataId() > 0) {
                wire.send(MetadataMessage.answer(message.piece(), swarm.link().info())
                        .toMessage(extensions.metadataId()));
            }
        }
    }

    /** Says whether this side is interested, and makes the peer a source of the running fetches as long as it does not choke. */
    void update() {
        boolean wanted = swarm.wantsPieces() && (hasAll || !has.isEmpty());
        if (wanted != interests) {
            interests = wanted;
            wire.send(wanted ? Signal.INTERESTED : Signal.NOT_INTERESTED);
        }
        downloads.update(!chokesUs && !wire.isClosed(), has);
        TorrentInfo info = swarm.link().info();
        // A tab's connection has other channels too, so it stays.
        if (info != null
                && swarm.isWhole()
                && !isBrowser()
                && has.nextClearBit(0) >= info.pieces().count()) {
            wire.close("has all of it");
        }
    }

    void tick(long nowNanos) {
        update();
        exchange.tell(nowNanos);
        uploads.pump();
    }

    void end() {
        downloads.update(false, has);
        uploads.end();
        swarm.metadata.left(this);
    }

    ExtensionHandshake extensions() {
        return extensions;
    }

    boolean isBrowser() {
        return wire.stream.transport() == ByteStream.Transport.WEBRTC;
    }

    long sentBytes() {
        return uploads.sentBytes();
    }

    long receivedBytes() {
        return downloads.receivedBytes();
    }

    String status() {
        if (swarm.link().info() == null) {
            return extensions.metadataId() > 0 && extensions.metadataSize() > 0
                    ? "has not sent the metadata"
                    : "does not have the metadata";
        }
        return "has " + has.cardinality() + " pieces" + (chokesUs && !has.isEmpty() ? " and gives none" : "");
    }

    @Override
    public String toString() {
        return extensions.client().isEmpty() ? wire.toString() : extensions.client() + " at " + wire;
    }
}
