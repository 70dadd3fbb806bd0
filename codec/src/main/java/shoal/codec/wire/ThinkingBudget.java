package shoal.codec.wire;

import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;

/**
 * The most tokens that a reply may think, and how its family closes a thought. It depends on nothing but the tokens so far.
 *
 * @param isOpened whether the prompt has opened the thought
 * @param open the marker that opens a thought
 * @param close the marker that closes one
 * @param signs any of these texts ends a thought
 * @param closing the tokens of {@code close}
 * @param opening the tokens of {@code open}, as far as they tell it from the beginning of an answer
 */
public record ThinkingBudget(
        int tokens,
        boolean isOpened,
        String open,
        String close,
        List<String> signs,
        List<Integer> closing,
        List<Integer> opening) {
    /** The template variable that carries a request's budget. Seed-OSS's template has the same. */
    public static final String VARIABLE = "thinking_budget";

    private static final int MOST_MARKER = 512;

    public ThinkingBudget {
        Bounds.requireRange("the budget for thinking", tokens, 0, Integer.MAX_VALUE);
        Bounds.requireRange("the tokens that close a thought", closing.size(), 1, MOST_MARKER);
        Bounds.requireRange("the tokens that open a thought", opening.size(), 1, MOST_MARKER);
        Bounds.requireRange(
                "the markers of a thought",
                open.length() + close.length() + String.join(" ", signs).length(),
                1,
                4 * MOST_MARKER);
    }

    /** Negative if the variables set none. */
    public static int askedFor(Map<String, ? extends @Nullable Object> variables) {
        return variables.get(VARIABLE) instanceof Number tokens
                ? Math.clamp(tokens.longValue(), -1, Integer.MAX_VALUE)
                : -1;
    }

    void write(ByteWriter out) {
        out.putVarint(tokens).putByte(isOpened ? 1 : 0).putText(open).putText(close);
        out.putVarint(signs.size());
        signs.forEach(out::putText);
        for (List<Integer> marker : List.of(closing, opening)) {
            out.putVarint(marker.size());
            marker.forEach(out::putVarint);
        }
    }

    static ThinkingBudget read(ByteCursor in) {
        Supplier<Integer> number = () -> (int) in.readVarint("a budget or a token", 0, Integer.MAX_VALUE);
        Supplier<String> marker = () -> in.readText("a marker", 16 * MOST_MARKER);
        return new ThinkingBudget(
                number.get(),
                FrameDecoder.readFlag(in, "is opened"),
                marker.get(),
                marker.get(),
                FrameDecoder.readList(in, "signs", MOST_MARKER, 1, marker),
                FrameDecoder.readList(in, "closing tokens", MOST_MARKER, 1, number),
                FrameDecoder.readList(in, "opening tokens", MOST_MARKER, 1, number));
    }
}
