package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** How commands begin and end, as a user starts them. */
@Tag("deep")
@Tag("demos")
final class StartIT {
    private static final int TIMES = 6;

    @TempDir
    private Path directory;

    /** Native libraries are unpacked beside the command line; it may be read, and the command over, before they are loaded. */
    @Test
    void whoEndsAtOnceLeavesNoFilesBehind() throws IOException {
        Path temporary = Files.createDirectory(directory.resolve("temporary"));
        try (var testbed = Checkout.processes(directory)) {
            testbed.variable("JAVA_TOOL_OPTIONS", "-Djava.io.tmpdir=" + temporary);
            for (int i = 0; i < TIMES; i++) {
                var help = testbed.on("help").launch(Checkout.plainly("fetch", "--help"));
                assertEquals(0, help.awaitExit(), help::said);
            }
        }
        try (Stream<Path> left = Files.list(temporary)) {
            assertEquals(List.of(), left.toList());
        }
    }

    /** Containers and services have none, and there the JVM takes each letter beyond ASCII for others. */
    @Test
    void wordsAreRightWithoutALocale() {
        try (var testbed = Checkout.processes(directory)) {
            testbed.variable("LC_ALL", "C");
            var tokenize = testbed.on("tokenize")
                    .launch(Checkout.plainly("tokenize", "--model", Checkout.MODEL.toString(), "Zoë"));
            assertEquals(0, tokenize.awaitExit(), tokenize::said);
            assertEquals("1 680 964 1021", tokenize.out().strip()); // as llama.cpp has it
        }
    }

    /** What does not end in order is cut off after seconds, and every Ctrl-C would take as long. */
    @Test
    void aRoleLeavesInOrder() throws IOException {
        Path temporary = Files.createDirectory(directory.resolve("temporary"));
        try (var testbed = Checkout.processes(directory)) {
            testbed.variable("JAVA_TOOL_OPTIONS", "-Djava.io.tmpdir=" + temporary);
            var rendezvous = testbed.on("rendezvous").role("rendezvous", "--port", "0", "--set", "log.level=debug");
            rendezvous.awaitReady();
            assertEquals(List.of(), List.of(temporary.toFile().list()), "a kill would leave these behind");
            rendezvous.closeInput();
            assertEquals(0, rendezvous.awaitExit(), rendezvous::said);
            assertFalse(rendezvous.said().contains("did not leave in order"), rendezvous::said);
        }
    }
}
