package shoal.verticles.config;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** The profiles of {@code config/}, which the jar carries. The demo and the benches start roles with them, as users do. */
public final class ShippedProfile {
    private ShippedProfile() {}

    /**
     * Writes a role's profile into a folder, and returns the absolute path to give to {@code --config}.
     *
     * @param role rendezvous, node or coordinator
     */
    public static Path write(String role, Path folder) throws IOException {
        String name = role + ".json";
        try (InputStream in = ShippedProfile.class.getResourceAsStream("/config/" + name)) {
            if (in == null) {
                throw new IllegalStateException("config/" + name + " is missing from the jar");
            }
            return Files.write(folder.resolve(name).toAbsolutePath(), in.readAllBytes());
        }
    }
}
