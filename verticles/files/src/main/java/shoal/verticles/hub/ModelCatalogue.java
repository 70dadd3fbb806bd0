package shoal.verticles.hub;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LinkText;
import shoal.codec.gguf.GgmlType;
import shoal.codec.wire.ModelPreset;
import shoal.core.draft.SiblingSize;
import shoal.engine.make.FileType;
import shoal.verticles.config.Suggestion;

/** The short names of well-known models, as Ollama spells them, and their repositories on the hub. */
public final class ModelCatalogue {
    private static final int NEAREST = 3;
    private static final String PUBLISHER = "([a-z-]+_|meta-)?";
    private static final String FILE_END = "(-ud)?([-.]\\w+)?(-\\d{5}-of-\\d{5})?([-.]vocabulary)?\\.gguf$";

    private static final Pattern SHORT_NAME =
            Pattern.compile("[a-z][\\w.-]{0,63}(:[\\w.-]{0,63})?(?<!\\.gguf|\\.safetensors)");
    private static final List<Entry> ENTRIES =
            rows(false).map(ModelCatalogue::entry).toList();

    /** Each request is compared with every entry, on an event loop. */
    private static final Map<String, String> MODEL_OF_SOURCE = new ConcurrentHashMap<>();

    /** Names that scripts may have. They are offered no more, since their files have the old form of deepseek2. */
    private static final Map<String, String> RETIRED = Map.of(
            "deepseek-coder-v2", "hf.co/bartowski/DeepSeek-Coder-V2-Lite-Instruct-GGUF:Q4_K_M",
            "deepseek-v3", "hf.co/unsloth/DeepSeek-V3-GGUF:Q4_K_M");

    /** By family. */
    static final Map<String, Map<String, Double>> SAMPLING =
            rows(true).collect(Collectors.toMap(columns -> columns[0], ModelCatalogue::parameters));

    /**
     * @param isDefault whether its family's name alone means it
     * @param source {@code OWNER/REPO}, perhaps with a type after a colon
     * @param size of its GGUF file, in bytes
     * @param activeShare of those bytes that one token reads: 1 unless it is a mixture of experts
     * @param draft the name of a small entry with the same vocabulary
     */
    public record Entry(
            String name,
            boolean isDefault,
            String source,
            long size,
            double activeShare,
            boolean embeds,
            String licence,
            @Nullable String draft) {
        public String family() {
            return familyOf(name);
        }

        /** That of most of its weights. A source without a type is converted in the publisher's precision. */
        public GgmlType type() {
            String named = GgufFileSelector.quantisation(source);
            return named.isEmpty()
                    ? GgmlType.BF16
                    : FileType.of(named.replace("UD-", "").replaceFirst("^Q4_K(_XL)?$", "Q4_K_M"))
                            .most();
        }

        /** Null where it is not known. */
        public @Nullable Context context() {
            return CONTEXTS.get(name);
        }

        /** Of vision, tools and thinking. */
        public List<String> capabilities() {
            return CAPABILITIES.stream()
                    .filter(row -> row.contains(name) || row.contains(family()))
                    .map(List::getFirst)
                    .distinct()
                    .toList();
        }

        public String address() {
            return "hf.co/" + source;
        }

        /** Whether a short name, an address or a file's name means this model, in any type. */
        public boolean isMeantBy(String text) {
            return isAt(lower(expand(text)));
        }

        /** Those who quantise a model may put its publisher before its name. */
        private boolean isAt(String address) {
            String model = MODEL_OF_SOURCE.computeIfAbsent(
                    source, _ -> lower(source).replaceAll(".*/" + PUBLISHER + "|(-gguf)?(:.*)?$", ""));
            return address.contains(model)
                    && Pattern.compile("(^|[/\\\\])" + PUBLISHER + Pattern.quote(model) + "(-gguf)?($|[:/]|" + FILE_END
                                    + ")")
                            .matcher(address)
                            .find();
        }
    }

    /** A model's own context, and what a token takes in its KV cache. */
    public record Context(int tokens, long bytesPerToken) {}

    private static final Map<String, Context> CONTEXTS = rows("contexts")
            .collect(Collectors.toMap(
                    columns -> columns[0],
                    columns -> new Context(Integer.parseInt(columns[1]), Long.parseLong(columns[2]))));

    private static final List<List<String>> CAPABILITIES =
            rows("capabilities").map(List::of).toList();

    /** A model that is worth recommending. */
    public record Candidate(Entry entry, String goodFor) {}

    private ModelCatalogue() {}

    /** The ablest first. @param purpose chat, code or pictures */
    public static List<Candidate> candidates(String purpose) {
        return rows("picks")
                .map(List::of)
                .filter(row -> row.getFirst().equals(purpose))
                .map(row -> new Candidate(
                        Objects.requireNonNull(find(row.get(1))), String.join(" ", row.subList(2, row.size()))))
                .toList();
    }

    /** By family, and within it by size. */
    public static List<Entry> entries() {
        return ENTRIES;
    }

