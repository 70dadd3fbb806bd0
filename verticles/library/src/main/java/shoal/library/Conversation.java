package shoal.library;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A chat that remembers its turns. The model keeps their KV cache, so a turn computes only what is new;
 * {@link Answer.Usage#cachedTokens} shows it.
 *
 * <p>A turn joins the conversation when its answer is complete. One that fails or is cancelled leaves no trace. Threads may share a
 * conversation, but a turn does not see those that are still running. A conversation needs no closing.
 */
public final class Conversation {
    private final Jobs jobs;
    private final Options defaults;
    private final AtomicReference<List<Message>> messages;

    /** Names the KV cache without keeping the messages from being collected. */
    private final Object cacheKey = new Object();

    Conversation(Jobs jobs, List<Message> messages, Options defaults) {
        this.jobs = jobs;
        this.defaults = Objects.requireNonNull(defaults, "options");
        this.messages = new AtomicReference<>(List.copyOf(messages));
    }

    /**
     * Takes a turn.
     *
     * @param message what the user says
     * @return the answer
     */
    public Answer chat(String message) {
        return chat(message, defaults);
    }

    /**
     * Takes a turn.
     *
     * @param message what the user says
     * @param options in place of the conversation's own
     * @return the answer
     */
    public Answer chat(String message, Options options) {
        return stream(message, options).answer();
    }

    /**
     * Takes a turn whose answer is a Java value, as {@link Shoal#chat(String, Class)} does.
     *
     * @param <T> the type of the answer
     * @param message what the user says
     * @param type a record, an enum or an array of them
     * @return the parsed answer
     */
    public <T> T chat(String message, Class<T> type) {
        var turn = new ArrayList<Message>();
        T value = TypedAnswer.read(
                begin(message, TypedAnswer.constrained(defaults, type), turn::addAll)
                        .answer(),
                type);
        remember(turn);
        return value;
    }

    /**
     * Takes a turn piece by piece.
     *
     * @param message what the user says
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream stream(String message) {
        return stream(message, defaults);
    }

    /**
     * Takes a turn piece by piece.
     *
     * @param message what the user says
     * @param options in place of the conversation's own
     * @return the stream, which the caller reads to its end or closes
     */
    public AnswerStream stream(String message, Options options) {
        return begin(message, options, this::remember);
    }

    /** {@return all that has been said, from which a later conversation can resume} */
    public List<Message> messages() {
        return Objects.requireNonNull(messages.get());
    }

    private AnswerStream begin(String text, Options options, Consumer<List<Message>> onTurn) {
        List<Message> question = List.of(Message.user(text));
        return new AnswerStream(
                jobs,
                Request.chat(joined(messages(), question), options, cacheKey),
                answer -> onTurn.accept(joined(question, answer.messages())));
    }

    private void remember(List<Message> turn) {
        messages.updateAndGet(earlier -> joined(earlier, turn));
    }

    private static List<Message> joined(List<Message> first, List<Message> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }
}
