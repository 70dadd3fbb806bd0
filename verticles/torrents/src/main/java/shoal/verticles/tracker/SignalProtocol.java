package shoal.verticles.tracker;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.core.tracker.SignalRooms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The messages of {@code /dreamer-signal} on one socket. What peers send each other is passed on unread. */
final class SignalProtocol implements JsonSocket.Protocol {
    private static final int MAX_NAME_LENGTH = 256;

    private final JsonSocket socket;
    private final SignalRooms<JsonSocket> rooms;
    private SignalRooms.@Nullable Member<JsonSocket> member;

    SignalProtocol(JsonSocket socket, SignalRooms<JsonSocket> rooms) {
        this.socket = socket;
        this.rooms = rooms;
    }

    @Override
    public void take(JsonNode message) {
        switch (JsonSocket.text(message, "type", MAX_NAME_LENGTH)) {
            case "join" -> join(JsonSocket.text(message, "modelId", MAX_NAME_LENGTH));
            case "signal" -> signal(JsonSocket.text(message, "to", MAX_NAME_LENGTH), message.path("data"));
            default -> throw new MalformedException("type must be join or signal");
        }
    }

    private void join(String modelId) {
        leave();
        SignalRooms.Member<JsonSocket> joined = rooms.join(socket, modelId);
        member = joined;
        ObjectNode reply = typed("joined").put("peerId", joined.peerId());
        rooms.neighbours(joined).forEach(reply.putArray("peers")::add);
        socket.send(reply);
    }

    private void signal(String to, JsonNode data) {
        if (member == null) {
            throw new MalformedException("send join with a modelId before any signal");
        }
        if (data.isMissingNode()) {
            throw new MalformedException("a signal needs data");
        }
        JsonSocket receiver = rooms.find(member, to);
        if (receiver == null) {
            throw new MalformedException("peer " + to + " has not joined this model, or has left");
        }
        receiver.pass(typed("signal").put("from", member.peerId()).set("data", data));
    }

    private void leave() {
        if (member != null) {
            ObjectNode left = typed("peer-left").put("peerId", member.peerId());
            rooms.leave(member).forEach(other -> other.pass(left));
            member = null;
        }
    }

    @Override
    public void refuse(JsonNode message, String reason) {
        socket.send(typed("error").put("message", reason));
    }

    @Override
    public void closed() {
        leave();
    }

    private static ObjectNode typed(String type) {
        return JsonSocket.object().put("type", type);
    }
}
