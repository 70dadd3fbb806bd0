package shoal.verticles.api.ollama;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads what {@code /api/create} changes of a model. What it leaves out is inherited. */
final class Modelfile {
    static final String NO_FILES =
            "models are not uploaded. On a machine of the swarm, run: shoal create NAME -f Modelfile";

    private static final Set<String> ROLES = Set.of("system", "user", "assistant");

    private Modelfile() {}

    /** @param notes gets a line for what has no effect, or hardly the intended one */
    static UnaryOperator<ModelPreset> read(ObjectNode body, Consumer<String> notes) {
        String system = optional(body, "system");
        String template = template(ownTemplate(body, notes));
        List<ModelPreset.Message> messages = RequestFields.list(body, "messages").stream()
                .map(Modelfile::message)
                .toList();
        JsonNode given = body.path("parameters");
        if (RequestFields.isGiven(given) && !given.isObject()) {
            throw ApiException.wrong("parameters", "parameters is " + RequestFields.kind(given) + "; send an object");
        }
        var parameters = new TreeMap<String, Double>();
        var stop = new ArrayList<String>();
        var unused = new ArrayList<String>();
        given.forEachEntry((name, value) -> {
            if (value.isNull()) {
                return;
            }
            if (name.equals("stop")) {
                (value.isArray() ? value.valueStream() : Stream.of(value)).forEach(text -> stop.add(text.asString("")));
            } else if (value.isNumber() && takes(name, value.asDouble(Double.NaN))) {
                parameters.put(name, value.asDouble());
            } else if (takes(name, 1)) { // Every known parameter allows 1.
                throw ApiException.wrong(
                        "parameters." + name,
                        "the parameter " + name + " cannot be " + Bounds.abridge(value.toString(), 40)
                                + "; give a number that a request's options allow");
            } else {
                unused.add(name);
            }
        });
        if (!unused.isEmpty()) {
            notes.accept("these parameters have no effect here: " + String.join(", ", unused));
        }
        return from -> {
            var all = new TreeMap<>(from.parameters());
            all.putAll(parameters);
            return new ModelPreset(
                    from.names(),
                    system.isEmpty() ? from.system() : system,
                    messages.isEmpty() ? from.messages() : messages,
                    all,
                    stop.isEmpty() ? from.stop() : stop,
                    template.isEmpty() ? from.chatTemplate() : template);
        };
    }

    private static boolean takes(String name, double value) {
        return name.equals("num_ctx") ? value > 0 && value == (int) value : ModelPreset.takes(name, value);
    }

    static String optional(JsonNode body, String name) {
        return RequestFields.isGiven(body.path(name)) ? RequestFields.text(body, "", name) : "";
    }

    private static ModelPreset.Message message(JsonNode message) {
        String role = optional(message, "role").toLowerCase(Locale.ROOT);
        if (!ROLES.contains(role)) {
            throw ApiException.wrong("messages", "each of messages needs the role system, user or assistant");
        }
        return new ModelPreset.Message(role, optional(message, "content"));
    }

    /** Where a renderer is named, Ollama writes the prompt by code of its own, and the template is a placeholder. */
    private static String ownTemplate(ObjectNode body, Consumer<String> notes) {
        String source = optional(body, "template");
        if (!optional(body, "renderer").isEmpty()) {
            notes.accept("the model's own chat template is used, in place of the renderer"
                    + (source.isEmpty() ? "" : " and its template"));
            return "";
        }
        if (source.replaceAll("[\\s-]", "").equals("{{.Prompt}}")) {
            notes.accept(
                    "this template gives the model bare text, without roles or a system prompt; leave it out to keep the model's chat format");
        }
        return source;
    }

    private static String template(String source) {
        if (source.isEmpty()) {
            return source;
        }
        if (!source.contains("{{") && !source.contains("{%")) {
            throw ApiException.wrong(
                    "template",
                    "the template has no tag, so the model would never see a prompt; leave it out to use the model's own");
        }
        String jinja = GoTemplate.isOne(source) ? GoTemplate.toJinja(source) : source;
        try {
            ChatTemplate.of(jinja);
            return jinja;
        } catch (TemplateException unreadable) {
            throw ApiException.wrong("template", "the template cannot be read: " + unreadable.getMessage());
        }
    }
}
