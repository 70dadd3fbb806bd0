package shoal.bridge.kernel.host;

import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** How a job is cut. Threads claim a piece by its number, so the bounds are known beforehand. */
final class Pieces {
    /** Each layer and token repeats a few dozen cuts. Threads may race for a place, since an entry never changes. */
    private static final @Nullable Pieces[] KNOWN = new Pieces[256];

    private final int size;
    private final int least;
    private final int most;
    private final int threads;

    /** Where each piece begins, and then the size; null if all but the last have the least size. */
    private final int @Nullable [] bounds;

    private Pieces(int size, int least, int most, int threads) {
        this.size = size;
        this.least = least;
        this.most = most;
        this.threads = threads;
        bounds = endOf(0) <= least
                ? null
                : IntStream.concat(IntStream.iterate(0, from -> from < size, this::endOf), IntStream.of(size))
                        .toArray();
    }

    /** Ranges of least to most; only the last may be smaller. */
    static Pieces of(int size, int least, int most, int threads) {
        int place = (31 * size + least) * 0x9E3779B9 >>> 24;
        Pieces known = KNOWN[place];
        if (known == null
                || known.size != size
                || known.least != least
                || known.most != most
                || known.threads != threads) {
            known = new Pieces(size, least, most, threads);
            KNOWN[place] = known;
        }
        return known;
    }

    /** A thread takes two thirds of its fair share of the rest, because cores differ in speed. */
    int endOf(int from) {
        return Math.min(size, from + Math.clamp(2L * (size - from) / (3 * threads), least, most));
    }

    int count() {
        return bounds == null ? Math.ceilDiv(size, least) : bounds.length - 1;
    }

    /** @param piece up to {@link #count} */
    int start(int piece) {
        return bounds == null ? (int) Math.min(size, (long) piece * least) : bounds[piece];
    }
}
