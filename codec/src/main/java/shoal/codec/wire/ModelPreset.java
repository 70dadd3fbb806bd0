package shoal.codec.wire;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.SamplingValues.Setting;

/**
 * What a model is served with beside its file: its names, and the defaults of its requests, as an Ollama Modelfile gives them. What a
 * request says itself comes first.
 *
 * @param names that it answers to beside its file's; it is listed under the first
 * @param system the system prompt of a conversation that begins with none; empty for none
 * @param messages go before every conversation
 * @param parameters by Ollama's names; those that {@link #takes} refuses have no effect
 * @param stop the stop texts of a request that has none
 * @param chatTemplate Jinja, in place of the file's; empty to keep that
 */
public record ModelPreset(
        List<String> names,
        String system,
        List<Message> messages,
        Map<String, Double> parameters,
        List<String> stop,
        String chatTemplate) {
    /** Of all presets of a swarm together, because they travel in its roster. */
    public static final int MAX_BYTES = 256 << 10;

    public static final ModelPreset NONE = new ModelPreset(List.of(), "", List.of(), Map.of(), List.of(), "");

    private static final Map<String, Setting> SETTINGS = Map.of(
            "temperature", Setting.TEMP,
            "top_k", Setting.TOP_K,
            "top_p", Setting.TOP_P,
            "min_p", Setting.MIN_P,
            "repeat_last_n", Setting.PENALTY_LAST_N,
            "repeat_penalty", Setting.PENALTY_REPEAT,
            "mirostat", Setting.MIROSTAT,
            "mirostat_tau", Setting.MIROSTAT_TAU,
            "mirostat_eta", Setting.MIROSTAT_ETA);

    private static final String TOKEN_LIMIT = "num_predict";

    public record Message(String role, String content) {}

    public ModelPreset {
        Bounds.requireRange("stop texts", stop.size(), 0, GenerationFrame.Generate.MAX_STOPS);
        for (String text : stop) {
            Bounds.requireRange(
                    "bytes of a stop text",
                    text.getBytes(StandardCharsets.UTF_8).length,
                    1,
                    GenerationFrame.Generate.MAX_STOP_BYTES);
        }
        names = List.copyOf(names);
        messages = List.copyOf(messages);
        parameters = Collections.unmodifiableMap(new TreeMap<>(parameters));
        stop = List.copyOf(stop);
    }

    /** Whether a parameter of this name and value can be applied. */
    public static boolean takes(String parameter, double value) {
        return switch (parameter) {
            case TOKEN_LIMIT, "seed" -> value == (long) value;
            case "presence_penalty", "frequency_penalty" -> Math.abs(value) <= 2;
            case "typical_p" -> value >= 0 && value <= 1;
            default -> SETTINGS.get(parameter) instanceof Setting setting && setting.allows((float) value);
        };
    }

    /** Presets of machines that may not see the swarm's text have no more than this. */
    public static ModelPreset named(List<String> names) {
        return NONE.withNames(names);
    }

    public ModelPreset withNames(List<String> others) {
        return new ModelPreset(others, system, messages, parameters, stop, chatTemplate);
    }

    public ModelPreset withChatTemplate(String source) {
        return new ModelPreset(names, system, messages, parameters, stop, source);
    }

    /** This one, with these parameters where it has none of the name. */
    public ModelPreset over(Map<String, Double> defaults) {
        var merged = new TreeMap<>(defaults);
        merged.putAll(parameters);
        return new ModelPreset(names, system, messages, merged, stop, chatTemplate);
    }

    /** Whether a coordinator without it would answer otherwise. */
    public boolean changesAnswers() {
        return !equals(named(names));
    }

    /** The parameters that a model file can recommend too. They come before the file's. */
    public SamplingValues sampling() {
        var values = new EnumMap<Setting, Float>(Setting.class);
        parameters.forEach((name, value) -> {
            if (SETTINGS.containsKey(name) && takes(name, value)) {
                values.put(SETTINGS.get(name), value.floatValue());
            }
        });
        return new SamplingValues(values);
    }

    /** The sampling parameters that {@link #sampling} has no room for. All APIs have them under these names. */
    public Map<String, Double> otherSampling() {
        var others = new TreeMap<>(parameters);
        others.entrySet()
                .removeIf(each -> SETTINGS.containsKey(each.getKey())
                        || each.getKey().equals(TOKEN_LIMIT)
                        || !takes(each.getKey(), each.getValue()));
        return others;
    }

    /** The limit of new tokens; 0 for none. */
    public int maxTokens() {
        return (int) Math.clamp(parameters.getOrDefault(TOKEN_LIMIT, 0.0), 0, GenerationFrame.Generate.MAX_TOKENS);
    }

    /** A conversation in OpenAI's form, after the system prompt and the messages. Its own system messages stay in front. */
    public List<Object> complete(List<?> conversation) {
        int own = (int) conversation.stream().takeWhile(ModelPreset::isSystem).count();
        var all = new ArrayList<Object>(conversation.subList(0, own));
        if (own == 0 && !system.isEmpty()) {
            all.add(Map.of("role", "system", "content", system));
        }
        messages.forEach(message -> all.add(Map.of("role", message.role, "content", message.content)));
        all.addAll(conversation.subList(own, conversation.size()));
        return all;
    }

    private static boolean isSystem(Object message) {
        return message instanceof Map<?, ?> fields
                && fields.get("role") instanceof String role
                && (role.equalsIgnoreCase("system") || role.equalsIgnoreCase("developer"));
    }

    public byte[] toBytes() {
        var out = new ByteWriter().putVarint(names.size());
        names.forEach(out::putText);
        out.putText(system).putVarint(messages.size());
        messages.forEach(message -> out.putText(message.role).putText(message.content));
        out.putVarint(parameters.size());
        parameters.forEach((name, value) -> out.putText(name).putLong(Double.doubleToLongBits(value)));
        out.putVarint(stop.size());
        stop.forEach(out::putText);
        return out.putText(chatTemplate).toBytes();
    }

    /**  @throws MalformedException if it is none */
    public static ModelPreset parse(byte[] bytes) {
        var in = new ByteCursor(bytes);
        Supplier<String> text = () -> in.readText("text of a preset", MAX_BYTES);
        List<String> names = list(in, text);
        String system = text.get();
        List<Message> messages = list(in, () -> new Message(text.get(), text.get()));
        var parameters = new TreeMap<String, Double>();
        list(in, () -> Map.entry(text.get(), Double.longBitsToDouble(in.readLong("parameter"))))
                .forEach(each -> parameters.put(each.getKey(), each.getValue()));
        try {
            return new ModelPreset(names, system, messages, parameters, list(in, text), text.get());
        } catch (IllegalArgumentException outOfBounds) {
            throw new MalformedException(String.valueOf(outOfBounds.getMessage()), outOfBounds);
        }
    }

    private static <T> List<T> list(ByteCursor in, Supplier<T> element) {
        return Stream.generate(element)
                .limit(in.readCount("entries of a preset", MAX_BYTES, 1))
                .toList();
    }
}
