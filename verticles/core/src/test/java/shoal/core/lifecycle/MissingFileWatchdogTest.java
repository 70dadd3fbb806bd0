package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.models.Supply;

final class MissingFileWatchdogTest {
    private static final Set<String> MODEL = Set.of("m");

    /** @param seconds after which the wait ends; -1 for never */
    @ParameterizedTest
    @CsvSource({
        "LOST, false, false, 1",
        "LOST, true, true, 3",
        "AWAY, false, false, 1",
        "AWAY, true, false, 30",
        "AWAY, true, true, 60",
        "UNHEARD, false, false, 15",
        "COMING, false, false, -1",
        "AT_HAND, true, true, -1"
    })
    void aWaitLastsAsItsCauseDeserves(Supply.Kind kind, boolean wasServed, boolean isAdmitted, int seconds) {
        var asked = new ArrayList<LifecycleEffect>();
        var watch = new MissingFileWatchdog(asked::add);
        watch.review(Set.of(), wasServed ? MODEL : Set.of(), MODEL, 0);
        int ended = -1;
        for (int second = 0; second < 600 && ended < 0; second++) {
            long now = Duration.ofSeconds(1000 + second).toNanos();
            watch.review(MODEL, Set.of(), MODEL, now);
            assertEquals(new LifecycleEffect.AskSupply("m"), asked.removeFirst());
            watch.supplied("m", new Supply(kind, ""), now);
            ended = watch.isInVain("m", isAdmitted, now) ? second : -1;
        }
        assertEquals(seconds, ended);
    }
}
