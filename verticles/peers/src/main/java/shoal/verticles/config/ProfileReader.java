package shoal.verticles.config;

import com.networknt.schema.Error;
import com.networknt.schema.Schema;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Builds a {@link Profile}: the schema's defaults, then the file, then what the command line says. */
public final class ProfileReader {
    private static final long MAX_FILE_BYTES = 1 << 20;
    private static final long LEAST_USEFUL_BYTES = 100_000;
    private static final List<String> HOST_KEYS =
            List.of("quic.host", "cluster.host", "tracker.host", "upload.httpHost", "api.host", "health.host");
    private static final Pattern WITH_PORT = Pattern.compile("(\\w+://)?([^:/]*|\\[.*])(:\\d+)?/?");
    private static final JsonMapper JSON = JsonMapper.builder().build();

    /** The keys that hold paths, each with its section. */
    private static final Map<String, String> PATH_KEYS = Map.of(
            "secretFile",
            "cluster",
            "directory",
            "store",
            "shardsDirectory",
            "store",
            "seedDirectory",
            "store",
            "lookIn",
            "store",
            "keyFile",
            "api",
            "certFile",
            "api",
            "certKeyFile",
            "api",
            "certPasswordFile",
            "api",
            "chatTemplate",
            "coordinator");

    private final Home home;
    private final DefaultStore defaultStore;
    private final Consumer<String> warnings;
    private static final ObjectNode SCHEMA = readSchema();
    private final ObjectNode tree;
    private final Map<String, String> origins = new LinkedHashMap<>();
    private String fileName = "the profile";
    private boolean unchecked;
    private boolean storeIsLiteral;

    /** A reader that knows no variables. Paths that a user has typed need the reader of the environment. */
    public ProfileReader() {
        this(Home.ofAccount(), DefaultStore.of(Map.of()));
    }

    public ProfileReader(Home home, DefaultStore defaultStore) {
        this(
                home,
                defaultStore,
                warning -> LoggerFactory.getLogger(ProfileReader.class).warn("{}", warning));
    }

    ProfileReader(Home home, DefaultStore defaultStore, Consumer<String> warnings) {
        this.home = home;
        this.defaultStore = defaultStore;
        this.warnings = warnings;
        tree = (ObjectNode) defaults(SCHEMA);
    }

    private static ObjectNode readSchema() {
        try (InputStream in = ProfileReader.class.getResourceAsStream("/config/schema.json")) {
            if (in == null) {
                throw new IllegalStateException("config/schema.json is missing from the jar");
            }
            return (ObjectNode) JSON.readTree(in);
        } catch (IOException unreadable) {
            throw new IllegalStateException(unreadable);
        }
    }

    private static JsonNode defaults(JsonNode schema) {
        ObjectNode object = JSON.createObjectNode();
        schema.path("properties").properties().forEach(property -> {
            JsonNode value = property.getValue();
            if (value.has("properties")) {
                object.set(property.getKey(), defaults(value));
            } else if (value.has("default")) {
                object.set(property.getKey(), value.get("default").deepCopy());
            }
        });
        return object;
    }

    /**
     * Lays a file over the defaults. A role's name, such as {@code node}, means its built-in profile unless a file has that name.
     *
     * @throws ProfileException if the file cannot be read or is no JSON object
     */
    public ProfileReader file(Path file) {
        fileName = file.toString();
        try {
            JsonNode read = parse(WindowsPaths.escape(text(file), PATH_KEYS.keySet()));
            if (!(read instanceof ObjectNode object)) {
                throw new ProfileException(file + " is no JSON object.");
            }
            merge(tree, object);
            unchecked = true;
            return this;
        } catch (JacksonException malformed) {
            throw new ProfileException(file + " " + JsonFault.of(malformed));
        } catch (MalformedException otherText) {
            throw new ProfileException(String.valueOf(otherText.getMessage()));
        } catch (IOException unreadable) {
            throw new ProfileException(file + " cannot be read: " + unreadable.getMessage());
        }
    }

    /** Lays a role's built-in profile over the defaults. */
    public ProfileReader shipped(String role) throws IOException {
        merge(tree, (ObjectNode) JSON.readTree(ShippedProfile.bytes(role)));
        return this;
    }

    /** All keys of a profile, dotted, in the schema's order. */
    public List<String> keys() {
        return keys(SCHEMA, "").toList();
    }

    private static Stream<String> keys(JsonNode section, String prefix) {
        return section.path("properties")
                .propertyStream()
                .flatMap(each -> each.getValue().has("properties")
                        ? keys(each.getValue(), prefix + each.getKey() + ".")
                        : Stream.of(prefix + each.getKey()));
    }

