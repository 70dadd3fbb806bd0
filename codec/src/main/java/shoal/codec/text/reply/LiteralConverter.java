package shoal.codec.text.reply;

import java.time.LocalDateTime;
import java.util.Collections;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.jinja.Template;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Converts between JSON and the similar notations in which models write values. */
final class LiteralConverter {
    private static final Template SPACED = Template.parse("{{ value | tojson }}");
    private static final Map<String, String> PYTHON =
            Map.of("True", "true", "False", "false", "None", "null", "(", "[", ")", "]");
    private static final Pattern WORD = Pattern.compile("([\\p{L}\\p{N}_.$@+-]++)(\\s*+:)?|.", Pattern.DOTALL);
    private static final Pattern CODE_ESCAPE =
            Pattern.compile("\\\\(?:x\\p{XDigit}{2}|u\\p{XDigit}{4}|U00(?:0\\p{XDigit}|10)\\p{XDigit}{4})");
    private static final String ESCAPES = "\"\\bfnrt/'";
    private static final String ESCAPED = "\"\\\b\f\n\r\t/'";

    private LiteralConverter() {}

    static String json(String string) {
        return JsonMapper.shared().writeValueAsString(string);
    }

    /** Writes JSON with the spacing that models know from their templates. */
    static String spacedJson(@Nullable Object value) {
        return SPACED.render(Collections.singletonMap("value", value), LocalDateTime.MIN);
    }

    /** Appends a character as it stands in a JSON string. */
    static void escape(char c, StringBuilder json) {
        if (c >= ' ' && c != '"' && c != '\\') {
            json.append(c);
        } else if (ESCAPED.indexOf(c) >= 0) {
            json.append('\\').append(ESCAPES.charAt(ESCAPED.indexOf(c)));
        } else {
            json.append("\\u").append(HexFormat.of().toHexDigits(c));
        }
    }

    /** Returns a missing node unless the text is exactly one JSON value. */
    static JsonNode parse(String json) {
        try {
            return JsonMapper.shared().readTree(json);
        } catch (JacksonException malformed) {
            return JsonMapper.shared().missingNode();
        }
    }

    /** Whether an object in this valid JSON has a key twice, of which a reader keeps the last. */
    static boolean repeatsAKey(String json) {
        try {
            JsonMapper.shared()
                    .reader()
                    .with(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
                    .readTree(json);
            return false;
        } catch (JacksonException repeated) {
            return true;
        }
    }

    /**
     * Translates a JSON or Python literal, whose keys may be bare. Numbers keep their digits.
     *
     * @param quote a further quotation mark, between which nothing is escaped; or the empty string
     */
    static Optional<String> toJson(String literal, String quote) {
        String text = literal.strip();
        var json = new StringBuilder();
        Matcher word = WORD.matcher(text);
        int at = 0;
        int tuples = 0;
        while (at < text.length()) {
            if (!quote.isEmpty() && text.startsWith(quote, at)) {
                int end = text.indexOf(quote, at + quote.length());
                if (end < 0) {
                    return Optional.empty();
                }
                json.append(json(text.substring(at + quote.length(), end)));
                at = end + quote.length();
            } else if (text.charAt(at) == '"' || text.charAt(at) == '\'') {
                at = string(text, at, json);
            } else if (word.find(at)) {
                json.append(
                        word.group(2) != null
                                ? json(word.group(1)) + ":"
                                : PYTHON.getOrDefault(word.group(), word.group()));
                tuples += word.group().equals("(") ? 1 : word.group().equals(")") ? -1 : 0;
                at = word.end();
            }
        }
        return tuples == 0
                ? Optional.of(json.toString()).filter(made -> !parse(made).isMissingNode())
                : Optional.empty();
    }

    /** Translates the string that begins at the index, and returns the index after it. */
    private static int string(String text, int start, StringBuilder json) {
        Matcher code = CODE_ESCAPE.matcher(text);
        json.append('"');
        for (int at = start + 1; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c == text.charAt(start)) {
                json.append('"');
                return at + 1;
            }
            if (c == '\\' && code.region(at, text.length()).lookingAt()) {
                for (char half : Character.toChars(HexFormat.fromHexDigits(text, at + 2, code.end()))) {
                    json.append("\\u").append(HexFormat.of().toHexDigits(half));
                }
                at = code.end() - 1;
            } else if (c == '\\' && at + 1 < text.length() && ESCAPES.indexOf(text.charAt(at + 1)) >= 0) {
                escape(ESCAPED.charAt(ESCAPES.indexOf(text.charAt(++at))), json);
            } else {
                escape(c, json);
            }
        }
        return text.length();
    }
}
