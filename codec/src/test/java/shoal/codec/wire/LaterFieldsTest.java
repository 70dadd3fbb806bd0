package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.Varint;

/** What a later version may add to a frame, and what the first version never took. */
final class LaterFieldsTest {
    private static final Frame.Hello HELLO = new Frame.Hello(
            "shoal",
            Role.NODE,
            "home",
            List.of(),
            Hash256.ZERO,
            new Introduction(List.of("commands", "from the future"), ByteBuffer.wrap(new byte[] {1, 2, 3})));

    private static List<Frame> read(Frame frame, int laterBytes, Protocol protocol) {
        var whole = new ByteCursor(FrameEncoder.toBytes(frame));
        long type = whole.readVarint("type", 0, Varint.MAX);
        byte[] payload = whole.readSizedBytes("payload", Integer.MAX_VALUE);
        var grown = new ByteWriter().putVarint(type).putSizedBytes(Arrays.copyOf(payload, payload.length + laterBytes));
        var frames = new ArrayList<Frame>();
        StreamKind kind = Stream.of(StreamKind.values())
                .filter(frame.type()::isAllowedOn)
                .findFirst()
                .orElseThrow();
        new FrameDecoder(kind, protocol, ByteBuffer::allocate).feed(grown.asBuffer(), frames::add);
        return frames;
    }

    /** A frame that ends with bulk bytes would take later fields for more of these. */
    static Stream<Frame> framesThatCanGrow() {
        return FrameTest.frames().stream()
                .filter(frame -> FrameEncoder.encode(frame).size() == 1);
    }

    @ParameterizedTest
    @MethodSource("framesThatCanGrow")
    void theSecondVersionSkipsThem(Frame frame) {
        assertArrayEquals(
                FrameEncoder.toBytes(frame),
                FrameEncoder.toBytes(read(frame, 4096, Protocol.V2).getFirst()));
        assertThrows(MalformedException.class, () -> read(frame, 4096, Protocol.V1));
    }

    @Test
    void theirRoomIsBounded() {
        assertThrows(MalformedException.class, () -> read(new Frame.Ping(), 4097, Protocol.V2));
    }

    @Test
    void aHelloNamesFeaturesOnlyInTheSecondVersion() {
        assertEquals(List.of(HELLO), read(HELLO, 9, Protocol.V2));
        assertTrue(HELLO.introduction().has(Feature.COMMANDS));
        assertThrows(MalformedException.class, () -> read(HELLO, 0, Protocol.V1));
        assertEquals(List.of("shoal/2", "shoal/1"), Protocol.offer(Protocol.NEWEST.alpn()));
    }
}
