package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;

/** A frame of a request that is proxied to another coordinator. */
public sealed interface ProxyFrame extends Frame {
    /**
     * An HTTP request that another coordinator is to answer.
     *
     * @param method GET or POST
     * @param path with its query
     * @param lastEventId as the header of that name, empty for none
     * @param user the machine that asked
     */
    record ProxiedAsk(String method, String path, String lastEventId, String user, ByteBuffer body)
            implements ProxyFrame {
        public static final int MAX_BODY_BYTES = 32 << 20;
        public static final int MAX_PATH_BYTES = 8 * 1024;

        public ProxiedAsk {
            requireText("method", method, 16);
            requireText("path", path, MAX_PATH_BYTES);
            requireText("last event", lastEventId, MAX_TEXT_BYTES);
            requireText("user", user, MAX_TEXT_BYTES);
            requireRange("body", body.remaining(), 0, MAX_BODY_BYTES);
        }
    }

    /** A part of an exchange with a machine that owns its client's answer. */
    record ProxiedMessage(ByteBuffer message) implements ProxyFrame {
        public static final int MAX_BYTES = 96 << 20;

        public ProxiedMessage {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** Gives the trace of the {@link ProxiedAsk} that follows. */
    record ProxiedTrace(TraceContext parent) implements ProxyFrame {}

    /** The answer begins. @param contentType as the header of that name, empty for none */
    record ProxiedHead(int status, String contentType) implements ProxyFrame {
        public ProxiedHead {
            requireRange("status", status, 100, 599);
            requireText("content type", contentType, MAX_TEXT_BYTES);
        }
    }

    /** More of the answer; it ends with the stream. */
    record ProxiedBytes(ByteBuffer bytes) implements ProxyFrame {
        public static final int MAX_BYTES = 64 * 1024;

        public ProxiedBytes {
            requireRange("bytes", bytes.remaining(), 0, MAX_BYTES);
        }
    }
}
