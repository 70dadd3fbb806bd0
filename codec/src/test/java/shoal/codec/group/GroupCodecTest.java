package shoal.codec.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;

class GroupCodecTest {
    private static final LayerRange LAYERS = new LayerRange(3, 70);
    private static final Assignment GROUP =
            new Assignment(hash(0), "model.gguf", 1L << 35, LAYERS, List.of(node(1), node(2)), RowShares.even(2), true);

    private static Hash256 hash(int number) {
        return Hash256.sha256(new byte[] {(byte) number});
    }

    private static Contact node(int number) {
        return new Contact(new NodeId(hash(number)), List.of(new Endpoint("10.0.0." + number, 51_820)));
    }

    @Test
    void eachMessageComesBackAndNoneOfItsBeginningsIsOne() {
        var figures = new GroupFigures(List.of(500, 524), List.of(7L, 1L << 40), 25_000_000, 26_000, 91, 183);
        for (GroupMessage message : List.of(
                new GroupMessage.Orders(List.of(GROUP)),
                new GroupMessage.Report(
                        true,
                        false,
                        true,
                        8,
                        List.of(
                                new GroupMessage.Standing("", 7, figures, List.of("timeout")),
                                new GroupMessage.Standing("why", 0))),
                new GroupMessage.Invite(hash(0), LAYERS, RowShares.even(3), 2, 131_072, "f16", hash(1), hash(2)),
                new GroupMessage.Listening(40_000, true),
                new GroupMessage.Link(hash(0), LAYERS, List.of(0, 40_000)),
                new GroupMessage.Orders(List.of(GROUP, GROUP.serving(Serves.ANSWERS), GROUP.serving(Serves.PROMPTS))),
                new GroupMessage.Gauge(node(1)),
                new GroupMessage.Expect(hash(2)),
                new GroupMessage.Rate(25_000_000_000L),
                new GroupMessage.Linked())) {
            BatchFrame.Group frame = GroupCodec.write(message);
            assertEquals(message, GroupCodec.read(frame));
            for (int size = 1; size < frame.message().remaining(); size++) {
                ByteBuffer cut = frame.message().slice(0, size);
                assertThrows(MalformedException.class, () -> GroupCodec.read(new BatchFrame.Group(cut)));
            }
        }
    }
}
