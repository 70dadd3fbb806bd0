package shoal.core.expert;

import java.util.List;
import java.util.Locale;
import shoal.codec.expert.ExpertRegistry;

/** Decides how much of a node's memory the experts of its stages take. */
public final class ExpertBudget {
    private ExpertBudget() {}

    /**
     * The limit for a stage on a node that was given none: all that is left, and at least what a token needs.
     *
     * @param spareBytes what the node has beside the stage's other weights and its context
     * @param fillBytes how much of that paged experts may fill
     * @return 0 if all experts fit
     */
    public static long automatic(ExpertRegistry experts, long spareBytes, long fillBytes) {
        return experts.totalBytes() <= spareBytes ? 0 : Math.max(ExpertSlots.leastBytes(experts), fillBytes);
    }

    /**
     * Shares a node's limit out: each stage gets what its tokens need, and of the rest a part by the size of its experts.
     *
     * @throws IllegalArgumentException if the limit is less than they need together; it names the numbers
     */
    public static List<Long> shares(List<ExpertRegistry> stages, long limitBytes) {
        stages.forEach(stage -> ExpertSlots.requireRoom(stage, limitBytes));
        long least = stages.stream().mapToLong(ExpertSlots::leastBytes).sum();
        if (least > limitBytes) {
            throw new IllegalArgumentException(String.format(
                    Locale.ROOT,
                    "the limit for experts is %,d bytes, but a token needs %,d in the %d stages of this node. Set compute.expertBytes (--expert-bytes) to that or more.",
                    limitBytes,
                    least,
                    stages.size()));
        }
        long beyond = stages.stream().mapToLong(ExpertRegistry::totalBytes).sum() - least;
        double part = beyond <= limitBytes - least ? 1 : (double) (limitBytes - least) / beyond;
        return stages.stream()
                .map(stage -> ExpertSlots.leastBytes(stage)
                        + (long) (part * (stage.totalBytes() - ExpertSlots.leastBytes(stage))))
                .toList();
    }
}