    /** A key's value so far, unchecked. */
    public JsonNode value(String key) {
        JsonNode value = tree.at("/" + key.replace('.', '/'));
        return value.isMissingNode() ? JSON.nullNode() : meant(key, value);
    }

    /** Whether an option has set the key, or its whole section. */
    public boolean isSet(String key) {
        return origins.keySet().stream().anyMatch(set -> key.equals(set) || key.startsWith(set + "."));
    }

    /** Turns what people write, such as {@code 3G} or {@code off}, into what the schema wants. */
    private JsonNode meant(String key, JsonNode value) {
        if (value.isObject()) {
            ObjectNode section = JSON.createObjectNode();
            value.forEachEntry(
                    (name, inner) -> section.set(name, meant(key.isEmpty() ? name : key + "." + name, inner)));
            return section;
        }
        boolean isWord = value.isString()
                || value.isNumber() && ruleOf(key).path("type").asString("").equals("boolean");
        JsonNode read = isWord ? typed(key).read(value.asString()) : value;
        return read.isString() && !value.isString() ? value : read;
    }

    private TypedValue typed(String key) {
        return new TypedValue(key, ruleOf(key), () -> {
            String store = home.expand(tree.at("/store/directory").asString("."));
            return Path.of(storeIsLiteral ? store : defaultStore.locate(store));
        });
    }

    public static boolean isSize(String key) {
        return key.toLowerCase(Locale.ROOT).contains("bytes");
    }

    /** Says what was probably meant by a size that is of no use, such as 16. Empty for all other values. */
    public static String missingUnit(String key, JsonNode value) {
        long bytes = isSize(key) && value.canConvertToLong() ? value.asLong(0) : 0;
        boolean isForModels = key.matches("compute\\.(memory|expert)Bytes|store\\.quotaBytes");
        if (bytes <= 0 || bytes >= (isForModels ? LEAST_USEFUL_BYTES : 1000)) {
            return "";
        }
        return key + " is " + bytes + " bytes" + (isForModels ? ", which hold no model" : "") + ". Add a unit, as in "
                + bytes + (isForModels && bytes < 500 ? "G." : "M.");
    }

    public static boolean isPath(String key) {
        return PATH_KEYS.entrySet().stream().anyMatch(each -> key.equals(each.getValue() + "." + each.getKey()));
    }

    private static String text(Path file) throws IOException {
        if (ShippedProfile.NAMES.contains(file.toString()) && !Files.isRegularFile(file)) {
            return new String(ShippedProfile.bytes(file.toString()), StandardCharsets.UTF_8);
        }
        if (!Files.isReadable(file) || Files.isDirectory(file)) {
            throw new ProfileException(file + " cannot be read. Give --config a JSON file, or a built-in profile: "
                    + String.join(", ", ShippedProfile.NAMES) + ".");
        }
        if (Files.size(file) > MAX_FILE_BYTES) {
            throw new ProfileException(file + " has more than " + MAX_FILE_BYTES + " bytes and is no profile.");
        }
        return TextFile.read(file);
    }

    /** A repeated key is a warning and no error, because profiles that have one are in use. */
    private JsonNode parse(String text) {
        var repeats = new LinkedHashMap<String, JsonText.Repeat>();
        JsonNode merged = JsonText.parse(text, repeat -> repeats.put(repeat.key(), repeat));
        // A mistake in a section that a later one replaces must not keep the profile from opening.
        boolean merges = repeats.isEmpty()
                || Checker.OF_PROFILES.validate(meant("", merged)).isEmpty();
        for (JsonText.Repeat repeat : repeats.values()) {
            warnings.accept(fileName + ": " + repeat.describe()
                    + (merges && repeat.merged() ? "; the keys of both count." : "; only the last one counts.")
                    + " Write it once.");
        }
        return merges ? merged : JSON.readTree(text);
    }

    private static void merge(ObjectNode base, ObjectNode over) {
        over.properties().forEach(entry -> {
            if (entry.getValue() instanceof ObjectNode inner && base.get(entry.getKey()) instanceof ObjectNode below) {
                merge(below, inner);
            } else {
                base.set(entry.getKey(), entry.getValue());
            }
        });
    }

    /** Takes {@code key=value}, the key dotted. */
    public ProfileReader set(String assignment) {
        int equals = assignment.indexOf('=');
        if (equals < 1) {
            throw new ProfileException("--set " + assignment + " is no key=value, such as quic.port=51820.");
        }
        String key = assignment.substring(0, equals);
        return set("--set " + key, key, assignment.substring(equals + 1));
    }

