package shoal.codec.residency;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

@SuppressWarnings("deprecation")
class ReplicasTest {
    @Test
    void theReleasedRuleKeepsItsValues() {
        assertEquals(1 / 1.2, Replicas.leastSpeed(2, 0), 1e-9);
        assertEquals(4 / 7.2, Replicas.leastSpeed(32, 0), 1e-9);
    }
}
