package shoal.verticles.torrent;

import io.vertx.core.Context;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.metainfo.Pieces;
import shoal.core.bittorrent.FileSpan;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.peer.TorrentPeer;
import shoal.verticles.peer.TorrentPeerSink;

/** One peer as a source of one fetch: it cuts the fetch's long requests into blocks, and gathers the answers into runs again. */
final class WireSource implements TorrentPeer {
    /** The smallest part of a large piece that is delivered. */
    private static final int MAX_UNIT_BYTES = 64 * 1024;

    /**
     * A piece that is delivered whole is not copied again. Parts are delivered only after this time, so that a slow
     * peer does not seem stalled.
     */
    private static final long TIMEOUT_NANOS = 200_000_000L;

    final FileSpan span;

    private final TorrentSwarm swarm;
    private final PeerSession session;
    private final WireDownloads downloads;
    private final TorrentPeerSink fetch;
    private final Context context;
    private final String name;
    private final int unitBytes;
    private final BitSet told;
    private final SequencedMap<Block, Run> waiting = new LinkedHashMap<>();
    private final Map<Block, Run> asked = new HashMap<>();
    private final Set<Run> touched = new LinkedHashSet<>();
    private long deliveredNanos = StateMachineDriver.nowNanos();
    private boolean over;

    /** One request of the fetch. Its bytes lie in one piece of memory, so that the store writes neighbouring pieces at once. */
    private final class Run {
        final long offset;
        final int size;
        final int[] missingBytes;
        final BitSet whole = new BitSet();
        int openBlocks;

        @Nullable PooledBuffer memory;

        Run(long offset, int size) {
            this.offset = offset;
            this.size = size;
            missingBytes = new int[Math.ceilDiv(size, unitBytes)];
            Arrays.setAll(missingBytes, unit -> Math.min(unitBytes, size - unit * unitBytes));
        }

        void put(int at, ByteBuffer data) {
            memory = memory == null ? PooledBuffer.of(size) : memory;
            memory.bytes().put(at, data, data.position(), data.remaining());
            missingBytes[at / unitBytes] -= data.remaining();
            whole.set(at / unitBytes, missingBytes[at / unitBytes] == 0);
        }

        /** Returns whether nothing is held back. */
        boolean deliver(boolean parts) {
            BitSet ready = (BitSet) whole.clone();
            int unitsPerPiece = span.stored().pieceLength() / unitBytes;
            for (int unit = 0; unit < missingBytes.length && !parts && openBlocks > 0; unit++) {
                if (missingBytes[unit] > 0) {
                    int first = unit - unit % unitsPerPiece;
                    ready.clear(first, first + unitsPerPiece);
                    unit = first + unitsPerPiece - 1;
                }
            }
            for (int first = ready.nextSetBit(0); first >= 0 && memory != null; ) {
                int end = ready.nextClearBit(first);
                deliveredNanos = StateMachineDriver.nowNanos();
                ByteBuffer data =
                        memory.bytes().slice(first * unitBytes, Math.min(size, end * unitBytes) - first * unitBytes);
                fetch.arrived(
                        WireSource.this,
                        (offset + first * (long) unitBytes) / Pieces.BLOCK_SIZE,
                        data,
                        memory.retain());
                first = ready.nextSetBit(end);
            }
            whole.andNot(ready);
            if (openBlocks == 0 && memory != null) {
                memory.release();
                memory = null;
            }
            return whole.isEmpty();
        }
    }

    WireSource(
            TorrentSwarm swarm,
            PeerSession session,
            WireDownloads downloads,
            TorrentPeerSink fetch,
            FileSpan span,
            BitSet peerHas) {
        this.swarm = swarm;
        this.session = session;
        this.downloads = downloads;
        this.fetch = fetch;
        this.span = span;
        context = swarm.network.vertx.getOrCreateContext();
        unitBytes = Math.min(Integer.lowestOneBit(span.stored().pieceLength()), MAX_UNIT_BYTES);
        told = span.storedPieces(peerHas);
        name = session.toString();
        fetch.joined(this, (BitSet) told.clone());
    }

    @Override
    public String identity() {
        return session.peerId.toHex();
    }

    @Override
    public boolean isBrowser() {
        return session.isBrowser();
    }

    @Override
    public void request(long firstBlock, int blockCount) {
        later(() -> {
            var run =
                    new Run(firstBlock * Pieces.BLOCK_SIZE, (int) span.stored().sizeOfBlocks(firstBlock, blockCount));
            for (Block block : span.blocks(run.offset, run.size)) {
                forget(block, false);
                run.openBlocks++;
                (asked.containsKey(block) ? asked : waiting).put(block, run);
            }
        });
    }

    @Override
    public void cancel(long firstBlock, int blockCount) {
        later(() -> span.blocks(firstBlock * Pieces.BLOCK_SIZE, span.stored().sizeOfBlocks(firstBlock, blockCount))
                .forEach(block -> forget(block, true)));
    }

    /** @param cancels whether a request that has gone out is withdrawn, or stays for another run */
    private void forget(Block block, boolean cancels) {
        Run run = waiting.remove(block);
        if (run == null && asked.containsKey(block)) {
            run = cancels ? asked.remove(block) : asked.get(block);
            if (cancels) {
                downloads.cancel(block);
            }
        }
        if (run != null) {
            run.openBlocks--;
            touched.add(run);
        }
    }

    @Override
    public void drop(String why, long untilNanos) {
        context.runOnContext(_ -> swarm.connections.ban(session, why, untilNanos));
    }

    private void later(Runnable action) {
        context.runOnContext(_ -> {
            if (!over) {
                action.run();
                downloads.flush();
            }
        });
    }

    /** The peer can give these stored pieces, of which the fetch may know some. */
    void has(BitSet pieces) {
        pieces.andNot(told);
        told.or(pieces);
        pieces.stream().forEach(piece -> fetch.has(this, piece));
    }

    boolean owes(Block block) {
        return asked.containsKey(block);
    }

    int outstanding() {
        return asked.size();
    }

    /** Sends up to so many requests, and returns how many. */
    int ask(int most) {
        int count = Math.clamp(most, 0, waiting.size());
        for (int i = 0; i < count; i++) {
            Map.Entry<Block, Run> next = waiting.pollFirstEntry();
            asked.put(next.getKey(), next.getValue());
            session.wire.send(new PeerMessage.Request(next.getKey()));
        }
        return count;
    }

    /** Keeps the block if it was asked for, and says whether it was. */
    boolean arrived(Block block, ByteBuffer data) {
        Run run = asked.remove(block);
        if (run != null) {
            run.put((int) (span.storedOffset(block) - run.offset), data);
            run.openBlocks--;
            touched.add(run);
        }
        return run != null;
    }

    void deliver() {
        if (!touched.isEmpty()) {
            session.wire.used();
            boolean parts = StateMachineDriver.nowNanos() - deliveredNanos > TIMEOUT_NANOS;
            touched.removeIf(run -> run.deliver(parts));
        }
    }

    void end() {
        over = true;
        Stream.concat(waiting.keySet().stream(), asked.keySet().stream())
                .toList()
                .forEach(block -> forget(block, true));
        deliver();
        fetch.left(this);
    }

    @Override
    public String toString() {
        return name;
    }
}
