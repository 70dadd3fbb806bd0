package shoal.library;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Sampling;

/**
 * How an answer is generated. Options are immutable: each method returns a changed copy.
 *
 * {@snippet :
 * var options = Options.DEFAULT.temperature(0.7).seed(42).maxTokens(200);
 * }
 *
 * <p>A sampling setting that is left out takes the value that the model's file recommends. Without a recommendation, the likeliest token
 * is taken.
 */
public final class Options {
    /** The model's recommended sampling, and no tools. */
    public static final Options DEFAULT = new Options(Map.of(), Map.of(), null, Toolbox.EMPTY);

    private static final int MAX_STOPS = 16;
    private static final int MAX_STOP_LENGTH = 256;

    /** When the model must call a tool. */
    public enum ToolUse {
        /** The model decides. */
        AUTO,
        /** The model must call a tool after a user's message, and decides after a tool's result. */
        FIRST,
        /** Every reply must be a call. This suits only tools that the caller runs. */
        ALWAYS
    }

    /** A grammar forces the form of an answer, but only the prompt can tell the model what the fields mean. */
    record Schema(Map<?, ?> enforced, Map<?, ?> shown) {}

    /** The fields of the HTTP API, with its bounds, so that a local model and a swarm accept the same. */
    private final Map<String, Object> fields;

    private final Map<String, Object> variables;
    private final @Nullable Schema schema;
    private final Toolbox tools;

    private Options(Map<String, Object> fields, Map<String, Object> variables, @Nullable Schema schema, Toolbox tools) {
        this.fields = fields;
        this.variables = variables;
        this.schema = schema;
        this.tools = tools;
    }

    /**
     * Sets the temperature.
     *
     * @param value 0 to 2; 0 takes the likeliest token
     * @return the changed options
     */
    public Options temperature(double value) {
        return with("temperature", within("temperature", value, 0, 2));
    }

    /**
     * Samples from the likeliest tokens only.
     *
     * @param count how many; 0 for all
     * @return the changed options
     */
    public Options topK(int count) {
        return with("top_k", within("topK", count, 0, Sampling.MAX_TOP_K));
    }

    /**
     * Samples from the likeliest tokens whose probabilities reach a sum (nucleus sampling).
     *
     * @param sum 0 to 1; 1 for all
     * @return the changed options
     */
    public Options topP(double sum) {
        return with("top_p", within("topP", sum, 0, 1));
    }

    /**
     * Leaves out tokens that are far less likely than the likeliest.
     *
     * @param share of its probability, 0 to 1; 0 for all
     * @return the changed options
     */
    public Options minP(double share) {
        return with("min_p", within("minP", share, 0, 1));
    }

    /**
     * Makes recent tokens less likely, by a factor on their logits.
     *
     * @param factor 0.01 to 100; 1 for none
     * @return the changed options
     */
    public Options repeatPenalty(double factor) {
        return with("repeat_penalty", within("repeatPenalty", factor, 0.01, 100));
    }

    /**
     * Lowers the logit of each recent token once.
     *
     * @param value -2 to 2
     * @return the changed options
     */
    public Options presencePenalty(double value) {
        return with("presence_penalty", within("presencePenalty", value, -2, 2));
    }

    /**
     * Lowers the logit of each recent token for each of its occurrences.
     *
     * @param value -2 to 2
     * @return the changed options
     */
    public Options frequencyPenalty(double value) {
        return with("frequency_penalty", within("frequencyPenalty", value, -2, 2));
    }

    /**
     * Makes sampling repeatable. One seed gives one text, in this process and in a swarm of CPUs.
     *
     * @param value any number but -1, which is the default and draws a seed for each call
     * @return the changed options
     */
    public Options seed(long value) {
        return with("seed", value);
    }

    /**
     * Limits each reply, its thoughts included.
     *
     * @param count at least 1; by default a chat's reply may fill the context
     * @return the changed options
     */
    public Options maxTokens(int count) {
        return with("max_tokens", within("maxTokens", count, 1, Integer.MAX_VALUE));
    }

