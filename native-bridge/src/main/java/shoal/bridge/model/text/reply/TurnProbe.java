package shoal.bridge.model.text.reply;

import static shoal.bridge.model.text.reply.Markup.after;
import static shoal.bridge.model.text.reply.Markup.before;
import static shoal.bridge.model.text.reply.Markup.between;
import static shoal.bridge.model.text.reply.Samples.TEXT;
import static shoal.bridge.model.text.reply.Samples.THOUGHT;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Finds which part of a rendered turn the model writes, and the markers around its thoughts and its text. */
final class TurnProbe {
    private static final Pattern THINKING = Pattern.compile("think|thought|reason", Pattern.CASE_INSENSITIVE);

    /** Text longer than this beside a probe is boilerplate, and no marker. */
    static final int MAX_MARKER = 400;

    private final Samples samples;
    private final String prompt;
    private final String textTurn;
    private final List<String> ends;
    private final boolean thinks;
    private final KnownForms.Tags thoughts;

    /** @param endTokens the texts of the tokens that end a generation */
    TurnProbe(Samples samples, List<String> endTokens) {
        this.samples = samples;
        prompt = samples.prompt();
        textTurn = samples.turn("", TEXT, List.of());
        ends = endTokens;
        Optional<KnownForms.Tags> found = renderedThoughts().or(() -> KnownForms.thoughts(samples.source()));
        thinks = found.isPresent();
        thoughts = found.orElse(KnownForms.THINK);
    }

    ReplyForm form(CallForm calls) {
        if (textTurn.contains(KnownForms.HARMONY.textOpen().text())) {
            return KnownForms.HARMONY;
        }
        String open = textTurn.contains(TEXT) ? opening(before(textTurn, TEXT)) : "";
        return new ReplyForm(
                thinks,
                Marker.of(thoughts.open()),
                Marker.of(thoughts.close()),
                open.length() > MAX_MARKER ? Marker.NONE : Marker.unlessBlank(open),
                Marker.unlessBlank(textClose()),
                calls);
    }

    /** Cuts the prompt and an empty thought from the beginning of a turn. */
    String opening(String turn) {
        return after(
                after(afterPrompt(turn), thoughts.close().strip()),
                thoughts.open().strip());
    }

    /** Cuts the end of the turn, and whatever the template appends, from the text after the last arguments. */
    String closing(String rest) {
        String written = untilEnd(rest);
        if (!written.equals(rest)) {
            // Command R+ continues with the next turn without ending this one.
            List<String> header = Markup.tags(prompt.substring(untilEnd(prompt).length()));
            return header.size() > 1 ? before(written, header.get(1)) : written;
        }
        return Markup.withoutSuffix(rest.stripTrailing(), after(textTurn, TEXT).strip());
    }

    /** Plain words are never taken for this marker, because the parser would drop them from the middle of an answer. */
    private String textClose() {
        String close = textTurn.contains(TEXT) ? untilEnd(after(textTurn, TEXT)).strip() : "";
        return close.length() <= MAX_MARKER && Markup.TAG.matcher(close).lookingAt() ? close : "";
    }

    private String untilEnd(String text) {
        return ends.stream().reduce(text, Markup::before);
    }

    private String afterPrompt(String turn) {
        int common = Markup.commonPrefix(turn, prompt).length();
        String rest = turn.substring(common);
        // A prompt may hold an instruction of its own before the header that both share.
        Matcher tag = Markup.TAG.matcher(rest);
        while (tag.find()) {
            if (prompt.substring(common).endsWith(rest.substring(0, tag.end()))) {
                return rest.substring(tag.end());
            }
        }
        return rest;
    }

    private Optional<KnownForms.Tags> renderedThoughts() {
        String turn = samples.turn(THOUGHT, TEXT, List.of());
        String close;
        if (turn.contains(THOUGHT) && after(turn, THOUGHT).contains(TEXT)) {
            String both = between(turn, THOUGHT, TEXT);
            close = Markup.withoutSuffix(both, afterPrompt(before(textTurn, TEXT)));
            close = close.isBlank() ? both : close;
        } else {
            // Some templates keep thoughts only beside calls.
            turn = samples.turn(THOUGHT, "", List.of(Map.of(Samples.KEY, Samples.VALUE)));
            close = Markup.tags(after(turn, THOUGHT)).stream().findFirst().orElse("");
        }
        String open = thoughtOpen(before(turn, THOUGHT));
        boolean found = turn.contains(THOUGHT)
                && Stream.of(open, close).allMatch(each -> !each.isBlank() && each.length() <= MAX_MARKER);
        return found ? Optional.of(new KnownForms.Tags(open, close)) : Optional.empty();
    }

    private String thoughtOpen(String header) {
        String written = afterPrompt(header);
        if (!written.isBlank()) {
            return written;
        }
        String onlyInPrompt =
                prompt.substring(Markup.commonPrefix(header, prompt).length());
        // The prompt opens the thought, so the marker is one of its endings.
        List<String> endings = Markup.TAG
                .matcher(header)
                .results()
                .map(tag -> header.substring(tag.start()))
                .toList()
                .reversed();
        return endings.stream()
                .filter(THINKING.asPredicate())
                .findFirst()
                .orElse(onlyInPrompt.isBlank() && !endings.isEmpty() ? endings.getFirst() : onlyInPrompt);
    }
}
