package shoal.verticles.service;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Lies in a machine's store from before an upgrade ends that machine until the machine has started again. The upgrade locks it, and the
 * system frees that lock however the process ends. So a note without a lock is that of an upgrade that has not finished.
 *
 * @param version to which the machine was to go
 * @param earlierPid the process that the upgrade was to end
 * @param startCommand starts the machine as it ran before, for its user to type
 */
public record UpgradeNote(String version, long earlierPid, String startCommand) {
    private static Path file(Path store) {
        return store.resolve("upgrade.json");
    }

    /** Returns what holds the lock until it is closed; null on a full disk, where an upgrade goes on without a note. */
    public @Nullable FileChannel write(Path store) {
        try {
            AtomicFile.write(
                    file(store),
                    JsonMapper.shared()
                            .createObjectNode()
                            .put("version", version)
                            .put("pid", earlierPid)
                            .put("start", startCommand)
                            .toString(),
                    AtomicFile.Option.DURABLE,
                    AtomicFile.Option.OWNER_ONLY);
            return FileChannel.open(file(store), StandardOpenOption.WRITE)
                    .lock()
                    .channel();
        } catch (IOException full) {
            return null;
        }
    }

    /** Empty while the upgrade runs. The process that has written the note must not call it, since closing the file would free its lock. */
    public static Optional<UpgradeNote> unfinished(Path store) {
        try (FileChannel note = FileChannel.open(file(store))) {
            if (note.tryLock(0, Long.MAX_VALUE, true) == null) {
                return Optional.empty();
            }
            JsonNode json = JsonMapper.shared().readTree(Files.readAllBytes(file(store)));
            return Optional.of(new UpgradeNote(
                    json.required("version").asString(),
                    json.required("pid").asLong(),
                    json.required("start").asString()));
        } catch (IOException | JacksonException | OverlappingFileLockException noneOrDamaged) {
            return Optional.empty();
        }
    }

    public static boolean isIn(Path store) {
        return Files.exists(file(store));
    }

    public static void delete(Path store) throws IOException {
        Files.deleteIfExists(file(store));
    }
}
