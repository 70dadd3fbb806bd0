package shoal.verticles.tracker;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.ServerWebSocket;
import java.util.function.Consumer;
import shoal.codec.base.MalformedException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A WebSocket that carries one JSON object in each message. */
final class JsonSocket {
    private static final int MAX_QUEUED_BYTES = 256 << 10;
    private static final int MAX_PASSED_BYTES = 128 << 10;
    private static final short POLICY_VIOLATION = 1008;

    /** One of the protocols that are spoken on such a socket. */
    interface Protocol {
        /** @throws MalformedException with the message for the sender */
        void take(JsonNode message);

        /** @param message an empty object if it could not be read */
        void refuse(JsonNode message, String reason);

        void closed();
    }

    private final ServerWebSocket socket;
    private boolean closing;
    private long ownBytes;
    private long passedBytes;

    JsonSocket(ServerWebSocket socket) {
        this.socket = socket;
        socket.setWriteQueueMaxSize(MAX_QUEUED_BYTES);
    }

    static ObjectNode object() {
        return JsonMapper.shared().createObjectNode();
    }

    /** @param checkRate throws a {@link MalformedException} when the sender is too fast */
    void serve(Protocol protocol, Runnable checkRate, int maxBytes, Runnable onClose) {
        Consumer<String> take = text -> {
            JsonNode message = object();
            try {
                try {
                    message = parse(text);
                } finally {
                    checkRate.run(); // It comes second, since clients drop a refusal that lacks their info-hash.
                }
                protocol.take(message);
            } catch (MalformedException refused) {
                protocol.refuse(message, String.valueOf(refused.getMessage()));
            }
        };
        socket.textMessageHandler(take::accept);
        socket.binaryMessageHandler(bytes -> take.accept(bytes.toString()));
        socket.exceptionHandler(_ -> {
            String reason = "a message is no valid WebSocket frame, or has more than " + maxBytes + " bytes";
            protocol.refuse(object(), reason);
            close(reason);
        });
        socket.closeHandler(_ -> {
            closing = true;
            protocol.closed();
            onClose.run();
        });
    }

    private static JsonNode parse(String text) {
        try {
            if (JsonMapper.shared().readTree(text) instanceof ObjectNode message) {
                return message;
            }
        } catch (JacksonException notJson) {
            throw new MalformedException("the message is no JSON: " + notJson.getOriginalMessage(), notJson);
        }
        throw new MalformedException("the message is no JSON object");
    }

    /** A text of 1 to maxLength characters. @throws MalformedException otherwise */
    static String text(JsonNode parent, String key, int maxLength) {
        JsonNode value = parent.path(key);
        if (!value.isString() || value.asString().isEmpty() || value.asString().length() > maxLength) {
            throw new MalformedException(key + " must be a string of 1 to " + maxLength + " characters");
        }
        return value.asString();
    }

    /** Answers the socket's own message. */
    void send(JsonNode message) {
        if (closing || socket.isClosed()) {
            return;
        }
        if (ownBytes > MAX_QUEUED_BYTES) {
            close("this socket does not read its messages");
        } else {
            String text = message.toString();
            ownBytes += text.length();
            socket.writeTextMessage(text).onComplete(_ -> ownBytes -= text.length());
        }
    }

    /** Sends what another peer has caused, or drops it. Closing a full socket for that would let any peer throw a slower one out. */
    void pass(JsonNode message) {
        if (!closing && !socket.isClosed() && passedBytes < MAX_PASSED_BYTES) {
            String text = message.toString();
            passedBytes += text.length();
            socket.writeTextMessage(text).onComplete(_ -> passedBytes -= text.length());
        }
    }

    void ping() {
        if (!closing && !socket.isClosed() && !socket.writeQueueFull()) {
            socket.writePing(Buffer.buffer());
        }
    }

    private void close(String reason) {
        if (!closing) {
            closing = true;
            socket.close(POLICY_VIOLATION, reason);
        }
    }
}
