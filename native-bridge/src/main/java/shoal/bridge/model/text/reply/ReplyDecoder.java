package shoal.bridge.model.text.reply;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.Detokenizer;
import shoal.bridge.model.text.StopTexts;
import shoal.bridge.model.text.Tokenizer;

/** Turns the tokens of one reply into events, and ends it at a stop text. This class is not thread-safe. */
public final class ReplyDecoder {
    private final Detokenizer detokenizer;
    private final Map<Integer, String> markerTokens;
    private final StopTexts stops;
    private final @Nullable ReplyParser parser;

    /** @param markerTokens the control tokens that the parser must see; all others are dropped */
    ReplyDecoder(
            Tokenizer tokenizer, Map<Integer, String> markerTokens, List<String> stops, @Nullable ReplyParser parser) {
        this.detokenizer = new Detokenizer(tokenizer, false);
        this.markerTokens = markerTokens;
        this.stops = new StopTexts(stops);
        this.parser = parser;
    }

    /** For the completion of a text, which has neither thoughts nor calls. */
    public static ReplyDecoder plain(Tokenizer tokenizer, List<String> stops) {
        return new ReplyDecoder(tokenizer, Map.of(), stops, null);
    }

    public List<ReplyEvent> next(int token) {
        String text = stops.next(detokenizer.next(token) + markerTokens.getOrDefault(token, ""));
        return parser == null ? asText(text) : parser.next(text);
    }

    /** Returns what was held back. */
    public List<ReplyEvent> end() {
        String text = stops.next(detokenizer.end()) + stops.end();
        return parser == null ? asText(text) : parser.end(text);
    }

    /** The stop text that has ended the reply, or null. */
    public @Nullable String stopText() {
        return stops.found();
    }

    private static List<ReplyEvent> asText(String text) {
        return text.isEmpty() ? List.of() : List.of(new ReplyEvent.Text(text));
    }
}
