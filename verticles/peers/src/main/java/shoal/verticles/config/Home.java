package shoal.verticles.config;

import java.io.File;
import java.nio.file.Path;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The user's home directory, and {@code ~} in paths. No shell expands it in a profile, in {@code --out=~/x} or on Windows.
 *
 * @param directory null for a user who has none, as in a container that runs under a bare user id
 */
public record Home(@Nullable Path directory) {
    /** The directory that the system has for this account, whatever HOME says. */
    public static Home ofAccount() {
        return of(Map.of());
    }

    /** {@code HOME} of this environment, or else the account's directory. */
    public static Home of(Map<String, String> variables) {
        return of(Variable.HOME.in(variables), System.getProperty("user.home", ""));
    }

    static Home of(String variable, String account) {
        if (!variable.isBlank()) {
            return new Home(Path.of(variable).toAbsolutePath());
        }
        // The JDK reports "?" for a user id that has no account.
        return new Home(account.isBlank() || account.equals("?") ? null : Path.of(account));
    }

    /**
     * @param remedy what the user can do instead of setting HOME, such as "pass --identity"
     * @throws ProfileException if there is no home directory
     */
    public Path require(String remedy) {
        if (directory == null) {
            throw new ProfileException("this user has no home directory. Set HOME, or " + remedy + ".");
        }
        return directory;
    }

    /** Replaces a leading {@code ~}, {@code ~/} or {@code ~\}. Other names, such as {@code ~draft}, stay as they are. */
    public String expand(String path) {
        if (!path.equals("~") && !path.startsWith("~/") && !path.startsWith("~\\")) {
            return path;
        }
        String rest = path.substring(1);
        return require("write " + path + " as a full path")
                + (rest.startsWith("\\") ? rest.replace('\\', File.separatorChar) : rest);
    }

    /** A path as the user typed it. */
    public static Path path(Map<String, String> variables, String typed) {
        return Path.of(typed.startsWith("~") ? of(variables).expand(typed) : typed);
    }
}
