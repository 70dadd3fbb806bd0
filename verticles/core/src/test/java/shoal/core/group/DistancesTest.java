package shoal.core.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupMessage;

class DistancesTest {
    private static final NodeId A = new NodeId(Hash256.sha256(new byte[] {0}));
    private static final NodeId B = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final Distances.Way WAY = new Distances.Way(A, B);

    private final Distances distances = new Distances();

    @Test
    void theBestRecentSurveyCountsAndOneFailureDoesNot() {
        distances.timed(WAY, new GroupMessage.Distance(200, 10_000, 0), 0);
        assertEquals(Map.of(Set.of(A, B), 1e9), distances.bitsPerSecond());
        distances.timed(WAY, new GroupMessage.Distance(900, 10_000, 2500), 0);
        assertEquals(Map.of(Set.of(A, B), 2.5e9), distances.bitsPerSecond());
        assertTrue(distances.isDue(WAY, 0));
        distances.failed(WAY, "lost", 0);
        assertFalse(distances.isDue(WAY, Distances.FRESH_NANOS - 1));
        assertTrue(distances.isDue(WAY, Distances.FRESH_NANOS));
        assertEquals(Map.of(Set.of(A, B), 200L), distances.roundTrips());
        distances.failed(WAY, "lost", 0);
        assertEquals(Map.of(Set.of(A, B), 900L), distances.roundTrips());
        assertEquals(Map.of(), distances.unreachable());
        distances.failed(WAY, "a firewall", 0);
        assertEquals(Map.of(), distances.roundTrips());
        assertEquals(Map.of(Set.of(A, B), "a firewall"), distances.unreachable());
        distances.retain(Set.of(A));
        assertEquals(Map.of(), distances.unreachable());
    }

    @Test
    void aSurveysMessagesSurviveTheWire() {
        for (GroupMessage message : List.of(
                new GroupMessage.Survey(new Contact(B, List.of(new Endpoint("192.0.2.1", 51_820)))),
                new GroupMessage.Knock(),
                new GroupMessage.Opened(1, 2),
                new GroupMessage.Distance(5_000_000_000L, 1, 2))) {
            assertEquals(message, GroupCodec.read(GroupCodec.write(message)));
        }
    }
}
