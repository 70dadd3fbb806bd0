package shoal.verticles.torrent.mainline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.client.BlockingWait.await;
import static shoal.verticles.torrent.spi.RecordingSwarm.on;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.RecordingSwarm;
import shoal.verticles.torrent.udp.UdpSocket;

class MainlineDiscoveryTest {
    private final Vertx vertx = Vertx.vertx();
    private final Context context = vertx.getOrCreateContext();
    private final List<UdpSocket> sockets = new ArrayList<>();

    /** The first one is the router of the others. */
    private MainlineDiscovery node(boolean readOnly) throws IOException {
        List<Endpoint> routers = sockets.stream()
                .limit(1)
                .map(first -> new Endpoint("127.0.0.1", first.port()))
                .toList();
        sockets.add(new UdpSocket(context, new InetSocketAddress("127.0.0.1", 0)));
        return new MainlineDiscovery(vertx, sockets.getLast(), routers, readOnly);
    }

    @Test
    void aPublicTorrentIsFoundAndAPrivateOneIsNeverNamed() throws Exception {
        var seen = new CopyOnWriteArrayList<String>();
        var taker = new RecordingSwarm("public", 0);
        var never = new RecordingSwarm("private", 1002);
        var late = new RecordingSwarm("private later", 1003);
        never.turnPrivate();
        try {
            Announcement ofLate = on(context, () -> {
                node(false);
                sockets.getFirst()
                        .add((_, datagram) -> seen.add(StandardCharsets.ISO_8859_1
                                .decode(datagram.duplicate())
                                .toString()));
                MainlineDiscovery seeder = node(false);
                assertEquals(List.of(), seeder.announce(never));
                Announcement begun = seeder.announce(late).getFirst();
                late.turnPrivate();
                seeder.announce(new RecordingSwarm("public", 1001));
                node(true).announce(taker);
                return begun;
            });
            assertEquals(new Endpoint("127.0.0.1", 1001), taker.nextFound());
            assertTrue(seen.stream().anyMatch(datagram -> datagram.contains("public")));
            assertFalse(seen.stream()
                    .anyMatch(datagram -> datagram.contains(never.infoHash().toLatin1())));
            // The first question may leave before the torrent turns private; the announcement follows its answer.
            assertFalse(seen.stream()
                    .anyMatch(datagram -> datagram.contains("private") && datagram.contains("announce_peer")));
            assertEquals("the Mainline DHT (not asked, since the torrent is private)", on(context, ofLate::status));
        } finally {
            await(vertx.close());
            sockets.forEach(UdpSocket::close);
        }
    }
}
