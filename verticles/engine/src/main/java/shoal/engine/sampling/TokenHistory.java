package shoal.engine.sampling;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;

/** The tokens of a sequence so far: a prompt, and what was generated after it. This class is not thread-safe. */
public final class TokenHistory {
    private int[] tokens;
    private int size;
    private final int promptSize;
    private final Map<Integer, Integer> answerCounts = new HashMap<>();

    /** Of a prompt that is known whole. */
    public TokenHistory(int[] prompt) {
        this(prompt.length);
        for (int token : prompt) {
            add(token);
        }
    }

    /** Empty yet; so many of its tokens will be the prompt's. */
    public TokenHistory(int promptSize) {
        this.tokens = new int[256]; // not promptSize: it may come from a peer
        this.promptSize = promptSize;
    }

    public void add(int token) {
        if (size == tokens.length) {
            tokens = Arrays.copyOf(tokens, 2 * size);
        }
        if (size >= promptSize) {
            answerCounts.merge(token, 1, Integer::sum);
        }
        tokens[size++] = token;
    }

    /** Forgets what came after the first tokens. */
    public void truncate(int newSize) {
        for (int i = Math.max(promptSize, newSize); i < size; i++) {
            answerCounts.computeIfPresent(tokens[i], (_, count) -> count == 1 ? null : count - 1);
        }
        size = Math.min(size, newSize);
    }

    /** How often each token stands behind the prompt. */
    Map<Integer, Integer> answerCounts() {
        return answerCounts;
    }

    public int size() {
        return size;
    }

    public int promptSize() {
        return promptSize;
    }

    public int get(int index) {
        return tokens[java.util.Objects.checkIndex(index, size)];
    }

    public int[] toArray() {
        return Arrays.copyOf(tokens, size);
    }
}
