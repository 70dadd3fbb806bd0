package shoal.core.placement;

/**
 * The speed of one pipeline near the beginning of a context, where all requests cost alike.
 *
 * @param stepMicros of a micro-batch through all stages, without its tokens
 * @param tokenMicros of each token in it
 * @param slowestShare of these times that the slowest machine takes. The machines work side by side on a prompt's chunks
 * @param linkMicros that a micro-batch spends between machines
 */
public record PipelineSpeed(double stepMicros, double tokenMicros, double slowestShare, double linkMicros) {
    public double prefillMicros(double tokens) {
        return tokens * tokenMicros * slowestShare;
    }

    /** How many equal micro-batches the machines can work on without holding each other up. */
    public double parallelism() {
        return 1 / slowestShare;
    }

    public PipelineSpeed noFasterThan(PipelineSpeed other) {
        return new PipelineSpeed(
                Math.max(stepMicros, other.stepMicros),
                Math.max(tokenMicros, other.tokenMicros),
                Math.max(slowestShare, other.slowestShare),
                Math.max(linkMicros, other.linkMicros));
    }
}
