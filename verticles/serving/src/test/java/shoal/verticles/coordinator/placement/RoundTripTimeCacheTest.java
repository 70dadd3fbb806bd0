package shoal.verticles.coordinator.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

class RoundTripTimeCacheTest {
    @Test
    void machinesThatComeAndGoLeaveNothingBehind() {
        var book = new RoundTripTimeCache();
        NodeId self = id(0);
        NodeId stays = id(1);
        book.learn(self, stays, 7, 0);
        for (int number = 2; number < 100; number++) {
            book.learn(stays, id(number), 9, 0);
        }
        book.retain(Set.of(self, stays), RoundTripTimeCache.FRESH_NANOS - 1);
        assertEquals(99, book.all().size(), "a node that is left out of one plan need not be measured again");
        book.retain(Set.of(self, stays), RoundTripTimeCache.FRESH_NANOS);
        assertEquals(Map.of(Set.of(self, stays), 7L), book.all());
    }

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
    }
}
