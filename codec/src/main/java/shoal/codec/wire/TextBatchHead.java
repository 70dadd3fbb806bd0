package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import shoal.codec.base.Epoch;

/**
 * Describes a batch for an embedding model: whole texts, or one part of a long text.
 *
 * @param stage that is to compute it
 * @param lengths the tokens of each text
 * @param position of a part's first token in its text; 0 for whole texts
 * @param more whether another part of the same text follows
 */
public record TextBatchHead(
        long pipeline, Epoch epoch, int number, int stage, List<Integer> lengths, int position, boolean more) {
    public static final int MAX_TEXTS = 64;
    public static final int MAX_TOKENS = 1 << 15;

    public TextBatchHead {
        lengths = List.copyOf(lengths);
        requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
        requireRange("position", position, 0, BatchFrame.Activation.MAX_POSITION);
        requireRange("texts", lengths.size(), 1, position > 0 || more ? 1 : MAX_TEXTS);
        lengths.forEach(length -> requireRange("tokens of a text", length, 1, MAX_TOKENS));
        requireRange("tokens", lengths.stream().mapToInt(Integer::intValue).sum(), 1, MAX_TOKENS);
    }

    /** The most tokens of a batch whose activations have this width. */
    public static int mostTokens(int hidden) {
        return Math.min(MAX_TOKENS, BatchFrame.Activation.MAX_VALUES_BYTES / Float.BYTES / hidden);
    }

    public int tokenCount() {
        return lengths.stream().mapToInt(Integer::intValue).sum();
    }

    public boolean isPart() {
        return position > 0 || more;
    }

    /** The same batch for the next stage. */
    public TextBatchHead next() {
        return new TextBatchHead(pipeline, epoch, number, stage + 1, lengths, position, more);
    }
}
