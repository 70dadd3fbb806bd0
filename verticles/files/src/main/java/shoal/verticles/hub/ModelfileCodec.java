package shoal.verticles.hub;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.config.Suggestion;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Reads and writes Ollama's Modelfile. A value ends with its line, or with the first line that ends in its quotes. It has no escapes. */
public final class ModelfileCodec {
    private static final List<String> INSTRUCTIONS = List.of(
            "FROM",
            "PARAMETER",
            "SYSTEM",
            "TEMPLATE",
            "MESSAGE",
            "LICENSE",
            "RENDERER",
            "PARSER",
            "REQUIRES",
            "ADAPTER",
            "DRAFT");
    private static final String LONG_QUOTE = "\"\"\"";
    private static final Pattern EARLY_END = Pattern.compile(LONG_QUOTE + "\\h*\\R");
    private static final Pattern WORD = Pattern.compile("\\h*([^\\h\\n]*)\\h*");

    private final String text;
    private int at;

    private ModelfileCodec(String text) {
        this.text = text.replaceAll("\r\n?", "\n") + "\n";
    }

    /**
     * Returns the body of {@code /api/create}, without the new name. That route judges the values.
     *
     * @param notes gets a line for each instruction without effect
     * @throws MalformedException naming the line
     */
    public static ObjectNode read(String text, Consumer<String> notes) {
        ObjectNode body = JsonMapper.shared().createObjectNode();
        var in = new ModelfileCodec(text);
        while (in.at < in.text.length()) {
            int start = in.at;
            try {
                in.instruction(body, notes);
            } catch (MalformedException wrong) {
                throw new MalformedException(
                        "line " + in.text.substring(0, start).split("\n", -1).length + ": " + wrong.getMessage(),
                        wrong);
            }
        }
        if (body.path("from").asString("").isEmpty()) {
            throw new MalformedException(
                    "it names no model. Begin it with a line such as FROM qwen3:8b or FROM ./model.gguf");
        }
        return body;
    }

    private void instruction(ObjectNode body, Consumer<String> notes) {
        String typed = word();
        if (typed.isEmpty() || typed.startsWith("#")) {
            line();
            return;
        }
        String name = typed.toUpperCase(Locale.ROOT);
        switch (name) {
            case "FROM" -> {
                String model = value();
                if (body.has("from")) {
                    notes.accept("FROM " + model
                            + " has no effect: the first FROM counts, and a projector is looked for beside its model");
                } else {
                    body.put("from", model);
                }
            }
            case "SYSTEM", "TEMPLATE", "RENDERER", "PARSER" -> body.put(name.toLowerCase(Locale.ROOT), value());
            case "PARAMETER" ->
                parameter(body.withObjectProperty("parameters"), word().toLowerCase(Locale.ROOT), value());
            case "MESSAGE" ->
                body.withArrayProperty("messages")
                        .addObject()
                        .put("role", word())
                        .put("content", value());
            case "LICENSE", "REQUIRES" -> value();
            case "ADAPTER", "DRAFT" -> {
                if (body.has(name.toLowerCase(Locale.ROOT))) {
                    throw new MalformedException("a model takes one " + name + ". Leave the others out");
                }
                body.put(name.toLowerCase(Locale.ROOT), value());
            }
            default ->
                throw new MalformedException(
                        Bounds.abridge(typed, 40) + " is no instruction. A text of several lines needs " + LONG_QUOTE
                                + " before and after it." + Suggestion.of(name, INSTRUCTIONS));
        }
    }

    private static void parameter(ObjectNode parameters, String name, String value) {
        if (value.isEmpty()) {
            throw new MalformedException("PARAMETER needs a name and a value, as in PARAMETER temperature 0.7");
        }
        if (name.equals("stop")) {
            parameters.withArrayProperty(name).add(value);
            return;
        }
        try {
            parameters.put(name, new BigDecimal(value));
        } catch (NumberFormatException noNumber) {
            parameters.put(name, value);
        }
    }

    private String word() {
        Matcher word = WORD.matcher(text).region(at, text.length());
        at = word.lookingAt() ? word.end() : at;
        return word.group(1);
    }

    private String line() {
        int start = at;
        at = text.indexOf('\n', start) + 1;
        return text.substring(start, at - 1);
    }

    private String value() {
        String quote = text.startsWith(LONG_QUOTE, at) ? LONG_QUOTE : text.startsWith("\"", at) ? "\"" : "";
        if (quote.isEmpty()) {
            return line().strip();
        }
        int start = at + quote.length();
        Matcher end = Pattern.compile(quote + "\\h*\n").matcher(text);
        if (!end.find(start)) {
            throw new MalformedException("the text that begins with " + quote + " has no end. Put " + quote
                    + " at the end of its last line");
        }
        at = end.end();
        return text.substring(start, end.start());
    }

    /** A Modelfile that makes the same model. What its syntax cannot hold is left out, and comes with FROM. */
    public static String write(String name, ModelPreset preset) {
        var lines = new ArrayList<>(List.of(
                "# Edit this, and make a model of it with: shoal create NAME -f Modelfile",
                "# What is left out is taken from the model after FROM.",
                "FROM " + name));
        preset.parameters()
                .forEach((key, value) -> lines.add("PARAMETER " + key + " "
                        + BigDecimal.valueOf(value).stripTrailingZeros().toPlainString()));
        Stream.of(
                        preset.stop().stream().map(stop -> List.of("PARAMETER stop", stop)),
                        Stream.of(List.of("TEMPLATE", preset.chatTemplate()))
                                .filter(each -> !each.getLast().isEmpty()),
                        Stream.of(List.of("SYSTEM", preset.system()))
                                .filter(each -> !each.getLast().isEmpty()),
                        preset.messages().stream()
                                .map(message -> List.of("MESSAGE " + message.role(), message.content())))
                .map(Stream::toList)
                .filter(kind -> kind.stream()
                        .noneMatch(each -> EARLY_END.matcher(each.getLast()).find()))
                .flatMap(List::stream)
                .forEach(each -> lines.add(each.getFirst() + " " + quoted(each.getLast())));
        return lines.stream().collect(Collectors.joining("\n", "", "\n"));
    }

    private static String quoted(String value) {
        String quote = value.contains("\"") || value.contains("\n") ? LONG_QUOTE : "\"";
        return quote + value + quote;
    }
}
