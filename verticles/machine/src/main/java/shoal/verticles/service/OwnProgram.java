package shoal.verticles.service;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.bridge.library.BesideJar;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

/** The words that start this Shoal again, later and from any directory. */
public final class OwnProgram {
    /** Below the home folder. An upgrade points it at the new version. */
    public static final String USERS_LINK = ".local/bin/shoal";

    private OwnProgram() {}

    /** Empty if this runs from classes, as in an IDE or a test. */
    public static Optional<Path> jar() throws IOException {
        return BesideJar.jarOf(OwnProgram.class) instanceof Path jar ? Optional.of(jar.toRealPath()) : Optional.empty();
    }

    /** The jar of this process, or a later one that an upgrade has installed. A package's older command must not undo that upgrade. */
    public static Optional<Path> newestJar(Environment environment) throws IOException {
        Optional<Path> own = jar();
        if (own.isPresent()
                && environment.home().directory() instanceof Path home
                && Files.isExecutable(home.resolve(USERS_LINK))) {
            Path linked = jarOf(home.resolve(USERS_LINK));
            if (linked.toFile().lastModified() > own.get().toFile().lastModified()) {
                return Optional.of(linked);
            }
        }
        return own;
    }

    public static List<String> command(Environment environment) throws IOException {
        Path runtime = Path.of(System.getProperty("java.home"));
        if (!(newestJar(environment).orElse(null) instanceof Path jar)) {
            return List.of(
                    runtime.resolve("bin/java").toString(),
                    "-cp",
                    System.getProperty("java.class.path"),
                    "shoal.verticles.cli.Main");
        }

        if (System.getProperty("os.name", "").startsWith("Windows")) {
            return List.of(
                    runtime.resolve("bin/javaw.exe").toString(),
                    "-jar",
                    jar.toString()); // java.exe would open a window.
        }
        // A package manager moves the jar with each version, and keeps the launcher's link.
        for (Path launcher : Stream.concat(
                        Stream.ofNullable(environment.home().directory()).map(home -> home.resolve(USERS_LINK)),
                        onPath(environment))
                .toList()) {
            if (launcher.isAbsolute()
                    && Files.isExecutable(launcher)
                    && jarOf(launcher).equals(jar)) {
                return List.of(launcher.toString());
            }
        }
        return List.of(runtime.resolve("bin/java").toString(), "-jar", jar.toString());
    }

    /** Where a shell looks for Shoal, in its order. */
    public static Stream<Path> onPath(Environment environment) {
        return Stream.of(Variable.PATH.in(environment.variables()).split(File.pathSeparator, -1))
                .map(folder -> Path.of(folder, "shoal"));
    }

    /** A package has bin/shoal and lib/shoal.jar. */
    private static Path jarOf(Path launcher) throws IOException {
        return launcher.toRealPath().resolveSibling("../lib/shoal.jar").normalize();
    }
}
