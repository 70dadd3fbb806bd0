package shoal.verticles.coordinator.requests;

import java.util.List;
import java.util.Map;
import java.util.function.IntUnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.CommandException;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.coordinator.images.ImageChat;
import shoal.verticles.coordinator.model.ServedModel;

/** A prompt that was truncated to fit the context, and the warning for its client. */
record TruncatedPrompt(JobMessage.Prompt prompt, JobMessage.Warning warning) {
    /** A truncated prompt leaves this part of the context to an answer that may be as long. */
    private static final int ANSWER_PART = 4;

    private static final int STEPS = 4;

    /** A shorter conversation is prefilled again in a moment, and has no turn to spare. */
    private static final int LEAST_CACHED = 1024;

    /**
     * Blocks. A conversation loses its oldest turns, a text its first tokens, and a gap its outer ends. The result may still not fit the context.
     *
     * @param tokens of the whole prompt
     * @throws CommandException if the prompt cannot be brought down to a count that the client has named
     */
    static TruncatedPrompt of(
            JobMessage.StartGeneration request,
            JobMessage.Truncation wanted,
            List<Integer> tokens,
            @Nullable ImageChat images,
            ServedModel model,
            int context) {
        int answer = Math.clamp(context / ANSWER_PART, 1, request.maxTokens() == 0 ? context : request.maxTokens());
        int limit = wanted.maxTokens() < context ? wanted.maxTokens() : context - answer;
        return switch (request.prompt()) {
            case JobMessage.Prompt.Text _, JobMessage.Prompt.Tokens _, JobMessage.Prompt.Journalled _ ->
                text(tokens, limit, wanted.keepsStart(), model);
            case JobMessage.Prompt.Gap gap ->
                new TruncatedPrompt(
                        new JobMessage.Prompt.Tokens(model.encode(gap, limit)),
                        JobMessage.Warning.truncated("the prompt of " + tokens.size() + " tokens was truncated to "
                                + limit + ": what is farthest from the gap is left out"));
            case JobMessage.Prompt.Chat chat ->
                chat(chat, images, tokens.size(), limit, wanted.maxTokens() < context && !wanted.lenient(), model);
        };
    }

    private static TruncatedPrompt text(List<Integer> tokens, int limit, boolean keepsStart, ServedModel model) {
        // A model needs its begin token, which is a control token and so has no text.
        int begin = limit > 1 && model.tokenizer().bytes(tokens.getFirst(), false).length == 0 ? 1 : 0;
        List<Integer> kept = keepsStart
                ? tokens.subList(0, limit)
                : Stream.concat(tokens.stream().limit(begin), tokens.stream().skip(tokens.size() - limit + begin))
                        .toList();
        return new TruncatedPrompt(
                new JobMessage.Prompt.Tokens(kept),
                JobMessage.Warning.truncated("the prompt of " + tokens.size() + " tokens was truncated to " + limit
                        + ": its " + (keepsStart ? "end" : "start") + " is left out"));
    }

    private static TruncatedPrompt chat(
            JobMessage.Prompt.Chat chat,
            @Nullable ImageChat images,
            int tokens,
            int limit,
            boolean isNamed,
            ServedModel model) {
        var turns = new ChatTruncationPoints(chat.messages());
        IntUnaryOperator size = cut -> images == null
                ? model.encode(turns.from(cut, chat), null).size()
                : images.prompt(turns.from(cut, images.marked())).tokens().size();
        // Whole steps are left out, so the cut stays in its place for several turns, and the prefix cache holds.
        int step = limit < LEAST_CACHED ? 1 : limit / STEPS;
        int most = tokens - Math.ceilDiv(tokens - limit, step) * step;
        int cut = turns.firstCut(each -> size.applyAsInt(each) <= most);
        if (isNamed && size.applyAsInt(cut) > limit) {
            throw new CommandException("truncate_prompt_tokens is " + limit
                    + ", but the system prompt and the newest turn have " + size.applyAsInt(cut)
                    + " tokens; raise it, or shorten them");
        }
        JobMessage.Prompt.Chat kept = turns.from(cut, chat);
        int all = chat.messages().size();
        return new TruncatedPrompt(
                kept,
                JobMessage.Warning.truncated("the prompt of " + tokens + " tokens was truncated: "
                                + (all - kept.messages().size()) + " of its " + all
                                + " messages are left out, the oldest first")
                        .keeping((int) kept.messages().stream()
                                .filter(message ->
                                        message instanceof Map<?, ?> fields && !"system".equals(fields.get("role")))
                                .count()));
    }
}
