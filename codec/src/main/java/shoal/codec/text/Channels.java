package shoal.codec.text;

import java.util.List;

/**
 * Separates a reply's reasoning from its answer, as it streams. gpt-oss writes messages to channels (OpenAI's harmony
 * format): thoughts to analysis, the answer to final, and to commentary what it says before it calls a tool. A call
 * stays as the model wrote it, from its channel on. Other models' replies are answers as a whole. An instance serves
 * one reply on one thread.
 */
public final class Channels {
    private static final String CHANNEL = "<|channel|>";
    private static final String MESSAGE = "<|message|>";
    private static final String RECIPIENT = " to=";
    private static final List<String> ENDS = List.of("<|end|>", "<|start|>", CHANNEL);

    private enum Place {
        BEGINNING,
        HEAD,
        THOUGHT,
        PREAMBLE,
        /** The last message, or a reply without channels: no mark means anything more. */
        REST
    }

    private Place place = Place.BEGINNING;

    /** The text that cannot be emitted yet: a whole header, or what may become a mark. */
    private String held = "";

    /** The emitted text. At least one of the two parts is empty. */
    public record Words(String answer, String thought) {}

    /** Takes the next piece of the reply, and returns what can be emitted now. */
    public Words next(String piece) {
        held += piece;
        var answer = new StringBuilder();
        var thought = new StringBuilder();
        while (step(answer, thought)) {
            // on to the next place
        }
        return new Words(answer.toString(), thought.toString());
    }

    /** What was held back and turned out to be no mark, at the end. */
    public Words end() {
        String rest = place == Place.HEAD ? "" : held;
        held = "";
        return place == Place.THOUGHT ? new Words("", rest) : new Words(rest, "");
    }

    /** @return whether the state changed, so that the held text must be examined again */
    private boolean step(StringBuilder answer, StringBuilder thought) {
        switch (place) {
            case BEGINNING -> {
                if (held.length() < CHANNEL.length() && CHANNEL.startsWith(held)) {
                    return false;
                }
                place = held.startsWith(CHANNEL) ? Place.HEAD : Place.REST;
                return true;
            }
            case HEAD -> {
                int end = held.indexOf(MESSAGE);
                if (end < 0) {
                    return false;
                }
                String head = held.substring(0, end);
                held = held.substring(end + MESSAGE.length());
                // A stray header may come before the one that counts.
                String channel = head.substring(Math.max(0, head.lastIndexOf(CHANNEL)));
                if (head.replace(RECIPIENT + "assistant", "").contains(RECIPIENT)) {
                    answer.append(head.replaceFirst("^(<\\|end\\|>)?(<\\|start\\|>)?(assistant)?", ""))
                            .append(MESSAGE);
                    place = Place.REST;
                } else {
                    place = channel.startsWith(CHANNEL + "analysis")
                            ? Place.THOUGHT
                            : channel.startsWith(CHANNEL + "commentary") ? Place.PREAMBLE : Place.REST;
                }
                return true;
            }
            case THOUGHT, PREAMBLE -> {
                int end = mark();
                (place == Place.THOUGHT ? thought : answer).append(held, 0, end);
                held = held.substring(end);
                if (ENDS.stream().noneMatch(held::startsWith)) {
                    return false;
                }
                place = Place.HEAD;
                return true;
            }
            case REST -> {
                answer.append(held);
                held = "";
                return false;
            }
        }
        throw new IllegalStateException("no such place");
    }

    /** Where the next mark begins in what is held, or may begin; else its length. */
    private int mark() {
        for (int at = held.indexOf('<'); at >= 0; at = held.indexOf('<', at + 1)) {
            String from = held.substring(at);
            if (ENDS.stream().anyMatch(mark -> from.startsWith(mark) || mark.startsWith(from))) {
                return at;
            }
        }
        return held.length();
    }
}
