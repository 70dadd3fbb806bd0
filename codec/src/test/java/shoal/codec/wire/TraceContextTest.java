package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullAndEmptySource;
import org.junit.jupiter.params.provider.ValueSource;

class TraceContextTest {
    private static final String IDS = "f0f92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7";

    @Test
    void aHeaderComesBackAsItWas() {
        var context = new TraceContext(0xf0f92f3577b34da6L, 0xa3ce929d0e0e4736L, 0x00f067aa0ba902b7L, true);
        assertEquals(context, TraceContext.parse("00-" + IDS + "-01"));
        assertEquals("00-" + IDS + "-01", context.traceparent());
    }

    @Test
    void unknownFlagsAndTheFieldsOfLaterVersionsAreDropped() {
        assertEquals(
                "00-" + IDS + "-00", TraceContext.parse("00-" + IDS + "-02").traceparent());
        assertEquals(
                "00-" + IDS + "-01",
                TraceContext.parse("07-" + IDS + "-03-more").traceparent());
    }

    @ParameterizedTest
    @NullAndEmptySource
    @ValueSource(
            strings = {
                "ff-" + IDS + "-01",
                "00-" + IDS + "-01-more",
                "00-" + IDS + "-1",
                "00-F0F92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
                "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
                "00-f0f92f3577b34da6a3ce929d0e0e4736-0000000000000000-01"
            })
    void anInvalidHeaderIsIgnored(String header) {
        assertNull(TraceContext.parse(header));
    }
}
