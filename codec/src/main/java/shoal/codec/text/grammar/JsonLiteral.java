package shoal.codec.text.grammar;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Writes the GBNF that allows exactly one JSON value. */
final class JsonLiteral {
    private JsonLiteral() {}

    static String gbnf(@Nullable Object value) {
        var json = new StringBuilder();
        writeJson(value, json, 0);
        return gbnfLiteral(json.toString());
    }

    private static String gbnfLiteral(String text) {
        var out = new StringBuilder("\"");
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            switch (c) {
                case '"' -> out.append("\\\"");
                case '\\' -> out.append("\\\\");
                default -> out.append(c);
            }
        }
        return out.append('"').toString();
    }

    private static void writeJson(@Nullable Object value, StringBuilder out, int deep) {
        if (deep > SchemaValues.MAX_DEPTH) {
            throw new MalformedException("a value in the JSON schema is nested deeper than " + SchemaValues.MAX_DEPTH);
        }
        switch (value) {
            case null -> out.append("null");
            case String text -> writeText(text, out);
            case Map<?, ?> map -> {
                out.append('{');
                String comma = "";
                for (Map.Entry<?, ?> entry : map.entrySet()) {
                    out.append(comma);
                    writeText(String.valueOf(entry.getKey()), out);
                    out.append(':');
                    writeJson(entry.getValue(), out, deep + 1);
                    comma = ",";
                }
                out.append('}');
            }
            case List<?> list -> {
                out.append('[');
                String comma = "";
                for (Object entry : list) {
                    out.append(comma);
                    writeJson(entry, out, deep + 1);
                    comma = ",";
                }
                out.append(']');
            }
            case Double tooLarge
            when tooLarge.isInfinite() ->
                throw new MalformedException("the JSON schema has a number that is too large");
            case Number number -> out.append(number);
            case Boolean truth -> out.append(truth);
            default -> throw new MalformedException("the JSON schema has a value of an unknown kind");
        }
    }

    private static void writeText(String text, StringBuilder out) {
        out.append('"');
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            switch (c) {
                case '"' -> out.append("\\\"");
                case '\\' -> out.append("\\\\");
                case '\n' -> out.append("\\n");
                case '\r' -> out.append("\\r");
                case '\t' -> out.append("\\t");
                default -> {
                    boolean lone = Character.isSurrogate(c)
                            && !(Character.isHighSurrogate(c)
                                            && i + 1 < text.length()
                                            && Character.isLowSurrogate(text.charAt(i + 1))
                                    || Character.isLowSurrogate(c)
                                            && i > 0
                                            && Character.isHighSurrogate(text.charAt(i - 1)));
                    if (c < ' ' || c == 0x7F || lone) {
                        out.append(String.format(Locale.ROOT, "\\u%04x", (int) c));
                    } else {
                        out.append(c);
                    }
                }
            }
        }
        out.append('"');
    }
}
