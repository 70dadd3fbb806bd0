package shoal.core.serving;

import java.util.LinkedHashMap;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.LeaseClaim;
import shoal.codec.wire.LivenessFrame;
import shoal.core.failover.LeaderElection;

/**
 * A node's memory of the coordinator that it backs, for each model. It stays with one leader as long as it hears from it, as in Raft's
 * leader stickiness (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 4.2.3). It decides nothing else: coordinators read
 * the leases of all nodes, and {@link LeaderElection} draws the conclusions.
 */
public final class Leases {
    private static final int MAX_MODELS = 1024;

    private static final class Held {
        @Nullable NodeId holder;

        LeaseClaim claim = new LeaseClaim(1, 1, false, null);
        long heardNanos;
        int fence;

        int latestTerm() {
            return holder == null ? fence : Math.max(fence, claim.term());
        }
    }

    private final SequencedMap<Hash256, Held> models = new LinkedHashMap<>();

    public LivenessFrame.Lease answer(NodeId asker, LivenessFrame.AskLease ask, long nowNanos) {
        Held held = models.computeIfAbsent(ask.model(), _ -> new Held());
        if (models.size() > MAX_MODELS) {
            models.pollFirstEntry();
        }
        LeaseClaim claim = ask.claim();
        boolean holds = asker.equals(held.holder);
        if (claim == null && holds) {
            held.fence = held.latestTerm();
            held.holder = null;
        } else if (claim != null && (holds || isFree(held, claim, nowNanos))) {
            if (!holds || claim.term() < held.claim.term()) {
                held.fence = held.latestTerm();
            }
            held.holder = asker;
            held.claim = claim;
            held.heardNanos = nowNanos;
        }
        return new LivenessFrame.Lease(
                held.holder,
                held.claim.seniority(),
                held.claim.settled(),
                held.holder == null ? 0 : (nowNanos - held.heardNanos) / 1_000_000,
                asker.equals(held.holder) ? held.fence : held.latestTerm());
    }

    private static boolean isFree(Held held, LeaseClaim claim, long nowNanos) {
        NodeId holder = held.holder;
        return holder == null
                || nowNanos - held.heardNanos
                        >= LeaderElection.lease(holder.equals(claim.dead())).toNanos();
    }
}
