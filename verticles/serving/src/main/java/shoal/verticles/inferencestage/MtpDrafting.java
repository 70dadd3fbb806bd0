package shoal.verticles.inferencestage;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntUnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.DraftedTokens;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.scheduling.Scheduler;
import shoal.engine.generate.MtpDrafter;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.sampling.Sampler;

/** Runs a last stage's draft block, the layer for multi-token prediction (MTP), for all of its sequences. On the computing thread alone. */
final class MtpDrafting {
    private final MtpDrafter block;
    private final Map<Long, MtpDrafter.Text> texts = new HashMap<>();
    private final Map<Long, Sampler> samplers = new HashMap<>();

    private MtpDrafting(MtpDrafter block) {
        this.block = block;
    }

    /** Null if the stage has no draft block. */
    static @Nullable MtpDrafting of(Stage stage) {
        MtpDrafter block = MtpDrafter.of(stage);
        return block == null ? null : new MtpDrafting(block);
    }

    void open(BatchFrame.OpenSequence open) {
        samplers.put(open.session(), MtpDrafter.samplerLike(open.sampling()));
    }

    /** The batch, changed so that it gives the final states that the block needs. */
    Batch observing(Batch batch) {
        boolean mayGuessSoon = batch.wantedCount() > 0 && batch.slices().size() <= Scheduler.MOST_GUESSED_SEQUENCES;
        return block.readsAll() || mayGuessSoon ? block.observing(batch) : batch;
    }

    /** Shows the block the final states of such a batch. @param order gives the batch's slice for each of the head's */
    void follow(BatchHead head, Batch batch, IntUnaryOperator order) {
        int[] firstRows = new int[batch.slices().size()];
        for (int i = 1; i < firstRows.length; i++) {
            firstRows[i] = firstRows[i - 1] + batch.slices().get(i - 1).tokenCount();
        }
        for (int i = 0; batch.finalStates() != null && i < head.slices().size(); i++) {
            Slice slice = head.slices().get(i);
            MtpDrafter.Text parent = slice.parent() == 0 ? null : texts.get(slice.parent());
            texts.computeIfAbsent(
                            slice.session(), _ -> parent == null ? block.open() : parent.fork(slice.firstPosition()))
                    .follow(slice.firstPosition(), slice.tokenCount(), firstRows[order.applyAsInt(i)]);
        }
    }

    /** Adds the guesses that a slice asks for, after the last token that was chosen for it. */
    void guess(Slice slice, SessionToken chosen, List<DraftedTokens> to) {
        MtpDrafter.Text text = texts.get(slice.session());
        Sampler sampler = samplers.get(slice.session());
        if (text == null || sampler == null) {
            return;
        }
        int[] tokens = text.guess(chosen.position(), chosen.token(), slice.guesses(), sampler);
        if (tokens.length > 0) {
            to.add(new DraftedTokens(
                    slice.session(), Arrays.stream(tokens).boxed().toList()));
        }
    }

    void close(long session) {
        samplers.remove(session);
        MtpDrafter.Text text = texts.remove(session);
        if (text != null) {
            text.close();
        }
    }
}
