package shoal.verticles.machine.settings;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;

/** The key that clients of the HTTP API must send. */
public final class ApiKey {
    private static final int MIN_LENGTH = 16;
    private static final String REMEDY = "head -c 32 /dev/urandom | base64 > FILE";

    private ApiKey() {}

    /**
     * Returns null if the profile asks for none.
     *
     * @throws ProfileException if its file has no usable key
     */
    public static @Nullable String read(Profile.Api api) {
        String file = api.keyFile();
        if (file == null) {
            return null;
        }
        try {
            String key = TextFile.read(Path.of(file)).strip();
            if (key.length() < MIN_LENGTH || key.lines().count() != 1) {
                throw new ProfileException("api.keyFile " + file + " must hold one line of at least " + MIN_LENGTH
                        + " characters. Make one with: " + REMEDY);
            }
            return key;
        } catch (IOException unreadable) {
            throw new ProfileException("api.keyFile " + file
                    + (Files.exists(Path.of(file))
                            ? " cannot be read: " + unreadable.getMessage()
                            : " does not exist. Make it with: " + REMEDY));
        }
    }
}
