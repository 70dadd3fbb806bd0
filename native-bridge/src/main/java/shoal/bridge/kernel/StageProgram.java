package shoal.bridge.kernel;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * All that a stage computes per batch, as data: a provider gets it once and may turn it into one launch graph.
 *
 * @param slots by their index
 * @param input where a later stage's activations come in; a first stage begins with {@link Op.Embed} instead
 * @param output what a stage passes on, or a last stage's logits
 * @param body over all tokens of the batch
 * @param head over the rows whose logits are wanted, beginning with {@link Op.SelectRows}; empty except in a last stage
 * @param layerStarts for each layer the index of its first operation in the body; may be empty if each layer has one
 *     {@link Op.Store}
 * @param pictures a second input of a first stage whose model has vision; no operation changes it
 * @param finalStates a second output of a last stage, for all tokens, which feeds a draft block. If the body writes it twice, tokens
 *     whose logits are not wanted may keep the first rows
 */
public record StageProgram(
        List<Slot> slots,
        Slot input,
        Slot output,
        List<Op> body,
        List<Op> head,
        CacheShape cache,
        List<Integer> layerStarts,
        @Nullable Slot pictures,
        @Nullable Slot finalStates) {
    public static final int MAX_SLOTS = 256;

    public StageProgram {
        slots = List.copyOf(slots);
        body = List.copyOf(body);
        head = List.copyOf(head);
        layerStarts = List.copyOf(layerStarts);
        if (!head.isEmpty() && !(head.getFirst() instanceof Op.SelectRows)) {
            throw new IllegalArgumentException("a head begins with SelectRows, this one with " + head.getFirst());
        }
    }

    /** The same with keys and values kept in that format. @throws IllegalArgumentException if heads do not fit it */
    public StageProgram withCacheType(CacheType type) {
        return new StageProgram(
                slots, input, output, body, head, cache.withType(type), layerStarts, pictures, finalStates);
    }

    /** Whether batches bring token ids; activations otherwise. */
    public boolean readsTokens() {
        return !body.isEmpty() && body.getFirst() instanceof Op.Embed;
    }

    /** Whether it has operations of {@link Op.WholeText}. */
    public boolean needsWholeTexts() {
        return body.stream().anyMatch(Op.WholeText.class::isInstance);
    }

    public boolean givesLogits() {
        return !head.isEmpty();
    }

    /** F32 values that one token of a batch takes in all slots together. */
    public long valuesPerToken() {
        long sum = 0;
        for (Slot slot : slots) {
            sum += slot.width();
        }
        return sum;
    }

    /** Collects a program. */
    public static final class Builder {
        private final List<Slot> slots = new ArrayList<>();
        private final List<Op> body = new ArrayList<>();
        private final List<Op> head = new ArrayList<>();
        private final List<Integer> layerStarts = new ArrayList<>();
        private @Nullable Slot pictures;
        private @Nullable Slot finalStates;

        /** The next operation of the body is the first of a layer. */
        public void beginLayer() {
            layerStarts.add(body.size());
        }

        public void pictures(Slot slot) {
            pictures = slot;
        }

        public void finalStates(Slot slot) {
            finalStates = slot;
        }

        /** A new buffer. */
        public Slot slot(String name, int width) {
            Slot slot = new Slot(slots.size(), name, width);
            slots.add(slot);
            return slot;
        }

        public Builder add(Op op) {
            body.add(op);
            return this;
        }

        public Builder addHead(Op op) {
            head.add(op);
            return this;
        }

        public StageProgram build(Slot input, Slot output, CacheShape cache) {
            return new StageProgram(slots, input, output, body, head, cache, layerStarts, pictures, finalStates);
        }
    }
}
