package shoal.engine.sampling;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.ThinkingBudget;

/** Follows a reply's tokens, and says which one must come next, or must not, so that it keeps a {@link ThinkingBudget}. */
final class ThoughtCounter {
    static final int NONE = -1;

    private enum Part {
        /** A thought may begin. */
        BETWEEN,
        THOUGHT,
        ANSWER
    }

    /**
     * The reply after a token.
     *
     * @param text without white space: the end of a thought, or all since the last one
     * @param owedBytes that the last character still lacks
     * @param closed how many of the closing tokens have come
     */
    private record State(int token, Part part, int thought, String text, int owedBytes, int closed) {}

    private final ThinkingBudget budget;
    private final Tokenizer tokenizer;
    private final String open;
    private final List<String> signs;

    /** What the closing marker has behind its sign, such as the header of the next message. */
    private final String behindSign;

    private final String beforeReopening;
    private final int longestSign;

    /** Before the first token, and after each. Drafts take some back. */
    private final List<State> states = new ArrayList<>();

    ThoughtCounter(ThinkingBudget budget, Tokenizer tokenizer) {
        this.budget = budget;
        this.tokenizer = tokenizer;
        open = visible(budget.open());
        signs = budget.signs().stream().map(ThoughtCounter::visible).toList();
        longestSign = signs.stream().mapToInt(String::length).max().orElse(0);
        behindSign = Objects.requireNonNullElse(behindSign(visible(budget.close())), "");
        beforeReopening = budget.opening().subList(0, budget.opening().size() - 1).stream()
                .map(id -> visible(tokenizer.bytes(id, true)))
                .collect(Collectors.joining());
        states.add(new State(NONE, budget.isOpened() ? Part.THOUGHT : Part.BETWEEN, 0, "", 0, 0));
    }

    void goTo(TokenHistory history) {
        int first = history.promptSize();
        int same = 0;
        while (same + 1 < states.size()
                && first + same < history.size()
                && states.get(same + 1).token == history.get(first + same)) {
            same++;
        }
        states.subList(same + 1, states.size()).clear();
        for (int at = first + same; at < history.size(); at++) {
            states.add(after(states.getLast(), history.get(at)));
        }
    }

    /** The next token of the closing marker once the budget is spent, and else {@link #NONE}. */
    int forced() {
        return forced(states.getLast());
    }

    private int forced(State now) {
        return now.part == Part.THOUGHT && now.thought >= budget.tokens() && now.owedBytes == 0
                ? budget.closing().get(now.closed)
                : NONE;
    }

    /** The token that would begin a further thought once the budget is spent, and else {@link #NONE}. */
    int banned() {
        State now = states.getLast();
        return now.part == Part.BETWEEN
                        && now.closed > 0
                        && now.thought >= budget.tokens()
                        && withoutHeader(now.text).equals(beforeReopening)
                ? budget.opening().getLast()
                : NONE;
    }

    private State after(State now, int token) {
        byte[] bytes = tokenizer.bytes(token, true);
        String text = now.text + visible(bytes);
        return switch (now.part) {
            case ANSWER -> new State(token, Part.ANSWER, now.thought, "", 0, 0);
            case BETWEEN -> {
                if (withoutHeader(text).startsWith(open)) {
                    yield new State(token, Part.THOUGHT, now.thought, "", 0, 0);
                }
                boolean mayOpen = open.startsWith(withoutHeader(text)) || behindSign.startsWith(text);
                yield new State(token, mayOpen ? Part.BETWEEN : Part.ANSWER, now.thought, text, 0, now.closed);
            }
            case THOUGHT -> {
                boolean isForced = token == forced(now);
                if (isForced && now.closed + 1 < budget.closing().size()) {
                    yield new State(token, Part.THOUGHT, now.thought, text, 0, now.closed + 1);
                }
                yield behindSign(text) instanceof String rest
                        ? new State(token, Part.BETWEEN, now.thought, rest, 0, 1)
                        : new State(
                                token,
                                Part.THOUGHT,
                                now.thought + 1,
                                text.substring(Math.max(0, text.length() - longestSign)),
                                owed(now.owedBytes, bytes),
                                0);
            }
        };
    }

    private String withoutHeader(String text) {
        return text.startsWith(behindSign) ? text.substring(behindSign.length()) : text;
    }

    /** Null if the text has no sign. */
    private @Nullable String behindSign(String text) {
        return signs.stream()
                .filter(text::contains)
                .findFirst()
                .map(sign -> text.substring(text.indexOf(sign) + sign.length()))
                .orElse(null);
    }

    private static int owed(int before, byte[] bytes) {
        int owed = before;
        for (byte each : bytes) {
            int ones = Integer.numberOfLeadingZeros(~each << 24);
            owed = ones == 1 ? Math.max(0, owed - 1) : Math.clamp(ones - 1, 0, 3);
        }
        return owed;
    }

    private static String visible(String text) {
        return visible(text.getBytes(StandardCharsets.UTF_8));
    }

    /** One char for each byte, since a token may end within a character. */
    private static String visible(byte[] bytes) {
        return new String(bytes, StandardCharsets.ISO_8859_1).replaceAll("\\s", "");
    }
}
