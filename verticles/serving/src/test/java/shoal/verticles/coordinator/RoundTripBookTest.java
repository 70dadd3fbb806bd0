package shoal.verticles.coordinator;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.NodeId;

class RoundTripBookTest {
    @Test
    void machinesThatComeAndGoLeaveNothingBehind() {
        var book = new RoundTripBook();
        NodeId self = ScriptedStages.node(0).id();
        NodeId stays = ScriptedStages.node(1).id();
        book.learn(self, stays, 7, 0);
        for (int number = 2; number < 100; number++) {
            book.learn(stays, ScriptedStages.node(number).id(), 9, 0);
        }
        book.retain(Set.of(self, stays), RoundTripBook.FRESH_NANOS - 1);
        assertEquals(99, book.all().size(), "a node that is left out of one plan need not be measured again");
        book.retain(Set.of(self, stays), RoundTripBook.FRESH_NANOS);
        assertEquals(Map.of(Set.of(self, stays), 7L), book.all());
    }
}
