package shoal.engine.convert;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;

/**
 * Finds a checkpoint's chat templates: in chat_template.jinja, else in tokenizer_config.json, else in chat_template.json; and named
 * ones in additional_chat_templates.
 */
final class ChatTemplateFinder {
    private static final String KEY = "tokenizer.chat_template";
    private static final String DEFAULT = "default";

    private ChatTemplateFinder() {}

    /** @param settings tokenizer_config.json */
    static void convert(HfCheckpointFolder folder, JsonValue settings, Map<String, MetadataValue> keys)
            throws IOException {
        var byName = new LinkedHashMap<String, String>();
        if (folder.has(HfFileSelector.TEMPLATE_JINJA)) {
            byName.put(DEFAULT, read(folder, HfFileSelector.TEMPLATE_JINJA));
        } else {
            readJson(
                    settings.get("chat_template")
                            .or(folder.json(HfFileSelector.TEMPLATE_JSON).get("chat_template")),
                    byName);
        }
        for (String file : folder.namedTemplates()) {
            byName.put(file.substring(file.indexOf('/') + 1, file.lastIndexOf('.')), read(folder, file));
        }
        var others = new TreeSet<String>();
        byName.forEach((given, template) -> {
            String name = given.replaceAll("[^A-Za-z0-9]", "_");
            keys.put(name.equals(DEFAULT) ? KEY : KEY + "." + name, new MetadataValue.Text(template));
            others.add(name);
        });
        others.remove(DEFAULT);
        if (!others.isEmpty()) {
            keys.put("tokenizer.chat_templates", MetadataValue.Array.ofTexts(List.copyOf(others)));
        }
    }

    /** One text, a list of names with templates, or an object from names to templates. */
    private static void readJson(JsonValue templates, Map<String, String> byName) {
        if (templates.isText()) {
            byName.put(DEFAULT, templates.text());
        } else if (templates.isObject()) {
            templates
                    .keys()
                    .forEach(name -> byName.put(name, templates.get(name).text()));
        } else {
            templates
                    .elements()
                    .forEach(entry -> byName.put(
                            entry.get("name").text(), entry.get("template").text()));
        }
    }

    private static String read(HfCheckpointFolder folder, String file) throws IOException {
        String template = folder.text(file);
        if (template.isBlank()) {
            throw new MalformedException(file + " is empty. Delete it, or put the model's template into it.");
        }
        return template;
    }
}
