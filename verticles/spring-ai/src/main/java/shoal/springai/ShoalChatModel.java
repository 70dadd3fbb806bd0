package shoal.springai;

import org.springframework.ai.chat.model.ChatModel;
import org.springframework.ai.chat.model.ChatResponse;
import org.springframework.ai.chat.prompt.ChatOptions;
import org.springframework.ai.chat.prompt.Prompt;
import reactor.core.publisher.Flux;
import reactor.core.publisher.FluxSink;
import shoal.library.Answer;
import shoal.library.AnswerStream;
import shoal.library.Options;
import shoal.library.Shoal;

/** A chat model with streams, tools and output schemas. {@code ChatClient} runs the tools. The caller keeps the {@link Shoal} and closes it. */
public final class ShoalChatModel implements ChatModel {
    private final Shoal model;
    private final Options defaults;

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
     * @param defaults for what a prompt leaves open; they offer no tools, because Spring AI runs those
     */
    public ShoalChatModel(Shoal model, Options defaults) {
        this.model = model;
        this.defaults = defaults;
    }

    @Override
    public ChatResponse call(Prompt prompt) {
        Answer answer = model.chat(Translation.messages(prompt), Translation.options(prompt, defaults));
        return Translation.response(answer, answer.text());
    }

    /** Each subscription generates anew, and cancelling it stops the generation. The last element has the tool calls and the usage. */
    @Override
    public Flux<ChatResponse> stream(Prompt prompt) {
        return Flux.create(sink -> {
            AnswerStream stream = model.stream(Translation.messages(prompt), Translation.options(prompt, defaults));
            sink.onDispose(stream::close);
            Thread.ofVirtual().name("shoal-spring-ai").start(() -> relay(stream, sink));
        });
    }

    private static void relay(AnswerStream stream, FluxSink<ChatResponse> sink) {
        try {
            stream.forEach(text -> sink.next(Translation.piece(text)));
            sink.next(Translation.response(stream.answer(), "")).complete();
        } catch (RuntimeException | Error failure) {
            if (!sink.isCancelled()) {
                sink.error(failure);
            }
        }
    }

    @Override
    public ChatOptions getOptions() {
        return new ShoalChatOptions.Builder().build();
    }
}
