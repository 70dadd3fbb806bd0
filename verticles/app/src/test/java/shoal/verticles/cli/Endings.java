package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import shoal.testkit.lab.Run;

/** Assertions on how a command ends. */
final class Endings {
    private Endings() {}

    static void assertEnds(Run run, int exitCode, String message) {
        assertEquals(exitCode, run.awaitExit(), run.said());
        assertTrue(run.said().contains(message), run.said());
    }

    static void assertRefused(String why, Run run) {
        assertNotEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains(why), run::said);
    }
}
