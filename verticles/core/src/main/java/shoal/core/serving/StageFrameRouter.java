package shoal.core.serving;

import java.util.ArrayDeque;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;

/**
 * Decides which stage of one pipeline gets each of the coordinator's frames. Sampling settings and token histories usually travel
 * through all stages to the last one. With a stranger among the stages they go to the last one directly.
 *
 * <p>Where the first and the last stage are different nodes, work could then overtake them. It is held back until the last stage has
 * returned a {@link BatchFrame.Barrier}.
 */
final class StageFrameRouter {
    private final long number;
    private final Pipeline pipeline;
    private final Predicate<NodeId> trusted;
    private final boolean hasStrangers;
    private final boolean needsBarriers;
    private final BiConsumer<Integer, Frame> wire;

    /** Frames for the first stage, and between them the barriers that they wait for. */
    private final ArrayDeque<Frame> held = new ArrayDeque<>();

    private boolean toldLastStage;
    private int barriers;

    /**
     * @param number of the pipeline, as frames name it
     * @param trusted whether a node may see token ids
     * @param wire sends a frame to a stage
     */
    StageFrameRouter(long number, Pipeline pipeline, Predicate<NodeId> trusted, BiConsumer<Integer, Frame> wire) {
        this.number = number;
        this.pipeline = pipeline;
        this.trusted = trusted;
        this.wire = wire;
        hasStrangers = !pipeline.nodes().stream().allMatch(trusted);
        needsBarriers = !node(0).equals(node(last()));
    }

    boolean hasStrangers() {
        return hasStrangers;
    }

    /** Sends what the scheduler addresses to the first stage. */
    void send(Frame frame) {
        if (!hasStrangers) {
            wire.accept(0, frame);
            return;
        }
        switch (frame) {
            case BatchFrame.OpenSequence open ->
                tellLastStage(new BatchFrame.OpenSequence(
                        open.pipeline(),
                        open.epoch(),
                        last(),
                        open.session(),
                        open.promptSize(),
                        open.state(),
                        open.sampling()));
            case BatchFrame.SequenceTokens told ->
                tellLastStage(new BatchFrame.SequenceTokens(
                        told.pipeline(), told.epoch(), last(), told.session(), told.firstPosition(), told.tokens()));
            default -> sendWork(frame);
        }
    }

    private void tellLastStage(Frame frame) {
        sendSecret(last(), frame);
        toldLastStage = true;
    }

    private void sendWork(Frame frame) {
        if (toldLastStage && needsBarriers) {
            var barrier = new BatchFrame.Barrier(number, pipeline.epoch(), last(), barriers++);
            held.add(barrier);
            wire.accept(last(), barrier);
        }
        toldLastStage = false;
        if (held.isEmpty()) {
            sendSecret(0, frame);
        } else {
            held.add(frame);
        }
    }

    /** The last stage has everything that was sent before this barrier. */
    void passed(BatchFrame.Barrier barrier) {
        if (barrier.equals(held.peek())) {
            held.remove();
            while (!held.isEmpty() && !(held.peek() instanceof BatchFrame.Barrier)) {
                sendSecret(0, held.remove());
            }
        }
    }

    /** The planner never lets this check fail. If it did, no answer is better than a leak. */
    private void sendSecret(int stage, Frame frame) {
        if (!trusted.test(node(stage))) {
            throw new IllegalStateException(
                    "node " + node(stage).toShortHex() + " is not private and must not get " + frame.type());
        }
        wire.accept(stage, frame);
    }

    private int last() {
        return pipeline.hops().size() - 1;
    }

    private NodeId node(int stage) {
        return pipeline.hops().get(stage).node().id();
    }
}
