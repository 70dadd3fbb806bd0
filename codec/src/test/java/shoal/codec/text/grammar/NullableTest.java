package shoal.codec.text.grammar;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.text.grammar.JsonSchemaGrammarTest.accepts;
import static shoal.codec.text.grammar.JsonSchemaGrammarTest.matcher;

import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import shoal.codec.base.MalformedException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Random schemas allow null in all the ways that generators write it. networknt's validator judges the same schema in draft
 * 2020-12, where {@code nullable} is a union with null.
 */
class NullableTest {
    private static final SchemaRegistry VALIDATORS =
            SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12);
    private static final List<String> VALUES =
            List.of("null", "true", "1", "7", "'a'", "'b'", "'2024-02-29'", "[1]", "{'k':1}");
    private static final List<String> FINITE = List.of(
            "'type':'null'",
            "'type':['boolean','null']",
            "'type':'integer','minimum':1,'maximum':3",
            "'const':null",
            "'const':'a'",
            "'enum':['a',7]",
            "'enum':['b',1,null]",
            "'type':'string','enum':['a','b',null]",
            "'type':['string','null'],'enum':['a']");
    private static final List<String> OTHERS = List.of(
            "'type':'string'",
            "'type':['string','null'],'maxLength':1",
            "'type':['null','number'],'minimum':2",
            "'type':'array','items':{'type':'integer'}",
            "'type':['object','null'],'properties':{'k':{'type':'integer'}},'required':['k']");

    /** One schema as it is given to the grammar, and to the validator. */
    private record Pair(String given, String standard) {}

    /** Schemas of the same seed, with the definitions that they refer to. */
    private static final class Drawn {
        private final Random random;
        private final boolean finite;
        private String given = "'none':{}";
        private String standard = given;
        private int definitions;

        Drawn(long seed, boolean finite) {
            random = new Random(seed);
            this.finite = finite;
        }

        Pair root(String form) {
            Pair inner = schema(2);
            return new Pair(
                    json("{'$defs':{" + given + "}," + form.formatted(inner.given) + "}"),
                    json("{'$defs':{" + standard + "}," + form.formatted(inner.standard) + "}"));
        }

        private Pair schema(int depth) {
            Pair keywords = depth == 0 ? leaf() : keywords(depth - 1);
            return switch (random.nextInt(6)) {
                case 0, 1, 2 ->
                    new Pair(
                            "{" + keywords.given
                                    + (random.nextInt(3) > 0 ? ",'nullable':true}" : ",'x-nullable':true}"),
                            "{'anyOf':[{" + keywords.standard + "},{'type':'null'}]}");
                case 3 -> new Pair("{" + keywords.given + ",'nullable':false}", "{" + keywords.standard + "}");
                default -> new Pair("{" + keywords.given + "}", "{" + keywords.standard + "}");
            };
        }

        private Pair leaf() {
            List<String> leaves = finite || random.nextBoolean() ? FINITE : OTHERS;
            String leaf = leaves.get(random.nextInt(leaves.size()));
            return new Pair(leaf, leaf);
        }

        private Pair keywords(int depth) {
            String kind = List.of("leaf", "$ref", "allOf", "anyOf", "oneOf").get(random.nextInt(5));
            if (kind.equals("leaf")) {
                return leaf();
            }
            String beside = random.nextInt(3) == 0 ? leaf().given + "," : "";
            Pair first = schema(depth);
            if (kind.equals("$ref")) {
                String name = "d" + definitions++;
                given += ",'" + name + "':" + first.given;
                standard += ",'" + name + "':" + first.standard;
                String reference = beside + "'$ref':'#/$defs/" + name + "'";
                return new Pair(reference, reference);
            }
            Pair second = random.nextInt(4) == 0 ? first : schema(depth);
            // A grammar takes oneOf as anyOf.
            return new Pair(
                    beside + "'" + kind + "':[" + first.given + "," + second.given + "]",
                    beside + "'" + kind.replace("one", "any") + "':[" + first.standard + "," + second.standard + "]");
        }
    }

    private static String json(String text) {
        return text.replace('\'', '"');
    }

    private static List<String> valid(Pair schema, List<String> values) {
        var validator = VALIDATORS.getSchema(schema.standard);
        return values.stream()
                .filter(value -> validator.validate(value, InputFormat.JSON).isEmpty())
                .toList();
    }

    private static void assertAgree(Pair schema, List<String> values) {
        List<String> valid = valid(schema, values);
        try {
            GrammarMatcher matcher = matcher(schema.given);
            assertEquals(
                    valid,
                    values.stream().filter(value -> accepts(matcher, value)).toList(),
                    schema.given);
        } catch (MalformedException refused) {
            assertEquals(List.of(), valid, schema.given + ": " + refused.getMessage());
        }
    }

    @Test
    void theGrammarAllowsWhatTheValidatorAllows() {
        for (long seed = 0; seed < 600; seed++) {
            assertAgree(
                    new Drawn(seed, false).root("'type':'array','items':%s"),
                    VALUES.stream().map(value -> json("[" + value + "]")).toList());
        }
    }

    @Test
    void nullIsOneOfTheUniqueItems() {
        for (long seed = 0; seed < 300; seed++) {
            assertAgree(
                    new Drawn(seed, true).root("'type':'array','uniqueItems':true,'items':%s"),
                    List.of("[null]", "[null,null]", "[1]", "[\"a\"]"));
        }
    }

    /** The types of a tool's parameters, and the grammar of calls in tags, are made from the cases. */
    @Test
    void nullIsOneOfTheCases() {
        for (long seed = 0; seed < 600; seed++) {
            Pair schema = new Drawn(seed, false).root("'type':'array','items':%s");
            if (!valid(schema, List.of("[null]", "[1]", "[\"a\"]")).isEmpty()) {
                Schema items = Schema.of(JsonMapper.shared().readValue(schema.given, Object.class))
                        .items();
                assertEquals(
                        !valid(schema, List.of("[null]")).isEmpty(),
                        items.cases().stream().anyMatch(each -> each.type().equals("null")),
                        schema.given);
            }
        }
    }

    @Test
    void aFormatStaysAndARefusalToo() {
        GrammarMatcher dates =
                matcher(json("{'allOf':[{'format':'date','x-nullable':true},{'type':['string','null']}]}"));
        assertEquals(
                List.of("null", "'2024-02-29'"),
                VALUES.stream().filter(value -> accepts(dates, json(value))).toList());
        var refusal = assertThrows(
                MalformedException.class,
                () -> matcher(json("{'allOf':[{'type':'string','nullable':true},{'not':{'type':'null'}}]}")));
        assertTrue(refusal.getMessage().contains("'not'"), refusal::getMessage);
    }
}
