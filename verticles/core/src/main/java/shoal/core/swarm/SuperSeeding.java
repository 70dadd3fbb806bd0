package shoal.core.swarm;

import static shoal.codec.base.Bounds.requireRange;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Tracks which peer got the first copy of each piece from a seeder, so that empty nodes get different pieces from it
 * and the rest from each other. A piece that a peer was given is <em>placed</em> there, and other requests for it are
 * redirected for a while: briefly in any case, and longer while some pieces have not been given out. When a peer
 * leaves, its pieces may be given out again.
 *
 * <p>The seeder announces all placements, so few requests are made in vain. The goal is that of super-seeding (BEP 16),
 * but no piece is hidden, so a lone downloader is never slowed.
 */
public final class SuperSeeding {
    /** The least time for which a sent piece is withheld, so that its holder can verify and announce it. */
    static final long PATIENCE_NANOS = 2_000_000_000L;
    /** That time while some pieces have not been given out. */
    static final long FIRST_COPY_PATIENCE_NANOS = 10_000_000_000L;

    /** The least time for a piece that other peers report having, since they will pass it on. */
    static final long SPREAD_PATIENCE_NANOS = 15_000_000_000L;

    /** And at most. */
    static final long LONGEST_PATIENCE_NANOS = 60_000_000_000L;

    /** A holder may take this many times its usual delay, since all are slow on a busy machine. */
    private static final int SLOWER = 8;

    /** A piece may take this many times as long as usual to reach a second peer. */
    private static final int SPREADS_SLOWER = 4;

    private static final long NOBODY = -1;
    private static final long OTHERS = -2; // The first holder has left, after passing the piece on.

    /** Neighbouring pieces. */
    public record Range(int firstPiece, int pieceCount) {}

    private final int pieceCount;
    private final long[] holder;
    private final long[] sentNanos; // Long.MAX_VALUE: not yet
    private final BitSet unplaced = new BitSet();
    private final Map<PeerKey, BitSet> known = new HashMap<>();
    private final int[] copies; // The copies that connected peers have reported.
    private long takenNanos; // The recent time from sending a piece to its holder's announcement.
    private long spreadNanos; // and to a second one's

    public SuperSeeding(int pieceCount) {
        requireRange("pieces", pieceCount, 0, Bitfield.MAX_PIECES);
        this.pieceCount = pieceCount;
        holder = new long[pieceCount];
        Arrays.fill(holder, NOBODY);
        sentNanos = new long[pieceCount];
        copies = new int[pieceCount];
        unplaced.set(0, pieceCount);
    }

    /** Returns whether this requester may have these pieces now. Otherwise it is redirected. */
    public boolean mayGive(PeerKey to, int firstPiece, int count, long nowNanos) {
        check(firstPiece, count);
        for (int piece = firstPiece; piece < firstPiece + count; piece++) {
            long patience = copies[piece] > 0
                    ? Math.clamp(SPREADS_SLOWER * spreadNanos, SPREAD_PATIENCE_NANOS, LONGEST_PATIENCE_NANOS)
                    : unplaced.isEmpty()
                            ? Math.clamp(SLOWER * takenNanos, PATIENCE_NANOS, FIRST_COPY_PATIENCE_NANOS)
                            : FIRST_COPY_PATIENCE_NANOS;
            boolean elsewhere = holder[piece] != NOBODY && holder[piece] != to.value();
            if (elsewhere && (sentNanos[piece] == Long.MAX_VALUE || nowNanos - sentNanos[piece] < patience)) {
                return false;
            }
        }
        return true;
    }

    /** Records that these pieces will be sent to a peer that others can reach. */
    public void give(PeerKey to, int firstPiece, int count) {
        check(firstPiece, count);
        Arrays.fill(holder, firstPiece, firstPiece + count, to.value());
        Arrays.fill(sentNanos, firstPiece, firstPiece + count, Long.MAX_VALUE);
        unplaced.clear(firstPiece, firstPiece + count);
    }

    /** They have been handed to the transport. */
    public void sent(PeerKey to, int firstPiece, int count, long nowNanos) {
        check(firstPiece, count);
        for (int piece = firstPiece; piece < firstPiece + count; piece++) {
            if (holder[piece] == to.value() && sentNanos[piece] == Long.MAX_VALUE) {
                sentNanos[piece] = nowNanos;
            }
        }
    }

    /** Records that a reachable peer has announced these pieces. */
    public void has(PeerKey peer, int firstPiece, int count, long nowNanos) {
        check(firstPiece, count);
        BitSet its = known.computeIfAbsent(peer, _ -> new BitSet());
        for (int piece = its.nextClearBit(firstPiece); piece < firstPiece + count; piece = its.nextClearBit(piece)) {
            its.set(piece);
            copies[piece]++;
            if (holder[piece] == NOBODY || sentNanos[piece] == Long.MAX_VALUE) {
                continue;
            }
            long sinceSent = nowNanos - sentNanos[piece];
            if (holder[piece] == peer.value()) {
                takenNanos += (sinceSent - takenNanos) / 8;
            } else if (copies[piece] == 2) {
                spreadNanos += (sinceSent - spreadNanos) / 8;
            }
        }
    }

    /** They will not be sent: the request was withdrawn, or could not be read. */
    public void takeBack(PeerKey from, int firstPiece, int count) {
        check(firstPiece, count);
        for (int piece = firstPiece; piece < firstPiece + count; piece++) {
            if (holder[piece] == from.value() && sentNanos[piece] == Long.MAX_VALUE) {
                free(piece);
            }
        }
    }

    /** Records that a peer has left, so that its pieces may be given out again. */
    public void left(PeerKey peer) {
        BitSet its = known.remove(peer);
        if (its != null) {
            its.stream().forEach(piece -> {
                if (--copies[piece] == 0 && holder[piece] == OTHERS) {
                    free(piece);
                }
            });
        }
        for (int piece = 0; piece < pieceCount; piece++) {
            if (holder[piece] == peer.value() && copies[piece] > 0 && sentNanos[piece] != Long.MAX_VALUE) {
                holder[piece] = OTHERS;
            } else if (holder[piece] == peer.value()) {
                free(piece);
            }
        }
    }

    /** Returns the placements with other peers, for a peer that joins. */
    public List<Range> placedWithOthers(PeerKey than) {
        var ranges = new ArrayList<Range>();
        int piece = 0;
        while (piece < pieceCount) {
            int first = piece;
            while (piece < pieceCount && holder[piece] != NOBODY && holder[piece] != than.value()) {
                piece++;
            }
            if (piece > first) {
                ranges.add(new Range(first, piece - first));
            } else {
                piece++;
            }
        }
        return ranges;
    }

    private void free(int piece) {
        holder[piece] = NOBODY;
        unplaced.set(piece);
    }

    private void check(int firstPiece, int count) {
        requireRange("piece count", count, 1, pieceCount);
        requireRange("first piece", firstPiece, 0, pieceCount - count);
    }
}