    /** Sets a key to a value as a person types it. A list or a section may be JSON. @param origin is named in a refusal */
    public ProfileReader set(String origin, String key, String typed) {
        return put(key, valueOf(typed, ruleOf(key).get("type")), origin);
    }

    /** Sets a key, on behalf of an option by that name. @param value null if the option is not given */
    public ProfileReader option(String option, String key, @Nullable Object value) {
        return value == null ? this : put(key, JSON.valueToTree(value), option);
    }

    /** Turns a key on, if the option is given. Else the profile's own value holds. */
    public ProfileReader flag(String option, String key, boolean isGiven) {
        return option(option, key, isGiven ? true : null);
    }

    private ProfileReader put(String key, JsonNode value, String origin) {
        String[] path = key.split("\\.", -1);
        ObjectNode at = tree;
        for (int i = 0; i < path.length - 1; i++) {
            at = at.get(path[i]) instanceof ObjectNode inner ? inner : at.putObject(path[i]);
        }
        at.set(path[path.length - 1], value);
        origins.put(key, origin);
        unchecked = true;
        return this;
    }

    /** Sets {@code store.directory} to this very path, which {@link DefaultStore} does not move. Any path will do. */
    public ProfileReader storeDirectory(Path directory) {
        storeIsLiteral = true;
        ((ObjectNode) tree.get("store")).put("directory", directory.toString());
        return this;
    }

    private static JsonNode ruleOf(String key) {
        JsonNode at = SCHEMA;
        for (String part : key.split("\\.", -1)) {
            at = at.path("properties").path(part);
        }
        return at;
    }

    private static JsonNode valueOf(String text, @Nullable JsonNode type) {
        boolean isText = type != null && type.isString() && type.asString().equals("string");
        if (isText) {
            return JSON.valueToTree(text);
        }
        boolean isList = type != null && type.isString() && type.asString().equals("array");
        if (isList && !text.startsWith("[{") && !text.startsWith("[\"")) {
            return JSON.valueToTree(text.matches("(?i)|off|none") ? List.of() : List.of(text.split(",")));
        }
        try {
            // As JSON, 32.000 would be thirty-two.
            boolean isGrouped =
                    String.valueOf(type).contains("integer") && text.strip().matches("[1-9]\\d{0,2}\\.\\d{3}");
            return text.isBlank() || isGrouped ? JSON.valueToTree(text) : JSON.readTree(text);
        } catch (JacksonException notJson) {
            return JSON.valueToTree(text);
        }
    }

    /**
     * Checks everything that was not there by default.
     *
     * @throws ProfileException with the first key that is wrong, what it is, and what it may be
     */
    public Profile read() {
        ObjectNode settled = unchecked ? (ObjectNode) meant("", tree) : tree.deepCopy();
        if (unchecked) { // the checker takes a JVM that has just started as long as fetching a small file
            List<Error> errors = Checker.OF_PROFILES.validate(settled);
            if (!errors.isEmpty()) {
                throw new ProfileException(explain(errors.getFirst()));
            }
            HOST_KEYS.forEach(this::refusePort);
        }
        PATH_KEYS.forEach((key, section) -> settled.withObjectProperty(section)
                .set(key, expand(section + "." + key, settled.path(section).path(key))));
        ObjectNode torrent = settled.withObjectProperty("torrent");
        List<JsonNode> links =
                torrent.path("links").valueStream().map(this::expandLink).toList();
        torrent.putArray("links").addAll(links);
        if (settled.at("/coordinator/model").isString()) {
            settled.withObjectProperty("coordinator").set("model", expandLink(settled.at("/coordinator/model")));
        }
        return ProfileRecords.read(settled, Profile.class);
    }

    /** A link may be the path of a .torrent file. */
    private JsonNode expandLink(JsonNode text) {
        return Links.isMeant(text.asString()) ? JSON.stringNode(home.expand(text.asString())) : text;
    }

    private void refusePort(String key) {
        Matcher address = WITH_PORT.matcher(value(key).asString(""));
        if (address.matches() && (address.group(1) != null || address.group(3) != null)) {
            throw new ProfileException(origin(key) + key + " is " + value(key) + ", allowed is a host alone, such as "
                    + (address.group(2).isEmpty() ? "0.0.0.0" : address.group(2).replaceAll("[\\[\\]]", ""))
                    + ". The port is "
                    + key.replace("host", "port").replace("Host", "Port") + ".");
        }
    }

