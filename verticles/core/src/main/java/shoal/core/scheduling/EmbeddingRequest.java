package shoal.core.scheduling;

import static shoal.core.scheduling.EmbeddingQueue.BATCH_TOKENS;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import shoal.codec.wire.TextBatchHead;

/** The texts of one request in the {@link EmbeddingQueue}, and how far they have been sent and answered. */
final class EmbeddingRequest {
    final long id;
    final String user;
    final List<int[]> texts;
    final long tokens;
    final List<float[]> vectors = new ArrayList<>();
    final long submittedNanos;
    private final boolean inParts;
    int nextText;
    int nextPosition;
    int lostAttempts;

    /** Whether a batch has failed that it shared with others. */
    boolean isSuspect;

    EmbeddingRequest(EmbeddingQueue.Input.Submit submitted, boolean inParts, long nowNanos) {
        id = submitted.request();
        user = submitted.user();
        texts = submitted.texts();
        tokens = texts.stream().mapToLong(text -> text.length).sum();
        submittedNanos = nowNanos;
        this.inParts = inParts;
    }

    boolean isSent() {
        return nextText == texts.size();
    }

    /** Whether the next text takes several batches. */
    boolean needsParts() {
        return inParts && texts.get(nextText).length > BATCH_TOKENS;
    }

    /** Only a whole request shares a batch, so that it can be sent again without a later batch of it being under way. */
    boolean mayShare(long freeTokens, int freeTexts) {
        return nextText == 0 && !isSuspect && lostAttempts == 0 && tokens <= freeTokens && texts.size() <= freeTexts;
    }

    /** The texts without a vector are to be sent again. */
    void rewind() {
        nextText = vectors.size();
        nextPosition = 0;
    }

    /** Takes what fits one batch. */
    List<int[]> take() {
        return needsParts() ? List.of(takePart()) : takeTexts();
    }

    private int[] takePart() {
        int[] text = texts.get(nextText);
        int[] part = Arrays.copyOfRange(text, nextPosition, Math.min(text.length, nextPosition + BATCH_TOKENS));
        nextPosition += part.length;
        if (nextPosition == text.length) {
            nextPosition = 0;
            nextText++;
        }
        return part;
    }

    private List<int[]> takeTexts() {
        List<int[]> taken = new ArrayList<>();
        int sum = 0;
        while (!isSent() && taken.size() < TextBatchHead.MAX_TEXTS) {
            int[] text = texts.get(nextText);
            sum += text.length;
            if (sum > BATCH_TOKENS && !taken.isEmpty()) {
                break;
            }
            taken.add(text);
            nextText++;
        }
        return taken;
    }
}
