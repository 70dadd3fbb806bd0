package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;

/** Builds the frames that carry the scheduler's micro-batches and commands to the stages. */
final class BatchFrameBuilder {
    private final long pipeline;

    BatchFrameBuilder(long pipeline) {
        this.pipeline = pipeline;
    }

    /** The token that tries a pipeline, and how its successor is chosen. */
    void canary(MicroBatch batch, int token, Epoch epoch, int stages, List<SchedulerEffect> to) {
        long session = batch.slices.getFirst().session();
        to.add(new SchedulerEffect.Send(
                new BatchFrame.OpenSequence(pipeline, epoch, 0, session, 1, SamplingState.START, Sampling.GREEDY)));
        to.add(new SchedulerEffect.Send(new BatchFrame.TokenBatch(
                new BatchHead(pipeline, epoch, batch.number, 0, stages - 1, batch.slices), List.of(token))));
    }

    /** Work for all stages, or for those that it fills up. */
    void work(MicroBatch batch, Epoch epoch, int stages, List<SchedulerEffect> to) {
        FailedOverStageRange group = batch.refill;
        if (group != null && group.first() > 0) {
            to.add(new SchedulerEffect.SendAgain(new BatchFrame.Replay(
                    new BatchHead(pipeline, epoch, batch.number, group.first() - 1, group.last(), batch.slices))));
            return;
        }
        var ids = new ArrayList<Integer>(batch.tokens);
        for (int i = 0; i < batch.slices.size(); i++) {
            Slice slice = batch.slices.get(i);
            int known = slice.end() - slice.drafted().size();
            for (int position = slice.firstPosition(); position < known; position++) {
                ids.add(batch.sequences.get(i).token(position));
            }
            ids.addAll(slice.drafted());
        }
        int last = group == null ? stages - 1 : group.last();
        to.add(new SchedulerEffect.Send(
                new BatchFrame.TokenBatch(new BatchHead(pipeline, epoch, batch.number, 0, last, batch.shown), ids)));
    }

    /** How a sequence's tokens are to be chosen. */
    void tell(Sequence sequence, Epoch epoch, List<SchedulerEffect> to) {
        SchedulerRequest request = sequence.request;
        to.add(new SchedulerEffect.Send(new BatchFrame.OpenSequence(
                pipeline, epoch, 0, sequence.id(), request.promptSize(), sequence.samplingState, request.sampling())));
        if (request.sampling().needsHistory() || !sequence.scores.areComplete()) {
            for (int from = 0; from < sequence.size(); from += BatchHead.MAX_TOKENS) {
                int end = Math.min(sequence.size(), from + BatchHead.MAX_TOKENS);
                to.add(new SchedulerEffect.Send(new BatchFrame.SequenceTokens(
                        pipeline, epoch, 0, sequence.id(), from, sequence.tokens(from, end))));
            }
        }
    }

    /** @param nextNumber of the next micro-batch: a sequence that it touches is not meant */
    void release(List<Long> sessions, int nextNumber, List<SchedulerEffect> to) {
        for (int from = 0; from < sessions.size(); from += BatchFrame.Release.MAX_SESSIONS) {
            int end = Math.min(sessions.size(), from + BatchFrame.Release.MAX_SESSIONS);
            to.add(new SchedulerEffect.Release(
                    new BatchFrame.Release(pipeline, nextNumber, sessions.subList(from, end))));
        }
    }
}
