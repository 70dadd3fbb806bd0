package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.IntUnaryOperator;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Sampling;

/**
 * An invented language model whose mistakes show. A layer's KV cache is a chained hash of the tokens so far, so an entry that is missing,
 * stale or another sequence's changes the tokens. A row carries its token and a sum over the layers that it has passed, so the result
 * does not depend on where the model is cut.
 */
public final class HashModel {
    public static final int VOCABULARY = 97;
    public static final int END = 0;

    /** The low bits of a row are its token, plus the value of an image at that position. */
    private static final int TOKEN_BITS = 16;

    private HashModel() {}

    /**
     * Adds a position to a stage's cache, and returns the stage's output row.
     *
     * @param error 0 for the usual bits; any other value stands for another reduction order, or for a lie
     */
    static long append(LayerRange layers, List<Long> cache, long row, int error) {
        long entry = mix(cache.isEmpty() ? 0 : cache.getLast(), (char) row + cache.size());
        long deviation = row - (char) row - sum(entry, 0, layers.first()) + error;
        entry = deviation == 0 ? entry : mix(entry, deviation);
        cache.add(entry);
        return row + sum(entry, layers.first(), layers.last() + 1);
    }

    private static long sum(long entry, int from, int to) {
        long sum = 0;
        for (int layer = from; layer < to; layer++) {
            sum += mix(entry, layer + 1) << TOKEN_BITS;
        }
        return sum;
    }

    static float score(long output, int token) {
        return -(mix(output, token) >>> 44);
    }

    static int token(long output, Sampling sampling, List<Integer> history) {
        long context = sampling.seed() + (sampling.needsHistory() ? history.hashCode() : 0);
        return (int) Long.remainderUnsigned(mix(output, context), VOCABULARY);
    }

    private static long mix(long value, long more) {
        long hash = (value ^ more * 0x9e3779b97f4a7c15L) * 0xbf58476d1ce4e5b9L;
        hash ^= hash >>> 31;
        return hash * 0x94d049bb133111ebL;
    }

    /** The log probability of each token but the first, computed in one piece. */
    public static List<Float> scores(List<Integer> prompt, int layers) {
        var cache = new ArrayList<Long>();
        var scores = new ArrayList<Float>();
        for (int position = 1; position < prompt.size(); position++) {
            scores.add(score(
                    append(new LayerRange(0, layers - 1), cache, prompt.get(position - 1), 0), prompt.get(position)));
        }
        return scores;
    }

    /**
     * What the model says after these tokens, computed in one piece.
     *
     * @param images the value that an image adds at each position
     */
    public static List<Integer> undisturbed(
            List<Integer> given,
            IntUnaryOperator images,
            int most,
            Set<Integer> endTokens,
            Sampling sampling,
            int layers) {
        var tokens = new ArrayList<>(given);
        var cache = new ArrayList<Long>();
        var all = new LayerRange(0, layers - 1);
        while (tokens.size() - given.size() < most) {
            long output = 0;
            while (cache.size() < tokens.size()) {
                output = append(all, cache, tokens.get(cache.size()) + images.applyAsInt(cache.size()), 0);
            }
            int token = token(output, sampling, tokens);
            if (endTokens.contains(token)) {
                break;
            }
            tokens.add(token);
        }
        return List.copyOf(tokens.subList(given.size(), tokens.size()));
    }
}
