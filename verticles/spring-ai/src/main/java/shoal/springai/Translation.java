package shoal.springai;

import java.util.List;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.ai.chat.messages.AssistantMessage;
import org.springframework.ai.chat.messages.ToolResponseMessage;
import org.springframework.ai.chat.messages.part.ReasoningPart;
import org.springframework.ai.chat.metadata.ChatGenerationMetadata;
import org.springframework.ai.chat.metadata.ChatResponseMetadata;
import org.springframework.ai.chat.metadata.DefaultUsage;
import org.springframework.ai.chat.model.ChatResponse;
import org.springframework.ai.chat.model.Generation;
import org.springframework.ai.chat.prompt.ChatOptions;
import org.springframework.ai.chat.prompt.Prompt;
import org.springframework.ai.content.MediaContent;
import org.springframework.ai.model.tool.StructuredOutputChatOptions;
import org.springframework.ai.model.tool.ToolCallingChatOptions;
import org.springframework.ai.tool.ToolCallback;
import org.springframework.ai.tool.definition.ToolDefinition;
import shoal.library.Answer;
import shoal.library.Message;
import shoal.library.Options;
import shoal.library.ToolCall;

/** Translates Spring AI's prompts to the library's requests, and its answers back. */
final class Translation {
    private Translation() {}

    static List<Message> messages(Prompt prompt) {
        return prompt.getInstructions().stream().flatMap(Translation::messages).toList();
    }

    private static Stream<Message> messages(org.springframework.ai.chat.messages.Message message) {
        if (message instanceof MediaContent content && !content.getMedia().isEmpty()) {
            throw new IllegalArgumentException(
                    "Shoal's library takes text only; send pictures to a swarm with Spring AI's OpenAI client");
        }
        String text = Objects.requireNonNullElse(message.getText(), "");
        return switch (message.getMessageType()) {
            case SYSTEM -> Stream.of(Message.system(text));
            case USER -> Stream.of(Message.user(text));
            case ASSISTANT -> Stream.of(reply((AssistantMessage) message, text));
            case TOOL ->
                ((ToolResponseMessage) message)
                        .getResponses().stream().map(result -> Message.toolResult(result.id(), result.responseData()));
        };
    }

    private static Message reply(AssistantMessage reply, String text) {
        return new Message(
                Message.Role.ASSISTANT,
                text,
                reply.getReasoning().stream()
                        .map(ReasoningPart::text)
                        .filter(Objects::nonNull)
                        .collect(Collectors.joining()),
                reply.getToolCalls().stream()
                        .map(call -> new ToolCall(call.id(), call.name(), call.arguments()))
                        .toList(),
                "");
    }

    /** What the prompt sets replaces the defaults. */
    static Options options(Prompt prompt, Options defaults) {
        ChatOptions asked = Objects.requireNonNullElseGet(
                prompt.getOptions(), () -> ChatOptions.builder().build());
        if (asked.getModel() != null) {
            throw new IllegalArgumentException(
                    "a prompt cannot name a model; choose it when you open or connect the Shoal");
        }
        Options options = set(defaults, asked.getTemperature(), Options::temperature);
        options = set(options, asked.getTopP(), Options::topP);
        options = set(options, asked.getTopK(), Options::topK);
        options = set(options, asked.getFrequencyPenalty(), Options::frequencyPenalty);
        options = set(options, asked.getPresencePenalty(), Options::presencePenalty);
        options = set(options, asked.getMaxTokens(), Options::maxTokens);
        if (asked.getStopSequences() instanceof List<String> stops && !stops.isEmpty()) {
            options = options.stop(stops.toArray(String[]::new));
        }
        if (asked instanceof StructuredOutputChatOptions structured) {
            options = set(options, structured.getOutputSchema(), Options::schema);
        }
        if (!(asked instanceof ToolCallingChatOptions calling
                && calling.getToolCallbacks() instanceof List<ToolCallback> tools
                && !tools.isEmpty())) {
            return options.toolUse(Options.ToolUse.AUTO);
        }
        for (ToolCallback callback : tools) {
            ToolDefinition tool = callback.getToolDefinition();
            options = options.declareTool(tool.name(), tool.description(), tool.inputSchema());
        }
        return options;
    }

    private static <T> Options set(Options options, @Nullable T value, BiFunction<Options, T, Options> setting) {
        return value == null ? options : setting.apply(options, value);
    }

    static ChatResponse piece(String text) {
        return new ChatResponse(List.of(new Generation(new AssistantMessage(text))));
    }

    /** @param text the answer's text, or nothing at the end of a stream, which has given it already */
    static ChatResponse response(Answer answer, String text) {
        AssistantMessage.Builder<?> reply = AssistantMessage.builder()
                .content(text)
                .toolCalls(answer.toolCalls().stream()
                        .map(call ->
                                new AssistantMessage.ToolCall(call.id(), "function", call.name(), call.arguments()))
                        .toList());
        if (!answer.thought().isEmpty()) {
            reply.reasoning(ReasoningPart.of(answer.thought()));
        }
        Answer.Usage usage = answer.usage();
        return new ChatResponse(
                List.of(new Generation(
                        reply.build(),
                        ChatGenerationMetadata.builder()
                                .finishReason(answer.finish().name())
                                .build())),
                ChatResponseMetadata.builder()
                        .model(answer.model())
                        .usage(new DefaultUsage(
                                usage.promptTokens(),
                                usage.generatedTokens(),
                                usage.promptTokens() + usage.generatedTokens(),
                                usage,
                                (long) usage.cachedTokens(),
                                null))
                        .build());
    }
}
