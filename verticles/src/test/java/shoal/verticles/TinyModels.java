package shoal.verticles;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Assumptions;

/** The tiny models of recent families that lie beside a checkout. Tests that need one are skipped without them. */
public final class TinyModels {
    private TinyModels() {}

    public static Path file(String name) {
        Path file = place(name);
        Assumptions.assumeTrue(Files.exists(file), () -> file + " is not there; set SHOAL_SHARED to the test data");
        return file;
    }

    /** For tests that any model will do for. */
    public static Path fileOr(String name, Path other) {
        return Files.exists(place(name)) ? place(name) : other;
    }

    private static Path place(String name) {
        String named = System.getenv("SHOAL_SHARED");
        Path shared = named != null
                ? Path.of(named)
                : Path.of(System.getProperty("shoal.repository")).resolveSibling("shared");
        return shared.resolve("testdata/arch-2026/" + name + ".gguf").toAbsolutePath();
    }
}
