package shoal.langchain4j;

import dev.langchain4j.model.chat.Capability;
import dev.langchain4j.model.chat.ChatModel;
import dev.langchain4j.model.chat.listener.ChatModelListener;
import dev.langchain4j.model.chat.request.ChatRequest;
import dev.langchain4j.model.chat.response.ChatResponse;
import java.util.List;
import java.util.Set;
import shoal.library.Options;
import shoal.library.Shoal;

/** A chat model with tools and JSON schemas. The caller keeps the {@link Shoal} and closes it. */
public final class ShoalChatModel implements ChatModel {
    private final Shoal model;
    private final Options defaults;
    private final List<ChatModelListener> listeners;

    /**
     * Uses the model's recommended sampling.
     *
     * @param model a local model or a swarm
     */
    public ShoalChatModel(Shoal model) {
        this(model, Options.DEFAULT);
    }

    /**
     * Uses other defaults.
     *
     * @param model a local model or a swarm
     * @param defaults for what a request leaves open; they offer no tools, because LangChain4j runs those
     * @param listeners are told of each request
     */
    public ShoalChatModel(Shoal model, Options defaults, ChatModelListener... listeners) {
        this.model = model;
        this.defaults = defaults;
        this.listeners = List.of(listeners);
    }

    @Override
    public ChatResponse doChat(ChatRequest request) {
        return Translation.response(model.chat(Translation.messages(request), Translation.options(request, defaults)));
    }

    @Override
    public Set<Capability> supportedCapabilities() {
        return Set.of(Capability.RESPONSE_FORMAT_JSON_SCHEMA);
    }

    @Override
    public List<ChatModelListener> listeners() {
        return listeners;
    }
}
