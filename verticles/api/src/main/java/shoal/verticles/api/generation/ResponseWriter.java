package shoal.verticles.api.generation;

import java.util.List;
import java.util.function.Consumer;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes one answer in a vendor's form. It hears the same steps whether or not the client streams, so both forms say the same. One event loop.
 */
public interface ResponseWriter {
    /**
     * What an answer is made from.
     *
     * @param stream takes the events of a stream, and drops them if the client waits for the whole
     */
    record Source(String id, long createdSeconds, List<CompletionChoice> choices, Consumer<ObjectNode> stream) {
        public CompletionChoice first() {
            return choices.getFirst();
        }

        public String model() {
            return first().accepted().model();
        }

        public void send(ObjectNode event) {
            stream.accept(event);
        }
    }

    default void begin() {}

    /** Comes before the steps of a token, if the client wants log probabilities. @param logprobs as for {@link #token} */
    default void weighed(List<JobMessage.Logprob> logprobs) {}

    default void opened(CompletionChoice choice, ContentBlock block) {}

    void grew(CompletionChoice choice, ContentBlock block, String text);

    default void closed(ContentBlock block) {}

    /** All of one token has been reported. @param logprobs as in {@link JobMessage.GenerationEvent.Token} */
    default void token(CompletionChoice choice, List<JobMessage.Logprob> logprobs) {}

    /** Whether the generation may end now, since no more of its text will be shown. */
    default boolean hasEnough() {
        return false;
    }

    default void ended(CompletionChoice choice) {}

    /** The stream has been silent. Some clients count only events as a sign of life, and no comments. */
    default void idle() {}

    /** All choices have ended. Sends the stream's last events, and returns the whole answer. */
    ObjectNode finish();

    /** Returns the event that ends a broken stream. */
    ObjectNode broken(ApiException failure);
}
