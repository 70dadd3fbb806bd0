package shoal.core.audit;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

class HelpedPositionsTest {
    private static final NodeId EARLY = new NodeId(Hash256.ZERO);
    private static final NodeId LATE = new NodeId(Hash256.sha256(new byte[1]));

    @Test
    void aForkAndAClaimHaveTheHelpersOfTheirOwnPositions() {
        var positions = new HelpedPositions();
        positions.add(EARLY, true, 2, 4);
        positions.add(EARLY, true, 5, 1);
        positions.add(LATE, false, 8, 2);
        assertEquals(List.of(), positions.upTo(2));
        assertEquals(List.of(new Claim.Help(EARLY, 4, true)), positions.upTo(8));
        assertEquals(List.of(new Claim.Help(EARLY, 4, true), new Claim.Help(LATE, 1, false)), positions.upTo(9));
        assertEquals(List.of(new Claim.Help(EARLY, 1, true)), positions.fork(3).upTo(10));
    }
}
