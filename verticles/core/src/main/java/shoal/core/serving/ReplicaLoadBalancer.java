package shoal.core.serving;

import java.util.List;
import shoal.core.placement.PipelineSpeed;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.scheduling.SchedulerLoad;

/**
 * Decides which of a model's pipelines computes a request (ADR 73): the one where it ends soonest, by their queues, their speeds and
 * their caches. All its methods are pure, and times are in microseconds.
 */
public final class ReplicaLoadBalancer {
    /** As the scheduler sizes chunks: a prompt lengthens the decode steps beside it by this share. */
    private static final double CHUNK_SHARE = 0.65;
    /** Computing a cached token again also takes a machine from the requests that come next, so its time counts this much more. */
    private static final double WASTE = 1;
    /** A move must promise less than this share of the time, since speeds and lengths are estimates. */
    private static final double WORTH = 0.85;
    /** A lookup, a restore and the micro-batch in flight. */
    private static final double MOVE_MICROS = 100_000;

    private ReplicaLoadBalancer() {}

    /**
     * One pipeline.
     *
     * @param queued the requests that wait for a place, or for memory
     * @param freePositions 0 if all places are taken
     */
    public record Load(PipelineSpeed speed, List<SchedulerLoad.Job> running, int queued, long freePositions) {}

    /** @param reuse what the pipeline's memory and its nodes' disks have of the request */
    public record Offer(Load load, SchedulerLoad.Reuse reuse) {}

    /** Returns the index of the best offer; among equals the first. A long beginning that is being computed is never computed twice. */
    public static int choose(SchedulerLoad.Job job, List<Offer> offers) {
        int cached =
                offers.stream().mapToInt(offer -> offer.reuse.cached()).max().orElseThrow();
        int coming =
                offers.stream().mapToInt(offer -> offer.reuse.coming()).max().orElseThrow();
        int best = 0;
        double least = Double.MAX_VALUE;
        for (int index = 0; index < offers.size(); index++) {
            Offer offer = offers.get(index);
            int held = offer.reuse.coming();
            double micros = micros(job.from(held), offer.load)
                    + offer.load.speed.prefillMicros(WASTE * (coming - held) + held - offer.reuse.cached());
            if (micros < least && coming - Math.max(cached, held) < KvTransferPlanner.LEAST_GAIN) {
                best = index;
                least = micros;
            }
        }
        return best;
    }

    /**
     * The time that a move would save; 0 or less if the request should stay.
     *
     * @param held the request's positions that the target has
     */
    public static double gain(SchedulerLoad.Job job, Load source, Load target, int held) {
        return WORTH * micros(job, source)
                - micros(job.from(held), target)
                - target.speed.prefillMicros(WASTE * Math.max(0, job.computed() - held))
                - MOVE_MICROS;
    }

    /** Until the request ends in this pipeline, and what it takes from the others there meanwhile. */
    static double micros(SchedulerLoad.Job job, Load load) {
        PipelineSpeed speed = load.speed;
        double prefillBefore = 0;
        double prefillAfter = 0;
        double decodeBeside = 0;
        double decodeAll = 0;
        int longestAnswer = 0;
        boolean runs = false;
        // Prompts take turns, so another delays this one by no more than this one's own length.
        for (SchedulerLoad.Job other : load.running) {
            if (other.session() == job.session()) {
                runs = true;
            } else {
                prefillBefore += Math.min(other.prefill(), job.prefill());
                prefillAfter += Math.max(0, other.prefill() - job.prefill());
                decodeBeside += Math.min(other.decode(), job.decode());
                decodeAll += other.decode();
                longestAnswer = Math.max(longestAnswer, other.decode());
            }
        }
        double step = speed.stepMicros() + speed.tokenMicros() + speed.linkMicros();
        double prefill = speed.prefillMicros(job.prefill() + prefillBefore);
        double decode = job.decode() * step + speed.prefillMicros(decodeBeside);
        double stepsBesidePrefill = Math.min(longestAnswer * step, prefill / CHUNK_SHARE);
        double chunksBesideDecode = Math.min(speed.prefillMicros(prefillAfter), CHUNK_SHARE * decode);
        double delays = speed.prefillMicros(prefillBefore + decodeBeside) + stepsBesidePrefill + chunksBesideDecode;
        int ahead = runs ? 0 : load.queued + (job.prefill() > load.freePositions ? 1 : 0);
        double allRunning = speed.prefillMicros(prefillBefore + prefillAfter + decodeAll) + longestAnswer * step;
        // Requests take turns, so the first of them end late: with lengths spread evenly, a share s has ended after s
        // (2 - s) of the time.
        double mustEnd = (double) ahead / Math.max(1, load.running.size());
        return Math.max(mustEnd, mustEnd * (2 - mustEnd)) * allRunning
                + speed.prefillMicros(job.prefill())
                + job.decode() * step
                + 2 * delays; // The others lose about as much by this request as it loses by them.
    }
}