    /**
     * Ends the answer before any of these texts.
     *
     * @param texts up to 16, each of 1 to 256 characters
     * @return the changed options
     */
    public Options stop(String... texts) {
        within("the number of stop texts", texts.length, 0, MAX_STOPS);
        for (String text : texts) {
            within("the length of a stop text", text.length(), 1, MAX_STOP_LENGTH);
        }
        return with("stop", List.of(texts));
    }

    /**
     * Turns a reasoning model's thoughts on or off, where its chat template can.
     *
     * @param on whether it thinks before it answers
     * @return the changed options
     */
    public Options thinking(boolean on) {
        // Templates have two names for the switch, and some know only an effort.
        return new Options(
                fields,
                Map.of("enable_thinking", on, "thinking", on, "reasoning_effort", on ? "medium" : "low"),
                schema,
                tools);
    }

    /**
     * Constrains the answer to a JSON schema. In a chat, the model sees the schema after the last user message.
     *
     * @param json the schema
     * @return the changed options
     */
    public Options schema(String json) {
        Map<?, ?> parsed = Json.object("the schema", json);
        return withSchema(new Schema(parsed, parsed));
    }

    /**
     * Offers the {@link Tool} methods of objects. The thread that waits for the answer runs each call and gives the model the result.
     *
     * @param objects each with at least one such method
     * @return the changed options
     */
    public Options tools(Object... objects) {
        return with(tools.withMethodsOf(objects));
    }

    /**
     * Offers a tool that the caller runs. A call of it ends the answer and stands in {@link Answer#toolCalls}. Such tools cannot be mixed
     * with {@link #tools methods}.
     *
     * @param name the tool's name
     * @param description what it does, for the model
     * @param parameters the JSON schema of its arguments, an object
     * @return the changed options
     */
    public Options declareTool(String name, String description, String parameters) {
        return with(tools.withDeclared(name, description, Json.object("the schema of the tool " + name, parameters)));
    }

    /**
     * Says when the model must call a tool.
     *
     * @param use by default {@link ToolUse#AUTO}
     * @return the changed options
     */
    public Options toolUse(ToolUse use) {
        return with(new Toolbox(tools.offered(), tools.methods(), Objects.requireNonNull(use), tools.maxRounds()));
    }

    /**
     * Limits how many replies of one answer may call {@link Tool} methods. One more fails with
     * {@link ShoalException.Reason#TOO_MANY_TOOL_ROUNDS}.
     *
     * @param rounds by default 8
     * @return the changed options
     */
    public Options maxToolRounds(int rounds) {
        within("maxToolRounds", rounds, 1, Integer.MAX_VALUE);
        return with(new Toolbox(tools.offered(), tools.methods(), tools.use(), rounds));
    }

    Map<String, Object> fields() {
        return fields;
    }

    /** For the chat template. */
    Map<String, Object> variables() {
        return variables;
    }

    @Nullable Schema schema() {
        return schema;
    }

    Toolbox toolbox() {
        return tools;
    }

    Options withSchema(Schema other) {
        return new Options(fields, variables, other, tools);
    }

    private Options with(Toolbox other) {
        return new Options(fields, variables, schema, other);
    }

    private Options with(String field, Object value) {
        var changed = new HashMap<>(fields);
        changed.put(field, value);
        return new Options(Map.copyOf(changed), variables, schema, tools);
    }

    static int within(String name, int value, int least, int most) {
        if (value < least || value > most) {
            throw new IllegalArgumentException(name + " is " + value + ", allowed are " + least
                    + (most == Integer.MAX_VALUE ? " or more" : ".." + most));
        }
        return value;
    }

    private static double within(String name, double value, double least, double most) {
        if (!(value >= least && value <= most)) {
            throw new IllegalArgumentException(name + " is " + value + ", allowed are " + least + ".." + most);
        }
        return value;
    }
}
