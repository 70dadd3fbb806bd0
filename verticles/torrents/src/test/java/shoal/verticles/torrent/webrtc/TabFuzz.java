package shoal.verticles.torrent.webrtc;

import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.embedded.EmbeddedChannel;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Promise;
import io.vertx.core.http.WebSocket;
import io.vertx.core.http.WebSocketClient;
import io.vertx.core.internal.http.WebSocketInternal;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.TorrentFileFuzz;
import shoal.verticles.config.IceServers;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.fuzz.Fuzzed;
import shoal.verticles.fuzz.Loop;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.torrent.spi.RecordingSwarm;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** What a WebSocket tracker says, and what the tabs that it introduces send on their control channels. */
public final class TabFuzz implements Fuzzed {
    private final Profile profile =
            new ProfileReader().set("webrtc.generate=true").read();
    private final IceServers servers = new IceServers(profile.webrtc());
    private final RecordingSwarm swarm = new RecordingSwarm("h".repeat(20), 1).sharing(TorrentFileFuzz.file());

    @Override
    public List<byte[]> seeds() {
        ObjectNode offer = about().put("peer_id", "p".repeat(20)).put("offer_id", "1");
        offer.putObject("offer")
                .put("type", "offer")
                .put("sdp", MemoryRtc.TAB_SDP + "a=candidate:1 1 udp 1 192.0.2.1 5000 typ relay\r\n");
        ObjectNode request =
                Json.message("inference_request").put("requestId", "r").put("maxTokens", 3);
        request.putArray("messages").addObject().put("role", "user").put("content", "a");
        request.putObject("options").put("temperature", 0.5).put("topP", 1).put("topK", 4);
        ObjectNode tokens = Json.message("inference_read").put("requestId", "r").put("cacheType", "f16");
        tokens.putArray("tokens").add(1).add(2);
        return List.of(
                seed(
                        about().put("interval", 60).put("complete", 1).put("incomplete", 2),
                        about().put("failure reason", "no")),
                seed(
                        offer,
                        Json.message("hello").put("kind", "tab"),
                        Json.message("ping").put("id", 1),
                        Json.message("bye").put("reason", "a")),
                seed(
                        offer,
                        Json.message("want").put("shardIndex", 0).put("count", 3),
                        Json.message("cancel").put("shardIndex", 1)),
                seed(offer, request, Json.message("inference_cancel").put("requestId", "r")),
                seed(
                        offer,
                        Json.message("inference_prefill").put("requestId", "r"),
                        Json.message("inference_probe").put("requestId", "r").put("bytes", 9),
                        tokens));
    }

    private ObjectNode about() {
        return Json.object()
                .put("action", "announce")
                .put("info_hash", swarm.infoHash().toLatin1());
    }

    private static byte[] seed(JsonNode... messages) {
        return Fuzzed.join(Stream.of(messages).map(Fuzzed::utf8).toArray(byte[][]::new));
    }

    /** Takes every request, and ends none. */
    static final class Patient implements TabGenerator {
        @Override
        public Future<Boolean> generate(
                TabGenerator.Request request, Consumer<TabGenerator.Token> heard, Future<Void> withdrawn) {
            return withdrawn.map(false);
        }

        @Override
        public Future<FrameStream> reader(Hash256 model) {
            return Promise.<FrameStream>promise().future();
        }
    }

    @Override
    @SuppressWarnings("unchecked")
    public void read(byte[] input) {
        Loop.run(() -> {
            var rtc = new MemoryRtc();
            var tabs = new Tabs(Loop.VERTX, rtc, profile, servers, new Patient());
            var handlers = new ArrayList<Handler<String>>();
            Object ends = Proxy.newProxyInstance(
                    WebSocket.class.getClassLoader(),
                    new Class<?>[] {WebSocketInternal.class, WebSocketClient.class},
                    (self, method, arguments) -> {
                        if (method.getName().equals("channelHandlerContext")) {
                            return new EmbeddedChannel(new ChannelInboundHandlerAdapter())
                                    .pipeline()
                                    .firstContext();
                        }
                        if (method.getName().equals("textMessageHandler")) {
                            handlers.add((Handler<String>) arguments[0]);
                        }
                        return method.getReturnType() == boolean.class
                                ? false
                                : method.getName().equals("connect") ? Future.succeededFuture(self) : null;
                    });
            var tracker =
                    new TrackerSocket(Loop.VERTX, (WebSocketClient) ends, URI.create("ws://tracker.example"), tabs);
            tracker.add(swarm, new Mesh(tabs, swarm));
            MemoryRtc.Pair tab = null;
            for (byte[] message : Fuzzed.split(input)) {
                if (tab != null) {
                    tab.control.reader.accept(ByteBuffer.wrap(message));
                    continue;
                }
                handlers.getFirst().handle(Fuzzed.text(message));
                if (!rtc.connections.isEmpty()
                        && !rtc.connections.getLast().remoteSdp.isEmpty()) {
                    tab = rtc.connections.getLast();
                    tab.listener.opened();
                }
            }
            tracker.close();
            tabs.closeAll();
        });
    }
}
