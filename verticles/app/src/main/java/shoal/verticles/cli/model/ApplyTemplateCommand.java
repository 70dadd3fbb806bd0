package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeParseException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.codec.base.MalformedException;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** Shows the prompt that a chat template makes of a conversation. */
@Command(
        name = "apply-template",
        description = "Print the prompt that a chat template makes of a conversation.",
        mixinStandardHelpOptions = true)
public final class ApplyTemplateCommand implements Callable<Integer> {
    /** Keys that clients and transformers pass to every template, whether it reads them or not. */
    private static final Pattern USUAL_KEY =
            Pattern.compile("role|content|name|tool_calls|tool_call_id|reasoning_content|documents|\\w+_token");

    private static final Set<String> USUAL_ROLES = Set.of("system", "developer", "user", "assistant", "tool");

    @ArgGroup(multiplicity = "1")
    @SuppressWarnings("NullAway.Init")
    private From from;

    /** One of the two. */
    static final class From {
        @Option(names = "--model", paramLabel = "MODEL", description = Models.HELP + " Its own template is taken.")
        private @Nullable String model;

        @Option(names = "--template", paramLabel = "FILE", description = "A file with a Jinja template.")
        private @Nullable Path template;
    }

    @Option(
            names = "--input",
            required = true,
            paramLabel = "FILE",
            description = "A JSON object with messages, tools, add_generation_prompt and further variables; now"
                    + " (2025-01-31T12:00:00) fixes the date that templates print.")
    @SuppressWarnings("NullAway.Init")
    private Path input;

    @Option(names = "--json", description = "Print {\"prompt\":…} instead of the prompt.")
    private boolean json;

    @Option(
            names = "--adapt",
            description = "First bring the messages into the form that the template reads, as chat and the API do."
                    + " Without this they reach it unchanged, as in transformers.")
    private boolean adapt;

    private final Environment environment;

    ApplyTemplateCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Map<String, @Nullable Object> variables = variables();
        Object messages = variables.remove("messages");
        Object tools = variables.remove("tools");
        Object generates = variables.remove("add_generation_prompt");
        LocalDateTime now = now(variables.remove("now"));
        if (!(messages instanceof List<?> list)) {
            throw wrong("has no list 'messages'"
                    + (variables.isEmpty() ? "" : "; its other keys are " + String.join(", ", variables.keySet())));
        }
        if (tools != null && !(tools instanceof List<?>)) {
            throw wrong("has 'tools' that are no list");
        }
        if (generates != null && !(generates instanceof Boolean)) {
            throw wrong("has an 'add_generation_prompt' that is neither true nor false");
        }
        Path source =
                from.template != null ? from.template : Models.resolve(Objects.requireNonNull(from.model), environment);
        String prompt;
        try {
            ChatTemplate template = template(source);
            warnOfUnknownNames(template, variables, list);
            List<?> adapted = adapt ? template.adapt(list, (List<?>) tools, variables) : list;
            prompt = template.render(adapted, (List<?>) tools, Boolean.TRUE.equals(generates), variables, now);
        } catch (TemplateException failure) {
            throw LocalModel.inFile(source, failure);
        }
        var out = Terminal.forModelText(environment);
        if (json) {
            out.println(JsonMapper.shared().writeValueAsString(Map.of("prompt", prompt)));
        } else {
            out.print(prompt); // The prompt is printed byte for byte, without a final newline.
            out.flush();
        }
        return CommandLine.ExitCode.OK;
    }

    /** A template may read any key, and one input often serves several templates, so an unknown key is no error. */
    private void warnOfUnknownNames(ChatTemplate template, Map<String, @Nullable Object> variables, List<?> messages) {
        var keys = new TreeSet<>(variables.keySet());
        var roles = new TreeSet<String>();
        for (Object message : messages) {
            if (message instanceof Map<?, ?> fields) {
                fields.keySet().forEach(key -> keys.add(String.valueOf(key)));
                roles.add(String.valueOf(fields.get("role")));
            }
        }
        Set<String> words = template.words();
        keys.removeIf(USUAL_KEY.asMatchPredicate().or(words::contains));
        warn("keys that the template does not know", keys);
        // A capitalised word in a template is a label that it prints, not a role that it reads.
        roles.removeIf(role -> USUAL_ROLES.contains(role) || role.matches("[a-z_]+") && words.contains(role));
        warn("unusual roles", roles);
    }

    private void warn(String what, Set<String> names) {
        if (!names.isEmpty()) {
            environment.note(ErrorLine.printable("shoal: " + input + " has " + what + ": '" + String.join("', '", names)
                    + "'. Check their spelling."));
        }
    }

    private ChatTemplate template(Path source) throws IOException {
        if (from.template != null) {
            return ChatTemplate.of(TextFile.read(source));
        }
        try (ModelFile file = ModelFile.open(source)) {
            return ChatTemplate.of(file.header());
        } catch (MalformedException failure) {
            throw LocalModel.inFile(source, failure);
        }
    }

    @SuppressWarnings("unchecked") // The keys of a JSON object are strings.
    private Map<String, @Nullable Object> variables() throws IOException {
        String text = TextFile.read(input);
        try {
            Object read = JsonMapper.shared().treeToValue(JsonText.parse(text), Object.class);
            if (read instanceof Map<?, ?> map) {
                return new LinkedHashMap<>((Map<String, @Nullable Object>) map);
            }
        } catch (JacksonException noJson) {
            throw wrong(JsonFault.of(noJson));
        } catch (MalformedException repeatedKey) {
            throw LocalModel.inFile(input, repeatedKey);
        }
        throw wrong("is no JSON object");
    }

    private LocalDateTime now(@Nullable Object given) {
        if (given == null) {
            return LocalDateTime.now(ZoneId.systemDefault());
        }
        if (given instanceof String text) {
            try {
                return text.length() == 10 ? LocalDateTime.parse(text + "T00:00:00") : LocalDateTime.parse(text);
            } catch (DateTimeParseException otherForm) {
                try {
                    return OffsetDateTime.parse(text).toLocalDateTime();
                } catch (DateTimeParseException wrongForm) {
                    throw wrong("has 'now' as '" + text + "', expected a date like 2025-01-31T12:00:00");
                }
            }
        }
        throw wrong("has a 'now' that is no text like 2025-01-31T12:00:00");
    }

    private MalformedException wrong(String what) {
        return new MalformedException(input + " " + what);
    }
}
