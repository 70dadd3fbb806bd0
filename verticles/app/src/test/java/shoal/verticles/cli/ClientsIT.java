package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.openai.client.OpenAIClient;
import com.openai.client.okhttp.OpenAIOkHttpClient;
import com.openai.errors.BadRequestException;
import com.openai.helpers.ChatCompletionAccumulator;
import com.openai.models.FunctionDefinition;
import com.openai.models.chat.completions.ChatCompletion;
import com.openai.models.chat.completions.ChatCompletionCreateParams;
import com.openai.models.chat.completions.ChatCompletionMessage;
import com.openai.models.chat.completions.ChatCompletionToolMessageParam;
import dev.langchain4j.agent.tool.ToolExecutionRequest;
import dev.langchain4j.agent.tool.ToolSpecification;
import dev.langchain4j.data.message.AiMessage;
import dev.langchain4j.data.message.ChatMessage;
import dev.langchain4j.data.message.ToolExecutionResultMessage;
import dev.langchain4j.data.message.UserMessage;
import dev.langchain4j.model.chat.request.ChatRequest;
import dev.langchain4j.model.chat.response.ChatResponse;
import dev.langchain4j.model.chat.response.StreamingChatResponseHandler;
import dev.langchain4j.model.openai.OpenAiChatModel;
import dev.langchain4j.model.openai.OpenAiStreamingChatModel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.library.Shoal;
import shoal.verticles.testbed.Testbed;

/** The vendors' SDKs for JavaScript, Python and Java each hold a conversation with tools, whole and streamed, with one swarm. */
final class ClientsIT {
    private static final String QUESTION = "What is the weather?";
    private static final List<String> CALLS = List.of("{\"city\": \"Oslo\"}", "{\"city\": \"Tromsø\"}");
    private static final String ANSWER = "Take an umbrella.";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static String url;

    @BeforeAll
    static void serve() throws IOException {
        testbed = Checkout.processes(directory);
        Path model = ScriptedModel.writeInto(directory.resolve("seeds")).resolve(ScriptedModel.NAME + ".gguf");
        var up = testbed.on("up").up(model.toString(), "--store", "store", "--set", "quic.port=0");
        url = up.page().toString();
        up.awaitLine("ready on ");
    }

    @AfterAll
    static void end() {
        testbed.close();
    }

    @Test
    @Tag("promise")
    void javaScript() throws Exception {
        ClientPrograms.installNpm(ClientPrograms.SOURCES);
        String report = ClientPrograms.run(
                directory, ClientPrograms.SOURCES, Map.of("SHOAL_URL", url), List.of("node", "sdks.test.js"));
        assertTrue(report.contains("fail 0"), report);
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void shoalsOwnLibrary() {
        try (Shoal swarm = Shoal.connect(url)) {
            LibraryIT.assertThinksAndCalls(swarm);
        }
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void python() throws Exception {
        var variables = Map.of(
                "SHOAL_URL", url, "PYTHONPATH", ClientPrograms.installPip().toString());
        String report =
                ClientPrograms.run(directory, ClientPrograms.SOURCES, variables, List.of("python3", "test_sdks.py"));
        assertTrue(report.contains("\nOK"), report);
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void theTableOfFieldsHasAllThatTheSdksKnow() throws Exception {
        var variables = Map.of(
                "PYTHONPATH",
                ClientPrograms.installPip().toString(),
                "OLLAMA_SOURCES",
                ClientPrograms.downloadOllama().toString());
        String report =
                ClientPrograms.run(directory, ClientPrograms.SOURCES, variables, List.of("python3", "test_fields.py"));
        assertTrue(report.contains("\nOK"), report);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("deep")
    @Tag("clients")
    void openAiJava(boolean streamed) {
        var request = ChatCompletionCreateParams.builder()
                .model(ScriptedModel.NAME)
                .addUserMessage(QUESTION)
                .addFunctionTool(
                        FunctionDefinition.builder().name("get_weather").build());
        ChatCompletionMessage first = ask(request.build(), streamed);
        var calls = first.toolCalls().orElseThrow().stream()
                .map(call -> call.asFunction())
                .toList();
        assertEquals(
                CALLS, calls.stream().map(call -> call.function().arguments()).toList());

        request.addMessage(first);
        calls.forEach(call -> request.addMessage(ChatCompletionToolMessageParam.builder()
                .toolCallId(call.id())
                .content("rain")
                .build()));
        assertEquals(Optional.of(ANSWER), ask(request.build(), streamed).content());

        ChatCompletionCreateParams refused = request.addUserMessage("Raise.").build();
        assertTrue(assertThrows(BadRequestException.class, () -> ask(refused, streamed))
                .getMessage()
                .contains("The template refuses"));
    }

    private static ChatCompletionMessage ask(ChatCompletionCreateParams request, boolean streamed) {
        OpenAIClient client = OpenAIOkHttpClient.builder()
                .baseUrl(url + "/v1")
                .apiKey("unused")
                .responseValidation(true)
                .build();
        try {
            ChatCompletion completion;
            if (streamed) {
                var sum = ChatCompletionAccumulator.create();
                try (var chunks = client.chat().completions().createStreaming(request)) {
                    chunks.stream().forEach(sum::accumulate);
                }
                completion = sum.chatCompletion();
            } else {
                completion = client.chat().completions().create(request);
            }
            return completion.choices().getFirst().message();
        } finally {
            client.close();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("deep")
    @Tag("clients")
    void langChain4j(boolean streamed) {
        List<ChatMessage> messages = new ArrayList<>(List.of(UserMessage.from(QUESTION)));
        AiMessage first = ask(messages, streamed);
        assertEquals("Two cities.", first.thinking());
        assertEquals(
                CALLS,
                first.toolExecutionRequests().stream()
                        .map(ToolExecutionRequest::arguments)
                        .toList());

        messages.add(first);
        first.toolExecutionRequests().forEach(call -> messages.add(ToolExecutionResultMessage.from(call, "rain")));
        assertEquals(ANSWER, ask(messages, streamed).text());

        messages.add(UserMessage.from("Raise."));
        assertTrue(assertThrows(RuntimeException.class, () -> ask(messages, streamed))
                .getMessage()
                .contains("The template refuses"));
    }

    private static AiMessage ask(List<ChatMessage> messages, boolean streamed) {
        var request = ChatRequest.builder()
                .modelName(ScriptedModel.NAME)
                .messages(messages)
                .toolSpecifications(
                        ToolSpecification.builder().name("get_weather").build())
                .build();
        if (!streamed) {
            return OpenAiChatModel.builder()
                    .baseUrl(url + "/v1")
                    .returnThinking(true)
                    .build()
                    .chat(request)
                    .aiMessage();
        }
        var answer = new CompletableFuture<AiMessage>();
        OpenAiStreamingChatModel.builder()
                .baseUrl(url + "/v1")
                .returnThinking(true)
                .build()
                .chat(request, new StreamingChatResponseHandler() {
                    @Override
                    public void onCompleteResponse(ChatResponse response) {
                        answer.complete(response.aiMessage());
                    }

                    @Override
                    public void onError(Throwable failure) {
                        answer.completeExceptionally(failure);
                    }
                });
        return answer.orTimeout(2, TimeUnit.MINUTES).join();
    }
}
