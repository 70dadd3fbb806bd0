package shoal.verticles.api.generation;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.ReplyEvent;
import shoal.verticles.bus.JobMessage;

/** One of a request's {@code n} completions. It gathers the coordinator's events into blocks, and reports each step to the {@link ResponseWriter}. */
public final class CompletionChoice {
    private final int index;
    private final String id;
    private final JobMessage.GenerationAccepted accepted;
    private final List<ContentBlock> blocks = new ArrayList<>();
    private final List<ContentBlock> calls = new ArrayList<>();
    private List<List<JobMessage.Logprob>> promptLogprobs = List.of();
    private int reasoningTokens;
    private @Nullable ContentBlock open;
    private JobMessage.GenerationEvent.@Nullable Ended ended;

    CompletionChoice(int index, String id, JobMessage.GenerationAccepted accepted) {
        this.index = index;
        this.id = id;
        this.accepted = accepted;
    }

    public int index() {
        return index;
    }

    public JobMessage.GenerationAccepted accepted() {
        return accepted;
    }

    public List<ContentBlock> blocks() {
        return Collections.unmodifiableList(blocks);
    }

    public List<ContentBlock> calls() {
        return Collections.unmodifiableList(calls);
    }

    public String text(ContentBlock.Kind kind) {
        return blocks.stream()
                .filter(block -> block.kind() == kind)
                .map(ContentBlock::text)
                .collect(Collectors.joining());
    }

    /** As in {@link JobMessage.GenerationEvent.PromptScored}. */
    public List<List<JobMessage.Logprob>> promptLogprobs() {
        return promptLogprobs;
    }

    public int reasoningTokens() {
        return reasoningTokens;
    }

    public boolean isRunning() {
        return ended == null;
    }

    /** This is known from {@link ResponseWriter#ended} on. */
    public JobMessage.GenerationEvent.Ended ended() {
        return Objects.requireNonNull(ended);
    }

    void scored(JobMessage.GenerationEvent.PromptScored scores) {
        promptLogprobs = scores.logprobs();
    }

    void add(JobMessage.GenerationEvent.Token piece, ResponseWriter answer) {
        piece.events().forEach(event -> add(event, answer));
        if (!blocks.isEmpty() && blocks.getLast().kind() == ContentBlock.Kind.THOUGHT) {
            reasoningTokens++;
        }
        answer.token(this, piece.logprobs());
    }

    void end(JobMessage.GenerationEvent.Ended end, ResponseWriter answer) {
        ended = end;
        end.events().forEach(event -> add(event, answer));
        close(answer);
        answer.ended(this);
    }

    private void add(ReplyEvent event, ResponseWriter answer) {
        switch (event) {
            case ReplyEvent.Text(String text) -> append(ContentBlock.Kind.TEXT, text, answer);
            case ReplyEvent.Thought(String text) -> append(ContentBlock.Kind.THOUGHT, text, answer);
            case ReplyEvent.CallStart(String name) -> open(ContentBlock.Kind.CALL, name, answer);
            case ReplyEvent.Arguments(String json) -> append(ContentBlock.Kind.CALL, json, answer);
            case ReplyEvent.CallEnd(boolean valid) -> {
                calls.getLast().endCall(valid);
                close(answer);
            }
        }
    }

    private void append(ContentBlock.Kind kind, String text, ResponseWriter answer) {
        ContentBlock block = open != null && open.kind() == kind ? open : open(kind, "", answer);
        block.append(text);
        answer.grew(this, block, text);
    }

    private ContentBlock open(ContentBlock.Kind kind, String tool, ResponseWriter answer) {
        close(answer);
        var block = new ContentBlock(kind, blocks.size(), id, tool);
        blocks.add(block);
        if (kind == ContentBlock.Kind.CALL) {
            calls.add(block);
        }
        open = block;
        answer.opened(this, block);
        return block;
    }

    private void close(ResponseWriter answer) {
        if (open != null) {
            answer.closed(open);
            open = null;
        }
    }
}