    /** It is made when it is first needed. */
    private static final class Checker {
        static final Schema OF_PROFILES = SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
                .getSchema(SCHEMA);

        static {
            OF_PROFILES.initializeValidators(); // After this, threads may share it.
        }
    }

    private JsonNode expand(String key, JsonNode value) {
        if (value.isArray()) {
            return JSON.createArrayNode()
                    .addAll(value.valueStream().map(each -> expand(key, each)).toList());
        }
        return value.isString() ? JSON.stringNode(expand(key, value.asString())) : value;
    }

    private String expand(String key, String path) {
        if (File.separatorChar == '/' && path.matches("([A-Za-z]:|\\\\)\\\\.*")) {
            warnings.accept(origin(key) + key + " is the Windows path " + path
                    + ", which here is one name in the working directory. Write a path of this machine.");
        }
        // Earlier versions took ~ for a folder's name, so a node's identity and shards may lie there.
        if (path.startsWith("~/")
                && Files.exists(Path.of(path))
                && (home.directory() == null || !Files.exists(Path.of(home.expand(path))))) {
            warnings.accept(origin(key) + key + " stays at " + Path.of(path).toAbsolutePath()
                    + ", in a folder named ~. Move it to your home directory.");
            return path;
        }
        return key.equals("store.directory") && !storeIsLiteral
                ? defaultStore.locate(home.expand(path))
                : home.expand(path);
    }

    private String explain(Error error) {
        var path = new ArrayList<String>();
        for (int i = 0; i < error.getInstanceLocation().getNameCount(); i++) {
            path.add(String.valueOf(error.getInstanceLocation().getElement(i)));
        }
        String key = String.join(".", path);
        JsonNode found = tree;
        JsonNode rule = SCHEMA;
        for (String part : path) {
            found = found == null ? null : found.isArray() ? found.get(Integer.parseInt(part)) : found.get(part);
            JsonNode properties = rule.path("properties");
            rule = properties.has(part) ? properties.get(part) : rule.path("items");
        }
        if (error.getKeyword().equals("additionalProperties")) {
            String unknown = String.valueOf(error.getProperty());
            String full = key.isEmpty() ? unknown : key + "." + unknown;
            var known = new ArrayList<String>();
            rule.path("properties").properties().forEach(entry -> {
                if (!entry.getKey().startsWith("$")) {
                    known.add(entry.getKey());
                }
            });
            return origin(full) + full + " is no key of a profile; known here are " + String.join(", ", known) + ".";
        }
        if (error.getKeyword().equals("required")) {
            return origin(key) + key + " lacks the key " + error.getProperty() + ". Add it.";
        }
        if (error.getKeyword().equals("pattern") && !rule.has("default") && rule.has("description")) {
            return origin(key) + key + " is " + found + ", allowed is "
                    + rule.get("description").asString() + ".";
        }
        String forms = typed(key).forms();
        boolean isNumber = rule.has("minimum");
        return origin(key) + key + " is " + found + ", allowed is "
                + (forms.isEmpty() ? allowed(rule, key) : isNumber ? allowed(rule, key) + ", " + forms : forms) + ".";
    }

    private String origin(String key) {
        String origin = origins.get(key);
        for (Map.Entry<String, String> set : origins.entrySet()) {
            if (origin == null && set.getKey().startsWith(key + ".")) {
                origin = set.getValue();
            }
        }
        return (origin == null ? fileName : origin) + ": ";
    }

    private static String allowed(JsonNode rule, String key) {
        if (rule.has("enum")) {
            var names = new ArrayList<String>();
            rule.get("enum").forEach(value -> names.add(value.asString()));
            return "one of " + String.join(", ", names);
        }
        String type = rule.path("type").isArray()
                ? rule.path("type").get(0).asString() + " or null"
                : rule.path("type").asString();
        if (rule.has("minLength")) {
            return "a text that is not empty"
                    + (rule.has("maxLength") ? ", of at most " + rule.get("maxLength") + " characters" : "");
        }
        String number = isSize(key) ? "a number of bytes " : "a whole number ";
        if (rule.has("maximum")) {
            return number + rule.get("minimum") + ".." + rule.get("maximum");
        }
        if (rule.has("minimum")) {
            return number + "from " + rule.get("minimum");
        }
        if (rule.has("pattern")) {
            return "a text of the form " + rule.get("pattern").asString();
        }
        return (type.startsWith("i") || type.startsWith("a") || type.startsWith("o") ? "an " : "a ") + type;
    }
}
