package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** A version whose programs and stores must go on working. Its own script builds it from the history once, into the user's cache. */
record EarlierVersion(Path checkout) {
    /** It has profiles only, and speaks {@code shoal/1}. */
    static final String FIRST = "4bd239e";

    /** It has {@code up} and {@code join} too, and speaks {@code shoal/2}. */
    static final String SECOND = "4afac4a9";

    /** No optimising compiler, as in {@link Program#command}, and AOT caches that serve on any processor (JDK-8388703). */
    private static final String QUICK_JVM =
            "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-AOTAdapterCaching";

    static EarlierVersion of(String revision) throws IOException, InterruptedException {
        Path checkout = Files.createDirectories(PublishedModels.cache().resolve("shoal-" + revision));
        Path built = checkout.resolve("built");
        if (!Files.exists(built)) {
            Path log = checkout.resolve("build.log");
            Path archive = checkout.resolve("sources.tar");
            assumeTrue(
                    run(Program.REPOSITORY, log, "git", "archive", "--output", archive.toString(), revision) == 0,
                    "this clone lacks " + revision);
            assertEquals(0, run(checkout, log, "tar", "-xf", archive.toString()));
            // Its tests and its CUDA kernels would take most of the build's time.
            try (Stream<Path> all = Files.walk(checkout)) {
                for (Path unneeded : all.filter(path -> checkout.relativize(path)
                                .toString()
                                .matches(".*src.(test.java.*\\.java|main.kernels.build\\.sh)"))
                        .toList()) {
                    Files.delete(unneeded);
                }
            }
            assertEquals(0, run(checkout, log, "env", QUICK_JVM, "OPTIMISE=-O1", "./shoal", "build"), "see " + log);
            Files.createFile(built);
        }
        return new EarlierVersion(checkout);
    }

    /** The words that start it as a user would. */
    List<String> command(String... arguments) {
        return Stream.concat(
                        Stream.of(
                                "env",
                                QUICK_JVM,
                                Program.command("node").getFirst(),
                                "-jar",
                                checkout.resolve("shoal.jar").toString()),
                        Stream.of(arguments))
                .toList();
    }

    String profile(String role) {
        return checkout.resolve("config/" + role + ".json").toString();
    }

    private static int run(Path folder, Path log, String... command) throws IOException, InterruptedException {
        var builder = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
        // These would pack today's kernels into its jar, and compile its own for arm64 too.
        builder.environment().keySet().removeAll(List.of("SHOAL_KERNELS", "SHOAL_CROSS_CC"));
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        builder.environment().put("MAVEN_BASEDIR", folder.toString()); // The build that runs this test has set another.
        return builder.redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start()
                .waitFor();
    }
}
