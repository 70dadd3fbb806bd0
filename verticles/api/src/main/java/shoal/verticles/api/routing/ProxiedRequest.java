package shoal.verticles.api.routing;

import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import java.nio.ByteBuffer;
import java.util.function.IntPredicate;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProxyFrame;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.peer.FrameStream;

/** One HTTP request that is proxied to another coordinator. */
final class ProxiedRequest {
    /** Where the other machine's response goes. */
    interface Sink {
        void onLeave(Runnable action);

        void head(int status, String type);

        void write(Buffer bytes);

        void end();

        /** The response breaks off. */
        void reset();
    }

    private final WaitingClient request;
    private final Sink response;
    private final FrameStream stream;
    private final IntPredicate wanted;
    private final Promise<Boolean> taken;
    private boolean over;

    ProxiedRequest(WaitingClient request, FrameStream stream, IntPredicate wanted, Promise<Boolean> taken) {
        this.request = request;
        response = request.sink(stream);
        this.stream = stream;
        this.wanted = wanted;
        this.taken = taken;
    }

    boolean isOver() {
        return over;
    }

    /** Gives the coordinator up before its connection has timed out. */
    void abandon() {
        if (!taken.tryFail("the coordinator of this model is gone")) {
            broken();
        }
        close();
    }

    /** Ends a request that waits in vain, or is cancelled. Its answer may have begun, but only with comments or whole events. */
    void refuse(ApiException why) {
        if (!over) {
            close();
            taken.tryComplete(true);
            request.fail(why);
        }
    }

    void begin(ProxyFrame.ProxiedAsk ask) {
        response.onLeave(this::close);
        stream.onEnd(() -> {
            if (!over && taken.future().isComplete()) {
                over = true;
                response.end();
            }
            stream.end();
        });
        stream.onClose(() -> {
            if (taken.future().isComplete()) {
                broken();
            } else {
                over = true;
                taken.tryFail("the coordinator of this model is gone");
            }
        });
        stream.onFrame(this::heard);
        stream.send(ask);
        if (request.isOver()) {
            close();
        }
    }

    private void heard(Frame frame) {
        switch (frame) {
            case ProxyFrame.ProxiedHead(int status, String type) -> {
                if (!wanted.test(status)) {
                    taken.tryComplete(false);
                    close();
                    return;
                }
                response.head(status, type);
                taken.tryComplete(true);
            }
            case ProxyFrame.ProxiedBytes(ByteBuffer bytes) -> {
                if (!over) {
                    response.write(Buffer.buffer(Frame.copy(bytes)));
                }
            }
            case ConnectionFrame.Refused(ErrorCode code, String why) -> {
                taken.tryFail(why);
                close();
            }
            default -> stream.refuse(ErrorCode.UNSUPPORTED, "a door's answer has no " + frame.type());
        }
    }

    /** The client is gone, or will be told by another one. */
    private void close() {
        over = true;
        stream.reset();
    }

    /** In the middle: the client sees that it is not whole. */
    private void broken() {
        if (!over) {
            over = true;
            response.reset();
        }
    }
}
