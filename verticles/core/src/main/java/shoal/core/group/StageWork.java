package shoal.core.group;

import shoal.codec.base.LayerRange;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;

/** What one token asks of a stage's group, and how finely that can be dealt out. */
public record StageWork(LayerRange layers, Weights weights, Heads heads, Experts experts, Exchanges exchanges) {
    /**
     * @param rowBytes of the matrices that are cut by any share of their rows
     * @param keptBytes what the leader keeps whatever the deal: the embedding, and one sequence's whole cache
     */
    public record Weights(long rowBytes, long keptBytes) {}

    /**
     * @param count KV heads of a layer
     * @param bytes of the matrices whose rows go with these heads
     * @param cacheBytes of one sequence, in all heads that are dealt out
     */
    public record Heads(int count, long bytes, long cacheBytes) {}

    /** @param count of a layer; 0 for a dense model */
    public record Experts(int count, int used, long bytes) {
        public static final Experts NONE = new Experts(0, 0, 0);

        /** What one token reads of them. */
        double readBytes() {
            return count == 0 ? 0 : (double) bytes * used / count;
        }
    }

    /**
     * All of one token's exchanges, with the sizes of the whole vectors.
     *
     * @param sharedBytes what every member needs
     * @param leaderBytes what only the leader needs
     */
    public record Exchanges(int count, long sharedBytes, long leaderBytes) {}

    /** The bytes that a node's speed refers to, as {@code LayerWeights.Part#tokenBytes}. All experts count. */
    public long tokenBytes() {
        return weights.rowBytes() + heads.bytes() + experts.bytes();
    }

    /** The bytes that a token really reads. */
    double readBytes() {
        return weights.rowBytes() + heads.bytes() + experts.readBytes();
    }

    /** The same with the count that a running leader has told. */
    public StageWork withExchanges(int count) {
        return new StageWork(
                layers,
                weights,
                heads,
                experts,
                new Exchanges(count, exchanges.sharedBytes(), exchanges.leaderBytes()));
    }

    /** The memory that a member reads or keeps. A leader's file is mapped, so the rows that it gives away take none. */
    public long memoryBytes(RowShares deal, int rank) {
        if (rank > 0) {
            int ownHeads = deal.heads(rank, heads.count()).count();
            return part(weights.rowBytes(), deal.share(rank).held(), RowShares.WHOLE)
                    + part(heads.bytes() + heads.cacheBytes(), ownHeads, heads.count())
                    + part(experts.bytes(), deal.heldRows(rank, experts.count()).count(), experts.count());
        }
        Division division = Division.asPlanned(deal);
        return weights.keptBytes()
                + part(weights.rowBytes(), division.share(0), RowShares.WHOLE)
                + part(heads.bytes(), headsOf(division, 0), heads.count())
                + part(experts.bytes(), expertsOf(division, 0), experts.count());
    }

    /** The same in a crew. A leader that computes some steps alone reads all of its rows, so it gives no memory away. */
    long memoryBytes(GroupPlan.StageGroup crew, int rank) {
        return rank == 0 && crew.serves() != Serves.ALL
                ? weights.keptBytes() + tokenBytes()
                : memoryBytes(crew.deal(), rank);
    }

    int headsOf(Division division, int rank) {
        return division.heads(rank, heads.count()).stream()
                .mapToInt(RowShares.Span::count)
                .sum();
    }

    int expertsOf(Division division, int rank) {
        return division.rows(rank, experts.count()).stream()
                .mapToInt(RowShares.Span::count)
                .sum();
    }

    private static long part(long bytes, int units, int all) {
        return units == all ? bytes : Math.round((double) bytes * units / all);
    }
}
