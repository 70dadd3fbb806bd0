package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.shortened;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** A $ref, with the schemas around it in which its JSON pointer (RFC 6901) may be looked up. */
final class SchemaReference {
    private final String pointer;
    private final List<Map<String, @Nullable Object>> scopes;

    /** @param scopes the root of its document, then the enclosing schemas with definitions, innermost first */
    SchemaReference(String pointer, List<Map<String, @Nullable Object>> scopes) {
        this.pointer = pointer;
        this.scopes = scopes;
    }

    /** The root decides, as the standard has it. The other scopes serve a schema that was pasted into another with its $defs. */
    Object target() {
        if (!pointer.startsWith("#")) {
            throw new MalformedException("the JSON schema refers to '" + shortened(pointer)
                    + "'; only places of its own, beginning with #, can be looked up");
        }
        if (pointer.matches("#[A-Za-z_][\\w.-]*")) {
            throw new MalformedException("the JSON schema refers to the anchor '" + shortened(pointer)
                    + "'; give its place instead, such as #/$defs/name");
        }
        List<String> keys = Arrays.stream(pointer.substring(1).split("/"))
                .filter(step -> !step.isEmpty())
                .map(SchemaReference::unescaped)
                .toList();
        for (Object scope : scopes) {
            Object at = scope;
            for (int i = 0; i < keys.size() && at != null; i++) {
                at = child(at, keys.get(i));
            }
            if (at != null) {
                return at;
            }
        }
        throw new MalformedException("the JSON schema refers to '" + shortened(pointer) + "', which is not there");
    }

    private static String unescaped(String step) {
        String encoded = step.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B");
        return URLDecoder.decode(encoded, StandardCharsets.UTF_8)
                .replace("~1", "/")
                .replace("~0", "~");
    }

    private static @Nullable Object child(Object parent, String key) {
        if (parent instanceof List<?> list && key.matches("[0-9]{1,6}") && Integer.parseInt(key) < list.size()) {
            return list.get(Integer.parseInt(key));
        }
        return parent instanceof Map<?, ?> map ? map.get(key) : null;
    }

    @Override
    public String toString() {
        return pointer;
    }
}
