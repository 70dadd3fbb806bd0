package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.VertxInternal;
import java.time.Duration;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** One request and its reply, as {@link PeerConnection#ask}, for any connection that opens streams. */
final class RequestReply {
    private RequestReply() {}

    static Future<Frame> ask(
            VertxInternal vertx, PeerConnection peer, StreamKind kind, Frame question, Duration timeout) {
        Promise<Frame> answer = vertx.promise();
        peer.open(kind).onFailure(answer::tryFail).onSuccess(stream -> {
            long timer = vertx.setTimer(timeout.toMillis(), _ -> {
                if (answer.tryFail(new PeerRefusedException(
                        ErrorCode.LOST, peer + " did not answer within " + timeout.toMillis() + " ms."))) {
                    stream.reset();
                }
            });
            stream.onFrame(frame -> {
                vertx.cancelTimer(timer);
                if (frame instanceof ConnectionFrame.Refused(ErrorCode code, String message)) {
                    answer.tryFail(new PeerRefusedException(code, peer + ": " + message));
                } else {
                    answer.tryComplete(frame);
                }
            });
            stream.onClose(() -> {
                vertx.cancelTimer(timer);
                answer.tryFail(
                        new PeerRefusedException(ErrorCode.LOST, peer + " closed the stream without an answer."));
            });
            // The send fails if the peer has refused the stream already. Its refusal, or else the close, tells why.
            stream.send(question).onSuccess(_ -> stream.end());
        });
        return answer.future();
    }
}
