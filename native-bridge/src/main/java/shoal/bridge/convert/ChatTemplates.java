package shoal.bridge.convert;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;

/** Finds a checkpoint's chat templates: in chat_template.jinja, else in tokenizer_config.json, else in chat_template.json. */
final class ChatTemplates {
    private static final String KEY = "tokenizer.chat_template";

    private ChatTemplates() {}

    /** @param settings tokenizer_config.json */
    static void convert(CheckpointFolder folder, JsonValue settings, Map<String, MetadataValue> keys)
            throws IOException {
        if (folder.has(CheckpointFiles.TEMPLATE_JINJA)) {
            String template = folder.text(CheckpointFiles.TEMPLATE_JINJA);
            if (template.isBlank()) {
                throw new MalformedException(
                        CheckpointFiles.TEMPLATE_JINJA + " is empty. Delete it, or put the model's template into it.");
            }
            keys.put(KEY, new MetadataValue.Text(template));
            return;
        }
        JsonValue templates = settings.get("chat_template")
                .or(folder.json(CheckpointFiles.TEMPLATE_JSON).get("chat_template"));
        if (templates.isText()) {
            keys.put(KEY, new MetadataValue.Text(templates.text()));
            return;
        }
        var others = new TreeSet<String>();
        for (JsonValue entry : templates.elements()) {
            String name = entry.get("name").text().replaceAll("[^A-Za-z0-9]", "_");
            var template = new MetadataValue.Text(entry.get("template").text());
            if (name.equals("default")) {
                keys.put(KEY, template);
            } else {
                keys.put(KEY + "." + name, template);
                others.add(name);
            }
        }
        if (!others.isEmpty()) {
            keys.put("tokenizer.chat_templates", MetadataValue.Array.ofTexts(List.copyOf(others)));
        }
    }
}
