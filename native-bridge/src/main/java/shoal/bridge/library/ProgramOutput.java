package shoal.bridge.library;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;

/** Asks one of the system's programs for a fact that Java does not tell. */
public final class ProgramOutput {
    private static final int MOST_SECONDS = 5;

    private ProgramOutput() {}

    /** Blocks, and returns all that the program has printed until it ended, or was ended after some seconds. */
    public static String of(String... command) throws IOException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        var _ = process.onExit()
                .orTimeout(MOST_SECONDS, TimeUnit.SECONDS)
                .exceptionally(_ -> process.destroyForcibly());
        try (InputStream output = process.getInputStream()) {
            return new String(output.readAllBytes(), StandardCharsets.ISO_8859_1);
        }
    }
}
