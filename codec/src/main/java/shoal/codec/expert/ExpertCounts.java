package shoal.codec.expert;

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

    public long uses() {
        return hits + late + misses;
    }

    /** The share of uses whose expert was in memory or on its way when the router chose it. */
    public double hitRate() {
        return uses() == 0 ? 1 : (double) (hits + late) / uses();
    }

    public ExpertCounts plus(ExpertCounts other) {
        return add(other, 1, residentBytes + other.residentBytes, limitBytes + other.limitBytes);
    }

    /** What happened after an earlier reading. */
    public ExpertCounts since(ExpertCounts earlier) {
        return add(earlier, -1, residentBytes, limitBytes);
    }

    private ExpertCounts add(ExpertCounts other, int sign, long resident, long limit) {
        return new ExpertCounts(
                hits + sign * other.hits,
                late + sign * other.late,
                misses + sign * other.misses,
                prefetchHits + sign * other.prefetchHits,
                computedElsewhere + sign * other.computedElsewhere,
                loadedBytes + sign * other.loadedBytes,
                wastedBytes + sign * other.wastedBytes,
                waitNanos + sign * other.waitNanos,
                resident,
                limit);
    }
}
