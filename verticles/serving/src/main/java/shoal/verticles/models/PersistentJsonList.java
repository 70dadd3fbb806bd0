package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** A short list that outlasts the process, as JSON. It is thread-safe, and changing it blocks. */
final class PersistentJsonList<T> {
    private static final Logger LOG = LoggerFactory.getLogger(PersistentJsonList.class);

    private final Path file;

    private volatile List<T> all = List.of();

    PersistentJsonList(Path file, Class<T[]> type) throws IOException {
        this.file = file;
        Files.createDirectories(Objects.requireNonNull(file.getParent()));
        try {
            all = Files.exists(file)
                    ? List.of(JsonMapper.shared().readValue(Files.readAllBytes(file), type))
                    : List.of();
        } catch (JacksonException damaged) {
            LOG.warn("{} is damaged, and is begun anew. Pull again what shoal list calls incomplete.", file);
        }
    }

    List<T> all() {
        return all;
    }

    /** @param note null to remove those that match */
    synchronized void replace(Predicate<T> matches, @Nullable T note) {
        set(Stream.concat(all.stream().filter(matches.negate()), Stream.ofNullable(note))
                .toList());
    }

    synchronized void set(List<T> next) {
        if (Set.copyOf(next).equals(Set.copyOf(all))) {
            return;
        }
        all = next;
        try {
            Files.createDirectories(Objects.requireNonNull(file.getParent()));
            AtomicFile.write(
                    file,
                    JsonMapper.shared().writeValueAsString(next),
                    AtomicFile.Option.DURABLE,
                    AtomicFile.Option.OWNER_ONLY);
        } catch (IOException full) {
            // Models must be removable from a full disk. The next change writes all of it.
            LOG.warn("{}", full.getMessage());
        }
    }
}
