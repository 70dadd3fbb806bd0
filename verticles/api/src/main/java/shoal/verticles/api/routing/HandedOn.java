package shoal.verticles.api.routing;

import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.nio.ByteBuffer;
import java.util.function.IntPredicate;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Replies;
import shoal.verticles.peer.FrameStream;

/** One request that another coordinator answers. */
final class HandedOn {
    private final HttpServerResponse response;
    private final FrameStream stream;
    private final IntPredicate wanted;
    private final Promise<Boolean> taken;
    private boolean over;
    private String ending = "";

    HandedOn(HttpServerResponse response, FrameStream stream, IntPredicate wanted, Promise<Boolean> taken) {
        this.response = response;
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
    void refuse(RoutingContext request, ApiException why) {
        if (!over) {
            close();
            taken.tryComplete(true);
            request.fail(why);
        }
    }

    void begin(Frame.DoorAsk ask) {
        response.closeHandler(_ -> close());
        stream.onEnd(() -> {
            if (!over && taken.future().isComplete()) {
                over = true;
                response.end(ending);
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
        if (response.closed()) {
            close();
        }
    }

    private void heard(Frame frame) {
        switch (frame) {
            case Frame.DoorHead(int status, String type) -> {
                if (!wanted.test(status)) {
                    taken.tryComplete(false);
                    close();
                    return;
                }
                if (!response.headWritten()) {
                    Replies.setStatus(response, status).setChunked(true);
                    if (!type.isEmpty()) {
                        response.putHeader("Content-Type", type);
                    }
                } else if (status != 200
                        && "text/event-stream".equals(response.headers().get("Content-Type"))) {
                    response.write("event: error\ndata: "); // The stream began while the request waited for its model.
                    ending = "\n\n";
                }
                taken.tryComplete(true);
            }
            case Frame.DoorBytes(ByteBuffer bytes) -> {
                if (!over) {
                    response.write(Buffer.buffer(Frame.copy(bytes)));
                    if (response.writeQueueFull()) {
                        stream.pause();
                        response.drainHandler(_ -> stream.resume());
                    }
                }
            }
            case Frame.Refused(ErrorCode code, String why) -> {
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
