package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;

/**
 * Runs texts through one stage of an embedding model. Only a text that comes in chunks leaves keys and values behind.
 * This class is not thread-safe.
 */
public final class TextBatches implements AutoCloseable {
    private final Stage stage;
    private @Nullable SequenceMemory unfinished;

    /** The stage must outlive this. */
    public TextBatches(Stage stage) {
        this.stage = stage;
    }

    /** The bytes that {@link #run} writes: F32 rows, one for each token, or from a last stage one for each text. */
    public long outputBytes(List<Integer> lengths) {
        long rows = stage.isLast()
                ? lengths.size()
                : lengths.stream().mapToLong(Integer::longValue).sum();
        return rows * stage.outputWidth() * Float.BYTES;
    }

    /** Runs whole texts of these numbers of tokens. */
    public void run(List<Integer> lengths, Batch.Input input, MemorySegment output) {
        List<Batch.Slice> texts = new ArrayList<>();
        try {
            for (int length : lengths) {
                texts.add(new Batch.Slice(stage.openSequence(), 0, length, Batch.Wanted.LAST));
            }
            stage.run(new Batch(texts, input), output);
        } finally {
            texts.forEach(text -> text.sequence().close());
        }
    }

    /**
     * Runs the next part of a text, for a model that {@link Pooling#readsInParts}. Position 0 drops any unfinished text.
     *
     * @param more whether another part follows
     */
    public void runPart(int position, int length, boolean more, Batch.Input input, MemorySegment output) {
        SequenceMemory text = unfinished == null ? stage.openSequence() : unfinished;
        unfinished = text;
        stage.run(new Batch(List.of(new Batch.Slice(text, position, length, Batch.Wanted.LAST)), input), output);
        if (!more) {
            close();
        }
    }

    @Override
    public void close() {
        if (unfinished != null) {
            unfinished.close();
            unfinished = null;
        }
    }
}
