package shoal.bench.report;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import shoal.verticles.cli.Relaunch;

/** The program as users start it. */
public final class FatJar {
    private FatJar() {}

    /** Where it lies; empty if this bench was not started beside it, as {@code ./shoal bench} does. */
    public static Optional<Path> onClassPath() {
        return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .map(Path::of)
                .filter(path -> path.endsWith("shoal.jar"))
                .findFirst()
                .map(Path::toAbsolutePath);
    }

    /** The script {@code shoal} beside it. */
    public static Path script() throws IOException {
        return onClassPath()
                .orElseThrow(() -> new IOException("start this by ./shoal bench"))
                .resolveSibling("shoal");
    }

    /** The program as users start it, with the notes of its build; or as it lies on the class path. */
    public static List<String> program(String... flags) {
        Path jar = onClassPath().orElse(null);
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(jar == null ? Relaunch.FLAGS : Relaunch.roleFlags(jar));
        command.addAll(List.of(flags));
        command.add("-Dshoal.relaunched=true");
        command.addAll(
                jar == null
                        ? List.of("-cp", System.getProperty("java.class.path"), "shoal.verticles.cli.Main")
                        : List.of("-jar", jar.toString()));
        return command;
    }

    /** The same, as a testbed takes it. */
    public static UnaryOperator<List<String>> withFlags(String... flags) {
        return words -> Stream.concat(program(flags).stream(), words.stream()).toList();
    }
}
