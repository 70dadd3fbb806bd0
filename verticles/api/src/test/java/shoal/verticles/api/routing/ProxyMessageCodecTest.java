package shoal.verticles.api.routing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.bridge.model.text.reply.ToolChoice;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.bus.Local;

class ProxyMessageCodecTest {
    private static Local.StartGeneration job(Local.Prompt prompt) {
        var progress = new Progress(
                List.of(new ChosenToken(5, -1, List.of(), new SamplingState(3))), new Provenance("cpu", true), 1);
        return new Local.StartGeneration(
                "id",
                prompt,
                9,
                Sampling.GREEDY.withSeed(-1),
                SamplingValues.NONE,
                List.of("Ende ß"),
                new Local.EndTokens(true, Set.of(7)),
                new Local.Truncation(100, true, true),
                true,
                false,
                new Local.Client("answer", "user", "{}", true, true, null),
                new Local.Resumed(List.of(1, 2), progress));
    }

    static List<Local> messages() {
        List<?> conversation = List.of(Map.of("role", "user", "content", "🐟", "weight", 1.0, "turn", 1));
        return List.of(
                job(new Local.Prompt.Text("Once")),
                job(new Local.Prompt.Tokens(List.of(1, 2))),
                job(new Local.Prompt.Gap("a", "b", List.of(new Local.Prompt.Gap.Excerpt("c", "d")))),
                job(new Local.Prompt.Chat(
                        conversation,
                        List.of(Map.of()),
                        Map.of("think", false),
                        ToolChoice.AUTO,
                        Map.of("type", "object"))),
                job(new Local.Prompt.Journalled(
                        new Frame.JournalBegun("a", "{}", "", List.of(1), 3, Sampling.GREEDY, List.of(), true))),
                new Local.Embed("id", "query", List.of(new Local.Prompt.Text("text")), true, 5, 2, ""),
                new Local.FinishGeneration("id"),
                new Local.PromptTooLong(600, 512),
                new Local.BadRequest("no"),
                new Local.GenerationNews.Broken(ErrorCode.NOT_READY, "later"),
                new Local.GenerationNews.Ended(
                        List.of(
                                new ReplyEvent.Thought("a"),
                                new ReplyEvent.CallStart("b"),
                                new ReplyEvent.Arguments("{}"),
                                new ReplyEvent.CallEnd(true)),
                        Frame.StopReason.STOP,
                        "x",
                        4,
                        3,
                        2,
                        1,
                        List.of(),
                        1,
                        false,
                        "{}"));
    }

    @ParameterizedTest
    @MethodSource("messages")
    void aMessageArrivesAsItWasAndIsRefusedWhenItIsCutShort(Local message) {
        ByteBuffer bytes = ((Frame.DoorMessage) ProxyMessageCodec.write(message)).message();
        assertEquals(message, ProxyMessageCodec.read(new Frame.DoorMessage(bytes.duplicate()), "id"));
        for (int size = 1; size < bytes.remaining(); size++) {
            var cut = new Frame.DoorMessage(bytes.slice(bytes.position(), size));
            assertThrows(MalformedException.class, () -> ProxyMessageCodec.read(cut, "id"));
        }
    }

    @Test
    void theLargestImageFits() {
        var chat = new Local.Prompt.Chat(
                List.of(Map.of("image", "A".repeat(32 << 20))), null, Map.of(), ToolChoice.AUTO, null);
        assertTrue(job(chat).equals(ProxyMessageCodec.read(ProxyMessageCodec.write(job(chat)), "id")));
    }

    @Test
    void anEmbeddingKeepsItsUser() {
        var job = new Local.Embed("id", null, List.of(new Local.Prompt.Text("text")), true, 5, 2, "ann");
        assertEquals(
                new ProxyMessageCodec.Addressed(job, "m", true),
                ProxyMessageCodec.readJob(ProxyMessageCodec.write(job, "m"), "id"));
    }
}
