package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import shoal.codec.base.Bounds;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.TextBatchHead;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.TextBatches;

/** Computes {@link EmbeddingFrame.Embed} batches for one stage of a pipeline. On the computing thread alone. */
final class EmbeddingBatchRunner implements AutoCloseable {
    private static final ValueLayout.OfInt ID = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final Stage stage;
    private final ActivationBuffers rows;
    private final TextBatches texts;

    EmbeddingBatchRunner(Stage stage, ActivationBuffers rows) {
        this.stage = stage;
        this.rows = rows;
        texts = new TextBatches(stage);
    }

    /** Returns the frame to send. The input of an {@link EmbeddingFrame.Embed} goes back to the {@link ActivationBuffers} once it is sent. */
    Frame run(EmbeddingFrame.Embed batch) {
        TextBatchHead head = batch.head();
        Batch.Input input = input(batch);
        MemorySegment output = rows.output(texts.outputBytes(head.lengths()));
        if (head.isPart()) {
            texts.runPart(head.position(), head.tokenCount(), head.more(), input, output);
        } else {
            texts.run(head.lengths(), input, output);
        }
        return stage.isLast()
                ? new EmbeddingFrame.Embedded(
                        head.pipeline(),
                        head.epoch(),
                        head.number(),
                        ByteBuffer.wrap(output.toArray(ValueLayout.JAVA_BYTE)))
                : new EmbeddingFrame.Embed(head.next(), rows.encode(ActivationType.F32, output, head.tokenCount()));
    }

    private Batch.Input input(EmbeddingFrame.Embed batch) {
        if (stage.pooling() == null || stage.layersHere() < stage.range().count()) {
            throw new IllegalStateException("layers " + stage.range() + " are not ready to embed texts");
        }
        int hidden = stage.inputWidth();
        int tokens = batch.head().tokenCount();
        long bytes = (long) tokens * (stage.isFirst() ? Integer.BYTES : Float.BYTES * hidden);
        Bounds.requireRange("tokens of a batch", tokens, 1, TextBatchHead.mostTokens(hidden));
        Bounds.requireRange("bytes of a batch", batch.input().remaining(), bytes, bytes);
        MemorySegment input = MemorySegment.ofBuffer(batch.input());
        return stage.isFirst() ? new Batch.Input.Tokens(input.toArray(ID)) : new Batch.Input.Activations(input);
    }

    @Override
    public void close() {
        texts.close();
    }
}
