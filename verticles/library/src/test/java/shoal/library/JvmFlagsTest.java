package shoal.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A program needs no JVM flag, and hears nothing from the library but the JVM's own warning. */
@Tag("deep")
@Tag("kernels")
@Timeout(300)
final class JvmFlagsTest {
    /** It never closes its model, and must end all the same. */
    static final class Program {
        public static void main(String[] arguments) {
            System.out.print(story(Shoal.open(Path.of(arguments[0]))));
        }

        static String story(Shoal model) {
            return model.chat(
                            "Tell me a story.",
                            Options.DEFAULT.temperature(1).seed(7).maxTokens(12))
                    .text();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "-Dno.flag, restricted method",
        "--enable-native-access=ALL-UNNAMED,",
        "--illegal-native-access=deny,",
        "-Dshoal.native=false,",
        "--illegal-native-access=deny --add-modules=jdk.incubator.vector, incubator"
    })
    void theAnswerIsTheSame(String flags, @Nullable String warning, @TempDir Path folder) throws Exception {
        var command = new ArrayList<>(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString()));
        command.addAll(List.of(flags.split(" ")));
        command.addAll(List.of(
                "-cp", System.getProperty("java.class.path"), Program.class.getName(), TestModels.STORIES.toString()));
        Path errors = folder.resolve("errors");
        var builder = new ProcessBuilder(command).redirectError(errors.toFile());
        builder.environment().keySet().removeAll(List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"));
        Process program = builder.start();
        String printed = new String(program.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        int exit = program.waitFor();
        String said = Files.readString(errors).strip();

        assertEquals(0, exit, said);
        try (Shoal model = TestModels.open(TestModels.STORIES)) {
            assertEquals(Program.story(model), printed);
        }
        if (warning == null) {
            assertEquals("", said);
        } else {
            assertTrue(said.contains(warning) && said.lines().allMatch(line -> line.startsWith("WARNING: ")), said);
        }
    }
}
