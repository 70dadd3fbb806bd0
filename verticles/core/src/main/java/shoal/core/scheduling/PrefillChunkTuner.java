package shoal.core.scheduling;

import shoal.codec.wire.BatchHead;

/**
 * Finds the longest prefill chunk that pays in one pipeline. Where each pass brings experts from a disk or over a GPU's bus, a token's cost
 * falls with the chunk's length. So chunks double for as long as that makes a token clearly cheaper.
 */
final class PrefillChunkTuner {
    /** A new request waits for the chunk in flight, so a smaller gain is not worth a doubling. */
    private static final double PAYS = 0.92;

    private int proven = MicroBatchBuilder.MOST_CHUNK;

    /** What a token of this prompt cost in the last chunk of the proven length; 0 before that. */
    private double tokenMicros;

    private long prompt;
    private boolean settled;

    /** The length of the next chunk. Each prompt makes a new trial, since noise may have ended the last. */
    int next(long session, int least) {
        proven = Math.max(proven, least);
        if (session != prompt) {
            prompt = session;
            tokenMicros = 0;
            settled = false;
        }
        return settled || tokenMicros == 0 ? proven : Math.min(2 * proven, BatchHead.MAX_TOKENS);
    }

    void took(long session, int tokens, long micros) {
        double each = (double) micros / tokens;
        if (session == prompt && !settled && tokens >= proven) {
            settled = tokens > proven && each > PAYS * tokenMicros;
            proven = settled ? proven : tokens;
            tokenMicros = each;
        }
    }
}
