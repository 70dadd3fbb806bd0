package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class CreditedChannelTest {
    private final CreditedChannel channel = new CreditedChannel(new MemoryRtc.Pipe());

    private Future<Void> send() {
        return channel.send(ByteBuffer.allocate(8), ByteBuffer.allocate(92));
    }

    @Test
    void aPeerThatGrantsNoCreditHasNoLimit() {
        assertTrue(Stream.generate(this::send).limit(1000).allMatch(Future::succeeded));
    }

    @Test
    void noMessageBeginsBeyondTheCredit() {
        channel.allow(101);
        List<Future<Void>> sent = Stream.generate(this::send).limit(4).toList();
        assertEquals(
                List.of(true, true, false, false),
                sent.stream().map(Future::succeeded).toList());
        channel.allow(300);
        assertEquals(
                List.of(true, true, true, false),
                sent.stream().map(Future::succeeded).toList());
    }
}
