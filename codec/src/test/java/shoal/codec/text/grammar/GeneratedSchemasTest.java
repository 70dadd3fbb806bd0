package shoal.codec.text.grammar;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.text.grammar.JsonSchemaGrammarTest.accepts;
import static shoal.codec.text.grammar.JsonSchemaGrammarTest.assertDrawsAreValid;
import static shoal.codec.text.grammar.JsonSchemaGrammarTest.matcher;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.MalformedException;

/** These schemas have the forms that pydantic, zod and OpenAPI write. Each row has a schema, a value it allows and one it forbids. */
class GeneratedSchemasTest {
    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '`', textBlock = """
            {"type":"object","properties":{"k":{"$ref":"#","x-order":1,"widget":"tree"}}} ~ {"k":{"k":{}}} ~ {"k":1}
            {"type":"object","properties":{"k":{"$ref":"#","type":"object"}}} ~ {"k":{"k":{}}} ~ {"k":1}
            {"type":"object","properties":{"k":{"allOf":[{"$ref":"#"}],"description":"x"}}} ~ {"k":{"k":{}}} ~ {"k":1}
            {"type":"object","properties":{"k":{"oneOf":[{"$ref":"#"},{"const":2}],"discriminator":{"propertyName":"t"}}}} ~ {"k":{"k":2}} ~ {"k":1}
            {"properties":{"enum":{"$ref":"#/$defs/const"}},"$defs":{"const":{"const":{"$ref":"x"}}}} ~ {"enum":{"$ref":"x"}} ~ {"enum":1}
            {"$defs":{"a":{"$defs":{"b":{"const":1}}}},"$ref":"#/$defs/a/$defs/b"} ~ 1 ~ 2
            {"items":{"$ref":"#/$defs/c"},"uniqueItems":true,"$defs":{"c":{"enum":["a","b","c"]}}} ~ ["c","a"] ~ ["a","c","a"]
            {"items":{"type":["boolean","null"]},"uniqueItems":true,"minItems":2,"maxItems":2} ~ [null,true] ~ [true]
            {"items":{"type":"integer","minimum":1,"maximum":49},"uniqueItems":true,"minItems":3,"maxItems":4} ~ [1,7,49] ~ [1,7,7]
            {"items":{"type":"integer","minimum":1,"maximum":12},"uniqueItems":true} ~ [1,2,3,12] ~ [2,2]
            {"items":{"type":"string"},"uniqueItems":true,"maxItems":1} ~ ["a"] ~ ["a","b"]
            {"propertyNames":{"type":"string"},"additionalProperties":{"type":"integer"}} ~ {"é":1} ~ {"a":"b"}
            {"propertyNames":{"enum":["a","b"]},"additionalProperties":{"type":"integer"}} ~ {"b":1} ~ {"c":1}
            {"propertyNames":{"anyOf":[{"const":"a"},{"const":"b"}]},"required":["a"]} ~ {"a":1,"b":[]} ~ {"b":1}
            {"propertyNames":{"format":"date"}} ~ {"2024-02-29":1} ~ {"today":1}
            {"propertyNames":{"pattern":"^[ab]+$"},"properties":{"a":{"const":1},"c":{}},"additionalProperties":{"const":2}} ~ {"a":1,"ab":2} ~ {"a":2}
            {"patternProperties":{"^a+$":{"const":1}},"propertyNames":{"maxLength":2}} ~ {"aa":1} ~ {"aaa":1}
            {"pattern":"^(?!^[-+.]*$)[+-]?[0-9]*[.]?[0-9]*$"} ~ "-12.50" ~ "-."
            {"pattern":"^(?!^[-+.]*$)(?:[0-9]{0,3}|(?=[0-9.]{1,6}$)[0-9]*[.][0-9]{0,2}$)"} ~ "123.45" ~ "12 apples"
            {"pattern":"^[a-z]+$","minLength":3,"maxLength":9000} ~ "abc" ~ "ab"
            {"pattern":"^(?=.{1,253}$)[a-z]{1,63}([.][a-z]{1,63})*$"} ~ "www.example.org" ~ "a..b"
            {"pattern":"^(?<word>\\\\S+)$"} ~ "ab" ~ "a\u00a0b"
            {"allOf":[{"pattern":"^a.*"},{"pattern":".*z$"}],"maxLength":4} ~ "a\\"z" ~ "abcdz"
            {"format":"date","minLength":1} ~ "2024-02-29" ~ "today"
            {"type":"number","multipleOf":0.01,"minimum":0.01,"maximum":999.99} ~ 0.99 ~ 1.001
            """)
    void aValidatorAgrees(String schema, String allowed, String forbidden) {
        assertTrue(accepts(schema, allowed));
        assertFalse(accepts(schema, forbidden));
        assertDrawsAreValid(schema);
    }

    /** A validator of draft 2020-12 does not read these as their authors do. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '`', textBlock = """
            {"properties":{"k":{"$ref":"#","nullable":true}},"required":["k"]} ~ {"k":{"k":null}} ~ null
            {"allOf":[{"type":"string","nullable":true},{"type":"string"}]} ~ "a" ~ null
            {"type":"integer","minimum":0,"exclusiveMinimum":true} ~ 1 ~ 0
            {"prefixItems":[{"$defs":{"x":{"const":1}},"$ref":"#/$defs/x"},{"$defs":{"x":{"const":2}},"$ref":"#/$defs/x"}]} ~ [1,2] ~ [1,1]
            {"$defs":{"x":{"const":1}},"items":{"$defs":{"x":{"const":2}},"$ref":"#/$defs/x"}} ~ [1] ~ [2]
            {"$defs":{"x":{"const":1}},"items":{"$id":"inner","$defs":{"x":{"const":2}},"$ref":"#/$defs/x"}} ~ [2] ~ [1]
            """)
    void openApiAndPastedSchemasKeepTheirMeaning(String schema, String allowed, String forbidden) {
        assertTrue(accepts(schema, allowed));
        assertFalse(accepts(schema, forbidden));
    }

    @Test
    @Tag("deep")
    @Tag("parsers")
    void patternsWithLengthsMatchWhatTheJdkMatches() {
        List<String> texts = new ArrayList<>(List.of(""));
        for (int i = 0; texts.get(i).length() < 4; i++) {
            texts.addAll(List.of(texts.get(i) + "a", texts.get(i) + "b", texts.get(i) + "c"));
        }
        for (long seed = 0; seed < 400; seed++) {
            var random = new Random(seed);
            String pattern = random.nextBoolean() ? pattern(random, 2) : "^" + pattern(random, 2) + "$";
            int min = random.nextInt(3);
            int max = 2 + random.nextInt(4);
            String schema = "{\"pattern\":\"" + pattern + "\",\"minLength\":" + min
                    + (max < 4 ? ",\"maxLength\":" + max : "") + "}";
            List<String> expected = texts.stream()
                    .filter(text -> text.length() >= min && text.length() <= max)
                    .filter(Pattern.compile(pattern).asPredicate())
                    .toList();
            try {
                GrammarMatcher matcher = matcher(schema);
                assertEquals(
                        expected,
                        texts.stream()
                                .filter(text -> accepts(matcher, '"' + text + '"'))
                                .toList(),
                        schema);
            } catch (MalformedException refused) {
                assertEquals(List.of(), expected, schema + ": " + refused.getMessage());
            }
        }
    }

    private static String pattern(Random random, int depth) {
        var out = new StringBuilder();
        for (int parts = 1 + random.nextInt(3); parts > 0; parts--) {
            String times = List.of("", "", "", "*", "+", "?", "{0,2}").get(random.nextInt(7));
            out.append(
                    switch (random.nextInt(depth == 0 ? 5 : 8)) {
                        case 4 -> random.nextBoolean() ? "^" : "$";
                        case 5, 6 -> "(" + pattern(random, depth - 1) + "|" + pattern(random, depth - 1) + ")" + times;
                        case 7 -> (random.nextBoolean() ? "(?=" : "(?!") + pattern(random, depth - 1) + ")";
                        default -> List.of("a", "b", "[^a]", ".").get(random.nextInt(4)) + times;
                    });
        }
        return out.toString();
    }

    @Test
    void fractionsAreThoseWithinTheLimits() {
        for (long seed = 0; seed < 60; seed++) {
            var random = new Random(seed);
            int min = 25 * (random.nextInt(20) - 10);
            int max = min + 1 + random.nextInt(250);
            String schema = "{\"exclusiveMinimum\":" + hundredths(min) + ",\"maximum\":" + hundredths(max) + "}";
            GrammarMatcher matcher = matcher(schema);
            for (int value = -300; value <= 500; value++) {
                assertEquals(
                        min < value && value <= max,
                        accepts(matcher, hundredths(value)),
                        hundredths(value) + " in " + schema);
            }
        }
    }

    private static String hundredths(int count) {
        return BigDecimal.valueOf(count, 2).stripTrailingZeros().toPlainString();
    }
}
