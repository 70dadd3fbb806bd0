package shoal.codec.expert;

import java.util.Arrays;
import java.util.stream.LongStream;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;

/**
 * What paging has done since a stage opened. A use is one expert that one layer of one batch needed; it is a hit, late, or a miss.
 *
 * @param hits uses whose expert was in memory
 * @param late uses whose expert a prefetch had asked for, and that still waited
 * @param misses uses that nothing had foreseen
 * @param prefetchHits those of the hits whose expert a prefetch had brought
 * @param computedElsewhere experts that their holder computed; they count as no use
 * @param wastedBytes prefetched, and dropped before any use
 * @param waitNanos for how long computing waited for experts
 */
public record ExpertCounts(
        long hits,
        long late,
        long misses,
        long prefetchHits,
        long computedElsewhere,
        long loadedBytes,
        long wastedBytes,
        long waitNanos,
        long residentBytes,
        long limitBytes) {
    public static final ExpertCounts NONE = new ExpertCounts(0, 0, 0, 0, 0, 0, 0, 0, 0, 0);

    /** Ten varints, in the order of the components. */
    public static ExpertCounts read(ByteCursor c) {
        long[] n = new long[10];
        Arrays.setAll(n, _ -> c.readVarint("count", 0, Varint.MAX));
        return new ExpertCounts(n[0], n[1], n[2], n[3], n[4], n[5], n[6], n[7], n[8], n[9]);
    }

    public ByteWriter writeTo(ByteWriter w) {
        LongStream.of(
                        hits,
                        late,
                        misses,
                        prefetchHits,
                        computedElsewhere,
                        loadedBytes,
                        wastedBytes,
                        waitNanos,
                        residentBytes,
                        limitBytes)
                .forEach(w::putVarint);
        return w;
    }

    public long uses() {
        return hits + late + misses;
    }

    /** The share of uses whose expert was in memory or on its way when the router chose it. */
    public double hitRate() {
        return uses() == 0 ? 1 : (double) (hits + late) / uses();
    }

    /** What happened after an earlier reading. */
    public ExpertCounts since(ExpertCounts earlier) {
        return new ExpertCounts(
                hits - earlier.hits,
                late - earlier.late,
                misses - earlier.misses,
                prefetchHits - earlier.prefetchHits,
                computedElsewhere - earlier.computedElsewhere,
                loadedBytes - earlier.loadedBytes,
                wastedBytes - earlier.wastedBytes,
                waitNanos - earlier.waitNanos,
                residentBytes,
                limitBytes);
    }
}
