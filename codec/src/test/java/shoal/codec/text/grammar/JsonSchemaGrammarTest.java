package shoal.codec.text.grammar;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.codec.text.WordTokenizer;
import tools.jackson.core.JsonPointer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** What is drawn at random under a schema is valid JSON, and valid under the schema by a validator that nobody here wrote. */
class JsonSchemaGrammarTest {
    private static final WordTokenizer WORDS = WordTokenizer.ofBytesAnd(List.of(
            "{\"", "\": ", "\",", "\"}", "true", "false", "null", "12", "-1", "0.5", "name", "é", "🐟", "]}", "},{",
            "  "));
    private static final JsonMapper JSON = JsonMapper.shared();

    private static Grammar grammar(String schema) {
        return Grammar.parse(JsonSchemaGrammar.gbnf(JSON.readValue(schema, Object.class)), null);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{}",
                "true",
                "{\"type\":\"object\"}",
                "{\"type\":[\"string\",\"null\"]}",
                "{\"type\":\"integer\"}",
                "{\"type\":\"integer\",\"minimum\":7,\"maximum\":1203}",
                "{\"type\":\"integer\",\"minimum\":-35,\"exclusiveMaximum\":4}",
                "{\"type\":\"integer\",\"minimum\":995}",
                "{\"type\":\"integer\",\"maximum\":-18}",
                "{\"type\":\"integer\",\"exclusiveMinimum\":0}",
                "{\"type\":\"number\"}",
                "{\"type\":\"number\",\"minimum\":0,\"maximum\":1}",
                "{\"type\":\"number\",\"exclusiveMinimum\":-2.5,\"exclusiveMaximum\":13}",
                "{\"type\":\"number\",\"exclusiveMinimum\":0}",
                "{\"type\":\"number\",\"maximum\":-7}",
                "{\"type\":\"string\",\"minLength\":2,\"maxLength\":5}",
                "{\"type\":\"string\",\"minLength\":3}",
                "{\"type\":\"string\",\"maxLength\":0}",
                "{\"type\":\"string\",\"format\":\"date\"}",
                "{\"type\":\"string\",\"format\":\"time\"}",
                "{\"type\":\"string\",\"format\":\"date-time\"}",
                "{\"type\":\"string\",\"format\":\"uuid\"}",
                "{\"type\":\"string\",\"format\":\"duration\"}",
                "{\"type\":\"string\",\"format\":\"hostname\"}",
                "{\"type\":\"string\",\"format\":\"ipv4\"}",
                "{\"type\":\"string\",\"format\":\"ipv6\"}",
                "{\"anyOf\":[{\"anyOf\":[{\"not\":{}},{\"type\":\"string\"}]},{\"type\":\"null\"}]}",
                "{\"type\":\"string\",\"pattern\":\"^[a-f]{2,4}(-\\\\d+)?$\"}",
                "{\"type\":\"string\",\"pattern\":\"^(\\\\\\\\|\\\"|[\\\\t\\\\n]x)+$\"}",
                "{\"type\":\"string\",\"pattern\":\"ab|^c\"}",
                "{\"type\":\"string\",\"pattern\":\"^[^a-z]*[.]\\\\w$\"}",
                "{\"enum\":[\"a\\\"b\",1,null,{\"x\":[1,2.5]},\"é\\n\"]}",
                "{\"const\":{\"a\":[true,\"\\\\\"]}}",
                "{\"type\":\"array\",\"items\":{\"type\":\"boolean\"},\"minItems\":2,\"maxItems\":4}",
                "{\"type\":\"array\",\"items\":{\"type\":\"integer\"},\"maxItems\":0}",
                "{\"type\":\"array\",\"minItems\":1}",
                "{\"type\":\"array\",\"prefixItems\":[{\"type\":\"string\"},{\"type\":\"null\"}],\"items\":false}",
                "{\"type\":\"array\",\"prefixItems\":[{\"const\":1}],\"items\":{\"const\":2},\"minItems\":3,\"maxItems\":5}",
                "{\"type\":\"array\",\"prefixItems\":[{\"const\":1},{\"const\":2}],\"maxItems\":1}",
                "{\"type\":\"object\",\"properties\":{\"a\":{\"type\":\"integer\"},\"b\":{\"type\":\"string\"},\"c\":{}},\"required\":[\"b\"]}",
                "{\"type\":\"object\",\"properties\":{\"a\":{\"const\":1},\"b\":{\"const\":2}},\"additionalProperties\":false}",
                "{\"type\":\"object\",\"properties\":{\"a\":{\"const\":1},\"ab\":{\"const\":2},\"é\\\"\":{\"const\":3}},"
                        + "\"required\":[\"ab\"],\"additionalProperties\":{\"type\":\"boolean\"}}",
                "{\"type\":\"object\",\"required\":[\"x\",\"y\"]}",
                "{\"type\":\"object\",\"additionalProperties\":{\"type\":\"integer\"}}",
                "{\"anyOf\":[{\"type\":\"integer\"},{\"type\":\"array\",\"items\":{\"type\":\"null\"}}]}",
                "{\"oneOf\":[{\"type\":\"object\",\"properties\":{\"k\":{\"const\":\"a\"}},\"required\":[\"k\"]},"
                        + "{\"type\":\"object\",\"properties\":{\"k\":{\"const\":\"b\"}},\"required\":[\"k\"]}]}",
                "{\"allOf\":[{\"type\":\"object\",\"properties\":{\"a\":{\"type\":\"integer\",\"minimum\":3}},\"required\":[\"a\"]},"
                        + "{\"properties\":{\"a\":{\"maximum\":9},\"b\":{\"type\":\"string\"}},\"required\":[\"b\"]}]}",
                "{\"type\":\"object\",\"properties\":{\"t\":{\"type\":\"null\"}},\"required\":[\"t\"],"
                        + "\"anyOf\":[{\"properties\":{\"a\":{\"const\":1}},\"required\":[\"a\"]},{\"required\":[\"t\"]}]}",
                "{\"type\":[\"integer\",\"null\"],\"enum\":[\"a\",1,null,2.0,2.5]}",
                "{\"enum\":[5,10,20,\"a\",\"abc\"],\"exclusiveMinimum\":5,\"minLength\":2}",
                "{\"allOf\":[{\"enum\":[\"a\",\"b\"]},{\"const\":\"b\"}]}",
                "{\"allOf\":[{\"type\":[\"string\",\"number\",\"null\"]},{\"type\":[\"integer\",\"null\"]}]}",
                "{\"allOf\":[{\"type\":\"object\",\"properties\":{\"a\":{\"const\":1}},\"additionalProperties\":false},{\"properties\":{\"b\":{\"const\":2}}}]}",
                "{\"type\":\"object\",\"additionalProperties\":{\"type\":\"integer\"},\"allOf\":[{\"properties\":{\"b\":{\"maximum\":2}}}]}",
                "{\"allOf\":[{\"type\":\"array\",\"items\":{\"type\":\"integer\"}},{\"prefixItems\":[{\"minimum\":3},{}],\"items\":{\"maximum\":9}}]}",
                "{\"$defs\":{\"tree\":{\"type\":\"object\",\"properties\":{\"v\":{\"type\":\"integer\",\"minimum\":0,\"maximum\":9},"
                        + "\"kids\":{\"type\":\"array\",\"items\":{\"$ref\":\"#/$defs/tree\"},\"maxItems\":2}},\"required\":[\"v\"]}},"
                        + "\"$ref\":\"#/$defs/tree\"}",
                "{\"definitions\":{\"a~/b\":{\"type\":\"boolean\"}},\"type\":\"array\",\"items\":{\"$ref\":\"#/definitions/a~0~1b\"}}"
            })
    void whatIsDrawnIsValid(String text) {
        assertDrawsAreValid(text);
    }

    static void assertDrawsAreValid(String text) {
        JsonNode schema = JSON.readTree(text);
        var validator = SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
                .getSchema(schema);
        Grammar grammar = grammar(text);
        var matcher = new GrammarMatcher(grammar, WORDS);
        for (long seed = 0; seed < 25; seed++) {
            String drawn = draw(matcher, new Random(seed));
            JsonNode value = JSON.readTree(drawn);
            var errors = validator.validate(
                    value, context -> context.executionConfig(config -> config.formatAssertionsEnabled(true)));
            assertTrue(errors.isEmpty(), "seed " + seed + ": " + drawn + " " + errors);
        }
    }

    /** Tokens at random, those that close a little more often, so that texts end. */
    private static String draw(GrammarMatcher matcher, Random random) {
        List<Integer> ids = new ArrayList<>();
        var out = new java.io.ByteArrayOutputStream();
        while (true) {
            matcher.goTo(ids.stream().mapToInt(Integer::intValue).toArray(), 0);
            BitSet allowed = matcher.allowed();
            assertFalse(allowed.isEmpty(), "nothing fits behind " + out.toString(StandardCharsets.UTF_8));
            assertTrue(
                    out.size() < 5_000,
                    () -> "it does not end: "
                            + out.toString(StandardCharsets.UTF_8).substring(0, 300));
            int id = -1;
            int hurry = out.size() > 300 ? 2 : 5;
            for (int closing : new int[] {WORDS.end(), '}', ']', '"'}) {
                if (allowed.get(closing) && random.nextInt(hurry) == 0) {
                    id = closing;
                    break;
                }
            }
            int likely = "abc.".charAt(random.nextInt(4)); // what patterns wait for
            if (id < 0 && allowed.get(likely) && random.nextInt(3) > 0) {
                id = likely;
            }
            if (id < 0) {
                int[] choices = allowed.stream().toArray();
                id = choices[random.nextInt(choices.length)];
            }
            if (id == WORDS.end()) {
                return out.toString(StandardCharsets.UTF_8);
            }
            ids.add(id);
            out.writeBytes(WORDS.bytes(id, false));
        }
    }

    static GrammarMatcher matcher(String schema) {
        return new GrammarMatcher(grammar(schema), WORDS);
    }

    static boolean accepts(String schema, String json) {
        return accepts(matcher(schema), json);
    }

    static boolean accepts(GrammarMatcher matcher, String json) {
        byte[] bytes = json.getBytes(StandardCharsets.UTF_8);
        int[] ids = new int[bytes.length];
        for (int i = 0; i < ids.length; i++) {
            ids[i] = bytes[i] & 0xFF;
        }
        matcher.goTo(ids, 0);
        return matcher.mayEnd();
    }

    /** Every whole number around the limits, each way. */
    @Test
    void wholeNumbersAreThoseWithinTheLimits() {
        for (long seed = 0; seed < 60; seed++) {
            var random = new Random(seed);
            int a = random.nextInt(2400) - 1200;
            int b = random.nextInt(2400) - 1200;
            int min = Math.min(a, b);
            int max = Math.max(a, b);
            var matcher = new GrammarMatcher(
                    grammar("{\"type\":\"integer\",\"minimum\":" + min + ",\"maximum\":" + max + "}"), WORDS);
            for (int value = -1300; value <= 1300; value += 1 + random.nextInt(3)) {
                byte[] bytes = Integer.toString(value).getBytes(StandardCharsets.UTF_8);
                int[] ids = new int[bytes.length];
                for (int i = 0; i < ids.length; i++) {
                    ids[i] = bytes[i];
                }
                matcher.goTo(ids, 0);
                assertEquals(min <= value && value <= max, matcher.mayEnd(), value + " in " + min + ".." + max);
            }
        }
    }

    @Test
    void leavesRoomForWhatIsMeant() {
        String person =
                "{\"type\":\"object\",\"properties\":{\"name\":{\"type\":\"string\"},\"age\":{\"type\":\"integer\"}},\"required\":[\"name\"]}";
        assertTrue(accepts(person, "{\"name\": \"Zoë\", \"age\": 7}"));
        assertTrue(accepts(person, "{\n  \"name\": \"Z\"\n}"));
        assertFalse(accepts(person, "{\"age\": 7}"));
        assertFalse(accepts(person, "\n {\"name\": \"Z\"}"), "white space before the JSON only costs tokens");
        assertTrue(accepts("{\"type\":\"string\",\"format\":\"date\"}", "\"2024-02-29\""));
        assertFalse(accepts("{\"type\":\"string\",\"format\":\"date\"}", "\"2023-02-29\""));
        assertTrue(accepts("{\"type\":\"number\",\"minimum\":0}", "3.25"));
        assertFalse(accepts("{\"type\":\"number\",\"minimum\":0}", "-3.25"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            {"not":{}}                                   ~ the JSON schema's 'not' can't be kept to by a grammar; leave it out
            {"type":"array","uniqueItems":true}          ~ the JSON schema's 'uniqueItems' needs items from a fixed list, such as an enum; list them, or leave it out
            {"type":"wombat"}                            ~ the JSON schema's type 'wombat' is not known
            {"typ":"string"}                             ~ the JSON schema has 'typ', which is not known
            {"$ref":"http://example.com/x"}              ~ the JSON schema refers to 'http://example.com/x'; only places of its own, beginning with #, can be looked up
            {"$ref":"#/$defs/x"}                         ~ the JSON schema refers to '#/$defs/x', which is not there
            {"allOf":[{"type":"string"},{"type":"integer"}]} ~ the JSON schema wants the types [string] and [integer] at once
            {"type":"string","enum":[1,null]}            ~ the JSON schema allows none of the values that it lists
            {"enum":["a"],"pattern":"^a"}                ~ the JSON schema lists values, and has 'pattern' for them too; leave out what 'pattern' forbids, and 'pattern'
            {"enum":[]}                                  ~ the JSON schema's 'enum' is empty
            {"type":"integer","minimum":3,"maximum":2}   ~ the JSON schema leaves no whole number between 3 and 2
            {"type":"string","pattern":"(?<=a)"}         ~ the JSON schema's pattern has a look-behind near character 1, which a grammar can't say
            {"pattern":"^a{5}$","maxLength":4}           ~ no text fits the JSON schema's 'pattern' or 'format' and its lengths
            {"pattern":"a.{30}$","minLength":1}          ~ the JSON schema's 'pattern' is too complex for a grammar; simplify it, or leave out its lengths
            {"pattern":"(?=((a{999}){999}){999})"}       ~ the JSON schema's 'pattern' is too complex for a grammar; simplify it, or leave out its lengths
            {"pattern":"(?=(a*){999})"}                  ~ the JSON schema's 'pattern' is too complex for a grammar; simplify it, or leave out its lengths
            {"type":"integer","multipleOf":7}            ~ the JSON schema's 'multipleOf' must be 1, 0.1, 0.01 and so on; list the values, or leave it out
            {"items":{"enum":[1,1.0]},"uniqueItems":true,"minItems":2} ~ the JSON schema's 'minItems' is 2, but it allows 1 unique items
            {"propertyNames":{"maxLength":1},"required":["ab"]} ~ the JSON schema requires 'ab' and does not allow it
            {"propertyNames":{"not":{"const":"a"}}}                 ~ the JSON schema's 'not' can't be kept to by a grammar; leave it out
            {"name":"x","schema":{"type":"string"}}      ~ the JSON schema is wrapped in another object; give only what stands under 'schema'
            {"type":"function","function":{"parameters":{}}} ~ the JSON schema is wrapped in another object; give only what stands under 'function.parameters'
            {"$ref":"#/100%"}                            ~ the JSON schema refers to '#/100%', which is not there
            {"type":"array","minItems":20000}            ~ the JSON schema wants at least 19999 of something, allowed 0..10000
            [1]                                          ~ the JSON schema has [1] as a schema, it must be an object
            {"properties":{"a":null}}                    ~ the JSON schema has null as a schema, it must be an object
            {"const":1e400}                              ~ the JSON schema has a number that is too large
            {"type":"object","properties":{"a":false},"required":["a"]} ~ the JSON schema requires 'a' and does not allow it
            """)
    void refusesWhatItCantKeep(String schema, String message) {
        assertEquals(
                message,
                assertThrows(MalformedException.class, () -> grammar(schema)).getMessage());
    }

    @Test
    void manyOptionalProperties() {
        String properties = list(200, i -> "\"p" + i + "\":{\"type\":\"string\"}");
        String schema = "{\"type\":\"object\",\"properties\":{" + properties + "}}";
        assertTrue(accepts(schema, "{\"p7\": \"a\", \"p199\": \"b\"}"));
        assertFalse(accepts(schema, "{\"p200\": \"a\"}"));
    }

    /** A few kilobytes each, but they refer to the same again and again. */
    @Test
    void smallOnesThatGrowAreRefused() {
        var doubling = new StringBuilder();
        for (int i = 0; i < 9; i++) {
            String next = "{\"$ref\":\"#/$defs/a" + (i + 1) + "\"}";
            doubling.append("\"a" + i + "\":{\"allOf\":[" + list(4, _ -> next) + "]},");
        }
        refusesAsTooLarge("{\"$defs\":{" + doubling + "\"a9\":{}},\"allOf\":[{\"$ref\":\"#/$defs/a0\"}]}", "values");
        String texts = list(100, i -> "{\"$ref\":\"#/$defs/a" + i % 2 + "\"}");
        refusesAsTooLarge(
                "{\"$defs\":{\"a0\":{\"properties\":{" + list(50, i -> "\"p" + i + "\":{\"minLength\":1}")
                        + "}},\"a1\":{\"properties\":{" + list(50, i -> "\"p" + i + "\":{\"maxLength\":9}")
                        + "}}},\"allOf\":[" + texts + "]}",
                "values");
        String again = "\"anyOf\":[" + list(500, _ -> "{\"$ref\":\"#/$defs/a\",\"type\":\"object\"}") + "]}";
        refusesAsTooLarge(
                "{\"$defs\":{\"a\":{\"properties\":{" + list(500, i -> "\"p" + i + "\":false") + "}}}," + again,
                "values");
        refusesAsTooLarge(
                "{\"$defs\":{\"a\":{\"const\":{\"x\":\"" + "x".repeat(3_000) + "\"}}}," + again, "characters");
    }

    private static String list(int count, IntFunction<String> each) {
        return IntStream.range(0, count).mapToObj(each).collect(Collectors.joining(","));
    }

    private static void refusesAsTooLarge(String schema, String counted) {
        Object read = JSON.readValue(schema, Object.class);
        String message = assertThrows(MalformedException.class, () -> JsonSchemaGrammar.gbnf(read))
                .getMessage();
        assertTrue(message.startsWith("the JSON schema is too large") && message.contains(counted), message);
    }

    /** Each value in it, at any depth, gives way to what should not stand there. */
    @Test
    @Tag("deep")
    @Tag("parsers")
    void whatIsNoSchemaIsRefusedOrReadAsOne() {
        JsonNode all = JSON.readTree("""
                {"$defs":{"a":{"type":"string","minLength":1,"maxLength":9},"b":{"type":["null","integer"],"minimum":0}},
                "type":"object","required":["p","q"],"additionalProperties":{"type":"boolean"},"properties":{
                "p":{"allOf":[{"type":["integer","null"],"items":{},"required":["x"],"additionalProperties":{}},
                {"type":["integer","string"],"items":{"const":1},"required":["y"],"additionalProperties":{"enum":[2]}}]},
                "q":{"allOf":[{"properties":{"x":{"maximum":5}}},{"properties":{"x":{"exclusiveMaximum":4.5}}}]},
                "r":{"anyOf":[{"$ref":"#/$defs/a"},{"const":"c"},{"enum":["d",null]}]},
                "s":{"$ref":"#/$defs/b","maximum":7},"t":{"type":"string","pattern":"^a+$"},"u":{"format":"date"},
                "w":{"uniqueItems":true,"maxItems":2,"items":{"anyOf":[{"enum":[1],"multipleOf":1},{"type":"boolean"}]}},
                "x":{"propertyNames":{"pattern":"(?=a)","maxLength":3},"nullable":true},"y":{"patternProperties":{"a":{"multipleOf":0.1}}},
                "v":{"type":"array","prefixItems":[{"type":"null"}],"items":{"oneOf":[true]},"minItems":1,"maxItems":3}}}""");
        assertTrue(grammar(all.toString()).toString().length() > 0);
        List<JsonPointer> places = new ArrayList<>();
        collect(all, JsonPointer.empty(), places);
        int refused = 0;
        for (JsonPointer place : places) {
            for (String odd :
                    List.of("null", "7", "-1.5", "1e400", "\"#\"", "true", "[]", "[null]", "{}", "{\"$ref\":null}")) {
                String schema = with(all, place, JSON.readTree(odd)).toString();
                try {
                    grammar(schema);
                } catch (MalformedException told) {
                    refused++;
                } catch (RuntimeException fault) {
                    throw new AssertionError(place + " as " + odd, fault);
                }
            }
        }
        assertTrue(refused > places.size(), refused + " refused");
    }

    private static void collect(JsonNode node, JsonPointer at, List<JsonPointer> places) {
        places.add(at);
        node.propertyStream().forEach(member -> collect(member.getValue(), at.appendProperty(member.getKey()), places));
        for (int i = 0; node.isArray() && i < node.size(); i++) {
            collect(node.get(i), at.appendIndex(i), places);
        }
    }

    private static JsonNode with(JsonNode all, JsonPointer place, JsonNode value) {
        JsonNode copy = all.deepCopy();
        switch (copy.at(place.head() == null ? JsonPointer.empty() : place.head())) {
            case ObjectNode object
            when !place.matches() -> object.set(place.last().getMatchingProperty(), value);
            case ArrayNode array when !place.matches() -> array.set(place.last().getMatchingIndex(), value);
            default -> {
                return value;
            }
        }
        return copy;
    }

    @Test
    void circlesAreRefused() {
        for (String schema : List.of(
                "{\"$ref\":\"#\"}",
                "{\"$defs\":{\"a\":{\"allOf\":[{\"$ref\":\"#/$defs/a\"},{\"type\":\"string\"}]}},\"$ref\":\"#/$defs/a\"}",
                "{\"anyOf\":[{\"$ref\":\"#\"},{\"type\":\"null\"}]}",
                "{\"$ref\":\"#\",\"type\":\"string\"}",
                "{\"anyOf\":[{\"$ref\":\"#\"}],\"type\":\"string\"}",
                "{\"type\":\"array\",\"items\":".repeat(100) + "{}" + "}".repeat(100))) {
            assertThrows(MalformedException.class, () -> grammar(schema), schema.substring(0, 12));
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            duration | P1DT2H    | P
            email    | a.b@c.org | not known
            hostname | my-pc.lan | -pc
            ipv4     | 10.0.0.1  | 10.0.0.256
            ipv6     | fe80::1   | 1::2::3
            """)
    void aFormatIsHeld(String format, String valid, String invalid) {
        String schema = "{\"format\":\"" + format + "\"}";
        assertTrue(accepts(schema, '"' + valid + '"'));
        assertFalse(accepts(schema, '"' + invalid + '"'));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            {"items": {"format": "uri"}}                                  | uri
            {"format": "email", "pattern": "@"}                           | email
            {"type": "string", "contentEncoding": "base64"}               | contentEncoding
            {"type": "string", "maxlength": 3}                            | maxlength
            {"allOf": [{"unevaluatedItems": true}, {"unevaluatedItems": false}]} | unevaluatedItems
            {"oneOf": [{"type": "integer"}, {"minimum": 2}]}              | oneOf
            {"oneOf": [{"type": "integer", "format": "int32"}, {"type": "null"}]} |
            {"type": "object", "required": ["k"], "oneOf": [{"properties": {"k": {"const": 1}}}, {"properties": {"k": {"const": 2}}}]} |
            """)
    void whatIsNotEnforcedIsNamed(String schema, @Nullable String keyword) {
        assertEquals(
                keyword == null ? List.of() : List.of(keyword),
                JsonSchemaGrammar.notEnforced(JSON.readValue(schema, Object.class)).stream()
                        .map(remark -> remark.split("'")[1])
                        .toList());
    }
}
