package shoal.core.member;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

final class MachineNamesTest {
    private static final NodeId KITCHEN = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final NodeId ATTIC = new NodeId(Hash256.sha256(new byte[] {2}));
    private static final MachineNames NAMES = new MachineNames(
            Map.of(KITCHEN.toShortHex(), "kitchen", ATTIC.toShortHex(), "$1 attic\\"), List.of(KITCHEN, ATTIC));

    @Test
    void idsBecomeNamesAsTheyAreWritten() {
        assertEquals(
                "kitchen has lost $1 attic\\.",
                NAMES.spell("coordinator " + KITCHEN.toShortHex() + " has lost node " + ATTIC.toShortHex() + "."));
    }

    @Test
    void pathsWholeIdsAndStrangersStay() {
        String message = "liars/" + KITCHEN.toShortHex() + ".evidence.json, " + KITCHEN.toHex() + " and node 0123abcd";
        assertEquals(message, NAMES.spell(message));
    }

    @Test
    void theRemedyNamesWhatIsOffOrPaused() {
        assertEquals(
                "Switch on kitchen, or let another machine join (shoal invite).",
                NAMES.remedy(Set.of(ATTIC), Set.of()));
        assertEquals(
                "Run shoal resume on kitchen, or let another machine join (shoal invite).",
                NAMES.remedy(Set.of(KITCHEN, ATTIC), Set.of(KITCHEN)));
        assertEquals("", MachineNames.NONE.remedy(Set.of(), Set.of()));
    }
}
