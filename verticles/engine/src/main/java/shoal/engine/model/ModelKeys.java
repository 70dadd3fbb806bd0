package shoal.engine.model;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;

/** The keys of a header that Shoal knows, from the resource {@code model/keys.txt}. A key that nobody reads can spoil answers in silence. */
public final class ModelKeys {
    public enum Fate {
        READ,
        APPLIES,
        IDLE,
        TOLD
    }

    /** @param harmless as the list's head explains; may be empty */
    private record Listed(Fate fate, String harmless) {}

    private static final String TOKENIZER = "tokenizer.";
    private static final Map<String, Listed> LISTED = load();

    private ModelKeys() {}

    private static Map<String, Listed> load() {
        var listed = new HashMap<String, Listed>();
        try (InputStream in = Objects.requireNonNull(ModelKeys.class.getResourceAsStream("/model/keys.txt"))) {
            new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.isEmpty() && !line.startsWith("#"))
                    .map(line -> List.of(line.split(" ")))
                    .forEach(words -> {
                        for (String word : words.subList(1, words.size())) {
                            String[] valued = word.split("=", 2);
                            String[] limited = valued[0].split("@", 2);
                            var entry = new Listed(
                                    Fate.valueOf(words.getFirst().toUpperCase(Locale.ROOT)),
                                    valued.length > 1 ? valued[1] : "");
                            Stream.of((limited.length > 1 ? limited[1] : "").split(","))
                                    .forEach(family -> listed.put(limited[0] + "@" + family, entry));
                        }
                    });
        } catch (IOException missing) {
            throw new UncheckedIOException(missing);
        }
        return listed;
    }

    private static Optional<Listed> listed(String family, String key) {
        return Optional.ofNullable(LISTED.getOrDefault(key + "@" + family, LISTED.get(key + "@")));
    }

    /** @param key without the family's name */
    public static Optional<Fate> fate(String family, String key) {
        return listed(family, key).map(Listed::fate);
    }

    /** The keys of the architecture and the tokenizer that might change results, and that Shoal does not apply. */
    public static List<String> unknown(Gguf header) {
        String family = header.architecture();
        return header.metadata().keySet().stream()
                .filter(key -> key.startsWith(family + ".") || key.startsWith(TOKENIZER))
                .filter(key -> !key.matches("tokenizer\\.(chat_template|huggingface\\.).*|[^.]+\\.shoal\\..*"))
                .filter(key -> listed(family, key.startsWith(TOKENIZER) ? key : key.substring(family.length() + 1))
                        .filter(known -> known.fate != Fate.TOLD || has(header, key, known.harmless))
                        .isEmpty())
                .toList();
    }

    private static boolean has(Gguf header, String key, String wanted) {
        return switch (Objects.requireNonNull(header.metadata().get(key))) {
            case MetadataValue.Text(String text) -> text.equals(wanted);
            case MetadataValue.Bool(boolean flag) -> String.valueOf(flag).equals(wanted);
            case MetadataValue.UInt32 _ ->
                String.valueOf(header.requiredLong(key)).equals(wanted);
            case MetadataValue.Float32 number
            when String.valueOf(number.value()).equals(wanted) -> true;
            case MetadataValue other -> other.equals(header.metadata().get(header.architecture() + "." + wanted));
        };
    }
}
