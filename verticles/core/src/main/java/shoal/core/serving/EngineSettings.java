package shoal.core.serving;

import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.Scheduler;

/**
 * What an {@link Engine} knows of its model and its limits.
 *
 * @param root pieces root of the whole model
 * @param embedding null for a model that generates text
 * @param drafting whether requests may use speculative decoding
 * @param prefixMinTokens a prompt must have more for the nodes to keep it on their disks
 */
public record EngineSettings(
        String name,
        Hash256 root,
        int contextLength,
        Set<Integer> endTokens,
        Scheduler.Settings scheduling,
        EmbeddingQueue.@Nullable Settings embedding,
        boolean drafting,
        int prefixMinTokens,
        Auditing auditing) {
    /**
     * @param all whether every answer is audited; otherwise only those with a receipt have checkpoints
     * @param interval tokens from one checkpoint to the next
     * @param hold whether a stream's tokens wait for their checkpoint too
     */
    public record Auditing(boolean all, int interval, boolean hold) {}
}
