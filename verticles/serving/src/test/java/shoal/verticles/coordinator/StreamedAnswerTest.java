package shoal.verticles.coordinator;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;

class StreamedAnswerTest {
    @ParameterizedTest
    @CsvSource({"V2, exact move, true", "V2, inexact move, false", "V2, inexact helper, false", "V1, inexact move, true"
    })
    void itsEndSaysWhetherItIsExactToClientsThatCanReadThat(
            Protocol protocol, String event, boolean exact, @TempDir Path folder) throws IOException {
        var heard = new ArrayList<Frame>();
        var client = new FrameDecoder(StreamKind.GENERATE, protocol, ByteBuffer::allocate);
        FrameStream stream = ScriptedStages.playing(FrameStream.class, (_, method, arguments) -> {
            if (method.getName().equals("peer")) {
                return ScriptedStages.playing(PeerConnection.class, (_, _, _) -> protocol);
            }
            if (method.getName().equals("send")) {
                client.feed(ByteBuffer.wrap(FrameEncoder.toBytes((Frame) arguments[0])), heard::add);
            }
            return Future.succeededFuture();
        });
        try (var stages = new ScriptedStages(folder)) {
            var answer = new StreamedAnswer(stream, stages.model, List.of(), System.nanoTime(), false);
            if (event.endsWith("helper")) {
                answer.helpedInexactly();
            } else {
                answer.moved(stages.pipeline(2, 1, 2), event.startsWith("exact"));
            }
            answer.finished(Frame.StopReason.LENGTH);
        }
        assertEquals(exact, ((Frame.GenerationDone) heard.getLast()).exact());
    }
}
