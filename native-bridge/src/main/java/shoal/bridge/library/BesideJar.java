package shoal.bridge.library;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** The files that a build makes of a jar and lays beside it: AOT caches, flags and native libraries. */
public final class BesideJar {
    private BesideJar() {}

    /**
     * Returns the jar that holds a class, or null if it runs from classes. The code source would not do: an AOT cache keeps the path
     * that the jar had on the build machine.
     */
    public static @Nullable Path jarOf(Class<?> type) {
        String url = String.valueOf(type.getResource(type.getSimpleName().concat(".class")));
        return url.startsWith("jar:file:")
                ? Path.of(URI.create(url.substring("jar:".length(), url.lastIndexOf("!/"))))
                : null;
    }

    /**
     * Says whether a file was made of this very jar, and by its owner. The JVM itself would run the classes in another jar's AOT cache, and
     * beside a jar in a shared folder anybody can put one.
     */
    public static boolean isOf(Path jar, Path file) {
        try {
            if (!Files.getLastModifiedTime(file).equals(Files.getLastModifiedTime(jar))) {
                return false;
            }
            for (Path part = file; part != null && !part.equals(jar.getParent()); part = part.getParent()) {
                if (!owner(part, LinkOption.NOFOLLOW_LINKS).equals(owner(jar))) {
                    return false;
                }
            }
            return true;
        } catch (IOException absent) {
            return false;
        }
    }

    /** A number needs no look-up of its name, which would slow each start. */
    private static Object owner(Path file, LinkOption... options) throws IOException {
        return Files.getAttribute(file, Windows.IS_HERE ? "owner:owner" : "unix:uid", options);
    }
}
