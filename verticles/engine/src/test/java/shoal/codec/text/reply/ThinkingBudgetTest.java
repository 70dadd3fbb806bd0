package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.ThinkingBudget;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/** A model that would think for ever is stopped at its budget in each published template, and then answers. */
@Tag("parsers")
class ThinkingBudgetTest {
    private static final int BUDGET = 20;
    private static final Object SCHEMA = Family.json("{'const': 9}");
    private static final List<?> TOOLS = List.of(Family.tool(
            "add",
            Family.json(
                    "{'type': 'object', 'properties': {'a': {'const': 4}}, 'required': ['a'], 'additionalProperties': false}"),
            true));

    static Stream<Family> families() throws IOException {
        return RoundTripTest.families().stream()
                .filter(family -> family.format().thinks());
    }

    /** It likes best to think again, and else to write the family's turn with a thought of characters that take several tokens. */
    private static final class Brooder {
        final Family family;
        final List<Integer> prompt;
        final List<?> tools;
        final Sampling sampling;
        final List<Integer> opening;
        final List<Integer> thought;
        final List<Integer> closing;
        final List<Integer> answer;

        Brooder(Family family, List<?> tools, @Nullable Object schema, int budget) {
            this.family = family;
            this.tools = tools;
            prompt = family.prompt(tools);
            ChatFormat format = family.format();
            ToolChoice choice =
                    tools.isEmpty() ? ToolChoice.AUTO : new ToolChoice(ToolChoice.Mode.REQUIRED, null, false);
            String grammar = format.grammar(prompt, Continuation.NONE, tools, choice, schema);
            ThinkingBudget limit = Objects.requireNonNull(format.thinkingBudget(
                    grammar,
                    prompt,
                    Continuation.NONE,
                    format.signatures(tools, choice),
                    Map.of(ThinkingBudget.VARIABLE, budget)));
            sampling = Sampling.GREEDY.withGrammar(grammar).withThinking(limit);
            opening = limit.isOpened() ? List.of() : family.generated(limit.open());
            thought = family.generated("日本");
            closing = limit.closing();
            answer = family.generated("9");
        }

        /** Under a grammar, an end token wins as soon as it may, and else the lowest letter. */
        float[] logits(List<Integer> sofar) {
            float[] logits = new float[family.tokenizer().size()];
            for (int id = 0; id < logits.length; id++) {
                logits[id] = id > ' ' && id < 128 ? 1 - id / 1000f : id < 257 ? 0 : 2;
            }
            family.tokenizer().endOfGeneration().forEach(id -> logits[id] = 3);
            int closed = Collections.indexOfSubList(sofar, closing);
            int at = sofar.size();
            if (closed < 0) {
                logits[at < opening.size() ? opening.get(at) : thought.get((at - opening.size()) % thought.size())] = 9;
            } else if (at - closed - closing.size() < answer.size()) {
                logits[answer.get(at - closed - closing.size())] = 5;
            }
            return logits;
        }

        /** @param samplers gives the sampler for each token */
        List<Integer> reply(Supplier<Sampler> samplers) {
            var history = new TokenHistory(prompt.stream().mapToInt(id -> id).toArray());
            var tokens = new ArrayList<Integer>();
            while (tokens.size() < 400) {
                Sampler sampler = samplers.get();
                history.add(thought.getFirst()); // A draft that is taken back.
                try {
                    sampler.sample(logits(tokens), history, SamplingState.START);
                } catch (IllegalStateException _) {
                    // The grammar does not allow it.
                }
                history.truncate(history.size() - 1);
                int token = assertDoesNotThrow(
                        () -> sampler.sample(logits(tokens), history, SamplingState.START)
                                .id(),
                        () -> family.text(tokens));
                if (family.tokenizer().endOfGeneration().contains(token)) {
                    return tokens;
                }
                history.add(token);
                tokens.add(token);
            }
            throw new AssertionError("no end: " + family.text(tokens));
        }

        Reply answer() {
            Sampler one = Sampler.of(sampling, family.tokenizer());
            List<Integer> tokens = reply(() -> one);
            assertEquals(tokens, reply(() -> Sampler.of(sampling, family.tokenizer())), "a node that takes over");
            return family.decode(prompt, tools, tokens);
        }
    }

    /** The last character is finished first. */
    private static void assertCutAtTheBudget(Reply reply) {
        assertEquals("日本日本日本日", reply.thought());
    }

    @ParameterizedTest
    @MethodSource("families")
    void theThoughtEndsAtItsBudgetAndTheAnswerFollows(Family family) {
        Reply reply = new Brooder(family, List.of(), null, BUDGET).answer();
        assertCutAtTheBudget(reply);
        assertEquals("9", reply.text());
        assertEquals(new Reply("", "9", List.of()), new Brooder(family, List.of(), null, 0).answer());
    }

    @ParameterizedTest
    @CsvSource({"HuggingFaceTB-SmolLM3-3B, true", "Qwen-Qwen3-0.6B, true", "deepseek-ai-DeepSeek-V3.1, false"})
    void theMarkerBeginsALineWhereTheTemplateHasItSo(String template, boolean onALine) {
        Family family = Family.published(template);
        assertEquals(
                (onALine ? "\n" : "") + "</think>",
                family.text(new Brooder(family, List.of(), null, BUDGET).closing)
                        .stripTrailing());
    }

    @ParameterizedTest
    @MethodSource("families")
    void soItIsUnderASchemaAndBeforeARequiredCall(Family family) {
        Reply json = new Brooder(family, List.of(), SCHEMA, BUDGET).answer();
        assertCutAtTheBudget(json);
        assertEquals("9", json.text().strip());
        Reply call = new Brooder(family, TOOLS, null, BUDGET).answer();
        assertCutAtTheBudget(call);
        assertEquals(new Reply.Call("add", Map.of("a", 4)), call.calls().getFirst());
    }

    private static int next(Family family, ThinkingBudget budget, String sofar, String wanted) {
        List<Integer> prompt = family.prompt(List.of());
        var history = new TokenHistory(prompt.stream().mapToInt(id -> id).toArray());
        family.generated(sofar).forEach(history::add);
        float[] logits = new float[family.tokenizer().size()];
        logits[family.generated(wanted).getFirst()] = 1;
        return Sampler.of(Sampling.GREEDY.withThinking(budget), family.tokenizer())
                .sample(logits, history, SamplingState.START)
                .id();
    }

    private static ThinkingBudget limited(Family family, int budget) {
        return family.format()
                .thinkingBudget(
                        "",
                        family.prompt(List.of()),
                        Continuation.NONE,
                        ToolSignatures.NONE,
                        Map.of(ThinkingBudget.VARIABLE, budget));
    }

    @Test
    void anAnswerIsNeverCutAndASpentBudgetAllowsNoFurtherThought() {
        Family qwen = Family.published("Qwen-Qwen3-0.6B");
        ThinkingBudget budget = limited(qwen, 3);
        assertEquals('x', next(qwen, budget, "<think>a</think>A long answer", "x"));
        assertEquals('x', next(qwen, budget, "The tag <think> is quoted here", "x"));
        assertEquals('\n', next(qwen, budget, "<think>abc", "x"));
        assertNotEquals(
                qwen.generated("<think>").getFirst(), next(qwen, budget, "<think>abc\n</think>\n\n", "<think>"));
        assertNull(limited(qwen, -1));
    }
}
