package shoal.codec.text.reply;

import static shoal.codec.text.reply.ProbeConversations.TEXT;
import static shoal.codec.text.reply.ProbeConversations.THOUGHT;
import static shoal.codec.text.reply.TemplateOutputDiff.after;
import static shoal.codec.text.reply.TemplateOutputDiff.before;
import static shoal.codec.text.reply.TemplateOutputDiff.between;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Finds which part of a rendered turn the model writes, and the markers around its thoughts and its text. */
final class AssistantTurnProbe {
    private static final Pattern THINKING = Pattern.compile("think|thought|reason", Pattern.CASE_INSENSITIVE);

    /** Text longer than this beside a probe is boilerplate, and no marker. */
    static final int MAX_MARKER = 400;

    private final ProbeConversations samples;
    private final String prompt;
    private final String textTurn;
    private final List<String> ends;
    private final boolean thinks;
    private final KnownReplySyntaxes.Tags thoughts;

    /** @param endTokens the texts of the tokens that end a generation */
    AssistantTurnProbe(ProbeConversations samples, List<String> endTokens) {
        this.samples = samples;
        prompt = samples.prompt();
        textTurn = samples.turn("", TEXT, List.of());
        ends = endTokens;
        Optional<KnownReplySyntaxes.Tags> found =
                renderedThoughts().or(() -> KnownReplySyntaxes.thoughts(samples.source()));
        thinks = found.isPresent();
        thoughts = found.orElse(KnownReplySyntaxes.THINK);
    }

    ReplySyntax form(ToolCallSyntax calls) {
        if (textTurn.contains(KnownReplySyntaxes.HARMONY.textOpen().text())) {
            return KnownReplySyntaxes.HARMONY;
        }
        String open = textTurn.contains(TEXT) ? opening(before(textTurn, TEXT)) : "";
        return new ReplySyntax(
                thinks,
                Marker.of(thoughts.open()),
                Marker.of(thoughts.close()),
                open.length() > MAX_MARKER ? Marker.NONE : Marker.unlessBlank(open),
                Marker.unlessBlank(textClose()),
                calls,
                KnownReplySyntaxes.wrapping(samples.source()));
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
            List<String> header =
                    TemplateOutputDiff.tags(prompt.substring(untilEnd(prompt).length()));
            return header.size() > 1 ? before(written, header.get(1)) : written;
        }
        return TemplateOutputDiff.withoutSuffix(
                rest.stripTrailing(), after(textTurn, TEXT).strip());
    }

    /** Plain words are never taken for this marker, because the parser would drop them from the middle of an answer. */
    private String textClose() {
        String close = textTurn.contains(TEXT) ? untilEnd(after(textTurn, TEXT)).strip() : "";
        return close.length() <= MAX_MARKER
                        && TemplateOutputDiff.TAG.matcher(close).lookingAt()
                ? close
                : "";
    }

    private String untilEnd(String text) {
        return ends.stream().reduce(text, TemplateOutputDiff::before);
    }

    private String afterPrompt(String turn) {
        int common = TemplateOutputDiff.commonPrefix(turn, prompt).length();
        String rest = turn.substring(common);
        // A prompt may hold an instruction of its own before the header that both share.
        Matcher tag = TemplateOutputDiff.TAG.matcher(rest);
        while (tag.find()) {
            if (prompt.substring(common).endsWith(rest.substring(0, tag.end()))) {
                return rest.substring(tag.end());
            }
        }
        return rest;
    }

    private Optional<KnownReplySyntaxes.Tags> renderedThoughts() {
        String turn = samples.turn(THOUGHT, TEXT, List.of());
        String close;
        if (turn.contains(THOUGHT) && after(turn, THOUGHT).contains(TEXT)) {
            String both = between(turn, THOUGHT, TEXT);
            close = TemplateOutputDiff.withoutSuffix(both, afterPrompt(before(textTurn, TEXT)));
            close = close.isBlank() ? both : close;
        } else {
            // Some templates keep thoughts only beside calls.
            turn = samples.turn(THOUGHT, "", List.of(Map.of(ProbeConversations.KEY, ProbeConversations.VALUE)));
            close = TemplateOutputDiff.tags(after(turn, THOUGHT)).stream()
                    .findFirst()
                    .orElse("");
        }
        String open = thoughtOpen(before(turn, THOUGHT));
        boolean found = turn.contains(THOUGHT)
                && Stream.of(open, close).allMatch(each -> !each.isBlank() && each.length() <= MAX_MARKER);
        return found ? Optional.of(new KnownReplySyntaxes.Tags(open, close)) : Optional.empty();
    }

    private String thoughtOpen(String header) {
        String written = afterPrompt(header);
        if (!written.isBlank()) {
            return written;
        }
        String onlyInPrompt =
                prompt.substring(TemplateOutputDiff.commonPrefix(header, prompt).length());
        // The prompt opens the thought, so the marker is one of its endings.
        List<String> endings = TemplateOutputDiff.TAG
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
