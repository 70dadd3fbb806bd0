package shoal.core.placement;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** Remembers why no route could be made, and which node may be at fault. */
final class PlacementFailures {
    /** @param tooLarge as {@link PipelineSetupJob#tooLarge} @param unable as {@link PipelineSetupJob#unable} */
    private record Failure(
            String why,
            @Nullable Holding tooLarge,
            @Nullable NodeId unable,
            boolean lacksMemory) {}

    /** Plans that meet full nodes so often in a row find no way round them. */
    private static final int MOST_REFUSALS = 3;

    private @Nullable Failure last;
    private int refusals;

    /** How often all routes have lost their canary since one last served. */
    private int fruitlessRounds;

    /** The node that the next plan leaves out. Only that plan does, since the others may not manage without it. */
    private @Nullable NodeId suspect;

    /** The reason of the last failure, or null. */
    @Nullable String why() {
        return last == null ? null : last.why;
    }

    boolean lacksMemory() {
        return last != null && last.lacksMemory;
    }

    /** Whether a node has had less memory than the plan thought, as when another model was quicker. The next plan knows better. */
    boolean wasOutrun() {
        return last != null && last.tooLarge != null && !last.lacksMemory;
    }

    /** Whether the last failure was a node's load, for whatever cause. */
    boolean wasLoad() {
        return last != null && (last.unable != null || last.tooLarge != null);
    }

    /** Whether the last failure was a load for which its node had room. */
    boolean wasUnableNode() {
        return last != null && last.unable != null;
    }

    boolean haveAllRoutesFailed() {
        return fruitlessRounds > 0;
    }

    /** @param impossible whether the planner has found that the nodes cannot hold the model */
    void add(PipelineSetupJob failed, String why, boolean impossible) {
        // When a node's refusal comes again, the planner has found no other node.
        boolean isRefusedAgain = last != null && failed.tooLarge != null && failed.tooLarge.equals(last.tooLarge);
        if (last != null && failed.unable != null && failed.unable.equals(last.unable)) {
            suspect = failed.unable; // Twice in a row is no mishap: its disk may be full.
        }
        refusals = failed.tooLarge == null ? 0 : refusals + 1;
        last = new Failure(
                why, failed.tooLarge, failed.unable, impossible || isRefusedAgain || refusals >= MOST_REFUSALS);
    }

    /** If all routes fail although all nodes are alive, one node after another is left out, in case it is at fault. */
    void suspectNext(List<NodeId> all) {
        suspect = all.size() < 2 ? null : all.get(fruitlessRounds % all.size());
        fruitlessRounds++;
    }

    @Nullable NodeId takeSuspect() {
        NodeId taken = suspect;
        suspect = null;
        return taken;
    }

    void forgetLast() {
        last = null;
    }

    void clear() {
        last = null;
        fruitlessRounds = 0;
        refusals = 0;
        suspect = null;
    }
}
