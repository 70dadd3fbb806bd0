package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Vertx;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Swarm;

/** A platform without the natives. BrowserIT has those that are there. */
class WebRtcDiscoveryTest {
    private static Swarm swarmAt(String tracker) {
        return (Swarm) Proxy.newProxyInstance(
                Swarm.class.getClassLoader(), new Class<?>[] {Swarm.class}, (_, _, _) -> List.of(URI.create(tracker)));
    }

    @Test
    void theLibraryIsTriedOnceAndOnlyForAWebSocketTracker() throws Exception {
        Vertx vertx = Vertx.vertx();
        var loads = new AtomicInteger();
        var discovery = new WebRtcDiscovery(Environment.ofProcess(), vertx, new ProfileReader().read(), null, _ -> {
            loads.incrementAndGet();
            throw new UnsatisfiedLinkError("no library");
        });
        var status = new CompletableFuture<String>();
        vertx.runOnContext(_ -> {
            int others = discovery.announce(swarmAt("udp://127.0.0.1:1")).size();
            discovery.announce(swarmAt("ws://127.0.0.1:1"));
            Announcement second =
                    discovery.announce(swarmAt("wss://127.0.0.1:1/passkey")).getFirst();
            // The library fails on a worker, and the announcement has no event for that.
            vertx.setPeriodic(1, timer -> {
                if (!second.status().endsWith("(is not asked yet)")) {
                    vertx.cancelTimer(timer);
                    discovery.close().onSuccess(_ -> status.complete(others + " " + second.status()));
                }
            });
        });
        try {
            assertEquals("0 wss://127.0.0.1:1 (needs WebRTC, which is missing)", status.get(60, TimeUnit.SECONDS));
            assertEquals(1, loads.get());
        } finally {
            vertx.close().await();
        }
    }
}
