package shoal.verticles.fuzz;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Fuzzes the parsers that strangers reach. It fails on an exception that a parser does not declare, on a hang, and on allocation out
 * of proportion. It tries the same inputs each time; with {@code -Dshoal.fuzz.seconds} each target runs that long, from a new seed.
 */
@Tag("deep")
@Tag("parsers")
class FuzzTest {
    private static final int SECONDS = Integer.getInteger("shoal.fuzz.seconds", 0);
    private static final int RUNS = 60_000;
    private static final int HANG_SECONDS = 120;

    /** They look for injections into what no parser here uses, and make a run many times slower. */
    private static final String UNUSED_DETECTORS = Stream.of(
                    "BigDecimal",
                    "ClojureLangHooks",
                    "Deserialization",
                    "ExpressionLanguageInjection",
                    "FilePathTraversal",
                    "LdapInjection",
                    "NamingContextLookup",
                    "OsCommandInjection",
                    "ReflectiveCall",
                    "RegexInjection",
                    "RegexRoadblocks",
                    "ScriptEngineInjection",
                    "SqlInjection",
                    "TemplateInjection",
                    "UnsafeSanitizer",
                    "XPathInjection",
                    "XmlParserSsrfGuidance")
            .map(name -> "com.code_intelligence.jazzer.sanitizers." + name)
            .collect(Collectors.joining(File.pathSeparator));

    /** The paths through these depend on a clock or on other threads. */
    private static final String UNREPEATABLE = String.join(
            File.pathSeparator,
            "shoal.verticles.fuzz.**",
            "shoal.verticles.driver.**",
            "shoal.verticles.quic.**",
            "shoal.verticles.mesh.**",
            "shoal.verticles.lan.Datagrams",
            "shoal.verticles.lan.Deadline",
            "shoal.verticles.lan.RouterFuzz",
            "shoal.verticles.driver.RateLimitedLog",
            "shoal.codec.base.Throttle");

    /** Jazzer takes ten seconds to start, so the short run has all targets in one. */
    static Stream<String> targets() {
        Stream<String> chosen = Stream.of(Target.values())
                .map(Target::name)
                .filter(name -> name.matches("(?i)" + System.getProperty("shoal.fuzz.target", ".*")));
        return SECONDS > 0 ? chosen : Stream.of(chosen.collect(Collectors.joining(",")));
    }

    @ParameterizedTest
    @MethodSource("targets")
    void noInputBreaksAParser(String targets) throws Exception {
        Path folder = Files.createTempDirectory(Files.createDirectories(Path.of("target", "fuzz")), "run")
                .toAbsolutePath();
        Files.createDirectory(folder.resolve("corpus"));
        Path log = folder.resolve("log.txt");
        Process fuzzer = new ProcessBuilder(command(targets))
                .directory(folder.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            boolean ended = fuzzer.waitFor(SECONDS + 1_800L, TimeUnit.SECONDS);
            List<String> lines = Files.readAllLines(log, StandardCharsets.ISO_8859_1);
            String end = String.join("\n", lines.subList(Math.max(0, lines.size() - 100), lines.size()));
            assertTrue(ended && fuzzer.exitValue() == 0, "the input and the log are in " + folder + "\n" + end);
            assertTrue(
                    lines.stream().anyMatch(line -> line.matches("(?s).*DONE +cov: \\d{3}.*")),
                    "the parsers were not reached\n" + end);
            lines.stream()
                    .filter(line -> line.contains("\tDONE") || line.startsWith("checksum"))
                    .forEach(line -> System.out.println(targets + " " + line));
        } finally {
            fuzzer.destroyForcibly();
        }
    }

    private static List<String> command(String targets) {
        var command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "--sun-misc-unsafe-memory-access=allow",
                "-XX:+EnableDynamicAgentLoading",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=" + (SECONDS > 0 ? 4 : 1),
                "-Xmx1g",
                "-cp",
                System.getProperty("java.class.path"),
                "com.code_intelligence.jazzer.Jazzer",
                "--target_class=" + Fuzzer.class.getName(),
                "--target_args=" + targets + " corpus",
                "--mutator_framework=false",
                "--instrumentation_includes=shoal.**",
                "--custom_hook_includes=shoal.**",
                "-max_len=16384",
                "-timeout=" + HANG_SECONDS,
                "-reload=0"));
        if (SECONDS > 0) {
            command.addAll(
                    List.of("-max_total_time=" + SECONDS, "-len_control=0", "--disabled_hooks=" + UNUSED_DETECTORS));
        } else {
            // Only what repeats may steer the mutations, and compared values hold clock times.
            command.addAll(List.of(
                    "-seed=" + Long.getLong("shoal.seed", 1),
                    "-runs=" + RUNS,
                    "-use_cmp=0",
                    "--trace=cov",
                    "--disabled_hooks=" + UNUSED_DETECTORS + File.pathSeparator
                            + "com.code_intelligence.jazzer.runtime.TraceCmpHooks",
                    "--instrumentation_excludes=" + UNREPEATABLE));
        }
        command.add("corpus");
        return command;
    }
}
