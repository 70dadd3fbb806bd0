package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.generate.DraftBlock;
import shoal.bridge.model.Batch;
import shoal.bridge.model.Stage;
import shoal.bridge.model.sampling.Sampler;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Slice;

/** Runs a last stage's draft block, the layer for multi-token prediction (MTP), for all of its sequences. On the computing thread alone. */
final class MtpDrafting {
    private final DraftBlock block;
    private final Map<Long, DraftBlock.Text> texts = new HashMap<>();
    private final Map<Long, Sampler> samplers = new HashMap<>();

    private MtpDrafting(DraftBlock block) {
        this.block = block;
    }

    /** Null if the stage has no draft block. */
    static @Nullable MtpDrafting of(Stage stage) {
        DraftBlock block = DraftBlock.of(stage);
        return block == null ? null : new MtpDrafting(block);
    }

    void open(Frame.OpenSequence open) {
        samplers.put(open.session(), DraftBlock.samplerLike(open.sampling()));
    }

    /** Runs a batch through the stage and shows the block its final states. */
    void run(Stage stage, BatchHead head, Batch batch, MemorySegment output) {
        stage.run(block.observing(batch), output);
        int row = 0;
        for (Slice slice : head.slices()) {
            DraftBlock.Text parent = slice.parent() == 0 ? null : texts.get(slice.parent());
            texts.computeIfAbsent(
                            slice.session(), _ -> parent == null ? block.open() : parent.fork(slice.firstPosition()))
                    .follow(slice.firstPosition(), slice.tokenCount(), row);
            row += slice.tokenCount();
        }
    }

    /** Adds the guesses that a slice asks for, after the last token that was chosen for it. */
    void guess(Slice slice, Frame.SampledToken chosen, List<Frame.Guess> to) {
        DraftBlock.Text text = texts.get(slice.session());
        Sampler sampler = samplers.get(slice.session());
        if (text == null || sampler == null) {
            return;
        }
        int[] tokens = text.guess(chosen.position(), chosen.token(), slice.guesses(), sampler);
        if (tokens.length > 0) {
            to.add(new Frame.Guess(
                    slice.session(), Arrays.stream(tokens).boxed().toList()));
        }
    }

    void close(long session) {
        samplers.remove(session);
        DraftBlock.Text text = texts.remove(session);
        if (text != null) {
            text.close();
        }
    }
}
