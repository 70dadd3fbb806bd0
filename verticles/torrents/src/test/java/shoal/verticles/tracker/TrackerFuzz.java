package shoal.verticles.tracker;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.core.http.ServerWebSocket;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.core.tracker.AnnounceFuzz;
import shoal.core.tracker.SignalRooms;
import shoal.core.tracker.Tracker;
import shoal.core.tracker.TrackerQuery;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.fuzz.Fuzzed;
import tools.jackson.databind.node.ObjectNode;

/** Requests to our tracker. A JSON object goes to one of two WebSockets of each protocol in turn, and anything else is an HTTP query. */
public final class TrackerFuzz implements Fuzzed {
    private static final PeerAddress FROM = PeerAddress.of(new byte[] {(byte) 192, 0, 2, 1}, 1);
    private final Profile.Tracker settings = new ProfileReader().read().tracker();
    private final HttpServerResponse response = deaf(HttpServerResponse.class, _ -> {});

    /** Stands for a connection that takes all and says nothing. */
    private static <T> T deaf(Class<T> type, Consumer<Object> textHandler) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) -> {
                    if (method.getName().equals("textMessageHandler")) {
                        textHandler.accept(arguments[0]);
                    }
                    return method.getReturnType() == Future.class
                            ? Future.succeededFuture()
                            : method.getReturnType() == boolean.class
                                    ? false
                                    : method.getReturnType().isInstance(self) ? self : null;
                }));
    }

    @Override
    public List<byte[]> seeds() {
        String query = AnnounceFuzz.REQUEST
                .toUrl(URI.create("http://tracker.example/announce"))
                .getRawQuery();
        String sdp = "v=0\r\ns=-\r\nm=application 9";
        ObjectNode offer = about("a").put("left", 0).put("event", "started");
        offer.putArray("offers")
                .addObject()
                .put("offer_id", "1")
                .putObject("offer")
                .put("type", "offer")
                .put("sdp", sdp);
        ObjectNode answer = about("b").put("to_peer_id", "a".repeat(20)).put("offer_id", "1");
        answer.putObject("answer").put("type", "answer").put("sdp", sdp);
        byte[] join = Fuzzed.utf8(JsonSocket.object().put("type", "join").put("modelId", "m"));
        String peer =
                new SignalRooms<String>(new SplittableRandom(1)).join("", "m").peerId();
        return List.of(
                Fuzzed.join(
                        Fuzzed.utf8(query),
                        Fuzzed.utf8(query.replace("peer_id=%DA", "peer_id=a")
                                .replace("6881", "7")
                                .replace("compact=1", "compact=0"))),
                Fuzzed.join(
                        Fuzzed.utf8(about("b")),
                        Fuzzed.utf8(offer),
                        Fuzzed.utf8(answer),
                        Fuzzed.utf8(about("a").put("action", "scrape"))),
                Fuzzed.join(
                        join,
                        join,
                        Fuzzed.utf8(JsonSocket.object()
                                .put("type", "signal")
                                .put("to", peer)
                                .put("data", 1))));
    }

    private static ObjectNode about(String peer) {
        return JsonSocket.object()
                .put("action", "announce")
                .put("info_hash", "h".repeat(20))
                .put("peer_id", peer.repeat(20));
    }

    @Override
    @SuppressWarnings("unchecked")
    public void read(byte[] input) {
        var tracker = new Tracker(new Tracker.Limits(2, 4, 3, 2, 1_000), new SplittableRandom(1));
        var rooms = new SignalRooms<JsonSocket>(new SplittableRandom(1));
        var clients = new HashMap<Tracker.Client, Consumer<Tracker.Effect>>();
        Consumer<Tracker.Input> feed = each -> tracker.handle(each, 0)
                .forEach(effect -> clients.get(effect.to()).accept(effect));
        var handlers = new ArrayList<Handler<String>>();
        var protocols = new ArrayList<JsonSocket.Protocol>();
        for (int i = 0; i < 4; i++) {
            var socket =
                    new JsonSocket(deaf(ServerWebSocket.class, handler -> handlers.add((Handler<String>) handler)));
            var client = new Tracker.Client(i, FROM, true, false);
            var webTorrent = new WebTorrentProtocol(socket, client, feed, settings);
            clients.put(client, webTorrent::tell);
            protocols.add(i < 2 ? webTorrent : new SignalProtocol(socket, rooms));
            socket.serve(protocols.getLast(), () -> {}, settings.messageBytes(), () -> {});
        }
        int turn = 0;
        for (byte[] request : Fuzzed.split(input)) {
            if (request.length > 0 && request[0] == '{') {
                handlers.get(turn).handle(Fuzzed.text(request));
                handlers.get(2 + turn).handle(Fuzzed.text(request));
                turn ^= 1;
            } else {
                var client = new Tracker.Client(4, FROM, false, false);
                var http = new HttpProtocol(
                        response, new TrackerQuery(Bencode.Bytes.of(request).latin1()), settings, FROM);
                clients.put(client, http::tell);
                Fuzzed.mayRefuse(() -> feed.accept(http.announce(client)));
                Fuzzed.mayRefuse(() -> feed.accept(http.scrape(client)));
            }
        }
        protocols.forEach(JsonSocket.Protocol::closed);
    }
}
