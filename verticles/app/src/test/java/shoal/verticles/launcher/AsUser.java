package shoal.verticles.launcher;

import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.StreamKind;

/** Asks a coordinator's HTTP server as another coordinator does for its client. Bodies are written with single quotes. */
public record AsUser(Machine.Running coordinator, String user) {
    /** @param body empty for a GET */
    public String ask(String path, String body) {
        var ask = new ProxyFrame.ProxiedAsk(
                body.isEmpty() ? "GET" : "POST",
                path,
                "",
                user,
                ByteBuffer.wrap(body.replace('\'', '"').getBytes(StandardCharsets.UTF_8)));
        Promise<String> whole = Promise.promise();
        coordinator
                .peers()
                .connect(coordinator.peers().nodeId())
                .compose(peer -> peer.open(StreamKind.PROXY))
                .onFailure(whole::tryFail)
                .onSuccess(stream -> {
                    Buffer answer = Buffer.buffer();
                    stream.onClose(() -> whole.tryFail("the stream broke"));
                    stream.onEnd(() -> {
                        whole.tryComplete(answer.toString());
                        stream.end();
                    });
                    stream.onFrame(frame -> {
                        if (frame instanceof ProxyFrame.ProxiedBytes(ByteBuffer some)) {
                            answer.appendBytes(Frame.copy(some));
                        }
                    });
                    stream.send(ask);
                });
        return whole.future().await();
    }
}
