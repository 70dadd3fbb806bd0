package shoal.verticles.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/**
 * Finds the store of a command that is given none. A checkout or a bare jar keeps it in the working directory. An installed Shoal is
 * called from any directory, so it keeps one store in the user's home.
 *
 * @param workingDirectory where an existing {@value #NAME} is looked for
 */
public record DefaultStore(Map<String, String> environment, boolean isInstalled, Path workingDirectory) {
    /** The default of {@code store.directory}, and the first part of it in the built-in profiles. */
    public static final String NAME = "models_cache";

    public static final String VARIABLE = "SHOAL_STORE";

    /** The end of an option's help text. */
    public static final String HELP = "SHOAL_STORE, ~/.shoal when installed, or models_cache.";

    /** {@code ./shoal package} links this property into the runtime of a package. */
    private static final String INSTALLED = "shoal.installed";

    public static DefaultStore ofProcess() {
        return of(System.getenv());
    }

    public static DefaultStore of(Map<String, String> environment) {
        return new DefaultStore(environment, Boolean.getBoolean(INSTALLED), Path.of(""));
    }

    /** A user without a home directory gets {@value #NAME} too, since most commands only look into the store. */
    public Path root() {
        String named = environment.getOrDefault(VARIABLE, "").strip();
        if (!named.isEmpty()) {
            return Path.of(Home.of(environment).expand(named));
        }
        Path home = isInstalled ? Home.of(environment).directory() : null;
        return home == null || Files.isDirectory(workingDirectory.resolve(NAME))
                ? Path.of(NAME)
                : home.resolve(".shoal");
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
        return Path.of(locate(NAME)).resolve(command);
    }
}
