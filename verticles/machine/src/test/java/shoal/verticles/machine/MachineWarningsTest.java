package shoal.verticles.machine;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.verticles.order.Reply;

class MachineWarningsTest {
    private static Reply.Roster roster(boolean isAtticOn) {
        return new Reply.Roster(
                "home",
                false,
                "mac",
                List.of(new Reply.Member("attic", "", false, "", false, "", isAtticOn, null, null)));
    }

    @Test
    void aMacProbesItsPermissionAgainOnlyOnceAMemberHasVanished() {
        assertFalse(MachineWarnings.hasLostLocalNetwork(roster(true), () -> fail("it has sent a probe")));
        assertFalse(MachineWarnings.hasLostLocalNetwork(roster(false), () -> false));
        assertTrue(MachineWarnings.hasLostLocalNetwork(roster(false), () -> true));
    }
}
