package shoal.verticles.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RestartsTest {
    private Instant now = Instant.EPOCH;

    /** A run is its exit code and its minutes. */
    @ParameterizedTest
    @CsvSource({
        "0:1, '', 0",
        "2:0, '', 2",
        "1:0 -1073741819:0 1:0 1:0 1:0 1:0 1:0 1:0 0:0, 5 10 20 40 80 160 300 300, 0",
        "1:0 1:0 1:60 2:0, 5 10 5, 2"
    })
    void aFailureIsFollowedByAGrowingPause(String runs, String seconds, int last)
            throws IOException, InterruptedException {
        Iterator<String> next = List.of(runs.split(" ")).iterator();
        var pauses = new StringJoiner(" ");
        int code = Restarts.repeat(
                () -> {
                    String[] run = next.next().split(":", 2);
                    now = now.plusSeconds(60 * Long.parseLong(run[1]));
                    return Integer.parseInt(run[0]);
                },
                () -> now,
                pause -> pauses.add("" + pause.toSeconds()));
        assertEquals(seconds, pauses.toString());
        assertEquals(last, code);
    }

    @Test
    void onlyAServiceIsStartedAgain() {
        List<String> unattended = List.of("join", "--unattended", "--store", "here", "--port", "1");
        assertEquals(Optional.of(Path.of("here")), Restarts.storeOfService(unattended, Map.of()));
        assertEquals(Optional.empty(), Restarts.storeOfService(unattended, Map.of(Restarts.BY_COMMAND, "true")));
        assertEquals(Optional.empty(), Restarts.storeOfService(List.of("up", "m", "--store", "here"), Map.of()));
        assertEquals(Optional.empty(), Restarts.storeOfService(List.of(), Map.of()));
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    void theNotedProcessIsEndedAndNoHeirOfItsId(@TempDir Path store) throws IOException {
        assertFalse(Restarts.end(store));
        Process restarter = new ProcessBuilder("cat").start();
        try {
            for (String stale : List.of(restarter.pid() + " " + Instant.EPOCH, "", "x")) {
                Files.writeString(store.resolve("restarter.pid"), stale);
                assertFalse(Restarts.end(store));
            }
            Restarts.note(store, restarter.toHandle());
            assertTrue(Restarts.end(store));
            assertFalse(restarter.toHandle().isAlive());
        } finally {
            restarter.destroy();
        }
    }
}
