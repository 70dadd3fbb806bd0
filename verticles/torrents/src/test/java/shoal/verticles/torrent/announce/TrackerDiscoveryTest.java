package shoal.verticles.torrent.announce;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.client.BlockingWait.await;
import static shoal.verticles.torrent.spi.RecordingSwarm.awaitOn;
import static shoal.verticles.torrent.spi.RecordingSwarm.on;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerRequest;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.Bencode;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.RecordingSwarm;
import shoal.verticles.tracker.TrackerVerticle;

class TrackerDiscoveryTest {
    private final Vertx vertx = Vertx.vertx();
    private final Context context = vertx.getOrCreateContext();
    private final TrackerDiscovery discovery =
            new TrackerDiscovery(context, Map.of("HF_TOKEN", "hf_secret"), List.of());

    @AfterEach
    void close() throws Exception {
        awaitOn(context, discovery::close);
        await(vertx.close());
    }

    private Announcement announce(RecordingSwarm swarm) throws Exception {
        return on(context, () -> discovery.announce(swarm)).getFirst();
    }

    private String server(Consumer<HttpServerRequest> handler) {
        return "http://127.0.0.1:"
                + await(vertx.createHttpServer().requestHandler(handler::accept).listen(0, "127.0.0.1"))
                        .actualPort();
    }

    @Test
    void twoClientsMeetAtShoalsTracker() throws Exception {
        var settings = new ProfileReader()
                .set("tracker.port=0")
                .set("tracker.intervalSeconds=2")
                .read()
                .tracker();
        var tracker = new TrackerVerticle(settings, settings.address(), List.of());
        await(vertx.deployVerticle(tracker));
        String address = tracker.addresses("127.0.0.1").getLast().toString();
        var first = new RecordingSwarm("a", 1001, "ws://127.0.0.1:1", address);
        var second = new RecordingSwarm("a", 1002, address);
        Announcement announcement = announce(first);
        announce(second);
        assertEquals(new Endpoint("127.0.0.1", 1002), first.nextFound());
        assertEquals(new Endpoint("127.0.0.1", 1001), second.nextFound());
        assertEquals("http://127.0.0.1:" + tracker.port() + " (named 1 peer)", on(context, announcement::status));
    }

    @Test
    void aTrackerThatDiesIsToldOnceAndGetsEveryEventLater() throws Exception {
        var alive = new AtomicBoolean();
        BlockingQueue<String> taken = new LinkedBlockingQueue<>();
        String address = server(request -> {
            if (!alive.get()) {
                request.response().setStatusCode(502).end();
                return;
            }
            if (request.query().contains("&port=1001")) {
                taken.add(request.getParam("event") + " " + request.getParam("trackerid") + " "
                        + request.getHeader("Authorization"));
            }
            request.response().end("d8:intervali900e5:peers6:abcd\1\1" + "10:tracker id2:t1e");
        });
        try (var log = new CapturedLog()) {
            Announcement announcement = announce(new RecordingSwarm("a", 1001, address + "/announce"));
            announce(new RecordingSwarm("b", 1002, address + "/announce"));
            log.awaitLine("the tracker " + address + " cannot be used: the server answers 502.*");
            announcement.completed();
            alive.set(true);
            assertEquals(1, log.awaitLine(".*answers again").size());
            assertEquals("started null null", taken.poll(60, TimeUnit.SECONDS));
            assertEquals("completed t1 null", taken.poll(60, TimeUnit.SECONDS));
            awaitOn(context, announcement::stop);
            assertEquals("stopped t1 null", taken.poll(60, TimeUnit.SECONDS));
        }
    }

    @Test
    void aPasskeyIsNeverShownEvenIfTheTrackerQuotesIt() throws Exception {
        String words = "passkey PATHKEY123 or querykey456 is unknown";
        String address =
                server(request -> request.response().end("d14:failure reason" + words.length() + ":" + words + "e"));
        try (var log = new CapturedLog()) {
            Announcement announcement =
                    announce(new RecordingSwarm("a", 1, address + "/pathkey123/announce?passkey=querykey456"));
            log.awaitLine("the tracker " + address + " says about model.gguf: passkey … or … is unknown");
            assertEquals(address + " (refuses: passkey … or … is unknown)", on(context, announcement::status));
        }
    }

    @Test
    void whatIsNoTrackerIsSaidAndOtherLocalPagesAreNotAsked() throws Exception {
        var strayed = new AtomicBoolean();
        String other = server(request -> {
            strayed.set(true);
            request.response().end();
        });
        Map<String, String> reasons = Map.of(
                server(request -> request.response().end("<html>")), "no bencoded dictionary",
                server(request -> request.response().end("d".repeat(300_000))), "more than 262144 bytes",
                server(request -> request.response()
                                .setStatusCode(302)
                                .putHeader("Location", other + "/admin")
                                .end()),
                        "only a path with /announce");
        for (var each : reasons.entrySet()) {
            try (var log = new CapturedLog()) {
                announce(new RecordingSwarm("a", 1, each.getKey() + "/announce"));
                String line = log.awaitLine("the tracker " + each.getKey() + " cannot be used.*")
                        .getLast();
                assertTrue(line.contains(each.getValue()), line);
            }
        }
        assertFalse(strayed.get());
    }

    @Test
    void aTrackerOnTheInternetNamesNoPeerAtHome() throws Exception {
        Bencode peers = new Bencode.Items(Stream.of(
                        "0.0.0.0",
                        "::ffff:127.0.0.1",
                        "2130706433",
                        "localhost",
                        "192.168.0.1",
                        "100.100.100.100",
                        "192.0.2.2")
                .<Bencode>map(
                        host -> Bencode.Dict.of(Map.of("ip", new Bencode.Bytes(host), "port", new Bencode.Int(22))))
                .toList());
        // The proxy answers in the tracker's place.
        String proxy = server(request -> request.response()
                .end(Buffer.buffer(Bencode.Dict.of(Map.of("peers", peers)).encode())));
        var proxied = new TrackerDiscovery(context, Map.of("http_proxy", proxy), List.of());
        var swarm = new RecordingSwarm("a", 1, "http://192.0.2.1/announce");
        Announcement announcement = on(context, () -> proxied.announce(swarm)).getFirst();
        assertEquals(new Endpoint("192.0.2.2", 22), swarm.nextFound());
        assertEquals("http://192.0.2.1 (named 1 peer)", on(context, announcement::status));
        awaitOn(context, proxied::close);
    }

    @ParameterizedTest
    @ValueSource(strings = {"/announce/%2e%2e/admin", "/admin;/announce", "/admin%3F/announce"})
    void aLocalPageDoesNotPassForAnAnnounce(String path) throws Exception {
        String address = server(request -> request.response().end());
        try (var log = new CapturedLog()) {
            announce(new RecordingSwarm("a", 1, address + path));
            String line = log.awaitLine("the tracker " + address + " cannot be used.*")
                    .getLast();
            assertTrue(line.contains("only a path with /announce"), line);
        }
    }

    @Test
    void aTrackerDoesNotFillTheLog() {
        var news = new TrackerNews();
        URI tracker = URI.create("http://tracker.example");
        try (var log = new CapturedLog()) {
            for (int i = 0; i < 500; i++) {
                news.remark(tracker, "m.gguf", "remark " + i);
                news.lost(tracker, "it is gone");
                news.settled(tracker, true);
            }
            assertTrue(log.rest().size() < 50, log.rest().size() + " lines");
        }
    }
}
