package shoal.verticles.config;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The profiles of {@code config/}, which the jar carries. {@code --config} finds them by name; the demo and the benches use them too. */
public final class ShippedProfile {
    static final List<String> NAMES = List.of("node", "coordinator", "rendezvous", "tracker");

    private ShippedProfile() {}

    /**
     * Writes a role's profile into a folder, and returns the absolute path to give to {@code --config}.
     *
     * @param role rendezvous, node or coordinator
     */
    public static Path write(String role, Path folder) throws IOException {
        return Files.write(folder.resolve(role + ".json").toAbsolutePath(), bytes(role));
    }

    static byte[] bytes(String role) throws IOException {
        String name = "config/" + role + ".json";
        try (InputStream in = ShippedProfile.class.getResourceAsStream("/" + name)) {
            if (in == null) {
                throw new IllegalStateException(name + " is missing from the jar");
            }
            return in.readAllBytes();
        }
    }
}
