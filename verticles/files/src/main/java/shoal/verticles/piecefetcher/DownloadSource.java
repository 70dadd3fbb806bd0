package shoal.verticles.piecefetcher;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Role;
import shoal.core.swarm.PeerKey;
import shoal.core.swarm.SourceClass;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.peer.TorrentPeer;

/**
 * A peer or server that may have the file, with its connection state and open requests. It is used on the fetch's
 * context.
 */
final class DownloadSource {
    enum State {
        /** No stream is open. The next attempt is at {@link #nextTryNanos}. */
        APART,
        CONNECTING,
        TALKING
    }

    /** What is asked on the stream and answered in order. */
    enum Question {
        LIST,
        METADATA,
        FOLLOW
    }

    private static final long NEVER = Long.MIN_VALUE / 2;

    final @Nullable Endpoint address;
    final @Nullable WebSeedClient web;
    final @Nullable TorrentPeer foreign;
    final ArrayDeque<Question> questions = new ArrayDeque<>();
    /** Block counts of requests not answered yet, by first block. */
    final Map<Long, Integer> requested = new HashMap<>();
    /** The new local pieces that have yet to be announced to it. */
    final BitSet news = new BitSet();
    /** Bytes of pieces that were asked for. */
    private final Map<Integer, PieceBuffer> pieces = new HashMap<>();

    State state = State.APART;

    @Nullable Contact contact;

    @Nullable NodeId id;

    @Nullable PeerKey key;

    @Nullable PeerConnection peer;

    @Nullable FrameStream stream;

    /** The adapter for a web server, while it is in use. */
    @Nullable WebSeed seed;

    String lastWord = "not tried yet";
    long nextTryNanos;
    long askedNanos;
    long refusedNanos = NEVER;
    int failures;
    int badPiece = -1;
    boolean listed;
    boolean offersFile;
    /** The whole files that it has listed. */
    List<FileEntry> files = List.of();
    /** It may cut the file into pieces of another length, so their numbers mean nothing here. */
    boolean cutsOtherwise;

    boolean joined;

    /** A link has named it. It need not belong to the cluster, so it gets a guest's connection, which is closed with its stream. */
    boolean stranger;

    /** It is a web seed whose last answer will not change by waiting. */
    boolean useless;

    private static final class PieceBuffer {
        @Nullable ByteBuffer bytes;

        @Nullable PooledBuffer lease;

        void set(ByteBuffer newBytes, @Nullable PooledBuffer newLease) {
            release();
            bytes = newBytes;
            lease = newLease;
        }

        void release() {
            bytes = null;
            if (lease != null) {
                lease.release();
                lease = null;
            }
        }
    }

    /** The bytes of one piece. The consumer closes it once the bytes are no longer read. */
    record Piece(ByteBuffer bytes, @Nullable PooledBuffer lease) implements AutoCloseable {
        @Override
        public void close() {
            if (lease != null) {
                lease.release();
            }
        }
    }

    /** A web server. */
    DownloadSource(WebSeedClient web) {
        this.web = web;
        address = null;
        foreign = null;
    }

    /** A torrent client or a tab, for as long as it answers requests. */
    DownloadSource(TorrentPeer foreign, PeerKey key) {
        this.foreign = foreign;
        this.key = key;
        web = null;
        address = null;
    }

    DownloadSource(@Nullable Contact contact, @Nullable Endpoint address) {
        web = null;
        foreign = null;
        this.contact = contact;
        this.address = address;
        id = contact == null ? null : contact.id();
    }

    boolean isTalking() {
        return state == State.TALKING;
    }

    /** Whether this is a peer that has neither failed nor refused anything so far. */
    boolean isHopeful() {
        return web == null && failures == 0 && refusedNanos == NEVER;
    }

    boolean isOrigin() {
        return peer != null && peer.is(Role.RENDEZVOUS);
    }

    /** A web server would take a request for each block ill, and a torrent client answers on a clock of its own. */
    boolean isPaceable() {
        return peer != null && peer.crossesNetwork();
    }

