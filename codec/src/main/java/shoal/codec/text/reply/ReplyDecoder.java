package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.StopTexts;
import shoal.codec.text.Tokenizer;

/** Turns the tokens of one reply into events, and ends it at a stop text in its answer. Thoughts and calls may hold one. This class is not thread-safe. */
public final class ReplyDecoder {
    private final Detokenizer detokenizer;
    private final Map<Integer, String> markerTokens;
    private final StopTexts stops;
    private final @Nullable ReplyParser parser;

    /** @param markerTokens the control tokens that the parser must see; all others are dropped, unless a stop text names them */
    ReplyDecoder(
            Tokenizer tokenizer, Map<Integer, String> markerTokens, List<String> stops, @Nullable ReplyParser parser) {
        this.detokenizer = new Detokenizer(tokenizer, false);
        this.markerTokens = new HashMap<>(markerTokens);
        for (String stop : stops) {
            int[] tokens = tokenizer.encode(stop, false, true);
            // The model's own end must stay the end of its turn, on which some calls depend.
            if (tokens.length == 1
                    && tokenizer.bytes(tokens[0], false).length == 0
                    && !tokenizer.endOfGeneration().contains(tokens[0])) {
                this.markerTokens.putIfAbsent(tokens[0], stop);
            }
        }
        this.stops = new StopTexts(stops);
        this.parser = parser;
    }

    private ReplyDecoder(Tokenizer tokenizer, List<String> stops) {
        this.detokenizer = new Detokenizer(tokenizer, true);
        this.markerTokens = Map.of();
        this.stops = new StopTexts(stops);
        this.parser = null;
    }

    /** As {@link #plain}, and control tokens show as their text. */
    public static ReplyDecoder verbatim(Tokenizer tokenizer, List<String> stops) {
        return new ReplyDecoder(tokenizer, stops);
    }

    /** For the completion of a text, which has neither thoughts nor calls. */
    public static ReplyDecoder plain(Tokenizer tokenizer, List<String> stops) {
        return new ReplyDecoder(tokenizer, Map.of(), stops, null);
    }

    public List<ReplyEvent> next(int token) {
        String text = detokenizer.next(token) + markerTokens.getOrDefault(token, "");
        return untilStop(parser == null ? asText(text) : parser.next(text));
    }

    /** As {@link #end(boolean)}, for a reply that may have been cut off. */
    public List<ReplyEvent> end() {
        return end(false);
    }

    /**
     * Returns what was held back.
     *
     * @param finished whether the model has ended its turn; only then is a call without its tags known to be one, and whole
     */
    public List<ReplyEvent> end(boolean finished) {
        String text = detokenizer.end();
        List<ReplyEvent> events = untilStop(parser == null ? asText(text) : parser.end(text, finished));
        events.addAll(asText(stops.end()));
        return events;
    }

    private List<ReplyEvent> untilStop(List<ReplyEvent> events) {
        List<ReplyEvent> kept = new ArrayList<>();
        for (ReplyEvent event : events) {
            if (event instanceof ReplyEvent.Text(String text)) {
                kept.addAll(asText(stops.next(text)));
            } else if (!stops.stopped()) {
                kept.addAll(asText(stops.end()));
                kept.add(event);
            }
        }
        return kept;
    }

    /** The stop text that has ended the reply, or null. */
    public @Nullable String stopText() {
        return stops.found();
    }

    private static List<ReplyEvent> asText(String text) {
        return text.isEmpty() ? List.of() : List.of(new ReplyEvent.Text(text));
    }
}
