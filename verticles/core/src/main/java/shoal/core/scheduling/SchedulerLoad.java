package shoal.core.scheduling;

import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.StageEntry;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineSpeed;

/** A scheduler's load, as the balancing of requests among replicas sees it. */
public interface SchedulerLoad {
    /** Clients allow far longer answers than they get. An answer is expected to go on for so many tokens, or for as many as it has. */
    int USUAL_ANSWER = 256;

    /**
     * What is left of one request.
     *
     * @param computed the positions that the stages hold
     * @param prefill tokens
     * @param decode tokens, as far as they can be expected
     * @param isTied whether it waits for another request's pages or for a refill, or another waits for its own
     */
    record Job(long session, int computed, int prefill, int decode, boolean isTied) {
        /** A request of which the stages hold so many positions. */
        public static Job of(SchedulerRequest request, int computed) {
            int size = request.tokens().size();
            return new Job(request.session(), computed, size - computed, expectedTokens(request, size), false);
        }

        /** The same request in stages that hold so many of its positions. */
        public Job from(int positions) {
            return new Job(session, positions, computed + prefill - positions, decode, false);
        }
    }

    /** @param size of the prompt and the answer so far */
    static int expectedTokens(SchedulerRequest request, int size) {
        int generated = size - request.promptSize();
        return Math.min(request.maxTokens() - generated, Math.max(USUAL_ANSWER, generated));
    }

    /**
     * The first positions that a new request would not have to compute.
     *
     * @param coming those, and the ones that a running request is still computing
     */
    record Reuse(int cached, int coming) {}

    /** The admitted requests. */
    List<Job> running();

    /** Null if the request is over. */
    @Nullable Job job(long session);

    /** The positions that no running request holds. */
    long freePositions();

    Reuse reuse(SchedulerRequest request);

    /** Names the stages, and the table that their times go to. */
    void runsOn(List<StageEntry> stages, NodeSpeeds speeds);

    PipelineSpeed speed();

    /** Tells when all pipelines together have a crowd, so that throughput comes first here too. */
    void crowdedIf(BooleanSupplier isSo);

    /**
     * The prompt for which all other requests may wait, while further machines prefill it; 0 if there is none.
     *
     * @param begun the one that those machines are prefilling, or 0
     */
    long foremostPrompt(long begun);

    /** The next request was accepted by another scheduler, so a full queue must not refuse it. @param isForgotten whether it must stay out of the prefix cache */
    void expectMoved(long session, boolean isForgotten);

    /** The positions that a request had from a cache; {@link Integer#MAX_VALUE} unless it has computed some itself. */
    int cachedOf(long session);
}
