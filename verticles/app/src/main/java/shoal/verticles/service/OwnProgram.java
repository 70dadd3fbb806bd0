package shoal.verticles.service;

import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

/** The words that start this Shoal again, later and from any directory. */
public final class OwnProgram {
    private OwnProgram() {}

    public static List<String> command(Environment environment) throws IOException {
        String url = String.valueOf(OwnProgram.class.getResource("OwnProgram.class"));
        Path runtime = Path.of(System.getProperty("java.home"));
        if (!url.startsWith("jar:file:")) { // It runs from classes, as in an IDE or a test.
            return List.of(
                    runtime.resolve("bin/java").toString(),
                    "-cp",
                    System.getProperty("java.class.path"),
                    "shoal.verticles.cli.Main");
        }
        Path jar = Path.of(URI.create(url.substring("jar:".length(), url.lastIndexOf("!/"))))
                .toRealPath();

        if (System.getProperty("os.name", "").startsWith("Windows")) {
            return List.of(
                    runtime.resolve("bin/javaw.exe").toString(),
                    "-jar",
                    jar.toString()); // java.exe would open a window.
        }
        // A package manager moves the jar with each version, and keeps the launcher's link.
        for (String folder : Variable.PATH.in(environment.variables()).split(File.pathSeparator, -1)) {
            Path launcher = Path.of(folder, "shoal");
            if (launcher.isAbsolute() && Files.isExecutable(launcher) && isLauncherOf(jar, launcher.toRealPath())) {
                return List.of(launcher.toString());
            }
        }
        return List.of(runtime.resolve("bin/java").toString(), "-jar", jar.toString());
    }

    /** A package has bin/shoal and lib/shoal.jar. */
    private static boolean isLauncherOf(Path jar, Path launcher) {
        return launcher.resolveSibling("../lib/shoal.jar").normalize().equals(jar);
    }
}
