package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.verticles.peer.FrameStream;

/** Generates text for tabs. It is called, and calls back, on the torrent verticle's context. */
public interface TabGenerator {
    record Message(String role, String content) {}

    /**
     * Sampling settings that are null are the model's own.
     *
     * @param messages a conversation, whose last message is continued if it is the assistant's; empty to continue the prompt
     */
    record Request(
            String model,
            String prompt,
            List<Message> messages,
            int maxTokens,
            @Nullable Float temperature,
            @Nullable Float topP,
            @Nullable Integer topK) {
        /** A prompt must not reach a log. */
        @Override
        public String toString() {
            return "a request for " + model;
        }
    }

    /** @param id null in a conversation, whose text comes parsed into thought and answer */
    record Token(@Nullable Integer id, String text, String thought) {}

    /**
     * @param withdrawn completes when the tab wants no more
     * @return whether the answer was cut at its length; it fails with words for the tab
     */
    Future<Boolean> generate(Request request, Consumer<Token> heard, Future<Void> withdrawn);

    /** A new prefill stream to a node that prefills this model's prompts. It fails with words for the tab. */
    default Future<FrameStream> reader(Hash256 model) {
        return Future.failedFuture("it reads no prompts for tabs");
    }
}
