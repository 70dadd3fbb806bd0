package shoal.verticles.service;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.store.OfflineStoreListing;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A note in the store's directory of the process that has it open, so that the machine's owner finds it. It tells no secret.
 *
 * @param quic where the process is reached from this machine
 * @param secretFile of its cluster, or null
 */
public record PidFile(
        long pid, String role, Endpoint quic, @Nullable String secretFile) {
    /** Ends the log's line about a full disk, for the command that follows a start. */
    public static final String UNWRITTEN = "Shoal runs, but no command can reach it until then.";

    private static final String NAME = "running.json";
    private static final long MAX_BYTES = 16 * 1024;

    public void write(Path store) throws IOException {
        var fields = new LinkedHashMap<String, Object>();
        fields.put("pid", pid);
        fields.put("role", role);
        fields.put("quic", quic.toString());
        fields.put("secret_file", secretFile);
        AtomicFile.write(store.resolve(NAME), JsonMapper.shared().writeValueAsString(fields));
    }

    public static void remove(Path store) throws IOException {
        Files.deleteIfExists(store.resolve(NAME));
    }

    /** The process that has a store open; empty if none has, or its note is damaged. */
    public static Optional<PidFile> read(Path store) throws IOException {
        Path file = store.resolve(NAME);
        try {
            if (!Files.isRegularFile(file) || Files.size(file) > MAX_BYTES) {
                return Optional.empty();
            }
            JsonNode json = JsonMapper.shared().readTree(Files.readString(file));
            var note = new PidFile(
                    json.path("pid").asLong(0),
                    json.path("role").asString(""),
                    Endpoint.parse(json.path("quic").asString("")),
                    json.path("secret_file").isString()
                            ? json.path("secret_file").asString()
                            : null);
            // After a power cut the note is still there, and its number may be another program's.
            boolean runs = ProcessHandle.of(note.pid()).isPresent()
                    && !OfflineStoreListing.open(store, store).openIn().isEmpty();
            return runs ? Optional.of(note) : Optional.empty();
        } catch (NoSuchFileException hasJustEnded) {
            return Optional.empty();
        } catch (JacksonException | MalformedException | IllegalArgumentException damaged) {
            return Optional.empty();
        }
    }
}
