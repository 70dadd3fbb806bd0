package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** Installs the pinned clients of src/test/clients, and runs them with a clean environment. */
public final class ClientPrograms {
    static final Path SOURCES = Checkout.REPOSITORY.resolve("verticles/app/src/test/clients");

    private static final String OLLAMA_MODULE = "github.com/ollama/ollama@v0.40.26";
    private static final Duration BOUND = Duration.ofMinutes(10);

    private ClientPrograms() {}

    /** Returns the folder of the packages' executables. {@code npm ci} would refuse a lock file that lacks another platform's binary. */
    public static Path installNpm(Path folder) throws IOException, InterruptedException {
        return install(
                        folder.resolve("package-lock.json"),
                        folder.resolve("node_modules"),
                        "npm",
                        "install",
                        "--engine-strict",
                        "--no-save",
                        "--no-audit",
                        "--no-fund")
                .resolve(".bin");
    }

    /** Installs the coding agents, and returns this one's executable. */
    static Path agent(String name) throws IOException, InterruptedException {
        return installNpm(SOURCES.resolve("agents")).resolve(name);
    }

    static String pathWithAgent(String name) throws IOException, InterruptedException {
        return agent(name).getParent() + File.pathSeparator + System.getenv("PATH");
    }

    /** Returns the folder for PYTHONPATH. Only the modules that a test imports get compiled, which saves most of the time. */
    static Path installPip() throws IOException, InterruptedException {
        Path target = Checkout.REPOSITORY.resolve("verticles/app/target/python-clients");
        return install(
                SOURCES.resolve("requirements.txt"),
                target,
                "pip3",
                "install",
                "--upgrade",
                "--no-compile",
                "--no-deps",
                "--target",
                target.toString(),
                "-r",
                "requirements.txt");
    }

    /** Returns the folder of Ollama's sources, in Go's own cache. */
    static Path downloadOllama() throws IOException, InterruptedException {
        assumeInstalled("go");
        String report = run(new ProcessBuilder("go", "mod", "download", "-json", OLLAMA_MODULE));
        return Path.of(Checkout.JSON
                .readTree(report.substring(report.indexOf('{')))
                .required("Dir")
                .asString());
    }

    private static void assumeInstalled(String program) {
        assumeTrue(
                Stream.of(System.getenv("PATH").split(File.pathSeparator, -1))
                        .anyMatch(folder -> Files.isExecutable(Path.of(folder, program))),
                program + " is not installed");
    }

    private static Path install(Path pins, Path target, String... command) throws IOException, InterruptedException {
        assumeInstalled(command[0]);
        Path installed = target.resolve(".installed");
        if (!Files.exists(installed) || Files.mismatch(pins, installed) >= 0) {
            run(new ProcessBuilder(command).directory(pins.getParent().toFile()));
            Files.write(installed, Files.readAllBytes(pins));
        }
        return target;
    }

    /** Runs a program that sees none of the user's keys and settings. Returns its output, and fails unless it succeeds. */
    public static String run(Path home, Path folder, Map<String, String> variables, List<String> command)
            throws IOException, InterruptedException {
        var builder = new ProcessBuilder(command).directory(folder.toFile());
        builder.environment().keySet().retainAll(Set.of("PATH"));
        builder.environment().putAll(Map.of("HOME", home.toString(), "TMPDIR", home.toString(), "LANG", "C.UTF-8"));
        builder.environment().putAll(variables);
        return run(builder);
    }

    static String run(ProcessBuilder builder) throws IOException, InterruptedException {
        Path log = Files.createTempFile("shoal-client", ".log");
        Process process =
                builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
        try {
            process.getOutputStream().close();
            boolean succeeded = process.waitFor(BOUND) && process.exitValue() == 0;
            String output = Files.readString(log);
            assertTrue(succeeded, () -> builder.command() + " failed:\n" + output);
            return output;
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
            Files.delete(log);
        }
    }
}
