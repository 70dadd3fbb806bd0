package shoal.verticles.api.kept;

import io.vertx.core.Promise;
import io.vertx.core.http.HttpServerResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorForm;
import shoal.verticles.api.http.Replies;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.RawValue;

/** One answer at this machine, which writes it or holds a copy, and the clients that listen to it. */
final class KeptAnswer {
    final String id;
    final String user;

    /** It rises when another machine takes over, and the higher one wins. */
    int term;

    /** Null for a copy, and once the answer has ended. */
    @Nullable AnswerWriter writer;

    /** Tells the shelf that its size or its state has changed. */
    Runnable onGrowth = () -> {};

    /** When it last grew, or its writer last spoke. */
    long newsNanos = System.nanoTime();

    /** When another machine first said that it has the whole answer. */
    @Nullable Long overtakenNanos;

    /** As {@link AnswerWriter#copied}. */
    final Promise<Void> copied = Promise.promise();

    private Transcript transcript;
    private boolean isStopped;
    private String awaited = "";
    private final Map<HttpServerResponse, Transcript.Mark> listeners = new HashMap<>();

    KeptAnswer(String id, String user, Transcript transcript) {
        this.id = id;
        this.user = user;
        this.transcript = transcript;
    }

    Transcript transcript() {
        return transcript;
    }

    boolean isOver() {
        return transcript.isOver();
    }

    /** A holder that was only cut off has taken over too. So a higher term does not end a writer that has come further. */
    boolean outbids(int otherTerm, int otherReach) {
        boolean isAhead = writer != null && transcript.reach() > otherReach;
        if (isAhead && otherTerm >= term) {
            term = otherTerm + 1;
        }
        return isAhead;
    }

    boolean isStopped() {
        return isStopped;
    }

    /** The stream begins with all the text so far, as one chunk. */
    void listen(HttpServerResponse response) {
        if (response.closed()) {
            return;
        }
        response.setChunked(true)
                .putHeader("Content-Type", "text/event-stream")
                .putHeader("Cache-Control", "no-store")
                .closeHandler(_ -> listeners.remove(response));
        response.drainHandler(_ -> tell());
        listeners.put(response, Transcript.Mark.START);
        tell();
        awaits(awaited);
    }

    /** @param what empty only keeps the connections alive */
    void awaits(String what) {
        awaited = what;
        listeners.keySet().stream()
                .filter(each -> !each.writeQueueFull())
                .toList()
                .forEach(each -> each.write(": " + (what.isEmpty() ? "keep-alive" : what) + "\n\n"));
    }

    void keepAlive() {
        awaits(awaited);
    }

    void grew() {
        onGrowth.run();
        newsNanos = System.nanoTime();
        awaited = "";
        tell();
    }

    private void tell() {
        Transcript.Mark now = transcript.mark();
        for (HttpServerResponse response : List.copyOf(listeners.keySet())) {
            if (listeners.get(response) instanceof Transcript.Mark had
                    && !had.equals(now)
                    && (isOver() || !response.writeQueueFull())) {
                listeners.put(response, now);
                ObjectNode chunk = Replies.object().put("id", id);
                chunk.putArray("choices")
                        .addObject()
                        .putObject("delta")
                        .put("reasoning_content", transcript.thought.substring(had.thought()))
                        .put("content", transcript.content.substring(had.content()));
                response.write("data: " + chunk + "\n\n");
            }
        }
        if (isOver()) {
            hangUp("data: " + transcript.last() + "\n\ndata: [DONE]\n\n");
        }
    }

    private void hangUp(String lastWords) {
        List<HttpServerResponse> all = List.copyOf(listeners.keySet());
        listeners.clear();
        all.forEach(each -> each.end(lastWords));
    }

    /** Ends the work on it here. Its listeners ask again, and get what another machine has written. */
    void yieldTo(Transcript other) {
        dismissWriter();
        hangUp("");
        transcript = other;
    }

    private void dismissWriter() {
        if (writer != null) {
            writer.cancel();
            writer = null;
        }
    }

    void end(ObjectNode event) {
        dismissWriter();
        if (!transcript.warnings.isEmpty()) {
            event.putRawValue("warnings", new RawValue(transcript.warnings));
        }
        // A cancelled answer counts as whole, so that it wins over a copy that another machine has gone on with.
        transcript.end(
                event.toString(),
                !event.has("error") || event.at("/error/code").asString("").equals(ApiException.CANCELLED));
        grew();
    }

    void fail(ApiException why) {
        end(ErrorForm.OPENAI.write(why));
    }

    /** Forgets the text. The id stays, so that no late request or copy begins the answer again. */
    void stop() {
        isStopped = true;
        transcript = new Transcript();
        listeners.replaceAll((_, _) -> Transcript.Mark.START);
        fail(ApiException.of(410, "stopped", "this answer was stopped, or has been fetched"));
    }
}
