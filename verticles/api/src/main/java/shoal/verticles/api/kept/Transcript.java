package shoal.verticles.api.kept;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.verticles.bus.Local;

/** A question and its answer so far: the text for a client, and the tokens for a machine that must go on with it. */
final class Transcript {
    /** Estimates, with the objects around them. */
    private static final int FIXED_BYTES = 2048;

    private static final int TOKEN_BYTES = 64;
    private static final int PROMPT_TOKEN_BYTES = 20;
    private static final int MAX_FIELD = Frame.DoorAsk.MAX_BODY_BYTES;

    /** How much of a transcript somebody has. */
    record Mark(int thought, int content, int tokens) {
        static final Mark START = new Mark(0, 0, 0);
    }

    final StringBuilder thought = new StringBuilder();
    final StringBuilder content = new StringBuilder();
    private final List<ChosenToken> tokens = new ArrayList<>();
    private List<Integer> prompt = List.of();
    private Provenance provenance = Provenance.NONE;
    private final String path;
    private byte[] question;

    /** As a JSON list; may be empty. */
    String warnings = "";

    /** The stream's last event, as JSON. It is empty while the answer runs. */
    private String last = "";

    private boolean isWhole;

    /** @param question the body of a request to that path */
    Transcript(String path, byte[] question) {
        this.path = path;
        this.question = question;
    }

    Transcript() {
        this("", new byte[0]);
    }

    String path() {
        return path;
    }

    byte[] question() {
        return question;
    }

    String last() {
        return last;
    }

    boolean isOver() {
        return !last.isEmpty();
    }

    boolean isWhole() {
        return isWhole;
    }

    /** The question is not needed any more. */
    void end(String event, boolean whole) {
        last = event;
        isWhole = whole;
        question = new byte[0];
        prompt = List.of();
        tokens.clear();
    }

    void hear(Local news) {
        switch (news) {
            case Local.GenerationAccepted accepted -> prompt = accepted.prompt().ids();
            case Local.GenerationNews.Piece piece -> {
                tokens.add(piece.token());
                provenance = piece.provenance();
                piece.events().forEach(this::add);
            }
            default -> {}
        }
    }

    void add(ReplyEvent event) {
        if (event instanceof ReplyEvent.Text(String text)) {
            content.append(text);
        } else if (event instanceof ReplyEvent.Thought(String text)) {
            thought.append(text);
        }
    }

    /** The members of a private swarm get text without its tokens. */
    boolean canGoOn() {
        return !tokens.isEmpty() || mark().equals(Mark.START);
    }

    Local.@Nullable Resumed resumed() {
        return tokens.isEmpty() ? null : new Local.Resumed(prompt, new Progress(tokens, provenance, 1));
    }

    long sizeBytes() {
        return FIXED_BYTES
                + question.length
                + 2L * (thought.length() + content.length() + warnings.length() + last.length())
                + (long) TOKEN_BYTES * tokens.size()
                + (long) PROMPT_TOKEN_BYTES * prompt.size();
    }

    /** Of two transcripts of one answer, the one that has come further is kept. A failed one has come nowhere. */
    int reach() {
        return isWhole ? Integer.MAX_VALUE : isOver() ? -1 : thought.length() + content.length();
    }

    Mark mark() {
        return new Mark(thought.length(), content.length(), tokens.size());
    }

    /** Writes what a copy lacks. @param had null for a copy that has nothing, not even the question */
    void write(ByteWriter out, @Nullable Mark had) {
        Mark from = Objects.requireNonNullElse(had, Mark.START);
        out.putVarint(from.thought)
                .putVarint(from.content)
                .putVarint(from.tokens)
                .putText(had == null ? path : "")
                .putSizedBytes(had == null ? question : new byte[0]);
        List<Integer> newPrompt = from.tokens == 0 && !tokens.isEmpty() ? prompt : List.of();
        out.putVarint(newPrompt.size());
        newPrompt.forEach(out::putVarint);
        new Progress(tokens.subList(Math.min(from.tokens, tokens.size()), tokens.size()), provenance, 0).write(out);
        out.putText(thought.substring(from.thought))
                .putText(content.substring(from.content))
                .putText(warnings)
                .putText(last)
                .putByte(isWhole ? 1 : 0);
    }

    /** Returns this one with what was written, a new one if that is a whole transcript, or null if it does not follow this one. */
    @Nullable Transcript read(ByteCursor in) {
        Supplier<Integer> number = () -> (int) in.readVarint("a number", 0, Integer.MAX_VALUE);
        Supplier<String> text = () -> in.readText("a text", MAX_FIELD);
        var from = new Mark(number.get(), number.get(), number.get());
        var fresh = new Transcript(text.get(), in.readSizedBytes("a question", MAX_FIELD));
        Transcript grown = fresh.path.isEmpty() ? this : fresh;
        if (!AnswerWriter.PATHS.contains(grown.path) || grown.isOver() || !from.equals(grown.mark())) {
            return null;
        }
        List<Integer> newPrompt = FrameDecoder.readList(in, "prompt", Frame.Generate.MAX_PROMPT_BYTES, 1, number);
        Progress progress = Progress.read(in);
        grown.prompt = newPrompt.isEmpty() ? grown.prompt : newPrompt;
        grown.tokens.addAll(progress.tokens());
        grown.provenance = progress.provenance();
        grown.thought.append(text.get());
        grown.content.append(text.get());
        grown.warnings = text.get();
        String event = text.get();
        if (!event.isEmpty()) {
            grown.end(event, FrameDecoder.readFlag(in, "whole"));
        }
        return grown;
    }
}
