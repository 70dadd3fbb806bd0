package shoal.springai;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.ai.chat.client.ChatClient;
import org.springframework.ai.chat.model.ChatResponse;
import org.springframework.ai.chat.prompt.ChatOptions;
import org.springframework.ai.document.Document;
import org.springframework.ai.tool.annotation.Tool;
import shoal.library.Answer;
import shoal.library.Message;
import shoal.library.Options;
import shoal.library.Shoal;
import shoal.library.ShoalException;
import shoal.library.TestModels;

@Timeout(120)
final class ChatClientTest {
    @TempDir
    static Path folder;

    private static Shoal model;
    private static ChatClient client;

    enum Room {
        KITCHEN,
        HALL
    }

    record Lamp(Room room, boolean on) {}

    static final class House {
        final List<Room> lit = new CopyOnWriteArrayList<>();

        @Tool(description = "Turns a lamp on")
        String light(Room room) {
            lit.add(room);
            return "It is light.";
        }
    }

    @BeforeAll
    static void open() throws IOException {
        model = TestModels.open(TestModels.agent(folder));
        client = ChatClient.create(new ShoalChatModel(
                model, Options.DEFAULT.seed(5).maxTokens(300).stop(".").toolUse(Options.ToolUse.FIRST)));
    }

    @AfterAll
    static void close() {
        model.close();
    }

    @Test
    void aPromptsSettingsReachTheModel() {
        ChatResponse response = ChatClient.create(new ShoalChatModel(model, Options.DEFAULT.seed(5)))
                .prompt()
                .system("Be kind.")
                .user("Hello")
                .options(ChatOptions.builder().temperature(1.5).topK(9).maxTokens(6))
                .call()
                .chatResponse();
        Answer expected = model.chat(
                List.of(Message.system("Be kind."), Message.user("Hello")),
                Options.DEFAULT.seed(5).temperature(1.5).topK(9).maxTokens(6));
        assertEquals(expected.text(), response.getResult().getOutput().getText());
        assertEquals("LENGTH", response.getResult().getMetadata().getFinishReason());
        assertEquals(
                expected.usage().promptTokens() + 6,
                response.getMetadata().getUsage().getTotalTokens());
    }

    @Test
    void anEntityKeepsToItsSchema() {
        Lamp lamp = client.prompt("Which lamp?").call().entity(Lamp.class, spec -> spec.useProviderStructuredOutput());
        assertInstanceOf(Room.class, lamp.room());
    }

    @Test
    void toolsRunWithAndWithoutAStream() {
        var house = new House();
        String whole = client.prompt("Light!").tools(house).call().content();
        int calls = house.lit.size();
        List<String> pieces = client.prompt("Light!").tools(house).stream()
                .content()
                .collectList()
                .block();
        assertTrue(calls > 0 && pieces.size() > 1, pieces::toString);
        assertEquals(whole, String.join("", pieces));
        assertEquals(2 * calls, house.lit.size());
    }

    @Test
    void aStreamReportsAFailure() {
        TestModels.assertFails(
                ShoalException.Reason.CONTEXT_FULL,
                "shorten",
                () -> client.prompt("dog ".repeat(2100)).stream().content().blockLast());
    }

    @Test
    void textsAndDocumentsAreEmbeddedInOrder() throws IOException {
        try (Shoal embedder = TestModels.open(TestModels.embedder(folder))) {
            var embeddings = new ShoalEmbeddingModel(embedder);
            float[] dog = embedder.embed("The dog ran home.");
            assertArrayEquals(
                    dog,
                    embeddings.embed(List.of("It rained.", "The dog ran home.")).get(1));
            assertArrayEquals(dog, embeddings.embed(new Document("The dog ran home.")));
            assertEquals(256, embeddings.dimensions());
        }
    }
}
