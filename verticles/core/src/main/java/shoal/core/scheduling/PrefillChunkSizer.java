package shoal.core.scheduling;

import shoal.core.placement.PipelineSpeed;

/**
 * Sizes the chunks of one prompt by the time that its last chunks took. A token's cost grows with its position, by a
 * factor that depends on the model, the kernels and the cache type, so it is measured at the depth that the prompt has
 * reached.
 */
final class PrefillChunkSizer {
    /** A chunk may lengthen a decode step by this share. The rest up to a doubling is left for noise. */
    private static final double STEP_SHARE = 0.65;

    private static final double FORGET = 0.75;

    /** However expensive its tokens are, a prompt advances by at least one token in this many decode steps. */
    private static final int MOST_STEPS_A_TOKEN = 256;

    /** A shortened chunk without decode steps beside it has a multiple of this many tokens. */
    private static final int GRAIN = 32;

    /** Such a chunk may always take this long in a stage. */
    private static final double BRIEF_MICROS = 250_000;

    /**
     * It may also take this multiple of the prompt's cheapest full chunk, so that the per-chunk overhead keeps its
     * share of the time.
     */
    private static final double SLACK = 1.25;

    /** In a crowd, a micro-batch's tokens take this multiple of its fixed time. With more, prompts would end in bursts and leave gaps. */
    private static final int CROWD_FILL = 3;

    private double crowdTokenMicros;
    private double cheapestTokenMicros = Double.MAX_VALUE;
    private double tokenMicros;

    /** The length that the next chunk tries beyond what {@link #tokenMicros} allows; 0 for none. */
    private int trialTokens;

    private boolean hasTrialFailed;

    // Decaying sums over the chunks that went with decode steps.
    private double addedMicros;
    private double addedTokens;

    private int lastTokens;
    private double credit;

    /** The prompt continues from another's cached prefix, at a depth that the other one has measured. */
    void inherit(PrefillChunkSizer parent) {
        cheapestTokenMicros = parent.cheapestTokenMicros;
        tokenMicros = parent.tokenMicros;
        crowdTokenMicros = parent.crowdTokenMicros;
    }

    /** Returns the largest chunk that has its micro-batch to itself. A new request waits for such a chunk. */
    int alone() {
        return Math.max(affordable(), trialTokens);
    }

    private int affordable() {
        return tokenMicros == 0
                ? MicroBatchBuilder.MOST_CHUNK
                : Math.clamp(
                        (long) (allowedMicros() / tokenMicros) / GRAIN * GRAIN, GRAIN, MicroBatchBuilder.MOST_CHUNK);
    }

    private double allowedMicros() {
        return Math.max(BRIEF_MICROS, SLACK * MicroBatchBuilder.MOST_CHUNK * cheapestTokenMicros);
    }

    /** @param micros in the slowest stage */
    void tookAlone(int tokens, long micros) {
        if (tokens >= GRAIN) {
            hasTrialFailed |= tokens == trialTokens && tokens > affordable() && micros > allowedMicros();
            tokenMicros = (double) micros / tokens;
            cheapestTokenMicros = Math.min(cheapestTokenMicros, tokenMicros);
            // A cost for each chunk, such as that of copying experts to a GPU, makes the tokens of a short one look
            // dear. So chunks with time to spare grow until one takes too long.
            trialTokens = !hasTrialFailed && SLACK * micros <= allowedMicros()
                    ? Math.min(tokens / GRAIN * GRAIN + GRAIN, MicroBatchBuilder.MOST_CHUNK)
                    : 0;
            // What was measured beside decode steps belongs to a lesser depth now.
            addedMicros = 0;
            addedTokens = 0;
        }
    }

    /**
     * Tokens that go with the next decode step. Where one token costs more than a step allows, most steps get none.
     *
     * @param stepMicros what the step takes without them
     * @param answers how many sequences the step decodes
     */
    int beside(double stepMicros, int answers) {
        if (addedTokens == 0) {
            return Math.ceilDiv(answers, 2);
        }
        double affordable = STEP_SHARE * stepMicros * addedTokens / Math.max(1, addedMicros);
        credit += Math.clamp(
                affordable, 1.0 / MOST_STEPS_A_TOKEN, Math.min(2 * lastTokens, MicroBatchBuilder.MOST_CHUNK));
        int tokens = (int) credit;
        if (tokens > 0) {
            credit = 0;
        }
        return tokens;
    }

    /** @param micros by which the chunk lengthened its decode step; noise can make it negative */
    void tookBeside(int tokens, double micros) {
        addedMicros = addedMicros * FORGET + Math.max(0, micros);
        addedTokens = addedTokens * FORGET + tokens;
        lastTokens = tokens;
    }

    /**
     * Tokens that fill a micro-batch up to a common budget, as in Sarathi-Serve. In a pipeline short micro-batches queue behind long ones,
     * so only equal ones keep all machines busy.
     */
    int inCrowd(PipelineSpeed speed, int answers) {
        double budget = CROWD_FILL
                * (speed.stepMicros() + speed.linkMicros())
                / Math.max(speed.tokenMicros(), crowdTokenMicros);
        // Deep answers may use up the budget by themselves, and prompts keep their share then too.
        return Math.clamp(
                Math.max((long) budget - answers, (long) CROWD_FILL * answers), 1, MicroBatchBuilder.MOST_CHUNK);
    }

    /** @param tokens of the whole micro-batch */
    void tookInCrowd(PipelineSpeed speed, int tokens, double micros) {
        crowdTokenMicros = (micros - speed.stepMicros() - speed.linkMicros()) / tokens;
    }
}
