package shoal.verticles.api.kept;

import io.vertx.core.http.HttpServerResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.core.kept.AnswerCopy;
import shoal.core.kept.AnswerTranscript;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestStatusJson;
import tools.jackson.databind.node.ObjectNode;

/** One answer at this machine, which writes it or holds a copy, and the clients that listen to it. */
final class KeptAnswer {
    private static final String STOPPED = ErrorFormat.OPENAI
            .write(ApiException.of(410, "stopped", "this answer was stopped, or has been fetched"))
            .toString();

    final String id;
    final String user;
    final AnswerCopy replica;
    private @Nullable RequestStatus awaited;
    private final Map<HttpServerResponse, AnswerTranscript.Mark> listeners = new HashMap<>();

    KeptAnswer(String id, String user, AnswerCopy replica) {
        this.id = id;
        this.user = user;
        this.replica = replica;
    }

    boolean isOver() {
        return replica.transcript().isOver();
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
        listeners.put(response, AnswerTranscript.Mark.START);
        tell();
        beat(response);
        keepAlive();
    }

    void awaits(RequestStatus state) {
        awaited = state;
        keepAlive();
    }

    /** Tells a page that its connection lives, which no other request can: another machine may answer under the same name. Returns whether it still listens. */
    boolean beat(HttpServerResponse response) {
        if (listeners.containsKey(response) && !response.writeQueueFull()) {
            response.write(":{}\n\n");
        }
        return listeners.containsKey(response);
    }

    void keepAlive() {
        String comment = (awaited == null ? ": keep-alive\n" : RequestStatusJson.comment(awaited)) + "\n";
        listeners.keySet().stream()
                .filter(each -> !each.writeQueueFull())
                .toList()
                .forEach(each -> each.write(comment));
    }

    void changed() {
        awaited = null;
        tell();
    }

    private void tell() {
        if (replica.isStopped()) {
            end(STOPPED);
            return;
        }
        AnswerTranscript transcript = replica.transcript();
        AnswerTranscript.Mark now = transcript.mark();
        for (HttpServerResponse response : List.copyOf(listeners.keySet())) {
            if (listeners.get(response) instanceof AnswerTranscript.Mark had
                    && !had.equals(now)
                    && (isOver() || !response.writeQueueFull())) {
                listeners.put(response, now);
                ObjectNode chunk = JsonResponses.object().put("id", id);
                chunk.putArray("choices")
                        .addObject()
                        .putObject("delta")
                        .put(
                                "reasoning_content",
                                transcript
                                        .thought()
                                        .subSequence(had.thought(), now.thought())
                                        .toString())
                        .put(
                                "content",
                                transcript
                                        .content()
                                        .subSequence(had.content(), now.content())
                                        .toString());
                response.write("data: " + chunk + "\n\n");
            }
        }
        if (transcript.end() instanceof AnswerTranscript.End last) {
            end(last.event());
        }
    }

    private void end(String event) {
        hangUp("data: " + event + "\n\ndata: [DONE]\n\n");
    }

    void hangUp(String lastWords) {
        List<HttpServerResponse> all = List.copyOf(listeners.keySet());
        listeners.clear();
        all.forEach(each -> each.end(lastWords));
    }
}
