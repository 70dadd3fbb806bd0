package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

class PageMessageTest {
    @Test
    void eachMessageSurvivesTheWire() {
        var place = new PrefixMessage.Place(-1, 2, 3);
        var span = new PageMessage.Span(16, 64, List.of(16, 64));
        var node = new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("10.0.0.1", 7)));
        var layers = new LayerRange(3, 9);
        for (PageMessage message : List.of(
                new PageMessage.Offer(place, span, layers, -5, node.id()),
                new PageMessage.Append(place, span, List.of(new PageMessage.Source(node, layers, -5))),
                new PageMessage.Take(-5),
                new PageMessage.Bytes(ByteBuffer.wrap(new byte[] {1, 2})),
                new PageMessage.Done(List.of(0L, 40_000_000L)))) {
            assertTrue(PageMessage.isIn(message.toFrame()));
            assertEquals(message, PageMessage.of(message.toFrame()));
        }
        assertFalse(PageMessage.isIn(new PrefixMessage.Done().toFrame()));
    }

    @Test
    void onlyWholePagesTravel() {
        assertThrows(RuntimeException.class, () -> new PageMessage.Span(16, 40, List.of()));
        assertThrows(RuntimeException.class, () -> new PageMessage.Span(16, 16, List.of()));
    }
}
