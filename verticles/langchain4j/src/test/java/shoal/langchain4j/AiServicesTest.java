package shoal.langchain4j;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.langchain4j.agent.tool.Tool;
import dev.langchain4j.data.document.Document;
import dev.langchain4j.data.message.ImageContent;
import dev.langchain4j.data.message.UserMessage;
import dev.langchain4j.data.segment.TextSegment;
import dev.langchain4j.exception.UnsupportedFeatureException;
import dev.langchain4j.model.chat.request.ChatRequest;
import dev.langchain4j.model.chat.response.ChatResponse;
import dev.langchain4j.model.output.FinishReason;
import dev.langchain4j.rag.content.retriever.EmbeddingStoreContentRetriever;
import dev.langchain4j.rag.query.Query;
import dev.langchain4j.service.AiServices;
import dev.langchain4j.service.Result;
import dev.langchain4j.service.TokenStream;
import dev.langchain4j.store.embedding.EmbeddingStoreIngestor;
import dev.langchain4j.store.embedding.inmemory.InMemoryEmbeddingStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.library.Answer;
import shoal.library.Options;
import shoal.library.Shoal;
import shoal.library.ShoalException;
import shoal.library.TestModels;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

@Timeout(120)
final class AiServicesTest {
    private static final Options CALLING =
            Options.DEFAULT.maxTokens(300).stop(".").toolUse(Options.ToolUse.FIRST);

    @TempDir
    static Path folder;

    private static Shoal model;

    enum Room {
        KITCHEN,
        HALL
    }

    record Lamp(Room room, boolean on) {}

    interface Assistant {
        Result<String> chat(String message);

        Result<Lamp> lamp(String message);

        TokenStream stream(String message);
    }

    static final class House {
        final List<Room> lit = new CopyOnWriteArrayList<>();

        @Tool("Turns a lamp on")
        String light(Room room) {
            lit.add(room);
            return "It is light.";
        }
    }

    @BeforeAll
    static void open() throws IOException {
        model = TestModels.open(TestModels.agent(folder));
    }

    @AfterAll
    static void close() {
        model.close();
    }

    @Test
    void aRequestsSettingsReachTheModel() {
        var chat = new ShoalChatModel(model, Options.DEFAULT.seed(5));
        ChatResponse response = chat.chat(ChatRequest.builder()
                .messages(UserMessage.from("Hello"))
                .temperature(1.5)
                .topK(9)
                .maxOutputTokens(6)
                .build());
        Answer expected = model.chat(
                "Hello", Options.DEFAULT.seed(5).temperature(1.5).topK(9).maxTokens(6));
        assertEquals(expected.text(), response.aiMessage().text());
        assertEquals(FinishReason.LENGTH, response.finishReason());
        assertEquals(expected.usage().promptTokens() + 6, response.tokenUsage().totalTokenCount());
        assertThrows(
                UnsupportedFeatureException.class,
                () -> chat.chat(UserMessage.from(ImageContent.from("AAAA", "image/png"))));
    }

    @Test
    void aServiceReturnsARecord() {
        Result<Lamp> lamp = AiServices.create(Assistant.class, new ShoalChatModel(model, CALLING))
                .lamp("Which lamp?");
        JsonNode said =
                JsonMapper.shared().readTree(lamp.finalResponse().aiMessage().text());
        assertEquals(List.of("room", "on"), List.copyOf(said.propertyNames()));
        assertEquals(said.path("on").asBoolean(false), lamp.content().on());
    }

    @Test
    void aServiceRunsToolsWithAndWithoutAStream() throws Exception {
        var house = new House();
        Assistant assistant = AiServices.builder(Assistant.class)
                .chatModel(new ShoalChatModel(model, CALLING))
                .streamingChatModel(new ShoalStreamingChatModel(model, CALLING))
                .tools(house)
                .build();
        Result<String> whole = assistant.chat("Light!");
        assertEquals("It is light.", whole.toolExecutions().getFirst().result());
        int calls = house.lit.size();

        var pieces = new CopyOnWriteArrayList<String>();
        var end = new CompletableFuture<ChatResponse>();
        assistant.stream("Light!")
                .onPartialResponse(pieces::add)
                .onCompleteResponse(end::complete)
                .onError(end::completeExceptionally)
                .start();
        assertEquals(whole.content(), end.get().aiMessage().text());
        assertEquals(whole.content(), String.join("", pieces));
        assertTrue(pieces.size() > 1);
        assertEquals(2 * calls, house.lit.size());
    }

    @Test
    void aStreamReportsAFailure() throws Exception {
        var failure = new CompletableFuture<Throwable>();
        AiServices.create(Assistant.class, new ShoalStreamingChatModel(model)).stream("dog ".repeat(2100))
                .onPartialResponse(_ -> failure.cancel(false))
                .onError(failure::complete)
                .start();
        assertEquals(
                ShoalException.Reason.CONTEXT_FULL,
                assertInstanceOf(ShoalException.class, failure.get()).reason());
    }

    @Test
    void aRetrieverFindsAnIngestedText() throws IOException {
        try (Shoal embedder = TestModels.open(TestModels.embedder(folder))) {
            var embeddings = new ShoalEmbeddingModel(embedder);
            var store = new InMemoryEmbeddingStore<TextSegment>();
            EmbeddingStoreIngestor.builder()
                    .embeddingModel(embeddings)
                    .embeddingStore(store)
                    .build()
                    .ingest(
                            Document.from("It rained all day."),
                            Document.from("The dog ran home."),
                            Document.from("Mia baked a cake."));
            var retriever = EmbeddingStoreContentRetriever.builder()
                    .embeddingModel(embeddings)
                    .embeddingStore(store)
                    .build();
            assertEquals(
                    "The dog ran home.",
                    retriever
                            .retrieve(Query.from("The dog ran home!"))
                            .getFirst()
                            .textSegment()
                            .text());
            assertEquals(256, embeddings.dimension());
        }
    }
}