    /** The entry of {@code family:size}, {@code family:latest} or {@code family}, in any letter case; else null. */
    public static @Nullable Entry find(String name) {
        String wanted = OllamaLibrary.shortName(lower(name));
        return ENTRIES.stream()
                .filter(entry ->
                        entry.name.equals(wanted) || (entry.isDefault && wanted.equals(entry.family() + ":latest")))
                .findFirst()
                .orElse(null);
    }

    /** The draft model for what was pulled as {@code source}; null if none is known that is small enough. */
    public static @Nullable Entry draftFor(String source, long size) {
        for (Entry entry : ENTRIES) {
            if (entry.draft() instanceof String name
                    && entry.isMeantBy(source)
                    && find(name) instanceof Entry draft
                    && SiblingSize.isSmallEnough(draft.size, size)) {
                return draft;
            }
        }
        return null;
    }

    /**
     * The preset, with the publisher's sampling for the parameters that it does not set itself.
     *
     * @param source what the model was pulled or named as: a short name, an address or a file's name
     */
    public static ModelPreset withSampling(ModelPreset preset, String source) {
        String address = lower(expand(source));
        return preset.over(ENTRIES.stream()
                .filter(entry -> entry.isAt(address))
                .findFirst()
                .map(entry -> SAMPLING.get(entry.family()))
                .orElse(Map.of()));
    }

    /** The address of a short name, which may end in a type as {@code qwen3:8b-q8_0} does. Any other text stays as it is. */
    static String expand(String name) {
        if (find(name) instanceof Entry entry) {
            return entry.address();
        }
        if (RETIRED.get(lower(name).replaceFirst(":(latest|16b|671b)$", "")) instanceof String address) {
            return address;
        }
        String type = name.substring(name.lastIndexOf('-') + 1).strip();
        return name.contains(":")
                        && GgufFileSelector.isQuantisation(type)
                        && find(lower(name).replaceFirst("(-instruct|-it)?-[^-]*$", "")) instanceof Entry entry
                ? entry.address().replaceFirst(":.*", "") + ":" + type
                : name;
    }

    /** The entries whose name has all of these words, with or without hyphens. "embed" also finds every embedder, and a capability those that have it. */
    public static List<Entry> search(String words) {
        List<String> wanted = Stream.of(words.split("\\s+", -1))
                .map(word -> letters(lower(word).replaceFirst(":latest$", "")))
                .toList();
        return ENTRIES.stream()
                .filter(entry -> wanted.stream()
                        .allMatch(word -> letters(entry.name).contains(word)
                                || entry.capabilities().contains(word)
                                || (entry.embeds && word.startsWith("embed"))))
                .toList();
    }

    /** A sentence with a space before it that offers the nearest names; empty if none is near. */
    public static String suggestion(String name) {
        if (!SHORT_NAME.matcher(lower(name)).matches()) {
            return "";
        }
        String typed = letters(familyOf(name));
        List<String> near = ENTRIES.stream()
                .filter(entry -> letters(entry.family()).equals(typed)
                        || letters(entry.name).replace(":", "").equals(typed))
                .map(Entry::name)
                .toList();
        if (near.isEmpty()) {
            ToIntFunction<String> edits = family -> Math.min(
                    Suggestion.distance(typed, letters(family)),
                    Suggestion.distance(typed, letters(family).replaceFirst("[\\d.]+$", "")));
            String tag = lower(name).replaceFirst("^[^:]*", "");
            near = ENTRIES.stream()
                    .map(Entry::family)
                    .distinct()
                    .filter(family -> edits.applyAsInt(family) <= typed.length() / 3
                            || (typed.length() > 2 && letters(family).contains(typed))
                            || typed.startsWith(letters(family)))
                    .sorted(Comparator.comparingInt(edits))
                    .limit(NEAREST)
                    .map(family -> find(family + tag) == null ? family : family + tag)
                    .toList();
        }
        return near.isEmpty() ? "" : " Did you mean " + String.join(", ", near) + "?";
    }

    private static String familyOf(String name) {
        return name.replaceFirst(":.*", "");
    }

    private static String lower(String name) {
        return LinkText.clean(name).toLowerCase(Locale.ROOT);
    }

    private static String letters(String name) {
        return lower(name).replaceAll("[-_]", "");
    }

    private static Stream<String[]> rows(boolean ofSampling) {
        return rows("catalogue").filter(columns -> columns[columns.length - 1].contains("=") == ofSampling);
    }

    private static Stream<String[]> rows(String table) {
        try (InputStream in =
                Objects.requireNonNull(ModelCatalogue.class.getResourceAsStream("/hub/" + table + ".txt"))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.isBlank() && !line.startsWith("#"))
                    .map(line -> line.split(" +", -1));
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
    }

    private static Entry entry(String[] columns) {
        boolean embeds = columns[3].equals("embeds");
        return new Entry(
                columns[0].replace("*", ""),
                columns[0].endsWith("*"),
                columns[1],
                Long.parseLong(columns[2]),
                embeds ? 1 : Double.parseDouble(columns[3]),
                embeds,
                columns[4],
                columns.length > 6 ? columns[6] : null);
    }

    private static Map<String, Double> parameters(String[] columns) {
        return Stream.of(columns)
                .skip(2)
                .map(column -> column.split("=", 2))
                .collect(Collectors.toMap(pair -> pair[0], pair -> Double.valueOf(pair[1])));
    }
}
