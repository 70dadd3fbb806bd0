package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import shoal.core.prefix.KvDiskEviction.Held;
import shoal.core.prefix.KvDiskEviction.Relation;

final class KvDiskEvictionTest {
    private static Held<String> file(String name, int minutesAgo, Relation relation) {
        return new Held<>(name, 1, -Duration.ofMinutes(minutesAgo).toNanos(), name.contains("mirror"), relation);
    }

    private static final List<Held<String>> FULL = List.of(
            file("stale", 600, Relation.OTHER_CONVERSATION),
            file("older", 9, Relation.OTHER_CONVERSATION),
            file("own", 5, Relation.SAME_CONVERSATION),
            file("continued mirror", 5, Relation.CONTINUED),
            file("newer", 2, Relation.OTHER_CONVERSATION),
            file("mirror", 1, Relation.OTHER_CONVERSATION));

    private static String going(List<Held<String>> held, long bytes, boolean isMirror) {
        return KvDiskEviction.admit(held, bytes, isMirror, held.size(), 0)
                .map(names -> String.join(", ", names))
                .orElse("declined");
    }

    @Test
    void aMirrorEvictsNoFirstCopyOfItsOwnOrANewerConversation() {
        assertEquals("stale, mirror, older", going(FULL, 3, true));
        assertEquals("declined", going(FULL, 4, true));
    }

    @Test
    void aMirrorOfUnknownAgeSparesAllRecentFirstCopies() {
        assertEquals("stale", going(FULL.subList(0, 2), 1, true));
        assertEquals("declined", going(FULL.subList(0, 2), 2, true));
    }

    @Test
    void aFirstCopyEvictsAllButWhatItContinues() {
        assertEquals("", going(FULL, 0, false));
        assertEquals("stale, mirror, older, newer, own", going(FULL, 5, false));
        assertEquals("declined", going(FULL, 6, false));
    }

    @Test
    void theLimitsOfBytesAndOfFilesHold() {
        assertEquals(FULL.size(), KvDiskEviction.shrink(FULL, -1).size());
        assertEquals(
                Optional.of(List.of("stale")),
                KvDiskEviction.admit(
                        Collections.nCopies(KvDiskEviction.MOST_FILES, FULL.getFirst()), 1, false, Long.MAX_VALUE, 0));
    }
}
