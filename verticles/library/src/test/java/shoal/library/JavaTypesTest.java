package shoal.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.lang.reflect.Method;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.text.grammar.JsonSchemaGrammar;

/** Java types and methods as the model sees them, and its JSON as Java values. */
final class JavaTypesTest {
    enum Size {
        SMALL,
        LARGE;

        @Override
        public String toString() {
            return "not the name";
        }
    }

    @Description("A dish")
    private record Dish(
            @JsonProperty("other") @MaxLength(9) String name,
            Size size,
            @Description("in grams") Optional<Short> weight) {}

    private record Order(
            List<Dish> dishes,
            @Nullable LocalDate day,
            Map<String, Boolean> flags,
            @MaxLength(2) double[] prices) {}

    private record Tree(long value, Set<Tree> children) {}

    private record Odd(List<Thread> threads) {}

    private static void assertJson(String expected, Object schema) {
        assertEquals(expected.replace('\'', '"').replace("\n", ""), Json.PLAIN.writeValueAsString(schema));
        JsonSchemaGrammar.gbnf(schema, key -> {
            throw new AssertionError("the grammar does not know " + key);
        });
    }

    private static <T> T read(String json, Class<T> type) {
        var reply = Message.assistant(json.replace('\'', '"'));
        return TypedAnswer.read(new Answer(List.of(reply), Answer.Finish.STOP, new Answer.Usage(0, 0, 0), ""), type);
    }

    @Test
    void nestedRecords() {
        assertJson("""
                {'type':'object','properties':{'dishes':{'type':'array','items':{'type':'object','properties':{
                'name':{'type':'string','maxLength':9},'size':{'type':'string','enum':['SMALL','LARGE']},
                'weight':{'anyOf':[{'type':'integer','minimum':-32768,'maximum':32767},{'type':'null'}],'description':'in grams'}},
                'required':['name','size','weight'],'description':'A dish'}},
                'day':{'anyOf':[{'type':'string','format':'date'},{'type':'null'}]},
                'flags':{'type':'object','additionalProperties':{'type':'boolean'}},
                'prices':{'type':'array','items':{'type':'number'},'maxItems':2}},'required':['dishes','day','flags','prices']}
                """, TypeSchema.forGrammar(Order.class));
        Order order = read("""
                {'dishes': [{'name': 'soup', 'size': 'LARGE', 'weight': null}, {'name': 'tea', 'size': 'SMALL', 'weight': 5}],
                 'day': '2026-02-28', 'flags': {'hot': true}, 'prices': [1.5]}""", Order.class);
        assertEquals(
                List.of(new Dish("soup", Size.LARGE, Optional.empty()), new Dish("tea", Size.SMALL, Optional.of((short)
                        5))),
                order.dishes());
        assertEquals(LocalDate.of(2026, 2, 28), order.day());
    }

    @Test
    void aRecordThatContainsItself() {
        assertJson("""
                {'$ref':'#/$defs/Tree1','$defs':{'Tree1':{'type':'object','properties':{
                'value':{'type':'integer','minimum':-9223372036854775808,'maximum':9223372036854775807},
                'children':{'type':'array','items':{'$ref':'#/$defs/Tree1'}}},'required':['value','children']}}}
                """, TypeSchema.forGrammar(Tree.class));
    }

    @Test
    void anUnsupportedTypeIsNamedWithItsPlace() {
        var failure = assertThrows(IllegalArgumentException.class, () -> TypeSchema.forPrompt(Odd.class));
        assertTrue(failure.getMessage().startsWith("Odd.threads has the type java.lang.Thread"), failure::getMessage);
    }

    static class Kitchen {
        @Tool("Cooks")
        private String cook(@Description("how many") int count, Optional<Size> size, @Nullable String note) {
            if (count == 0) {
                throw new IllegalStateException("the stove is cold");
            } else if (count < 0) {
                throw new StackOverflowError();
            }
            return count + " " + size.map(Size::name).orElse("-") + " " + note;
        }
    }

    @Test
    void aToolGetsItsArgumentsAndTheModelLearnsOfMistakes() {
        ToolMethod cook = ToolMethod.allOf(new Kitchen() {}).getFirst();
        assertJson("""
                {'type':'object','properties':{'count':{'type':'integer','description':'how many'},
                'size':{'type':'string','enum':['SMALL','LARGE']},'note':{'type':'string'}},'required':['count']}
                """, cook.schema());
        assertEquals("2 - null", cook.call("{\"count\": 2}"));
        assertEquals("2 LARGE hot", cook.call("{\"note\": \"hot\", \"count\": 2, \"size\": \"LARGE\"}"));
        assertEquals("Error: the stove is cold", cook.call("{\"count\": 0}"));
        assertEquals("Error: the argument count is missing.", cook.call("{}"));
        assertTrue(cook.call("{\"count\": 9999999999}").startsWith("Error: the arguments are wrong"));
        assertThrows(StackOverflowError.class, () -> cook.call("{\"count\": -1}"));
        assertThrows(IllegalArgumentException.class, () -> Options.DEFAULT.tools(new Kitchen(), new Kitchen()));
        assertThrows(IllegalArgumentException.class, () -> Options.DEFAULT.tools("no tools"));
    }

    /** Most programs are compiled with debug information, and without {@code -parameters}. */
    @Test
    void parameterNamesComeFromDebugInformationToo() throws Exception {
        Method cook = Kitchen.class.getDeclaredMethod("cook", int.class, Optional.class, String.class);
        assertEquals(List.of("count", "size", "note"), ParameterNames.inDebugInformation(cook));
        Method bodiless = Comparable.class.getMethod("compareTo", Object.class);
        assertThrows(IllegalArgumentException.class, () -> ParameterNames.of(bodiless));
    }
}
