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
import shoal.codec.base.MalformedException;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StopReason;
import shoal.verticles.bus.JobMessage;

class ProxyMessageCodecTest {
    private static JobMessage.StartGeneration job(JobMessage.Prompt prompt) {
        var progress = new Progress(
                List.of(new ChosenToken(5, -1, List.of(), new SamplingState(3))), new Provenance("cpu", true), 1);
        return new JobMessage.StartGeneration(
                "id",
                prompt,
                9,
                Sampling.GREEDY.withSeed(-1),
                SamplingValues.NONE,
                List.of("Ende ß"),
                new JobMessage.EndTokens(true, Set.of(7)),
                new JobMessage.Truncation(100, true, true),
                true,
                false,
                new JobMessage.Client("answer", "user", "{}", true, true, true, null),
                new JobMessage.Resumed(List.of(1, 2), progress),
                null);
    }

    static List<JobMessage> messages() {
        List<?> conversation = List.of(Map.of("role", "user", "content", "🐟", "weight", 1.0, "turn", 1));
        return List.of(
                job(new JobMessage.Prompt.Text("Once")),
                new JobMessage.Embedded(List.of(), 1, List.of()),
                new JobMessage.Embedded(List.of(), 1, List.of(new JobMessage.Warning("code", "text").keeping(2))),
                new JobMessage.GenerationEvent.Token(
                        List.of(),
                        List.of(),
                        new ChosenToken(5, -1, List.of(), SamplingState.START),
                        Provenance.NONE,
                        -1),
                job(new JobMessage.Prompt.Tokens(List.of(1, 2))),
                job(new JobMessage.Prompt.Gap("a", "b", List.of(new JobMessage.Prompt.Gap.Excerpt("c", "d")))),
                job(new JobMessage.Prompt.Chat(
                        conversation,
                        List.of(Map.of()),
                        Map.of("think", false),
                        ToolChoice.AUTO,
                        Map.of("type", "object"))),
                job(new JobMessage.Prompt.Journalled(new JournalFrame.JournalBegun(
                        "a", "{}", "", List.of(1), 3, Sampling.GREEDY, List.of(), true, "NONE", "{}"))),
                new JobMessage.Embed("id", "query", List.of(new JobMessage.Prompt.Text("text")), true, 5, 2, ""),
                new JobMessage.FinishGeneration("id"),
                new JobMessage.PromptTooLong(600, 512),
                new JobMessage.BadRequest("no"),
                new JobMessage.GenerationEvent.Failed(ErrorCode.NOT_READY, "later"),
                new JobMessage.GenerationEvent.Ended(
                        List.of(
                                new ReplyEvent.Thought("a"),
                                new ReplyEvent.CallStart("b"),
                                new ReplyEvent.Arguments("{}"),
                                new ReplyEvent.CallEnd(true)),
                        StopReason.STOP,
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
    void aMessageArrivesAsItWasAndIsRefusedWhenItIsCutShort(JobMessage message) {
        ByteBuffer bytes = ((ProxyFrame.ProxiedMessage) ProxyMessageCodec.write(message)).message();
        assertEquals(message, ProxyMessageCodec.read(new ProxyFrame.ProxiedMessage(bytes.duplicate()), "id"));
        for (int size = 1; size < bytes.remaining(); size++) {
            var cut = new ProxyFrame.ProxiedMessage(bytes.slice(bytes.position(), size));
            assertThrows(MalformedException.class, () -> ProxyMessageCodec.read(cut, "id"));
        }
    }

    @Test
    void theLargestImageFits() {
        var chat = new JobMessage.Prompt.Chat(
                List.of(Map.of("image", "A".repeat(32 << 20))), null, Map.of(), ToolChoice.AUTO, null);
        assertTrue(job(chat).equals(ProxyMessageCodec.read(ProxyMessageCodec.write(job(chat)), "id")));
    }

    @Test
    void anEmbeddingKeepsItsUser() {
        var job = new JobMessage.Embed("id", null, List.of(new JobMessage.Prompt.Text("text")), true, 5, 2, "ann");
        assertEquals(
                new ProxyMessageCodec.Addressed(job, "m"),
                ProxyMessageCodec.readJob(ProxyMessageCodec.write(job, "m"), "id"));
    }
}
