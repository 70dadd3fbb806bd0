package shoal.verticles.cli.model;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.ChatEncoder;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.reply.ChatFormat;

/** A conversation as a prompt, by the model's chat template or another one. */
public final class ChatPrompt {
    private final ChatTemplate template;

    private ChatPrompt(ChatTemplate template) {
        this.template = template;
    }

    /**
     * @param source a template that is taken instead of the model's own; null for that
     * @throws MalformedException if there is none, saying what to do
     */
    public static ChatPrompt of(Gguf header, @Nullable String source) {
        if (source != null) {
            return new ChatPrompt(ChatTemplate.of(header, source));
        }
        if (ChatTemplate.sourceIn(header) == null) {
            throw new MalformedException("the model has no chat template, so it is probably not made for conversations;"
                    + " give one with --chat-template FILE, or go on with a plain text with 'shoal generate'");
        }
        return new ChatPrompt(ChatTemplate.of(header));
    }

    public static Map<String, Object> message(String role, String content) {
        Map<String, Object> message = new LinkedHashMap<>();
        message.put("role", role);
        message.put("content", content);
        return message;
    }

    /** The prompt's text, for the model to answer. */
    public String text(List<Map<String, Object>> messages) {
        return template.prompt(messages, null, Map.of());
    }

    ChatFormat format(Tokenizer tokenizer) {
        return new ChatFormat(template, tokenizer);
    }

    ChatEncoder encoder(Tokenizer tokenizer) {
        return new ChatEncoder(template, tokenizer);
    }
}
