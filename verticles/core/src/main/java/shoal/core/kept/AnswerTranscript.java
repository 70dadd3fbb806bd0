package shoal.core.kept;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;

/** A question and its answer so far: the text for a client, and the tokens for a machine that must go on with it. */
public final class AnswerTranscript {
    public static final String CHAT = "/v1/chat/completions";
    public static final String COMPLETION = "/v1/completions";

    /** Estimates, with the objects around them. */
    private static final int FIXED_BYTES = 2048;

    private static final int TOKEN_BYTES = 64;
    private static final int PROMPT_TOKEN_BYTES = 20;

    /** How much of a transcript somebody has. */
    public record Mark(int thought, int content, int tokens) {
        public static final Mark START = new Mark(0, 0, 0);
    }

    /** @param body of a request to that path */
    public record Question(String path, ByteBuffer body) {
        public static final Question NONE = new Question("", ByteBuffer.allocate(0));
    }

    /**
     * What is appended to a transcript.
     *
     * @param prompt its ids, or empty to leave them
     * @param warnings as a JSON list, or empty to leave them
     */
    public record Growth(List<Integer> prompt, Progress progress, String thought, String content, String warnings) {
        public static Growth ofText(String thought, String content) {
            return new Growth(List.of(), Progress.NONE, thought, content, "");
        }
    }

    /**
     * @param event the stream's last, as JSON
     * @param isWhole false after a failure, which another machine's attempt may replace
     */
    public record End(String event, boolean isWhole) {}

    /** What a copy lacks. @param question is {@link Question#NONE} unless the copy has nothing */
    public record Delta(
            Mark from,
            Question question,
            Growth growth,
            @Nullable End end) {
        /** Whether a transcript can be made of this delta alone. */
        public boolean isSnapshot() {
            return from.equals(Mark.START) && List.of(CHAT, COMPLETION).contains(question.path);
        }

        int reach() {
            return reachOf(end, from.thought + from.content + growth.thought.length() + growth.content.length());
        }
    }

    private final StringBuilder thought = new StringBuilder();
    private final StringBuilder content = new StringBuilder();
    private final List<ChosenToken> tokens = new ArrayList<>();
    private List<Integer> prompt = List.of();
    private Provenance provenance = Provenance.NONE;
    private Question question;
    private String warnings = "";
    private @Nullable End end;

    AnswerTranscript(Question question) {
        this.question = question;
    }

    /** The body is empty once the answer has ended. */
    public Question question() {
        return question;
    }

    /** A view that grows with the transcript. */
    public CharSequence thought() {
        return thought;
    }

    /** A view that grows with the transcript. */
    public CharSequence content() {
        return content;
    }

    public String warnings() {
        return warnings;
    }

    public List<Integer> prompt() {
        return prompt;
    }

    /** What a successor goes on from. */
    public Progress progress() {
        return new Progress(tokens, provenance, 1);
    }

    /** Null while the answer runs. */
    public @Nullable End end() {
        return end;
    }

    public boolean isOver() {
        return end != null;
    }

    public boolean isWhole() {
        return end != null && end.isWhole;
    }

    /** The members of a private swarm get text without its tokens. */
    public boolean canGoOn() {
        return !tokens.isEmpty() || mark().equals(Mark.START);
    }

    public Mark mark() {
        return new Mark(thought.length(), content.length(), tokens.size());
    }

    long sizeBytes() {
        return FIXED_BYTES
                + question.body.remaining()
                + 2L
                        * (thought.length()
                                + content.length()
                                + warnings.length()
                                + (end == null ? 0 : end.event.length()))
                + (long) TOKEN_BYTES * tokens.size()
                + (long) PROMPT_TOKEN_BYTES * prompt.size();
    }

    /** How far the answer has come, to compare two transcripts by. A failed one has come nowhere. */
    int reach() {
        return reachOf(end, thought.length() + content.length());
    }

    private static int reachOf(@Nullable End end, int length) {
        return end == null ? length : end.isWhole ? Integer.MAX_VALUE : -1;
    }

    void append(Growth growth) {
        prompt = growth.prompt.isEmpty() ? prompt : growth.prompt;
        warnings = growth.warnings.isEmpty() ? warnings : growth.warnings;
        if (tokens.addAll(growth.progress.tokens())) {
            provenance = growth.progress.provenance();
        }
        thought.append(growth.thought);
        content.append(growth.content);
    }

    /** Forgets the question and the tokens, which only a successor would need. */
    void finish(End last) {
        end = last;
        question = new Question(question.path, Question.NONE.body);
        prompt = List.of();
        tokens.clear();
    }

    /** @param had null for a copy that has nothing, not even the question */
    Delta since(@Nullable Mark had) {
        Mark from = Objects.requireNonNullElse(had, Mark.START);
        var growth = new Growth(
                from.tokens == 0 && !tokens.isEmpty() ? prompt : List.of(),
                new Progress(tokens.subList(Math.min(from.tokens, tokens.size()), tokens.size()), provenance, 0),
                thought.substring(from.thought),
                content.substring(from.content),
                warnings);
        return new Delta(from, had == null ? question : Question.NONE, growth, end);
    }
}
