package shoal.verticles.hub;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.ProfileException;
import shoal.verticles.disk.FileLink;

/** Finds a model's file again after its store, or the hub's cache, has been moved or copied. Blocking. */
public final class MovedFiles {
    private final HubSettings settings;
    private final Path store;

    public MovedFiles(Map<String, String> variables, Path store) {
        settings = new HubSettings(variables);
        this.store = store;
    }

    /** The real path at which a file lies now; the earlier one if it has not moved, or is nowhere. */
    public Path now(Path earlier) throws IOException {
        // A copied store must not depend on its original.
        Path ownDownload = below(earlier, "(?s).*/(models/downloads/[^/]+)", () -> store);
        if (ownDownload != null) {
            return ownDownload;
        }
        if (Files.exists(earlier)) {
            return earlier;
        }
        return Stream.of(
                        below(earlier, "(?s).*/web/(\\p{XDigit}{16}/[^/]+)", settings::downloadsOfUp),
                        below(earlier, "(?s).*/(web/\\p{XDigit}{16}/[^/]+)", () -> store),
                        below(earlier, "(?s).*/(models--[^/]+/.+)", settings::hubCache),
                        below(earlier, "(?s).*/shoal/(.+)", settings::conversionCache))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(earlier);
    }

    /** Makes the symbolic links in a folder follow their files. */
    public void relink(Path folder) throws IOException {
        for (String name : ExternalModelFolders.names(folder)) {
            Path link = folder.resolve(name);
            if (Files.isSymbolicLink(link)) {
                Path earlier = folder.resolve(Files.readSymbolicLink(link));
                Path now = now(earlier);
                if (!now.equals(earlier) && !(Files.exists(link) && Files.isSameFile(link, now))) {
                    Files.delete(link);
                    FileLink.make(link, now);
                }
            }
        }
    }

    /** @param end its group is the part of the path that a move leaves as it is */
    private static @Nullable Path below(Path earlier, String end, Supplier<Path> folder) throws IOException {
        Matcher found = Pattern.compile(end).matcher(earlier.toString().replace(File.separatorChar, '/'));
        try {
            return found.matches() && Files.isRegularFile(folder.get().resolve(found.group(1)))
                    ? folder.get().resolve(found.group(1)).toRealPath()
                    : null;
        } catch (ProfileException noHome) {
            return null;
        }
    }
}
