package shoal.langchain4j;

import dev.langchain4j.agent.tool.ToolExecutionRequest;
import dev.langchain4j.agent.tool.ToolSpecification;
import dev.langchain4j.data.message.AiMessage;
import dev.langchain4j.data.message.ChatMessage;
import dev.langchain4j.data.message.Content;
import dev.langchain4j.data.message.SystemMessage;
import dev.langchain4j.data.message.TextContent;
import dev.langchain4j.data.message.ToolExecutionResultMessage;
import dev.langchain4j.data.message.UserMessage;
import dev.langchain4j.exception.UnsupportedFeatureException;
import dev.langchain4j.internal.JsonSchemaElementUtils;
import dev.langchain4j.model.chat.request.ChatRequest;
import dev.langchain4j.model.chat.request.ResponseFormat;
import dev.langchain4j.model.chat.request.ResponseFormatType;
import dev.langchain4j.model.chat.request.ToolChoice;
import dev.langchain4j.model.chat.request.json.JsonSchemaElement;
import dev.langchain4j.model.chat.response.ChatResponse;
import dev.langchain4j.model.output.FinishReason;
import dev.langchain4j.model.output.TokenUsage;
import java.util.List;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.library.Answer;
import shoal.library.Message;
import shoal.library.Options;
import shoal.library.ToolCall;
import tools.jackson.databind.json.JsonMapper;

/** Translates LangChain4j's requests to the library's, and its answers back. */
final class Translation {
    private static final String ANY_OBJECT = "{\"type\": \"object\"}";

    private Translation() {}

    static List<Message> messages(ChatRequest request) {
        return request.messages().stream().map(Translation::message).toList();
    }

    private static Message message(ChatMessage message) {
        return switch (message) {
            case SystemMessage system -> Message.system(system.text());
            case UserMessage user -> Message.user(text(user.contents()));
            case ToolExecutionResultMessage result -> Message.toolResult(orEmpty(result.id()), text(result.contents()));
            case AiMessage reply ->
                new Message(
                        Message.Role.ASSISTANT,
                        orEmpty(reply.text()),
                        orEmpty(reply.thinking()),
                        reply.toolExecutionRequests().stream()
                                .map(call -> new ToolCall(
                                        orEmpty(call.id()),
                                        call.name(),
                                        Objects.requireNonNullElse(call.arguments(), "{}")))
                                .toList(),
                        "");
            default -> throw new UnsupportedFeatureException("Shoal takes no message of the type " + message.type());
        };
    }

    private static String text(List<Content> contents) {
        return contents.stream()
                .map(content -> {
                    if (content instanceof TextContent part) {
                        return part.text();
                    }
                    throw new UnsupportedFeatureException("Shoal's library takes text only, and no content of the type "
                            + content.type() + "; send pictures to a swarm with langchain4j-open-ai");
                })
                .collect(Collectors.joining("\n"));
    }

    /** What the request sets replaces the defaults. */
    static Options options(ChatRequest request, Options defaults) {
        if (request.modelName() != null) {
            throw new UnsupportedFeatureException(
                    "a request cannot name a model; choose it when you open or connect the Shoal");
        }
        Options options = set(defaults, request.temperature(), Options::temperature);
        options = set(options, request.topP(), Options::topP);
        options = set(options, request.topK(), Options::topK);
        options = set(options, request.frequencyPenalty(), Options::frequencyPenalty);
        options = set(options, request.presencePenalty(), Options::presencePenalty);
        options = set(options, request.maxOutputTokens(), Options::maxTokens);
        if (!request.stopSequences().isEmpty()) {
            options = options.stop(request.stopSequences().toArray(String[]::new));
        }
        if (request.responseFormat() instanceof ResponseFormat format && format.type() == ResponseFormatType.JSON) {
            // LangChain4j marks no field of a record as required, so a small model would answer {} unless the form is
            // strict.
            options = options.schema(
                    format.jsonSchema() == null
                            ? ANY_OBJECT
                            : json(format.jsonSchema().rootElement(), true));
        }
        if (request.toolChoice() == ToolChoice.NONE
                || request.toolSpecifications().isEmpty()) {
            return options.toolUse(Options.ToolUse.AUTO);
        }
        for (ToolSpecification tool : request.toolSpecifications()) {
            options = options.declareTool(
                    tool.name(),
                    orEmpty(tool.description()),
                    tool.parameters() == null ? "{}" : json(tool.parameters(), false));
        }
        return request.toolChoice() == ToolChoice.REQUIRED ? options.toolUse(Options.ToolUse.ALWAYS) : options;
    }

    private static <T> Options set(Options options, @Nullable T value, BiFunction<Options, T, Options> setting) {
        return value == null ? options : setting.apply(options, value);
    }

    private static String json(JsonSchemaElement schema, boolean strict) {
        return JsonMapper.shared().writeValueAsString(JsonSchemaElementUtils.toMap(schema, strict));
    }

    static ChatResponse response(Answer answer) {
        List<ToolExecutionRequest> calls = answer.toolCalls().stream()
                .map(call -> ToolExecutionRequest.builder()
                        .id(call.id())
                        .name(call.name())
                        .arguments(call.arguments())
                        .build())
                .toList();
        return ChatResponse.builder()
                .aiMessage(AiMessage.builder()
                        .text(answer.text().isEmpty() && !calls.isEmpty() ? null : answer.text())
                        .thinking(answer.thought().isEmpty() ? null : answer.thought())
                        .toolExecutionRequests(calls)
                        .build())
                .modelName(answer.model())
                .tokenUsage(new TokenUsage(
                        answer.usage().promptTokens(), answer.usage().generatedTokens()))
                .finishReason(
                        switch (answer.finish()) {
                            case STOP -> FinishReason.STOP;
                            case LENGTH -> FinishReason.LENGTH;
                            case TOOL_CALLS -> FinishReason.TOOL_EXECUTION;
                        })
                .build();
    }

    private static String orEmpty(@Nullable String text) {
        return text == null ? "" : text;
    }
}
