package shoal.core.scheduling;

import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.StageEntry;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineSpeed;

/**
 * Models the cost of a micro-batch in each stage and in the slowest one, and the least time spent on the links between
 * stages.
 */
final class PipelineCostModel {
    private static final int ENOUGH = 8;
    private static final int WINDOW = 64;

    /** Until the stages are named, they count as one machine of an assumed speed. */
    private static final List<StageEntry> UNNAMED =
            List.of(new StageEntry(new NodeId(Hash256.ZERO), new LayerRange(0, 0)));

    /** Whether the other pipelines have so many requests too that this one counts as crowded. */
    BooleanSupplier isSwarmCrowded = () -> false;

    private NodeSpeeds speeds = new NodeSpeeds();
    private List<StageEntry> named = List.of();
    private int machines;

    private final LinearCostModel slowest = new LinearCostModel();
    private List<LinearCostModel> stages = List.of();
    private long seen;
    private int inWindow;
    private boolean linksChanged;
    private double leastBetween = Double.MAX_VALUE;
    private double leastBetweenBefore = Double.MAX_VALUE;

    /**
     * One micro-batch is back.
     *
     * @param micros that each stage took
     * @param betweenMicros between dispatch and return, without the time that stages computed on it
     * @param queued whether it is a part that may have waited behind others; a long prompt of such parts must not pass for a slow link
     */
    void learn(int tokens, List<Integer> micros, long betweenMicros, boolean queued) {
        if (micros.size() != stages.size()) {
            stages = Stream.generate(LinearCostModel::new).limit(micros.size()).toList();
        }
        int most = 0;
        for (int stage = 0; stage < micros.size(); stage++) {
            stages.get(stage).learn(tokens, micros.get(stage));
            most = Math.max(most, micros.get(stage));
        }
        slowest.learn(tokens, most);
        if (linksChanged) {
            linksChanged = false;
            leastBetween = Double.MAX_VALUE;
            leastBetweenBefore = Double.MAX_VALUE;
        }
        leastBetween = Math.min(leastBetween, Math.max(0, betweenMicros));
        seen++;
        if (!queued && ++inWindow % WINDOW == 0) {
            leastBetweenBefore = leastBetween;
            leastBetween = Double.MAX_VALUE;
        }
    }

    /** Other nodes compute now, perhaps far away. The old least time holds only until the next micro-batch is back. */
    void forgetLinks() {
        linksChanged = true;
    }

    /** Whether it has seen enough to be asked. */
    boolean isKnown() {
        return seen >= ENOUGH;
    }

    void runsOn(List<StageEntry> entries, NodeSpeeds table) {
        named = entries;
        speeds = table;
        machines = (int) entries.stream().map(StageEntry::node).distinct().count();
    }

    /** The machines that so many stages lie on. A machine computes its stages in turn, so they add no parallelism. */
    int machines(int stageCount) {
        return named.size() == stageCount ? machines : stageCount;
    }

    void tellSpeeds(NodeSpeeds.Batch batch, List<Integer> micros, long nowNanos) {
        if (named.size() == micros.size()) {
            speeds.computed(named, batch, micros, nowNanos);
        }
    }

    PipelineSpeed speed() {
        return speeds.of(named.isEmpty() ? UNNAMED : named, isKnown() ? betweenMicros() : 0);
    }

    /** Of each stage, in their order. */
    List<LinearCostModel> stages() {
        return stages;
    }

    /** Micros that one more token takes in the slowest stage. */
    double perTokenMicros() {
        return slowest.perTokenMicros();
    }

    /** Micros that a micro-batch takes in the slowest stage without its tokens. */
    double fixedMicros() {
        return slowest.fixedMicros();
    }

    /** Micros that a micro-batch takes in the slowest stage. */
    double micros(int tokens) {
        return slowest.micros(tokens);
    }

    /** Micros that a micro-batch spends between coordinator and stages at least. */
    double betweenMicros() {
        return Math.min(leastBetween, leastBetweenBefore);
    }
}
