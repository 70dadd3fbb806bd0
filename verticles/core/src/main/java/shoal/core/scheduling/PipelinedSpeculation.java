package shoal.core.scheduling;

import shoal.core.draft.Draft;
import shoal.core.draft.StepCosts;

/**
 * Pipelined speculative decoding (ADR 58). While stages would wait, for each other or for a link, further draft tokens follow a step
 * through them in small slices:
 *
 * <pre>
 *   known tokens … t │ a b c d e f g      guesses
 *   on their way:  [t a b] [c d] [e f g]
 * </pre>
 *
 * <p>The last stage samples after every token. If it chooses {@code x} in place of {@code d}, the last slice is ignored when it comes
 * back, and {@code [x …]} goes out at once and overwrites it in each stage. An answer thus pays one round trip for each wrong guess.
 */
final class PipelinedSpeculation {
    /** A shorter wait is mostly the event loops' own work, which more slices would add to. */
    private static final int LEAST_IDLE_MICROS = 3000;

    private static final double LEAST_IDLE_SHARE = 0.25;
    /** A wasted slice counts with this share of its time even if it delays nothing: it takes power, and stages may share a machine. */
    private static final double WASTE = 0.2;

    private final PipelineCostModel links;
    private final StepCosts costs;
    /** The slowest stage's share of a step's computation. */
    private double slowestShare = 1;

    private long freeNanos = Long.MIN_VALUE;

    PipelinedSpeculation(PipelineCostModel links, StepCosts costs) {
        this.links = links;
        this.costs = costs;
    }

    void learn(long slowestMicros, long allMicros) {
        slowestShare += ((double) slowestMicros / Math.max(1, allMicros) - slowestShare) / 4;
    }

    /** How long the slowest stage waits in one round of so many answers; 0 if that is not worth filling. */
    double idleMicros(int answers) {
        double idle = tripMicros(1) - answers * slowestMicros(1);
        return idle >= Math.max(LEAST_IDLE_MICROS, LEAST_IDLE_SHARE * tripMicros(1)) ? idle : 0;
    }

    /** When the slowest stage can take the next slice without a queue. */
    long freeNanos() {
        return freeNanos;
    }

    /** Decode steps have gone out. */
    void sent(MicroBatch batch) {
        long begins = batch.alone
                ? batch.sentNanos
                : Math.clamp(freeNanos, batch.sentNanos, batch.sentNanos + (long) (1000 * tripMicros(1)));
        freeNanos = begins + (long) (1000 * slowestMicros(batch.tokens));
        for (int i = 0; i < batch.slices.size(); i++) {
            Sequence sequence = batch.sequences.get(i);
            sequence.ahead.flights.removeIf(flight -> flight.end() < sequence.size());
            if (sequence.ahead.runsAhead) {
                sequence.ahead.flights.add(new DraftTokens.Flight(
                        batch.slices.get(i).end(), begins + (long) (1000 * tripMicros(batch.tokens))));
            }
        }
    }

    /** How many draft tokens should follow those in flight now; 0 if they would delay a corrected token more than they are likely to gain. */
    int length(Sequence sequence, int most, long nowNanos) {
        DraftTokens ahead = sequence.ahead;
        int sent = sequence.dispatched - sequence.size();
        double reached = ahead.draft.chance(sent + 1);
        double gain =
                ahead.flights.isEmpty() ? 0 : reached * (ahead.flights.getLast().dueNanos() - nowNanos) / 1000;
        int best = 0;
        double bestRate = 0;
        double tokens = 0;
        for (int length = 1; length <= most; length++) {
            tokens += ahead.draft.chance(sent + length);
            double harm = delayMicros(sequence, length, nowNanos) + WASTE * (1 - reached) * slowestMicros(length);
            double rate = tokens / (reached * tripMicros(length) + harm);
            if (harm < gain && rate > bestRate) {
                best = length;
                bestRate = rate;
            }
        }
        return best;
    }

    /** How long a corrected token is expected to wait behind a slice that goes out now. */
    private double delayMicros(Sequence sequence, int length, long nowNanos) {
        double blocked = blockedMicros(length);
        double delay = 0;
        double reached = 1;
        for (DraftTokens.Flight flight : sequence.ahead.flights) {
            Draft draft = sequence.ahead.draft;
            double passed = draft.chance(Math.min(draft.size(), flight.end() + 1 - sequence.size()));
            delay += (reached - passed) * Math.clamp(blocked - (flight.dueNanos() - nowNanos) / 1e3, 0, blocked);
            reached = passed;
        }
        return delay;
    }

    /** How long a step that follows right behind a slice waits for it. */
    double blockedMicros(int length) {
        return costs.micros(length) - costs.micros(1) + slowestMicros(1);
    }

    private double slowestMicros(int tokens) {
        return slowestShare * costs.micros(tokens);
    }

    private double tripMicros(int tokens) {
        return costs.micros(tokens) + links.betweenMicros();
    }
}
