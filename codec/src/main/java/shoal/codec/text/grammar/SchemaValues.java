package shoal.codec.text.grammar;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Reads the value of a schema's keyword, or says what is wrong with it. */
final class SchemaValues {
    static final int MAX_DEPTH = 64;

    private SchemaValues() {}

    static String times(BigInteger min, @Nullable BigInteger max) {
        BigInteger most = BigInteger.valueOf(GbnfParser.MAX_REPEAT);
        if (min.compareTo(most) > 0) {
            throw new MalformedException("the JSON schema wants at least " + min + " of something, allowed 0.." + most);
        }
        if (max != null && max.compareTo(min) < 0) {
            throw new MalformedException(
                    "the JSON schema wants at least " + min + " and at most " + max + " of something");
        }
        return "{" + min + "," + (max == null ? "" : max.min(most)) + "}";
    }

    static @Nullable BigInteger count(Map<String, @Nullable Object> schema, String key) {
        if (schema.get(key) == null) {
            return null;
        }
        BigDecimal value = decimal(schema.get(key), key);
        if (value.signum() < 0 || value.stripTrailingZeros().scale() > 0 || value.precision() > 100) {
            throw new MalformedException("the JSON schema's '" + key + "' is " + shortened(value.toString())
                    + ", it must be a whole number from 0 on");
        }
        return value.toBigInteger();
    }

    static BigDecimal decimal(@Nullable Object value, String key) {
        if (value instanceof Number number && Double.isFinite(number.doubleValue())) {
            BigDecimal decimal = new BigDecimal(number.toString());
            if (Math.abs(decimal.scale()) <= 400) {
                return decimal;
            }
        }
        throw new MalformedException(
                "the JSON schema's '" + key + "' is " + shortened(String.valueOf(value)) + ", it must be a number");
    }

    static String text(@Nullable Object value, String key) {
        if (value instanceof String text) {
            return text;
        }
        throw new MalformedException(
                "the JSON schema's '" + key + "' has " + shortened(String.valueOf(value)) + ", it must be a text");
    }

    static List<?> list(@Nullable Object value, String key) {
        if (value instanceof List<?> list) {
            return list;
        }
        throw new MalformedException(
                "the JSON schema's '" + key + "' is " + shortened(String.valueOf(value)) + ", it must be a list");
    }

    @SuppressWarnings("unchecked") // A JSON reader's maps have strings as keys.
    static Map<String, @Nullable Object> map(@Nullable Object value, String key) {
        if (value instanceof Map<?, ?> map) {
            return (Map<String, @Nullable Object>) map;
        }
        throw new MalformedException("the JSON schema has " + shortened(String.valueOf(value)) + " as " + shortened(key)
                + ", it must be an object");
    }

    static Map<String, @Nullable Object> without(Map<String, @Nullable Object> schema, String key) {
        Map<String, @Nullable Object> rest = new LinkedHashMap<>(schema);
        rest.remove(key);
        return rest;
    }

    static String shortened(String text) {
        String line = text.lines().findFirst().orElse("");
        return line.length() > 60 ? line.substring(0, 60) + "…" : line;
    }

    static List<?> types(Object type) {
        return type instanceof List<?> several ? several : List.of(type);
    }
}
