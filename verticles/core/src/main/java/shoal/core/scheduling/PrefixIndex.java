package shoal.core.scheduling;

import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds the sequence whose keys and values cover the longest prefix of a new one. The stages hold a few hundred sequences at most, so it
 * compares the tokens of each.
 */
final class PrefixIndex {
    /** Templates rewrite a prompt's last tokens in the next turn, which is no miss worth telling. */
    private static final int NOTABLE_MISS = 256;

    private final Set<Sequence> holders = new LinkedHashSet<>();

    /** A sequence, and how many of its first positions can be had from it. */
    record Match(Sequence parent, int positions) {}

    /** The stages hold the computed positions of this sequence. */
    void note(Sequence sequence) {
        if (sequence.computed >= KvPagePool.PAGE_POSITIONS) {
            holders.add(sequence);
        }
    }

    boolean has(Sequence sequence) {
        return holders.contains(sequence);
    }

    /** Removes a sequence, so that no other can fork from it. */
    void forget(Sequence sequence) {
        holders.remove(sequence);
    }

    /** The longest common prefix in whole pages that leaves at least one token to compute. Among equals the latest sequence wins. */
    @Nullable Match find(Sequence wanted, boolean atSnapshots) {
        Match best = null;
        for (Sequence holder : holders) {
            int positions = reusable(holder, wanted) / KvPagePool.PAGE_POSITIONS * KvPagePool.PAGE_POSITIONS;
            if (atSnapshots) {
                positions = holder.snapshots.resumePoint(positions);
            }
            if (positions > 0 && (best == null || positions >= best.positions())) {
                best = new Match(holder, positions);
            }
        }
        return best;
    }

    /** The longest prefix that another sequence shares, whether or not it can be reused. */
    int commonPrefix(Sequence wanted) {
        return holders.stream()
                .mapToInt(holder -> Math.min(holder.commonPrefix(wanted), wanted.size() - 1))
                .max()
                .orElse(0);
    }

    Scheduler.@Nullable Divergence divergence(Sequence wanted) {
        return holders.stream()
                .filter(holder -> holder.scope.equals(wanted.scope))
                .map(holder -> new Scheduler.Divergence(holder.commonPrefix(wanted), holder.request.promptSize()))
                .max(Comparator.comparingInt(Scheduler.Divergence::position)
                        .thenComparingInt(Scheduler.Divergence::earlierTokens))
                .filter(best -> Math.min(best.earlierTokens(), wanted.size()) - best.position() > NOTABLE_MISS)
                .orElse(null);
    }

    private static int reusable(Sequence holder, Sequence wanted) {
        if (holder.putBack || !holder.isRefilled() || wanted.transcribed && !holder.transcribed) {
            return 0;
        }
        int common = holder.commonPrefix(wanted);
        int positions = Math.min(common, Math.min(holder.computed, wanted.size() - 1));
        // A reused position gives no logits, so the score of the token after it must be known already.
        return wanted.scores.areComplete()
                ? positions
                : Math.min(positions, wanted.scores.knownWith(holder.scores, common));
    }
}
