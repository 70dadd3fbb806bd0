package shoal.core.swarm;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Chooses the next pieces to request from a source. Prioritised ranges go first, in order. Otherwise it takes the
 * rarest piece with its neighbours, since one long request is cheaper than many short ones. Among equally rare pieces
 * each download starts at a random place, so that empty nodes fetch different parts and can trade them.
 */
public final class PiecePicker {
    private static final int MAX_RANGES = 64;

    private final BitSet open = new BitSet();
    private final Availability availability;
    private final int pieceCount;
    private final RandomGenerator random;
    private final List<Range> firstRanges = new ArrayList<>();

    private record Range(int first, int end) {}

    /** Neighbouring pieces; none if count is 0. */
    public record Run(int firstPiece, int pieceCount) {
        public static final Run NONE = new Run(0, 0);
    }

    public PiecePicker(Bitfield wanted, RandomGenerator random) {
        this.random = random;
        pieceCount = wanted.size();
        availability = new Availability(pieceCount);
        open.or(wanted.toBitSet());
    }

    /** Returns how many peers, not counting origins, have each piece. */
    public Availability availability() {
        return availability;
    }

    /** Pieces of this range go before all others from now on; a later call goes before earlier ones. */
    public void prioritise(int firstPiece, int count) {
        firstRanges.add(0, new Range(firstPiece, firstPiece + count));
        if (firstRanges.size() > MAX_RANGES) {
            firstRanges.removeLast();
        }
    }

    /** Marks a piece as wanted and not requested. */
    public void open(int piece) {
        open.set(piece);
    }

    /** The piece has been asked for. */
    public void close(int piece) {
        open.clear(piece);
    }

    public boolean hasOpen() {
        return !open.isEmpty();
    }

    /** The open pieces; not to be changed. */
    BitSet openPieces() {
        return open;
    }

    /**
     * Picks a run of open pieces that a source can give.
     *
     * @param has the source's pieces
     * @param not the pieces that it must not be asked for
     * @param near the piece after the source's last run, which is preferred among equals; -1 for none
     * @param maxPieces at least 1
     */
    public Run pick(BitSet has, BitSet not, int near, int maxPieces) {
        for (Range range : firstRanges) {
            for (int p = open.nextSetBit(range.first); p >= 0 && p < range.end; p = open.nextSetBit(p + 1)) {
                if (has.get(p) && !not.get(p)) {
                    return extend(p, Math.min(range.end, pieceCount), has, not, maxPieces);
                }
            }
        }
        int rarest = rarest(has, not);
        if (rarest < 0) {
            return Run.NONE;
        }
        int start = rarest;
        if (near >= 0
                && near < pieceCount
                && may(near, has, not)
                && availability.count(near) == availability.count(rarest)) {
            start = near;
        }
        return extend(start, pieceCount, has, not, maxPieces);
    }

    /**
     * Returns a random one of the rarest pieces, or -1. With a fixed order, two downloaders would request the same
     * pieces.
     */
    private int rarest(BitSet has, BitSet not) {
        BitSet able = (BitSet) open.clone();
        able.and(has);
        able.andNot(not);
        if (able.isEmpty()) {
            return -1;
        }
        availability.keepRarest(able);
        int piece = able.nextSetBit(random.nextInt(pieceCount));
        return piece >= 0 ? piece : able.nextSetBit(0);
    }

    private Run extend(int start, int end, BitSet has, BitSet not, int maxPieces) {
        int rarity = availability.count(start);
        int stop = start + 1;
        while (stop < end && stop - start < maxPieces && may(stop, has, not) && availability.count(stop) <= rarity) {
            stop++;
        }
        return new Run(start, stop - start);
    }

    private boolean may(int piece, BitSet has, BitSet not) {
        return open.get(piece) && has.get(piece) && !not.get(piece);
    }
}
