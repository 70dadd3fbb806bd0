package shoal.codec.base;

import java.util.List;

/**
 * The tokens of a prompt that stand for a picture. Their ids are all 0, so only this tells two pictures apart.
 *
 * @param bidirectional whether its tokens attend to its later ones. A batch may then begin inside it, but not end there
 */
public record PictureSpan(int first, int tokens, Hash256 content, boolean bidirectional) {
    public int end() {
        return first + tokens;
    }

    /** How many first positions of two prompts have the same pictures; {@link Integer#MAX_VALUE} if all do. */
    public static int commonPrefix(List<PictureSpan> some, List<PictureSpan> others) {
        int same = 0;
        while (same < Math.min(some.size(), others.size()) && some.get(same).equals(others.get(same))) {
            same++;
        }
        return Math.min(start(some, same), start(others, same));
    }

    private static int start(List<PictureSpan> spans, int index) {
        return index < spans.size() ? spans.get(index).first : Integer.MAX_VALUE;
    }

    /** Where a batch from {@code from} ends in place of {@code to}: before a picture that it would cut, or else after it. */
    public static int batchEnd(List<PictureSpan> spans, int from, int to) {
        for (PictureSpan span : spans) {
            if (span.bidirectional && span.first < to && to < span.end()) {
                return from < span.first ? span.first : span.end();
            }
        }
        return to;
    }
}
