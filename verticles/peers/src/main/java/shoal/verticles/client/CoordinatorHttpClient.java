package shoal.verticles.client;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Timer;
import io.vertx.core.buffer.Buffer;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.verticles.peer.PeerNetwork;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Fetches JSON from a coordinator's HTTP server, through its proxy stream. */
public final class CoordinatorHttpClient {
    public static final int USUAL_BYTES = 512 * 1024;

    private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(5);

    private CoordinatorHttpClient() {}

    /** Asks each about its model. An error is a page too, and those that do not answer are left out. */
    public static Future<List<JsonNode>> ofEach(
            PeerNetwork peers, List<CoordinatorStatus> cards, String path, String user, int maxBytes) {
        List<Future<JsonNode>> asked = cards.stream()
                .map(card -> get(
                        peers,
                        card.coordinator(),
                        path + "?model=" + URLEncoder.encode(card.file(), StandardCharsets.UTF_8),
                        user,
                        PAGE_TIMEOUT,
                        maxBytes))
                .toList();
        return Future.join(asked)
                .transform(_ -> Future.succeededFuture(asked.stream()
                        .filter(Future::succeeded)
                        .map(Future::result)
                        .toList()));
    }

    /** @param user on whose behalf it is asked; empty for the machine's own */
    public static Future<JsonNode> get(
            PeerNetwork peers, NodeId coordinator, String path, String user, Duration timeout, int maxBytes) {
        return ask(
                peers,
                coordinator,
                new ProxyFrame.ProxiedAsk("GET", path, "", user, ByteBuffer.allocate(0)),
                timeout,
                maxBytes);
    }

    public static Future<JsonNode> ask(
            PeerNetwork peers, NodeId coordinator, ProxyFrame.ProxiedAsk ask, Duration timeout, int maxBytes) {
        Timer timer = peers.vertx().timer(timeout.toMillis());
        return ask(peers, coordinator, ask, timer, maxBytes).andThen(_ -> timer.cancel());
    }

    /** @param givenUp ends the request when it succeeds. Until then the request lasts as long as its connection. */
    public static Future<JsonNode> ask(
            PeerNetwork peers, NodeId coordinator, ProxyFrame.ProxiedAsk ask, Future<Void> givenUp, int maxBytes) {
        Promise<Buffer> told = Promise.promise();
        var body = Buffer.buffer();
        peers.connect(coordinator)
                .compose(peer -> peer.open(StreamKind.PROXY))
                .onFailure(told::tryFail)
                .onSuccess(stream -> {
                    stream.onClose(() -> told.tryFail("it closed the stream"));
                    stream.onEnd(() -> {
                        stream.end();
                        told.tryComplete(body);
                    });
                    stream.onFrame(frame -> {
                        if (frame instanceof ProxyFrame.ProxiedBytes(ByteBuffer bytes)
                                && body.length() + bytes.remaining() <= maxBytes) {
                            body.appendBytes(Frame.copy(bytes));
                        } else if (!(frame instanceof ProxyFrame.ProxiedHead)) {
                            told.tryFail("it answered " + frame.type());
                        }
                    });
                    stream.send(ask);
                    told.future().onFailure(_ -> stream.reset());
                });
        givenUp.onSuccess(_ -> told.tryFail("it takes too long"));
        return told.future().map(bytes -> JsonMapper.shared().readTree(bytes.getBytes()));
    }
}
