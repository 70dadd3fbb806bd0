package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.LayerRange;

class PrefixChoiceTest {
    private static final LayerRange ALL = new LayerRange(0, 9);

    private static PrefixChoice.Source<String> source(
            String holder, String layers, int positions, Integer... snapshots) {
        return new PrefixChoice.Source<>(holder, new Coverage(LayerRange.parse(layers), positions, List.of(snapshots)));
    }

    @Test
    void theShortestLayerDecides() {
        var sources = List.of(source("a", "0-4", 320), source("b", "5-9", 160), source("c", "3-8", 480));
        assertEquals(160, PrefixChoice.longest(sources, ALL, 1024));
        assertEquals(320, PrefixChoice.longest(sources, new LayerRange(0, 8), 1024));
        assertEquals(64, PrefixChoice.longest(sources, ALL, 64));
        assertEquals(0, PrefixChoice.longest(sources, new LayerRange(0, 10), 1024));
    }

    @Test
    void statesMustMeetAtOneSnapshot() {
        var sources = List.of(
                source("a", "0-3", 320, 96, 160, 320), source("b", "4-7", 304, 96, 304), source("c", "8-9", 400));
        assertEquals(96, PrefixChoice.longest(sources, ALL, 1024));
        assertEquals(0, PrefixChoice.longest(sources, ALL, 80));
    }

    @Test
    void onlyWhatIsNotNearTravels() {
        var sources = List.of(source("far", "0-9", 320), source("near", "3-5", 320), source("near", "6-6", 16));
        assertEquals(
                "[far 0-2, near 3-5, far 6-9]",
                PrefixChoice.shares(sources, ALL, 320, "near"::equals).stream()
                        .map(share -> share.holder() + " " + share.layers())
                        .toList()
                        .toString());
    }

    @Test
    void aGrowingChatIsKeptNearlyWholeInFewFiles() {
        int files = 0;
        int kept = 0;
        for (int positions = 16; positions <= 200_000; positions += 16) {
            if (PrefixChoice.isWorthKeeping(positions, kept, 1024)) {
                files++;
                kept = positions;
            }
            assertTrue(positions < 1280 || kept >= 0.9 * positions, kept + " of " + positions);
        }
        assertTrue(files < 160, files + " files");
    }

    @Test
    void aHashStandsForAllTokensBeforeIt() {
        int[] tokens = new Random(1).ints(100, 0, 1000).toArray();
        PageHashes before = PageHashes.of(tokens, 100);
        tokens[47]++;
        PageHashes after = PageHashes.of(tokens, 100);
        assertEquals(96, before.positions());
        assertEquals(32, before.common(after));
        assertNotEquals(before.hashes().getLast(), after.hashes().getLast());
    }

    /** 1,000 tokens of 100 kB take 10 s here. */
    @ParameterizedTest
    @CsvSource({
        "0, 1e6, 1e8, true",
        "0, 1e7, 1e10, false", // an equal machine
        "0, 1e6, 1e7, false", // a slow link
        "900, 1e6, 1e8, false", // most is here already
        "0, 6e6, 1.7e7, true" // each alone takes 6 s, and they overlap
    })
    void aPromptGoesElsewhereOnlyWhereThatIsFaster(int held, double remoteNanos, double bytesPerSecond, boolean goes) {
        var choice = new PrefillChoice(1000, held, 1e7, remoteNanos, 100_000_000, bytesPerSecond, 1_000_000);
        assertEquals(goes, choice.isRemoteCheaper(), choice::toString);
        assertTrue(choice.deadlineNanos(512) < choice.deadlineNanos(1000)
                && choice.deadlineNanos(1000) > choice.localNanos());
    }
}
