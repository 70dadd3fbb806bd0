package shoal.langchain4j;

import dev.langchain4j.agent.tool.ToolExecutionRequest;
import dev.langchain4j.model.chat.Capability;
import dev.langchain4j.model.chat.StreamingChatModel;
import dev.langchain4j.model.chat.listener.ChatModelListener;
import dev.langchain4j.model.chat.request.ChatRequest;
import dev.langchain4j.model.chat.response.ChatResponse;
import dev.langchain4j.model.chat.response.CompleteToolCall;
import dev.langchain4j.model.chat.response.PartialResponse;
import dev.langchain4j.model.chat.response.PartialResponseContext;
import dev.langchain4j.model.chat.response.PartialThinking;
import dev.langchain4j.model.chat.response.PartialThinkingContext;
import dev.langchain4j.model.chat.response.StreamingChatResponseHandler;
import dev.langchain4j.model.chat.response.StreamingHandle;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import shoal.library.AnswerStream;
import shoal.library.Message;
import shoal.library.Options;
import shoal.library.Shoal;

/** A streaming chat model, which calls each handler on a virtual thread of its own. The caller keeps the {@link Shoal} and closes it. */
public final class ShoalStreamingChatModel implements StreamingChatModel {
    private final Shoal model;
    private final Options defaults;
    private final List<ChatModelListener> listeners;

    /**
     * Uses the model's recommended sampling.
     *
     * @param model a local model or a swarm
     */
    public ShoalStreamingChatModel(Shoal model) {
        this(model, Options.DEFAULT);
    }

    /**
     * Uses other defaults.
     *
     * @param model a local model or a swarm
     * @param defaults for what a request leaves open; they offer no tools, because LangChain4j runs those
     * @param listeners are told of each request
     */
    public ShoalStreamingChatModel(Shoal model, Options defaults, ChatModelListener... listeners) {
        this.model = model;
        this.defaults = defaults;
        this.listeners = List.of(listeners);
    }

    @Override
    public void doChat(ChatRequest request, StreamingChatResponseHandler handler) {
        List<Message> messages = Translation.messages(request);
        Options options = Translation.options(request, defaults);
        Thread.ofVirtual().name("shoal-langchain4j").start(() -> {
            try (AnswerStream stream = model.stream(messages, options)) {
                relay(stream, handler);
            } catch (RuntimeException | Error failure) {
                handler.onError(failure);
            }
        });
    }

    private static void relay(AnswerStream stream, StreamingChatResponseHandler handler) {
        var handle = new Handle(stream, new AtomicBoolean());
        stream.onThought(
                thought -> handler.onPartialThinking(new PartialThinking(thought), new PartialThinkingContext(handle)));
        stream.forEach(
                text -> handler.onPartialResponse(new PartialResponse(text), new PartialResponseContext(handle)));
        if (!handle.isCancelled()) {
            ChatResponse response = Translation.response(stream.answer());
            List<ToolExecutionRequest> calls = response.aiMessage().toolExecutionRequests();
            for (int i = 0; i < calls.size(); i++) {
                handler.onCompleteToolCall(new CompleteToolCall(i, calls.get(i)));
            }
            handler.onCompleteResponse(response);
        }
    }

    private record Handle(AnswerStream stream, AtomicBoolean cancelled) implements StreamingHandle {
        @Override
        public void cancel() {
            cancelled.set(true);
            stream.close();
        }

        @Override
        public boolean isCancelled() {
            return cancelled.get();
        }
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
