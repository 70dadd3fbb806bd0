package shoal.verticles.tracker;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.client.BlockingWait.await;

import io.vertx.core.Vertx;
import io.vertx.core.http.UpgradeRejectedException;
import io.vertx.core.http.WebSocket;
import io.vertx.core.http.WebSocketClient;
import io.vertx.core.http.WebSocketConnectOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class TrackerVerticleTest {
    private static final Vertx VERTX = Vertx.vertx();
    private static final WebSocketClient SOCKETS = VERTX.createWebSocketClient();
    private static final String HASH = "\u0000\u00ff\u0080 +hash-hash-hash-";
    private static final String ESCAPED_HASH = "%00%fF%80+%2Bhash-hash-hash-";
    private static final String UPGRADE =
            "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                    + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    private static final String SDP = "v=0\r\ns=-\r\nm=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n";

    @AfterAll
    static void close() {
        await(VERTX.close());
    }

    private static TrackerVerticle start(String... keys) {
        return start("127.0.0.1", List.of(), keys);
    }

    private static TrackerVerticle start(String seederHost, List<InetAddress> advertised, String... keys) {
        var reader = new ProfileReader().set("tracker.port=0");
        Stream.of(keys).forEach(reader::set);
        var tracker = new TrackerVerticle(reader.read().tracker(), InetAddress.ofLiteral(seederHost), advertised);
        await(VERTX.deployVerticle(tracker));
        return tracker;
    }

    private static final class Tab {
        final BlockingQueue<String> messages = new LinkedBlockingQueue<>();
        final WebSocket socket;

        Tab(TrackerVerticle tracker, String path, String... headers) {
            var options = new WebSocketConnectOptions()
                    .setHost("127.0.0.1")
                    .setPort(tracker.port())
                    .setURI(path)
                    .setAllowOriginHeader(headers.length > 0);
            for (int i = 0; i < headers.length; i += 2) {
                options.putHeader(headers[i], headers[i + 1]);
            }
            socket = await(SOCKETS.connect(options)
                    .map(opened -> opened.textMessageHandler(messages::add)
                            .closeHandler(_ ->
                                    messages.add(json(Map.of("closed", String.valueOf(opened.closeStatusCode())))))));
        }

        JsonNode ask(Object message) throws InterruptedException {
            send(message);
            return next();
        }

        void send(Object message) {
            socket.writeTextMessage(message instanceof String text ? text : json(message));
        }

        JsonNode next() throws InterruptedException {
            String text = messages.poll(60, TimeUnit.SECONDS);
            assertNotNull(text, "no message came");
            return JsonMapper.shared().readTree(text);
        }
    }

    private static String json(Object value) {
        return JsonMapper.shared().writeValueAsString(value);
    }

    private static String id(char letter) {
        return String.valueOf(letter).repeat(20);
    }

    private static String announce(char peer, String more) {
        return "{\"action\":\"announce\",\"info_hash\":" + json(HASH) + ",\"peer_id\":\"" + id(peer) + "\"," + more
                + "}";
    }

    private static String offers(String sdp) {
        return "\"offers\":" + json(List.of(Map.of("offer_id", id('o'), "offer", Map.of("type", "offer", "sdp", sdp))));
    }

    /** A raw request, since clients refuse to send some of these. */
    private static String get(TrackerVerticle tracker, String target, String... headers) throws IOException {
        try (var socket = new Socket("127.0.0.1", tracker.port())) {
            String lines = Stream.of(headers).map(header -> header + "\r\n").reduce("", String::concat);
            socket.getOutputStream()
                    .write(("GET " + target + " HTTP/1.1\r\n" + (lines.contains("Host:") ? "" : "Host: 127.0.0.1\r\n")
                                    + lines + "Connection: close\r\n\r\n")
                            .getBytes(StandardCharsets.ISO_8859_1));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
        }
    }

    private static Bencode.Dict reply(TrackerVerticle tracker, String target, String... headers) throws IOException {
        return (Bencode.Dict) Bencode.parse(
                get(tracker, target, headers).split("\r\n\r\n", 2)[1].getBytes(StandardCharsets.ISO_8859_1));
    }

    private static String query(char peer, int port) {
        return "/announce?info_hash=" + ESCAPED_HASH + "&peer_id=" + id(peer) + "&port=" + port;
    }

    private static String peers(Bencode.Dict reply) {
        return PeerAddress.list(reply.requiredBytes("peers").latin1(), 6).toString();
    }

    @Test
    void anOfferAndItsAnswerPassAndAClosedTabIsForgotten() throws InterruptedException {
        TrackerVerticle tracker = start();
        var seeder = new Tab(tracker, "/");
        assertEquals(
                120, seeder.ask(announce('s', "\"left\":0")).path("interval").asInt());
        var taker = new Tab(tracker, "/announce");
        JsonNode counts = taker.ask(announce('t', "\"left\":null,\"event\":\"started\"," + offers(SDP)));
        assertEquals(
                List.of(1, 1),
                List.of(
                        counts.path("complete").asInt(),
                        counts.path("incomplete").asInt()));
        JsonNode offer = seeder.next();
        assertEquals(
                List.of(HASH, id('t'), id('o'), SDP),
                Stream.of("/info_hash", "/peer_id", "/offer_id", "/offer/sdp")
                        .map(at -> offer.at(at).asString())
                        .toList());

        String answer = announce(
                'x',
                "\"to_peer_id\":\"" + id('t') + "\",\"offer_id\":\"" + id('o') + "\",\"answer\":"
                        + json(Map.of("type", "answer", "sdp", SDP)));
        seeder.send(answer);
        JsonNode answered = taker.next();
        assertEquals(
                List.of(id('x'), id('o'), "answer"),
                Stream.of("/peer_id", "/offer_id", "/answer/type")
                        .map(at -> answered.at(at).asString())
                        .toList());

        await(taker.socket.close());
        Map<String, Object> scrape = Map.of("action", "scrape", "info_hash", List.of(HASH));
        long until = System.nanoTime() + TimeUnit.MINUTES.toNanos(1);
        while (seeder.ask(scrape).path("files").path(HASH).path("incomplete").asInt() > 0) {
            assertTrue(System.nanoTime() - until < 0, "the closed tab still counts");
            LockSupport.parkNanos(100_000_000); // The tracker limits how often a client may ask.
        }
        assertTrue(seeder.ask(answer).path("warning message").asString().contains("has left"));
    }

    @Test
    void malformedMessagesGetTheirReasonAndTheSocketGoesOn() throws InterruptedException {
        var tab = new Tab(start("tracker.messageBytes=70000"), "/");
        Map<String, String> reasons = Map.of(
                "{\"action\":",
                "no JSON",
                "[".repeat(5000),
                "no JSON",
                "[]",
                "no JSON object",
                "{\"action\":\"dance\"}",
                "announce or scrape",
                json(Map.of("action", "announce", "info_hash", "ab".repeat(20), "peer_id", id('p'))),
                "not hexadecimal",
                announce('p', offers("hello")),
                "no session description",
                announce('p', "\"offers\":7"),
                "must be a list",
                announce('p', "\"answer\":{}"),
                "to_peer_id",
                announce('p', "\"event\":\"x\""),
                "event is 'x'",
                "{\"action\":\"scrape\"}",
                "allowed are 1 to");
        for (var each : reasons.entrySet()) {
            JsonNode failure = tab.ask(each.getKey());
            assertTrue(failure.path("failure reason").asString("").contains(each.getValue()), failure.toString());
        }
        assertEquals(
                HASH, tab.ask(announce('p', offers("hello"))).path("info_hash").asString());
        assertEquals(1, tab.ask(announce('p', "\"left\":5")).path("incomplete").asInt());
        assertTrue(tab.ask("x".repeat(70_001)).path("failure reason").asString().contains("more than 70000 bytes"));
        assertEquals("1008", tab.next().path("closed").asString());
    }

    @Test
    void httpClientsLearnOfEachOtherInEveryForm() throws IOException {
        TrackerVerticle tracker = start();
        assertEquals("[]", peers(reply(tracker, query('a', 4) + "&left=0&ip=10.9.9.9")));
        reply(tracker, query('b', 2) + "&left=18446744073709551615", "X-Forwarded-For: 1.1.1.1, 2001:db8::1");
        Bencode.Dict compact = reply(tracker, query('c', 3) + "&left=0&event=completed");
        assertEquals("[127.0.0.1:4]", peers(compact));
        assertEquals(
                "[2001:db8:0:0:0:0:0:1]:2",
                new PeerAddress(compact.requiredBytes("peers6").latin1()).toString());
        assertTrue(get(tracker, query('c', 3) + "&left=0&compact=0")
                .contains("d2:ip9:127.0.0.17:peer id20:" + id('a') + "4:porti4ee"));
        reply(tracker, query('a', 4) + "&event=stopped");
        assertTrue(get(tracker, "/scrape?info_hash=" + ESCAPED_HASH)
                .endsWith("d5:filesd20:" + HASH + "d8:completei1e10:downloadedi1e10:incompletei1eeee"));

        Map<String, String> reasons = Map.of(
                "/announce",
                "info_hash is missing",
                "/announce?info_hash=abc",
                "info_hash has 3 bytes",
                "/announce?info_hash=%zz",
                "hexadecimal digits",
                query('a', 70_000),
                "port must be",
                query('a', 1) + "&left=much",
                "no whole number",
                "/scrape",
                "allowed are 1 to");
        for (var each : reasons.entrySet()) {
            String reason = reply(tracker, each.getKey())
                    .requiredBytes("failure reason")
                    .latin1();
            assertTrue(reason.contains(each.getValue()), reason);
        }
    }

    @Test
    void theOwnSeederIsToldUnderAnAddressThatTheClientReaches() throws IOException {
        String home = "X-Forwarded-For: 192.168.1.7";
        TrackerVerticle everywhere = withSeeder(start("0.0.0.0", List.of(InetAddress.ofLiteral("203.0.113.5"))));
        assertEquals("[192.168.1.2:9]", peers(reply(everywhere, query('a', 0), home, "Host: 192.168.1.2:8081")));
        assertEquals("[203.0.113.5:9]", peers(reply(everywhere, query('a', 0), "X-Forwarded-For: 198.51.100.1")));
        assertEquals("[10.0.0.4:9]", peers(reply(withSeeder(start("10.0.0.4", List.of())), query('a', 0), home)));
        TrackerVerticle local = withSeeder(start());
        assertEquals("[]", peers(reply(local, query('a', 0), home)));
        assertEquals("[127.0.0.1:9]", peers(reply(local, query('a', 0))));
    }

    private static TrackerVerticle withSeeder(TrackerVerticle tracker) throws IOException {
        reply(
                tracker,
                query('s', 9) + "&left=0&" + tracker.ownTrackers().getLast().getRawQuery());
        return tracker;
    }

    @Test
    void onlyAllowedPagesMayAsk() throws IOException {
        TrackerVerticle tracker = start("tracker.origins=HTTPS://App.Example:443/page");
        for (String origin :
                List.of("http://localhost:5173", "http://127.0.0.1:8080", "http://[::1]", "https://app.example")) {
            assertTrue(
                    get(tracker, "/scrape", "Origin: " + origin).contains("Access-Control-Allow-Origin: " + origin),
                    origin);
        }
        for (String origin : List.of(
                "null", "localhost", "http://localhost.evil.example", "http://app.example", "http://rebound.example")) {
            assertTrue(
                    get(tracker, "/scrape", "Origin: " + origin, "Host: rebound.example")
                            .matches("(?s)HTTP/1.1 403.*tracker.origins\n"),
                    origin);
        }
        assertTrue(
                get(tracker, "/scrape", "Origin: https://own.example", "Host: own.example", "X-Forwarded-For: 10.0.0.1")
                        .startsWith("HTTP/1.1 200"));
        assertEquals(
                403,
                assertThrows(
                                UpgradeRejectedException.class,
                                () -> new Tab(tracker, "/", "Origin", "http://evil.example"))
                        .getStatus());
    }

    @Test
    void socketsAndMessagesAreLimitedByAddress() throws InterruptedException {
        TrackerVerticle tracker =
                start("tracker.sockets=2", "tracker.socketsPerAddress=1", "tracker.messagesPerSecond=1");
        var tab = new Tab(tracker, "/");
        assertEquals(
                429,
                assertThrows(UpgradeRejectedException.class, () -> new Tab(tracker, "/signal"))
                        .getStatus());
        var other = new Tab(tracker, "/", "X-Forwarded-For", "10.0.0.1");
        assertEquals(
                503,
                assertThrows(UpgradeRejectedException.class, () -> new Tab(tracker, "/", "X-Forwarded-For", "10.0.0.2"))
                        .getStatus());
        var own = new Tab(tracker, "/?" + tracker.ownTrackers().getFirst().getRawQuery());
        int taken = 0;
        while (!tab.ask(announce('a', "\"left\":1"))
                .path("failure reason")
                .asString("")
                .contains("slow down")) {
            assertTrue(++taken < 1000);
        }
        assertTrue(taken >= 10, "the burst was " + taken);
        assertNull(other.ask(announce('b', "\"left\":1")).get("failure reason"));
        assertNull(own.ask(announce('c', "\"left\":0")).get("failure reason"));
    }

    @Test
    void signalsPassWithinOneModel() throws InterruptedException {
        TrackerVerticle tracker = start();
        var first = new Tab(tracker, "/dreamer-signal");
        assertTrue(first.ask(Map.of("type", "signal", "to", "x", "data", 1))
                .path("message")
                .asString()
                .contains("join"));
        assertEquals("error", first.ask("nonsense").path("type").asString());
        String firstId =
                first.ask(Map.of("type", "join", "modelId", "m")).path("peerId").asString();
        var second = new Tab(tracker, "/signal");
        JsonNode joined = second.ask(Map.of("type", "join", "modelId", "m"));
        assertEquals(json(List.of(firstId)), joined.path("peers").toString());
        Map<String, Object> signal = Map.of("type", "signal", "to", firstId, "data", Map.of("sdp", SDP));

        var stranger = new Tab(tracker, "/signal");
        assertEquals(
                "[]",
                stranger.ask(Map.of("type", "join", "modelId", "other"))
                        .path("peers")
                        .toString());
        assertEquals("error", stranger.ask(signal).path("type").asString());

        second.send(signal);
        String secondId = joined.path("peerId").asString();
        assertEquals(
                JsonMapper.shared().valueToTree(Map.of("type", "signal", "from", secondId, "data", Map.of("sdp", SDP))),
                first.next());
        await(second.socket.close());
        assertEquals(JsonMapper.shared().valueToTree(Map.of("type", "peer-left", "peerId", secondId)), first.next());
    }

    @Test
    void aPortInUseIsSaidWithItsRemedy() throws IOException {
        try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            assertTrue(String.valueOf(
                            assertThrows(ProfileException.class, () -> start("tracker.port=" + taken.getLocalPort()))
                                    .getMessage())
                    .contains("tracker.port"));
        }
    }

    @Test
    void aWebSocketThatClosesGivesItsConnectionBack() throws IOException {
        TrackerVerticle tracker = start("tracker.sockets=100");
        for (int i = 0; i < 1_200; i++) { // It has 1,124 places for connections.
            try (var socket = new Socket("127.0.0.1", tracker.port())) {
                socket.setSoLinger(true, 0);
                socket.getOutputStream().write(UPGRADE.getBytes(StandardCharsets.ISO_8859_1));
                assertEquals('H', socket.getInputStream().read(), "connection " + i);
            }
        }
    }

    @Test
    void aClientThatPingsAndNeverReadsIsHungUpOn() throws IOException {
        String ping = "\u0089\u00fd\0\0\0\0" + "p".repeat(125);
        byte[] some = ping.repeat(500).getBytes(StandardCharsets.ISO_8859_1);
        try (var socket = new Socket()) {
            socket.setReceiveBufferSize(4_096);
            socket.connect(new InetSocketAddress("127.0.0.1", start().port()));
            socket.getOutputStream().write(UPGRADE.getBytes(StandardCharsets.ISO_8859_1));
            assertEquals('H', socket.getInputStream().read());
            assertThrows(IOException.class, () -> {
                for (long sent = 0; sent < 80 << 20; sent += some.length) { // The kernel's buffers hold less.
                    socket.getOutputStream().write(some);
                }
            });
        }
    }

    @Test
    void aSlowPeerIsNotThrownOutForWhatOthersSendIt() throws InterruptedException {
        TrackerVerticle tracker = start("tracker.messagesPerSecond=1000");
        var slow = new Tab(tracker, "/signal");
        var loud = new Tab(tracker, "/signal");
        Map<String, String> join = Map.of("type", "join", "modelId", "m");
        String to = slow.ask(join).path("peerId").asString();
        loud.ask(join);
        slow.socket.pause();
        String signal = json(Map.of("type", "signal", "to", to, "data", "x".repeat(60_000)));
        for (int i = 0; i < 700; i++) { // The kernel's buffers hold less.
            await(loud.socket.writeTextMessage(signal));
        }
        loud.ask(join);
        slow.socket.resume();
        slow.send(join);
        JsonNode next;
        do {
            next = slow.next();
        } while (next.path("type").asString("").matches("signal|peer-left"));
        assertEquals("joined", next.path("type").asString(""), next.toString());
    }
}
