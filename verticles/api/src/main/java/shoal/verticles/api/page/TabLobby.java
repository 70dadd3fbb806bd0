package shoal.verticles.api.page;

import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.Map;
import shoal.core.tracker.SignalRooms;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.KeepAliveTimer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Passes WebRTC's offers and answers between the tabs that copy one model. A tab listens by server-sent events, since a WebSocket could
 * not show a key. One event loop.
 */
final class TabLobby {
    private static final int MAX_TABS = 256;
    private static final int MAX_SIGNAL_LENGTH = 32_768;

    private final SignalRooms<HttpServerResponse> rooms = new SignalRooms<>(new SecureRandom());
    private final Map<String, SignalRooms.Member<HttpServerResponse>> members = new HashMap<>();

    /** The first event has the tab's {@code id}, and those of the other {@code tabs}. */
    void enter(RoutingContext request, String room) {
        if (members.size() >= MAX_TABS) {
            throw ApiException.of(
                    429, "too_many_tabs", MAX_TABS + " tabs share models at this machine, which is the limit");
        }
        HttpServerResponse response = request.response();
        if (response.closed()) {
            return;
        }
        var member = rooms.join(response, room);
        members.put(member.peerId(), member);
        JsonResponses.comment(request, "keep-alive");
        var keepAlive = new KeepAliveTimer(
                request.vertx(), KeepAliveTimer.INTERVAL, () -> JsonResponses.comment(request, "keep-alive"));
        request.addEndHandler(_ -> {
            keepAlive.stop();
            rooms.leave(member);
            members.remove(member.peerId());
        });
        ObjectNode greeting = JsonResponses.object().put("id", member.peerId());
        rooms.neighbours(member).forEach(greeting.putArray("tabs")::add);
        send(response, greeting);
    }

    /** Returns whether both tabs are here, and the receiver reads its events. */
    boolean pass(String room, JsonNode signal) {
        String kind = signal.has("offer") ? "offer" : "answer";
        String text = signal.path(kind).stringValue("");
        if (text.isEmpty() || text.length() > MAX_SIGNAL_LENGTH) {
            throw ApiException.wrong(
                    kind, "send an offer or an answer of at most " + MAX_SIGNAL_LENGTH + " characters");
        }
        var sender = members.get(signal.path("from").stringValue(""));
        return sender != null
                && sender.modelId().equals(room)
                && rooms.find(sender, signal.path("to").stringValue("")) instanceof HttpServerResponse receiver
                && send(
                        receiver,
                        JsonResponses.object().put("from", sender.peerId()).put(kind, text));
    }

    private static boolean send(HttpServerResponse tab, ObjectNode event) {
        boolean reads = !tab.closed() && !tab.writeQueueFull();
        if (reads) {
            tab.write("data: " + event + "\n\n");
        }
        return reads;
    }
}
