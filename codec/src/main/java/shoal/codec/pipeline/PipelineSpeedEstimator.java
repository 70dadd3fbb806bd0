package shoal.codec.pipeline;

import java.util.List;
import shoal.codec.base.NodeId;
import shoal.codec.internal.pipeline.PipelineSpeed;

/** Learns a {@link PipelineSpeed}. Each micro-batch corrects the time of a step and that of a token, by their shares in its own time. */
final class PipelineSpeedEstimator {
    /** Deeper micro-batches tell more about their conversations than about the machines. */
    private static final int MOST_DEPTH = 1024;
    /** The first micro-batches also pay for cold code and memory. */
    private static final int LEAST_SAMPLES = 4;
    /** Noise only ever adds time, so a quick micro-batch weighs more than a slow one. */
    private static final double WEIGHT_OF_QUICK = 0.6;

    private static final double WEIGHT_OF_SLOW = 0.25;

    private double stepMicros = PipelineSpeed.ASSUMED.stepMicros();
    private double tokenMicros = PipelineSpeed.ASSUMED.tokenMicros();
    private double slowestShare = 1;
    private long samples;
    /** For each stage, the first stage on the same machine. */
    private int[] machines = {};

    void learn(int tokens, int depth, List<Integer> busyMicros) {
        double took = 1;
        long[] byMachine = new long[busyMicros.size()];
        long slowest = 0;
        for (int stage = 0; stage < byMachine.length; stage++) {
            int machine = machines.length == byMachine.length ? machines[stage] : 0;
            took += busyMicros.get(stage);
            byMachine[machine] += busyMicros.get(stage);
            slowest = Math.max(slowest, byMachine[machine]);
        }
        slowestShare += WEIGHT_OF_SLOW * ((1 + slowest) / took - slowestShare);
        if (depth > MOST_DEPTH) {
            return;
        }
        double expected = stepMicros + tokens * tokenMicros;
        double ofStep = stepMicros / expected;
        double weight = took < expected ? WEIGHT_OF_QUICK : WEIGHT_OF_SLOW;
        boolean isFirst = samples++ == 0;
        stepMicros *= Math.pow(took / expected, isFirst ? 1 : weight * ofStep);
        tokenMicros *= Math.pow(took / expected, isFirst ? 1 : weight * (1 - ofStep));
    }

    void runsOn(List<NodeId> nodes) {
        machines = nodes.stream().mapToInt(nodes::indexOf).toArray();
        slowestShare = 1;
        samples = 0;
    }

    /** How many equal micro-batches the machines can work on without holding each other up. */
    double parallelism() {
        return 1 / slowestShare;
    }

    boolean isMeasured() {
        return samples >= LEAST_SAMPLES;
    }

    /** Until it is measured, that of the former nodes, or an assumed one. */
    PipelineSpeed speed(double linkMicros) {
        return new PipelineSpeed(stepMicros, tokenMicros, slowestShare, linkMicros);
    }
}
