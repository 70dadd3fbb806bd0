package shoal.verticles.api.openai;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes a text completion, with the prompt in front where the client asks for an echo. */
final class TextCompletionWriter extends CompletionWriter {
    /**
     * @param prompts one for each choice, or none
     * @param only whether nothing follows the prompt
     */
    record Echo(List<JobMessage.Prompt> prompts, boolean only) {
        static final Echo NONE = new Echo(List.of(), false);
    }

    /**
     * @param offset in code points of the choice's text
     * @param logprobs empty for a prompt's first token, which nothing predicts
     */
    private record Token(byte[] bytes, int offset, List<JobMessage.Logprob> logprobs) {}

    private static final class Progress {
        final StringBuilder text = new StringBuilder();
        final List<Token> tokens = new ArrayList<>();
        int offset;
        int sentChars;
        int sentTokens;
    }

    private final Echo echo;
    private final Map<CompletionChoice, Progress> progress = new HashMap<>();

    TextCompletionWriter(ResponseWriter.Source source, CompletionWriter.Options options, Echo echo) {
        super(source, options, "text_completion", "text_completion");
        this.echo = echo;
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        if (!echo.only()) {
            progress(choice).text.append(text);
        }
    }

    @Override
    public void token(CompletionChoice choice, List<JobMessage.Logprob> logprobs) {
        Progress state = progress(choice);
        if (options.logProbabilities() && !echo.only()) {
            add(state, logprobs.getFirst().bytes(), logprobs);
        }
        if (options.logProbabilities() || state.sentChars < state.text.length()) {
            sendRest(choice, false);
        }
    }

    @Override
    public void ended(CompletionChoice choice) {
        sendRest(choice, true);
    }

    @Override
    ObjectNode whole(CompletionChoice choice) {
        return fields(progress(choice), 0, 0);
    }

    @Override
    int generatedTokens(CompletionChoice choice) {
        return echo.only() ? 0 : super.generatedTokens(choice);
    }

    private void sendRest(CompletionChoice choice, boolean last) {
        Progress state = progress(choice);
        send(choice, fields(state, state.sentChars, state.sentTokens), last);
        state.sentChars = state.text.length();
        state.sentTokens = state.tokens.size();
    }

    private Progress progress(CompletionChoice choice) {
        return progress.computeIfAbsent(choice, _ -> echo.prompts().isEmpty() ? new Progress() : echoed(choice));
    }

    private Progress echoed(CompletionChoice choice) {
        JobMessage.Tokenized prompt = choice.accepted().prompt();
        byte[] decoded = prompt.bytes();
        String text = echo.prompts().get(choice.index()) instanceof JobMessage.Prompt.Text(String given)
                ? given
                : new String(decoded, StandardCharsets.UTF_8);
        var state = new Progress();
        state.text.append(text);
        if (options.logProbabilities()) {
            // A tokenizer may put a control token and a space in front, so the offsets are aligned at the prompt's end.
            state.offset = text.codePointCount(0, text.length()) - codePoints(decoded);
            for (int i = 0; i < prompt.ids().size(); i++) {
                add(
                        state,
                        prompt.vocabulary().apply(prompt.ids().get(i)),
                        i == 0 ? List.of() : choice.promptLogprobs().get(i - 1));
            }
        }
        return state;
    }

    private static void add(Progress state, byte[] bytes, List<JobMessage.Logprob> logprobs) {
        state.tokens.add(new Token(bytes, Math.max(0, state.offset), logprobs));
        state.offset += codePoints(bytes);
    }

    /** Counts the characters that begin in these bytes of UTF-8. */
    private static int codePoints(byte[] bytes) {
        return (int) IntStream.range(0, bytes.length)
                .filter(i -> (bytes[i] & 0xC0) != 0x80)
                .count();
    }

    private ObjectNode fields(Progress state, int fromChar, int fromToken) {
        ObjectNode fields = JsonResponses.object().put("text", state.text.substring(fromChar));
        return options.logProbabilities()
                ? fields.set("logprobs", logProbabilities(state.tokens.subList(fromToken, state.tokens.size())))
                : fields;
    }

    private static ObjectNode logProbabilities(List<Token> tokens) {
        ObjectNode json = JsonResponses.object();
        ArrayNode texts = json.putArray("tokens");
        ArrayNode values = json.putArray("token_logprobs");
        ArrayNode tops = json.putArray("top_logprobs");
        ArrayNode offsets = json.putArray("text_offset");
        for (Token token : tokens) {
            texts.add(new String(token.bytes(), StandardCharsets.UTF_8));
            offsets.add(token.offset());
            if (token.logprobs().isEmpty()) {
                values.addNull();
                tops.addNull();
            } else {
                values.add(token.logprobs().getFirst().logProbability());
                ObjectNode top = tops.addObject();
                // Parts of characters all read as U+FFFD; the likeliest of them stays.
                token.logprobs().stream()
                        .skip(1)
                        .forEach(other -> top.putIfAbsent(
                                new String(other.bytes(), StandardCharsets.UTF_8),
                                top.numberNode(other.logProbability())));
            }
        }
        return json;
    }
}
