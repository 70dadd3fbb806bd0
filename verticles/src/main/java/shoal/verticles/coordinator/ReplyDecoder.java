package shoal.verticles.coordinator;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.Channels;
import shoal.bridge.model.text.Detokenizer;
import shoal.bridge.model.text.StopTexts;
import shoal.bridge.model.text.reply.ReplyEvent;

/** Turns the tokens of one answer into events, and ends it at a stop text. */
final class ReplyDecoder {
    private final Detokenizer detokenizer;
    private final StopTexts stops;
    private final @Nullable Channels channels;

    ReplyDecoder(Model model, boolean chat, List<String> stop) {
        detokenizer = new Detokenizer(model.tokenizer(), false);
        stops = new StopTexts(stop);
        channels = chat ? new Channels() : null;
    }

    List<ReplyEvent> next(int token) {
        return events(split(stops.next(detokenizer.next(token))));
    }

    /** Returns what was held back. */
    List<ReplyEvent> end() {
        List<ReplyEvent> rest = events(split(stops.next(detokenizer.end()) + stops.end()));
        if (channels != null) {
            rest.addAll(events(channels.end()));
        }
        return rest;
    }

    @Nullable String stopText() {
        return stops.found();
    }

    private Channels.Words split(String text) {
        return channels == null ? new Channels.Words(text, "") : channels.next(text);
    }

    private static List<ReplyEvent> events(Channels.Words words) {
        var events = new ArrayList<ReplyEvent>();
        if (!words.thought().isEmpty()) {
            events.add(new ReplyEvent.Thought(words.thought()));
        }
        if (!words.answer().isEmpty()) {
            events.add(new ReplyEvent.Text(words.answer()));
        }
        return events;
    }
}
