package shoal.verticles.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.core.member.Ledger;

final class OtherHomesTest {
    private static final Set<String> BOTH = Set.of("ann", "ben");

    private static OtherHomes seeing(OtherHomes homes, Set<String> members, Map<String, Boolean> connected) {
        return homes.updated(Ledger.EMPTY, 0, members, connected);
    }

    @Test
    void anUpgradedSwarmKeepsItsPortUntilEachMemberWasSeenAtHome() {
        OtherHomes homes = seeing(OtherHomes.beginningWith(BOTH), BOTH, Map.of("ann", false));
        assertTrue(homes.needPort());
        assertFalse(seeing(homes, BOTH, Map.of("ben", false)).needPort());
        assertFalse(seeing(homes, Set.of("ann"), Map.of()).needPort());
    }

    @Test
    void aMemberFromOutsideKeepsThePortThroughAVisitUntilItIsRemoved() {
        OtherHomes homes = seeing(OtherHomes.beginningWith(Set.of()), BOTH, Map.of("ann", false, "ben", true));
        homes = seeing(homes, BOTH, Map.of("ben", false));
        assertTrue(homes.needPort());
        assertFalse(seeing(homes, Set.of("ann"), Map.of()).needPort());
    }

    @Test
    void itOutlastsTheProcessAndADamagedFileCountsAsNone(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("other-homes.json");
        OtherHomes homes =
                OtherHomes.beginningWith(BOTH).at("02:00:00:00:ca:fe").inviting("ticket");
        homes.write(file);
        assertEquals(Optional.of(homes), OtherHomes.read(file));
        Files.writeString(file, "{\"router\":");
        assertEquals(Optional.empty(), OtherHomes.read(file));
    }
}
