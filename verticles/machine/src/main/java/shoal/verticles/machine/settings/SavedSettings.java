package shoal.verticles.machine.settings;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.membership.LocalSwarmRecords;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * What {@code shoal config} keeps in a machine's store: one JSON object of dotted profile keys.
 *
 * @param values unchecked, so that a wrong one can still be taken out
 */
public record SavedSettings(Path file, SortedMap<String, JsonNode> values) {
    private static final String NAME = "settings.json";
    private static final long MAX_BYTES = 1 << 20;

    /** @throws ProfileException if the file is damaged */
    public static SavedSettings read(Path store) throws IOException {
        Path file = store.resolve(NAME);
        var values = new TreeMap<String, JsonNode>();
        if (Files.exists(file)) {
            flatten("", parse(file), values);
        }
        return new SavedSettings(file, values);
    }

    /** A user may write sections, as in a profile. */
    private static void flatten(String prefix, JsonNode section, Map<String, JsonNode> values) {
        section.forEachEntry((name, value) -> {
            if (value.isObject()) {
                flatten(prefix + name + ".", value, values);
            } else {
                values.put(prefix + name, value);
            }
        });
    }

    private static JsonNode parse(Path file) throws IOException {
        String fault;
        try {
            if (Files.size(file) <= MAX_BYTES && JsonText.parse(TextFile.read(file)) instanceof ObjectNode object) {
                return object;
            }
            fault = "is no JSON object of settings.";
        } catch (JacksonException malformed) {
            fault = JsonFault.of(malformed);
        }
        throw new ProfileException(file + " " + fault + " Mend it, or delete it for the defaults.");
    }

    /**
     * The folder with the settings of a machine that has no swarm. They lie above the stores of {@code up} and {@code join} until a start
     * takes them in, which may then fail.
     */
    public static Path whileAlone(Path above) throws IOException {
        for (Path store : List.of(above.resolve("up"), above.resolve("join"))) {
            if (Files.exists(store.resolve(NAME))
                    && LocalSwarmRecords.open(store).isEmpty()) {
                return store;
            }
        }
        return above;
    }

    /** Moves them into a store that has none. */
    public static void adopt(Path above, Path store) throws IOException {
        Path file = whileAlone(above).resolve(NAME);
        if (Files.exists(file) && !Files.exists(store.resolve(NAME))) {
            Files.move(file, Files.createDirectories(store).resolve(NAME));
        }
    }

    public void applyTo(ProfileReader reader) {
        values.forEach((key, value) -> reader.option(file.toString(), key, value));
    }

    /** @param value null for the default */
    public SavedSettings with(String key, @Nullable JsonNode value) {
        var changed = new TreeMap<>(values);
        changed.compute(key, (_, _) -> value);
        return new SavedSettings(file, changed);
    }

    public void write() throws IOException {
        Files.createDirectories(file.toAbsolutePath().resolveSibling("."));
        AtomicFile.write(
                file,
                JsonMapper.shared().createObjectNode().setAll(values).toPrettyString() + "\n",
                AtomicFile.Option.DURABLE);
    }
}
