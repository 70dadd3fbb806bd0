package shoal.verticles.machine.settings;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import shoal.codec.base.MalformedException;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.config.TextFile;

/** A chat template that the user gives in place of a model's own. */
public final class TemplateFile {
    private static final Pattern GO = Pattern.compile("\\{\\{-? *((if|range) +)?\\.(Prompt|System|Messages)");
    private static final Pattern JSON = Pattern.compile("\\s*\\{\\s*\"");

    private TemplateFile() {}

    /** The Jinja text. @throws MalformedException if the file holds something else, with its name and the remedy */
    public static String read(Path file) throws IOException {
        if (!Files.exists(file)) {
            throw new IOException(
                    file
                            + " does not exist. Name a file with a Jinja chat template, such as a model's chat_template.jinja.");
        }
        if (Files.size(file) > ModelPreset.MAX_BYTES) {
            throw refusal(file, "has more than " + (ModelPreset.MAX_BYTES >> 10) + " KiB");
        }
        String source = TextFile.read(file).replace("\r\n", "\n").replace('\r', '\n');
        if (JSON.matcher(source).lookingAt() && source.contains("\"chat_template\"")) {
            throw refusal(file, "is JSON around a template");
        }
        if (!source.contains("{{") && !source.contains("{%")) {
            throw refusal(file, source.isBlank() ? "is empty" : "has no Jinja tag");
        }
        try {
            ChatTemplate.of(source);
        } catch (TemplateException unreadable) {
            if (GO.matcher(source).find()) {
                throw refusal(file, "is one of Ollama's Go templates");
            }
            throw new MalformedException(file + ": " + unreadable.getMessage(), unreadable);
        }
        return source;
    }

    private static MalformedException refusal(Path file, String what) {
        return new MalformedException(
                file + " " + what + ". Give a Jinja chat template, such as a model's chat_template.jinja.");
    }
}
