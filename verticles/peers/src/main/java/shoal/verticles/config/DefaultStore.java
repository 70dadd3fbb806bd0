package shoal.verticles.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the store of a command that is given none. A user's swarm lies in the home directory, so that commands find it from any
 * folder. So does all else of an installed Shoal; a checkout or a bare jar keeps its roles and downloads in the working directory.
 *
 * @param workingDirectory where an existing {@value #NAME} is looked for
 */
public record DefaultStore(Map<String, String> variables, boolean isInstalled, Path workingDirectory) {
    /** The default of {@code store.directory}, and the first part of it in the built-in profiles. */
    public static final String NAME = "models_cache";

    public static final String VARIABLE = Variable.SHOAL_STORE.name();

    /** The end of an option's help text. */
    public static final String HELP = "SHOAL_STORE, ~/.shoal when installed, or models_cache.";

    public static final String MACHINE_HELP = "SHOAL_STORE, or ~/.shoal.";

    /** In {@code ~/.shoal}, it has the path of a swarm's store that an earlier version has made in some working directory. */
    private static final String POINTER = "swarm-store";

    /** {@code ./shoal package} links this property into the runtime of a package. */
    private static final String INSTALLED = "shoal.installed";

    public static DefaultStore of(Map<String, String> variables) {
        return of(variables, Path.of(""));
    }

    public static DefaultStore of(Map<String, String> variables, Path workingDirectory) {
        return new DefaultStore(variables, Boolean.getBoolean(INSTALLED), workingDirectory);
    }

    /** A user without a home directory gets {@value #NAME} too, since most commands only look into the store. */
    public Path root() {
        String named = variables.getOrDefault(VARIABLE, "").strip();
        if (!named.isEmpty()) {
            return Path.of(Home.of(variables).expand(named));
        }
        Path home = isInstalled ? Home.of(variables).directory() : null;
        return home == null || Files.isDirectory(workingDirectory.resolve(NAME))
                ? workingDirectory.resolve(NAME)
                : home.resolve(".shoal");
    }

    /** The folder that has the stores of {@code up} and {@code join}. One that exists stays where it lies. */
    public Path machineRoot() {
        Path home = Home.of(variables).directory();
        if (isNamed() || home == null) {
            return root();
        }
        Path own = home.resolve(".shoal");
        if (hasMachine(workingDirectory.resolve(NAME))) {
            return workingDirectory.resolve(NAME);
        }
        return !hasMachine(own) && pointedAt(own) instanceof Path earlier && hasMachine(earlier) ? earlier : own;
    }

    /** Has other folders find the swarm that lies in the working directory. */
    public void rememberMachineRoot() {
        if (Home.of(variables).directory() instanceof Path home
                && machineRoot().equals(workingDirectory.resolve(NAME))
                && !isNamed()) {
            Path own = home.resolve(".shoal");
            Path here = machineRoot().toAbsolutePath();
            try {
                if (!here.equals(pointedAt(own))) {
                    Files.writeString(Files.createDirectories(own).resolve(POINTER), here.toString());
                }
            } catch (IOException readOnly) {
                // It is still found from its own folder.
            }
        }
    }

    private boolean isNamed() {
        return !variables.getOrDefault(VARIABLE, "").isBlank();
    }

    private static boolean hasMachine(Path root) {
        return Stream.of("up", "join", "swarm.json", "settings.json")
                .anyMatch(name -> Files.exists(root.resolve(name)));
    }

    private static @Nullable Path pointedAt(Path own) {
        try {
            return Path.of(Files.readString(own.resolve(POINTER)));
        } catch (IOException | InvalidPathException none) {
            return null;
        }
    }

    /**
     * Moves a path that begins with {@value #NAME} into the default store, if Shoal is installed. Elsewhere such a path means what it
     * says, because existing nodes have their identities there.
     */
    public String locate(String path) {
        if (!isInstalled || !(path.equals(NAME) || path.startsWith(NAME + "/") || path.startsWith(NAME + "\\"))) {
            return path;
        }
        return root() + path.substring(NAME.length());
    }

    /** The store of {@code up} or {@code join}. */
    public Path ofCommand(String command) {
        return workingDirectory.resolve(locate(NAME)).resolve(command);
    }
}
