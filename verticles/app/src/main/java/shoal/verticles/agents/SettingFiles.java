package shoal.verticles.agents;

import java.io.File;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.TextFile;
import tools.jackson.core.JacksonException;
import tools.jackson.core.json.JsonReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Reads agents' settings. A file that the user cannot read counts as empty, since the agent cannot read it either. */
final class SettingFiles {
    private static final JsonMapper JSONC = JsonMapper.builder()
            .enable(JsonReadFeature.ALLOW_JAVA_COMMENTS, JsonReadFeature.ALLOW_TRAILING_COMMA)
            .build();

    /** Deep enough for {@code extensions/NAME/skills/NAME/SKILL.md}. */
    private static final int DEPTH = 4;

    private SettingFiles() {}

    static ObjectNode object() {
        return JSONC.createObjectNode();
    }

    static String text(Path file) throws IOException {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            return "";
        }
        byte[] bytes = Files.readAllBytes(file);
        try {
            return TextFile.decode(bytes);
        } catch (CharacterCodingException otherEncoding) {
            return new String(bytes, StandardCharsets.ISO_8859_1); // The settings' names are ASCII.
        }
    }

    static ObjectNode json(Path file) throws IOException {
        return json(text(file), file.toString());
    }

    static ObjectNode json(String text, String source) throws IOException {
        try {
            if ((text.isBlank() ? object() : JSONC.readTree(text)) instanceof ObjectNode settings) {
                return settings;
            }
            throw new IOException(source + " holds no JSON object. Correct it.");
        } catch (JacksonException fault) {
            throw new IOException(source + " is no valid JSON: " + JsonFault.of(fault), fault);
        }
    }

    /** Lays the overrides over the settings, object by object, and returns the settings. */
    static ObjectNode override(ObjectNode settings, ObjectNode overrides) {
        overrides.forEachEntry((key, value) -> settings.set(
                key,
                settings.get(key) instanceof ObjectNode below && value instanceof ObjectNode above
                        ? override(below, above)
                        : value));
        return settings;
    }

    /** Refuses a JSON file in which a dotted key matches, unless its value is empty or off. */
    static void refuseKeys(Path file, String keys) throws IOException {
        refuseKeys(file, keys, "", json(file));
    }

    private static void refuseKeys(Path file, String keys, String prefix, JsonNode settings) throws IOException {
        for (var setting : settings.properties()) {
            String key = prefix + setting.getKey();
            if (key.matches(keys) && !setting.getValue().toString().matches("\"?(|0|false|disabled)\"?|null|\\{}")) {
                throw AgentRun.refusal(key + " in " + file);
            }
            refuseKeys(file, keys, key + ".", setting.getValue());
        }
    }

    /** Refuses a file in which the pattern is found. Its first group names the setting; values may be secrets. */
    static void refuseText(Path file, Pattern setting) throws IOException {
        Matcher found = setting.matcher(text(file));
        if (found.find()) {
            throw AgentRun.refusal(found.group(1) + " in " + file);
        }
    }

    /** The files with that ending below a folder, which may be missing. Links are followed. */
    static List<Path> below(Path folder, String ending) {
        return below(folder.toFile(), DEPTH)
                .filter(file -> file.getName().endsWith(ending))
                .map(File::toPath)
                .sorted()
                .toList();
    }

    private static Stream<File> below(File file, int depth) {
        return depth > 0 && file.listFiles() instanceof File[] entries
                ? Stream.of(entries).flatMap(entry -> below(entry, depth - 1))
                : Stream.of(file);
    }
}
