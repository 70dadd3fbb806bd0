package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** A checkout with the real scripts and no sources. Its PATH has the shell's usual programs, and stand-ins for the tools of the build. */
final class ScriptCheckout {
    private static final String USUAL =
            "awk bash cat chmod cp cut dirname env git grep head locale mkdir mv nice readlink rm rmdir script sed sh sleep sort tail tee touch find";

    /** There is no HOME, as in a service. */
    final Map<String, String> variables = new HashMap<>();

    private final Path folder;

    ScriptCheckout(Path folder) throws IOException {
        this.folder = folder;
        for (String script : List.of(
                "shoal",
                ".ci/suite.sh",
                ".ci/lanes.sh",
                ".ci/groups.sh",
                ".ci/trials.sh",
                ".ci/programs.sh",
                "config/build/build.sh",
                "config/build/kernels.sh",
                "config/build/tools.sh",
                "config/package/start.sh")) {
            write(script, Files.readString(Checkout.REPOSITORY.resolve(script)));
        }
        Path usual = Files.createDirectory(folder.resolve("usual"));
        for (String name : USUAL.split(" ")) {
            for (Path found : Stream.of(System.getenv("PATH").split(":"))
                    .map(place -> Path.of(place, name))
                    .filter(Files::isExecutable)
                    .limit(1)
                    .toList()) {
                Files.createSymbolicLink(usual.resolve(name), found);
            }
        }
        for (String silent :
                List.of("bin/mvn", "bin/javac", "bin/cc", "bin/npm", "native-bridge/src/main/c/build.sh")) {
            program(silent, "");
        }
        program("bin/java", "[ \"$3\" = --version ] && echo \"in $LC_ALL\"");
        write("release", "JAVA_VERSION=\"25\"\n");
        variables.putAll(Map.of("JAVA_HOME", folder.toString(), "PATH", folder + "/bin:" + usual, "LC_ALL", "C.UTF-8"));
    }

    Path write(String name, String text) throws IOException {
        Files.createDirectories(folder.resolve(name).getParent());
        return Files.writeString(folder.resolve(name), text);
    }

    void program(String name, String body) throws IOException {
        Files.setPosixFilePermissions(
                write(name, "#!/bin/sh\n" + body + "\n"), PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    String shoal(String words, int exitCode) throws IOException, InterruptedException {
        return shell("bash shoal " + words, exitCode);
    }

    /** Returns all that the line has printed. */
    String shell(String line, int exitCode) throws IOException, InterruptedException {
        var builder =
                new ProcessBuilder("sh", "-c", line).directory(folder.toFile()).redirectErrorStream(true);
        builder.environment().clear();
        builder.environment().putAll(variables);
        Process process = builder.start();
        process.getOutputStream().close();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertTrue(process.waitFor(1, TimeUnit.MINUTES), said);
        assertEquals(exitCode, process.exitValue(), said);
        return said;
    }
}
