package shoal.verticles.machine.settings;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import shoal.verticles.config.ProfileException;
import tools.jackson.databind.JsonNode;

/**
 * The ports that this account's reverse proxies may point at. On the page's port a request from loopback needs no key, so no swarm may fall
 * back to one of these, also while the swarm that it is for does not run.
 *
 * @param root the account's default folder of stores
 */
public record ProxyPorts(Path root) {
    private static final String KEY = "api.proxyPort";

    /** It has an empty file named after each port. A proxy may outlive the setting, so these stay. */
    private static final String FOLDER = "proxy-ports";

    /** Tells the account's other stores of a port. */
    public void note(int port) {
        try {
            Files.write(Files.createDirectories(root.resolve(FOLDER)).resolve(String.valueOf(port)), new byte[0]);
        } catch (IOException noHome) {
            // An account that cannot write there has no swarm there, and its own settings still count.
        }
    }

    /** @param otherRoot that the user has named instead */
    public Set<Integer> all(Path otherRoot) {
        var ports = new HashSet<Integer>();
        String[] noted = root.resolve(FOLDER).toFile().list();
        Stream.of(noted == null ? new String[0] : noted)
                .filter(name -> name.matches("\\d{1,5}"))
                .forEach(name -> ports.add(Integer.valueOf(name)));
        for (Path above : List.of(root, otherRoot)) {
            for (Path store : List.of(above, above.resolve("up"), above.resolve("join"))) {
                try {
                    if (SavedSettings.read(store).values().get(KEY) instanceof JsonNode port) {
                        ports.add(port.asInt(0));
                    }
                } catch (IOException | ProfileException damaged) {
                    // That store's own start names the fault.
                }
            }
        }
        ports.remove(0);
        return ports;
    }
}
