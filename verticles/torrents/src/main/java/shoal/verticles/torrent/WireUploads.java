package shoal.verticles.torrent;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.concurrent.atomic.AtomicLong;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PooledBuffer;

/** One peer's requests. They are read from the store in batches, each when its turn has come under the upload limits. */
final class WireUploads {
    static final int MAX_QUEUED = 2000;

    /** One batch is read while the other is sent. */
    private static final int BATCHES_AT_ONCE = 2;

    /** A peer may take the rest of a piece layer from others, so pieces wait only this long for its next hash request. */
    private static final long NEXT_HASHES_NANOS = 2_000_000_000L;

    private static final AtomicLong NEXT_TAKER = new AtomicLong();

    private final TorrentSwarm swarm;
    private final PeerWire wire;
    private final boolean rejects;
    private final String taker = "torrent peer " + NEXT_TAKER.incrementAndGet();
    private final SequencedMap<Block, TorrentSwarm.Binding> queue = new LinkedHashMap<>();
    private int batches;
    private int owedHashes;
    private long heldUntilNanos = Long.MIN_VALUE;
    private long sentBytes;

    /** @param rejects whether the peer speaks the fast extension, by which every request gets an answer */
    WireUploads(TorrentSwarm swarm, PeerWire wire, boolean rejects) {
        this.swarm = swarm;
        this.wire = wire;
        this.rejects = rejects;
    }

    /** @throws MalformedException if the block is not in the torrent */
    void requested(Block block, boolean isChoked) {
        TorrentInfo info = swarm.link().info();
        if (info != null && !block.liesIn(info.pieces())) {
            throw new MalformedException("it asks for " + block.size() + " bytes at " + block.offset() + " of piece "
                    + block.piece() + ", which the torrent does not have");
        }
        TorrentSwarm.Binding holder = swarm.holderOf(block.piece());
        if (isChoked || holder == null || queue.size() >= MAX_QUEUED) {
            reject(block);
        } else {
            queue.put(block, holder);
        }
    }

    void cancelled(Block block) {
        if (queue.remove(block) != null) {
            reject(block);
        }
    }

    private void reject(Block block) {
        if (rejects) {
            wire.send(new PeerMessage.Reject(block));
        }
    }

    /**
     * Pieces wait until the peer has the whole piece layer. If hashes reach libtorrent 2.0.8 among the pieces of a hybrid
     * torrent, it sometimes stops for good with "v1 and v2 hashes do not describe the same data".
     */
    void hashesRequested(PeerMessage.HashRange range) {
        owedHashes++;
        swarm.hashes(range).otherwise(new PeerMessage.HashReject(range)).onSuccess(answer -> {
            owedHashes--;
            wire.send(answer);
            heldUntilNanos = answer instanceof PeerMessage.Hashes && layerGoesOnAfter(range)
                    ? StateMachineDriver.nowNanos() + NEXT_HASHES_NANOS
                    : Long.MIN_VALUE;
            pump();
        });
    }

    private boolean layerGoesOnAfter(PeerMessage.HashRange range) {
        long end = (((long) range.index() + range.count()) * Pieces.BLOCK_SIZE) << range.layer();
        TorrentInfo info = swarm.link().info();
        return info != null
                && info.files().stream().anyMatch(file -> range.root().equals(file.root()) && end < file.length());
    }

    void pump() {
        if (owedHashes > 0 || StateMachineDriver.nowNanos() < heldUntilNanos) {
            return;
        }
        while (batches < BATCHES_AT_ONCE && !queue.isEmpty() && !wire.isClosed()) {
            TorrentSwarm.Binding holder = queue.firstEntry().getValue();
            var blocks = new ArrayList<Block>();
            int bytes = 0;
            while (!queue.isEmpty() && queue.firstEntry().getValue() == holder && bytes < swarm.files.batchBytes()) {
                blocks.add(queue.pollFirstEntry().getKey());
                bytes += blocks.getLast().size();
            }
            send(holder, blocks, bytes);
        }
    }

    private void send(TorrentSwarm.Binding holder, List<Block> blocks, int bytes) {
        batches++;
        swarm.files
                .upload(taker, bytes, () -> read(holder, blocks, bytes), wire::write)
                .onComplete(result -> {
                    batches--;
                    if (result.failed()) {
                        wire.close("could not be served: " + result.cause().getMessage());
                        return;
                    }
                    sentBytes += bytes;
                    swarm.countUploaded(bytes);
                    wire.used();
                    pump();
                });
    }

    /** Reads the blocks as messages, adjacent ones in one call. It runs on a worker. */
    private static PooledBuffer read(TorrentSwarm.Binding holder, List<Block> blocks, int bytes) throws IOException {
        PooledBuffer messages = PooledBuffer.of(bytes + blocks.size() * PeerEncoder.PIECE_HEAD_BYTES);
        PooledBuffer run = PooledBuffer.of(bytes);
        try {
            ByteBuffer out = messages.bytes();
            for (int first = 0; first < blocks.size(); ) {
                long offset = holder.span().storedOffset(blocks.get(first));
                int end = first;
                int size = 0;
                while (end < blocks.size() && holder.span().storedOffset(blocks.get(end)) == offset + size) {
                    size += blocks.get(end++).size();
                }
                ByteBuffer data = run.bytes().slice(0, size);
                holder.held().read(offset, data);
                for (int at = 0; first < end; first++) {
                    PeerEncoder.putPieceHead(blocks.get(first), out);
                    out.put(data.slice(at, blocks.get(first).size()));
                    at += blocks.get(first).size();
                }
            }
            return messages.retain();
        } finally {
            run.release();
            messages.release();
        }
    }

    void end() {
        queue.clear();
        swarm.files.left(taker);
    }

    long sentBytes() {
        return sentBytes;
    }
}
