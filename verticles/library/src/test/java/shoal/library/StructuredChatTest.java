package shoal.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.library.TestModels.assertFails;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.library.ShoalException.Reason;

/** The bundled model knows neither JSON nor tools, so whatever is valid here is the grammar's doing. */
@Timeout(120)
final class StructuredChatTest {
    private static final Options CALLING =
            Options.DEFAULT.maxTokens(300).stop(".").toolUse(Options.ToolUse.FIRST);

    private static Shoal model;

    enum Room {
        KITCHEN,
        HALL
    }

    record Lamp(Room room, boolean on) {}

    record Never(boolean on) {
        Never {
            throw new IllegalArgumentException("no lamp is like this");
        }
    }

    @BeforeAll
    static void open(@TempDir Path folder) throws IOException {
        model = TestModels.open(TestModels.agent(folder));
    }

    @AfterAll
    static void close() {
        model.close();
    }

    @Test
    void anAnswerBecomesARecordThatTheConversationRemembers() {
        Conversation conversation = model.conversation();
        Lamp lamp = conversation.chat("Which lamp?", Lamp.class);
        assertEquals(lamp, Json.PLAIN.readValue(conversation.messages().get(1).text(), Lamp.class));
        assertInstanceOf(Room.class, lamp.room());

        assertFails(Reason.INVALID_ANSWER, "no lamp is like this", () -> conversation.chat("Again?", Never.class));
        assertEquals(2, conversation.messages().size());
        assertFails(
                Reason.INVALID_ANSWER,
                "cut off",
                () -> model.chat("Which lamp?", Lamp.class, Options.DEFAULT.maxTokens(3)));
    }

    @Test
    void aToolRunsOnTheCallersThreadAndTheModelGetsItsResult() {
        var calls = new ArrayList<Room>();
        Thread caller = Thread.currentThread();
        Answer answer = model.chat("Light!", CALLING.tools(new Object() {
            @Tool("Turns a lamp on")
            Lamp light(Room room) {
                assertSame(caller, Thread.currentThread());
                calls.add(room);
                return new Lamp(room, true);
            }
        }));
        ToolCall call = answer.messages().getFirst().toolCalls().getFirst();
        assertEquals(
                calls.getFirst().name(),
                Json.PLAIN.readTree(call.arguments()).path("room").asString());
        assertEquals(
                Message.toolResult(call.id(), "{\"room\":\"" + calls.getFirst() + "\",\"on\":true}"),
                answer.messages().get(1));
        assertEquals(List.of(), answer.toolCalls());
        assertFalse(answer.text().isBlank());
        assertTrue(answer.usage().cachedTokens() > 10, "the second round reuses the first one's cache");
    }

    @Test
    void roundsAreBoundedEvenIfTheToolThrows() {
        var calls = new AtomicInteger();
        Options options = CALLING.toolUse(Options.ToolUse.ALWAYS)
                .maxToolRounds(2)
                .tools(new Object() {
                    @Tool("Fails")
                    void ring() throws IOException {
                        calls.incrementAndGet();
                        throw new IOException("the bell is broken");
                    }
                });
        assertFails(Reason.TOO_MANY_TOOL_ROUNDS, "ring after 2 rounds", () -> model.chat("Ring!", options));
        assertEquals(2, calls.get());
    }

    @Test
    void aDeclaredToolIsLeftToTheCaller() {
        Answer answer = model.chat("Ring!", CALLING.declareTool("ring", "Rings", "{}"));
        assertEquals(Answer.Finish.TOOL_CALLS, answer.finish());
        assertEquals("ring", answer.toolCalls().getFirst().name());
    }

    @Test
    void thoughtsStayOutOfTheText() {
        var heard = new StringBuilder();
        Options options = Options.DEFAULT.maxTokens(8);
        Answer answer = model.stream("Hello", options.thinking(true))
                .onThought(heard::append)
                .answer();
        assertFalse(heard.isEmpty());
        assertEquals(List.of(heard.toString(), ""), List.of(answer.thought(), answer.text()));
        assertEquals("", model.chat("Hello", options.thinking(false)).thought());
    }
}
