package shoal.core.swarm;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;

/**
 * How many sources have each piece, and for each such number the set of its pieces, so that the rarest of any set are
 * found 64 at a time. A change takes constant time. Sources that have everything share one counter for all pieces.
 */
public final class Availability {
    private final int[] counts;
    /** Pieces of each count, without those sources that have everything. */
    private final List<BitSet> ofCount = new ArrayList<>();

    private int wholes;

    public Availability(int pieceCount) {
        counts = new int[pieceCount];
        BitSet all = new BitSet(pieceCount);
        all.set(0, pieceCount);
        ofCount.add(all);
    }

    /** Adds a source that has these pieces. */
    public void add(BitSet pieces) {
        if (pieces.cardinality() == counts.length) {
            wholes++;
            return;
        }
        for (int p = pieces.nextSetBit(0); p >= 0; p = pieces.nextSetBit(p + 1)) {
            raise(p);
        }
    }

    /** Removes a source that has these pieces. */
    public void remove(BitSet pieces) {
        if (pieces.cardinality() == counts.length && wholes > 0) {
            wholes--;
            return;
        }
        for (int p = pieces.nextSetBit(0); p >= 0; p = pieces.nextSetBit(p + 1)) {
            lower(p);
        }
    }

    /** A source gets a piece. */
    public void add(int piece) {
        raise(piece);
    }

    /** A source has a piece no longer. */
    public void remove(int piece) {
        lower(piece);
    }

    /** Sources that have the piece. */
    public int count(int piece) {
        return counts[piece] + wholes;
    }

    /** Reduces the set to the pieces that the fewest sources have. */
    public void keepRarest(BitSet pieces) {
        for (BitSet each : ofCount) {
            if (each.intersects(pieces)) {
                pieces.and(each);
                return;
            }
        }
    }

    private void raise(int piece) {
        int count = counts[piece]++;
        if (count + 1 == ofCount.size()) {
            ofCount.add(new BitSet(counts.length));
        }
        ofCount.get(count).clear(piece);
        ofCount.get(count + 1).set(piece);
    }

    private void lower(int piece) {
        if (counts[piece] == 0) {
            if (wholes == 0) {
                throw new IllegalStateException("piece " + piece + " is given back more often than it was had");
            }
            wholes--; // One complete source is counted piece by piece from now on.
            for (int p = 0; p < counts.length; p++) {
                raise(p);
            }
        }
        int count = counts[piece]--;
        ofCount.get(count).clear(piece);
        ofCount.get(count - 1).set(piece);
    }
}
