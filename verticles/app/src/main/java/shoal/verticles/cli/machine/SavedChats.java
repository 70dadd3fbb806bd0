package shoal.verticles.cli.machine;

import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The chats of {@code /save}, each in a file that only its account can read. Names match in any case. */
public final class SavedChats {
    private static final String ENDING = ".json";

    /** File systems allow 255 bytes, and a file is first written under a longer name. */
    private static final int MAX_FILE_NAME = 200;

    /** @param parameters by Ollama's names */
    public record Chat(String model, @Nullable String system, ObjectNode parameters, List<Message> messages) {}

    /** @param content a text, or the parts of a question with pictures, as OpenAI's API has them */
    public record Message(String role, Object content) {}

    private final @Nullable Path folder;

    public SavedChats(Environment environment) {
        folder = environment.home().directory() instanceof Path home
                ? home.resolve(".shoal").resolve("chats")
                : null;
    }

    private Optional<Path> file(String name) {
        String encoded = URLEncoder.encode(name.toLowerCase(Locale.ROOT), StandardCharsets.UTF_8)
                .replace("*", "%2A");
        return Optional.ofNullable(folder)
                .filter(_ -> encoded.length() <= MAX_FILE_NAME)
                .map(each -> each.resolve(encoded + ENDING));
    }

    public boolean has(String name) {
        return file(name).filter(Files::exists).isPresent();
    }

    public List<String> names() throws IOException {
        if (folder == null || !Files.isDirectory(folder)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(folder)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.endsWith(ENDING))
                    .map(name -> URLDecoder.decode(
                            name.substring(0, name.length() - ENDING.length()), StandardCharsets.UTF_8))
                    .sorted()
                    .toList();
        }
    }

    /** Call it for a name that it {@link #has}. */
    public Chat read(String name) throws IOException {
        Path file = file(name).orElseThrow();
        try {
            return JsonMapper.shared().readValue(Files.readAllBytes(file), Chat.class);
        } catch (JacksonException damaged) {
            throw new IOException(file + " is damaged. Restore it, or delete it with: shoal rm " + name, damaged);
        }
    }

    public void write(String name, Chat chat) throws IOException {
        Path file = file(name)
                .orElseThrow(() -> new IOException(
                        folder == null
                                ? "this account has no home folder to keep chats in."
                                : "that name is too long; choose a shorter one."));
        Files.createDirectories(file.getParent());
        AtomicFile.write(
                file,
                JsonMapper.shared().writeValueAsString(chat),
                AtomicFile.Option.DURABLE,
                AtomicFile.Option.OWNER_ONLY);
    }

    public void delete(String name) throws IOException {
        Files.delete(file(name).orElseThrow());
    }
}