    SourceClass sourceClass() {
        if (web != null) {
            return SourceClass.WEB;
        }
        return isOrigin() ? SourceClass.ORIGIN : SourceClass.PEER;
    }

    void send(Frame frame) {
        if (stream != null) {
            stream.send(frame);
        } else if (seed != null) {
            seed.send(frame);
        } else if (foreign != null && frame instanceof PieceFrame.RequestPiece request) {
            foreign.request(request.firstBlock(), request.blockCount());
        } else if (foreign != null && frame instanceof PieceFrame.CancelRequest cancel) {
            foreign.cancel(cancel.firstBlock(), cancel.blockCount());
        }
    }

    /** Discards the state of an earlier stream. */
    void reset() {
        if (stranger && peer != null) {
            peer.close();
            peer = null;
        }
        state = State.APART;
        questions.clear();
        requested.clear();
        news.clear();
        pieces.values().forEach(PieceBuffer::release);
        pieces.clear();
        stream = null;
        if (seed != null) {
            seed.close();
            seed = null;
        }
        listed = false;
        offersFile = false;
        joined = false;
    }

    // ------------------------------------------------------------------------------------------------ pieces

    void expect(Pieces shape, long firstBlock, int blockCount) {
        requested.put(firstBlock, blockCount);
        int last = shape.pieceOfBlock(firstBlock + blockCount - 1);
        for (int piece = shape.pieceOfBlock(firstBlock); piece <= last; piece++) {
            pieces.computeIfAbsent(piece, _ -> new PieceBuffer());
        }
    }

    void forget(Pieces shape, long firstBlock, int blockCount) {
        int last = shape.pieceOfBlock(firstBlock + blockCount - 1);
        for (int piece = shape.pieceOfBlock(firstBlock); piece <= last; piece++) {
            PieceBuffer forgotten = pieces.remove(piece);
            if (forgotten != null) {
                forgotten.release();
            }
        }
    }

    /** Keeps the bytes of pieces that are expected. A piece that comes in one frame is not copied. @param lease null where the bytes are not lent */
    void keep(Pieces shape, long firstBlock, ByteBuffer data, @Nullable PooledBuffer lease) {
        requested.remove(firstBlock);

        long offset = firstBlock * Pieces.BLOCK_SIZE;
        int last = shape.pieceOfBlock(firstBlock + (data.remaining() - 1) / Pieces.BLOCK_SIZE);
        for (int piece = shape.pieceOfBlock(firstBlock); piece <= last; piece++) {
            PieceBuffer buffer = pieces.get(piece);
            if (buffer == null) {
                continue;
            }
            long begin = (long) piece * shape.pieceLength();
            int size = shape.sizeOf(piece);
            int from = (int) Math.max(0, begin - offset);
            int to = (int) Math.min(data.remaining(), begin + size - offset);
            ByteBuffer part = data.slice(data.position() + from, to - from);
            if (to - from == size) {
                buffer.set(part, lease == null ? null : lease.retain());
            } else {
                ByteBuffer whole = buffer.bytes;
                if (whole == null) {
                    PooledBuffer own = PooledBuffer.of(size);
                    whole = own.bytes();
                    buffer.set(whole, own);
                }
                whole.put((int) (offset + from - begin), part, 0, part.remaining());
            }
        }
    }

    /** A piece that is whole. */
    Piece take(int piece) {
        PieceBuffer buffer = pieces.remove(piece);
        if (buffer == null || buffer.bytes == null) {
            throw new IllegalStateException("piece " + piece + " is said to be whole and was not kept");
        }
        return new Piece(buffer.bytes.duplicate(), buffer.lease);
    }

    /** Describes the source for the user, as far as it is known. */
    @Override
    public String toString() {
        if (foreign != null) {
            return foreign.toString();
        }
        return peer != null ? peer.toString() : String.valueOf(contact != null ? contact : web != null ? web : address);
    }
}
