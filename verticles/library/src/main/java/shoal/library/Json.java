package shoal.library;

import java.util.LinkedHashMap;
import java.util.Map;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.cfg.EnumFeature;
import tools.jackson.databind.json.JsonMapper;

/** The library's JSON mappers. */
final class Json {
    static final JsonMapper PLAIN = JsonMapper.builder().build();

    /** Reads values by the names that {@link TypeSchema} gives them, whatever annotations the type has for other purposes. */
    static final JsonMapper VALUES = JsonMapper.builder()
            .disable(MapperFeature.USE_ANNOTATIONS)
            .disable(EnumFeature.READ_ENUMS_USING_TO_STRING)
            .build();

    private Json() {}

    /** @param what names the text in the message of a failure */
    static Map<?, ?> object(String what, String json) {
        try {
            if (PLAIN.readValue(json, Object.class) instanceof Map<?, ?> object) {
                return object;
            }
        } catch (JacksonException broken) {
            throw new IllegalArgumentException(what + " is no JSON: " + broken.getOriginalMessage(), broken);
        }
        throw new IllegalArgumentException(what + " must be a JSON object");
    }

    /** An object whose keys keep their order, so that a prompt is the same in every run. */
    static Map<String, Object> ordered(Object... keysAndValues) {
        var object = new LinkedHashMap<String, Object>();
        for (int i = 0; i < keysAndValues.length; i += 2) {
            object.put((String) keysAndValues[i], keysAndValues[i + 1]);
        }
        return object;
    }
}
