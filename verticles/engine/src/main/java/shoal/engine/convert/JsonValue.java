package shoal.engine.convert;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgufReader;
import tools.jackson.core.JacksonException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.core.json.JsonReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.MissingNode;
import tools.jackson.databind.node.ObjectNode;

/** A JSON value that knows its file and path, so that a refusal can name both. JSON's null counts as absent. */
final class JsonValue {
    private static final int SHOWN_CHARACTERS = 120;

    // Python writes Infinity and NaN. The keys of a vocabulary occur once each, so a symbol table would only cost.
    private static final JsonMapper MAPPER = new JsonMapper(JsonFactory.builder()
            .enable(JsonReadFeature.ALLOW_NON_NUMERIC_NUMBERS)
            .disable(JsonFactory.Feature.CANONICALIZE_PROPERTY_NAMES)
            .build());

    private final @Nullable JsonValue parent;
    /** The key or index in the parent; the file's name for the root. */
    private final Object name;

    private final JsonNode node;

    private JsonValue(@Nullable JsonValue parent, Object name, JsonNode node) {
        this.parent = parent;
        this.name = name;
        this.node = node;
    }

    static JsonValue parse(String file, byte[] bytes) {
        JsonValue root = parseAny(file, bytes);
        if (!root.node.isObject()) {
            throw new MalformedException(file + " holds no JSON object" + GgufReader.DAMAGED);
        }
        return root;
    }

    /** As {@link #parse}, for a file that need not hold an object. */
    static JsonValue parseAny(String file, byte[] bytes) {
        try {
            return new JsonValue(null, file, MAPPER.readTree(bytes));
        } catch (JacksonException malformed) {
            var at = malformed.getLocation();
            throw new MalformedException(
                    file + " is not valid JSON"
                            + (at == null ? "" : " at line " + at.getLineNr() + ", column " + at.getColumnNr())
                            + ". Correct the file; if it is cut short, download it again.",
                    malformed);
        }
    }

    static JsonValue absent(String file) {
        return new JsonValue(null, file, MissingNode.getInstance());
    }

    /** This object with values for the keys that it lacks. An explicit null stays, as it does in transformers. */
    JsonValue withDefaults(Map<String, Object> defaults) {
        ObjectNode merged = MAPPER.valueToTree(defaults);
        keys().forEach(key -> merged.set(key, node.get(key)));
        return new JsonValue(parent, name, merged);
    }

    JsonValue get(String key) {
        requireObject();
        return new JsonValue(this, key, node.path(key));
    }

    /** The other value if only that one is present, else this one. */
    JsonValue or(JsonValue other) {
        return isPresent() || !other.isPresent() ? this : other;
    }

    boolean isPresent() {
        return !node.isMissingNode() && !node.isNull();
    }

    boolean isText() {
        return node.isString();
    }

    boolean isList() {
        return node.isArray();
    }

    boolean isObject() {
        return node.isObject();
    }

    boolean isFalse() {
        return node.isBoolean() && !node.booleanValue();
    }

    double numberOrNaN() {
        return node.isNumber() ? node.numberValue().doubleValue() : Double.NaN;
    }

    /** The keys in the file's order; none if the value is absent. */
    Collection<String> keys() {
        requireObject();
        return node.propertyNames();
    }

    /** The elements of a list; none if the value is absent. */
    List<JsonValue> elements() {
        if (isPresent() && !isList()) {
            throw invalid("a list");
        }
        var elements = new ArrayList<JsonValue>(node.size());
        for (int i = 0; i < node.size(); i++) {
            elements.add(new JsonValue(this, i, node.get(i)));
        }
        return elements;
    }

    String text() {
        if (!isText()) {
            throw invalid("a string");
        }
        return node.stringValue();
    }

    String text(String absent) {
        return isPresent() ? text() : absent;
    }

    boolean flag(boolean absent) {
        if (isPresent() && !node.isBoolean()) {
            throw invalid("true or false");
        }
        return isPresent() ? node.booleanValue() : absent;
    }

    long longInteger(long min, long max) {
        if (!node.canConvertToExactIntegral()
                || !node.canConvertToLong()
                || node.longValue() < min
                || node.longValue() > max) {
            throw invalid("a whole number in " + min + ".." + max);
        }
        return node.longValue();
    }

    int integer(int min, int max) {
        return (int) longInteger(min, max);
    }

    int integer(int min, int max, int absent) {
        return isPresent() ? integer(min, max) : absent;
    }

    /** A number that is positive and finite as a float too. */
    double positive() {
        double value = node.isNumber() ? node.numberValue().doubleValue() : 0;
        if (!(value >= Float.MIN_VALUE && value <= Float.MAX_VALUE)) {
            throw invalid("a positive number");
        }
        return value;
    }

    double positive(double absent) {
        return isPresent() ? positive() : absent;
    }

    /** The refusal of a value that no intact file has. */
    MalformedException invalid(String expected) {
        return new MalformedException(
                path() + " is " + this + ", expected " + expected + ". Correct the file, or use a GGUF release.");
    }

    /** The refusal of a valid value that Shoal would compute differently from the publisher. */
    MalformedException unsupported(String supported) {
        return new MalformedException(
                path() + " is " + this + "; the converter supports " + supported + "." + HfFileSelector.USE_GGUF);
    }

    private void requireObject() {
        if (isPresent() && !node.isObject()) {
            throw invalid("an object");
        }
    }

    private String path() {
        return parent == null
                ? name.toString()
                : parent.path() + (parent.parent == null ? ": " : ".") + shorten(name.toString());
    }

    static String shorten(String text) {
        return text.length() <= SHOWN_CHARACTERS ? text : text.substring(0, SHOWN_CHARACTERS) + "…";
    }

    @Override
    public String toString() {
        return node.isMissingNode() ? "missing" : shorten(node.toString());
    }
}
