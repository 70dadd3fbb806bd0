package shoal.verticles.api.http;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** Reads the tables that lie in the jar. Blocks. */
public final class ClasspathResources {
    private ClasspathResources() {}

    public static String text(String name) {
        try (InputStream in = Objects.requireNonNull(ClasspathResources.class.getResourceAsStream("/" + name), name)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
    }
}
