package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.torrent.TorrentNode.await;
import static shoal.verticles.torrent.spi.RecordingSwarm.awaitOn;
import static shoal.verticles.torrent.spi.RecordingSwarm.on;

import dev.onvoid.webrtc.RTCDataChannelBuffer;
import io.vertx.core.Context;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash160;
import shoal.verticles.config.IceServers;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.torrent.spi.RecordingSwarm;

/** The bounds on what tabs and their trackers can cause. BrowserIT has real tabs. */
class TabsTest {
    private final Vertx vertx = Vertx.vertx();
    private final Context context = vertx.getOrCreateContext();
    private final Profile profile = new ProfileReader().read();
    private final MemoryRtc rtc = new MemoryRtc();
    private final Tabs tabs = new Tabs(vertx, rtc, profile, new IceServers(profile.webrtc()), null);
    private final CapturedLog log = new CapturedLog();

    @AfterEach
    void close() {
        log.close();
        await(vertx.close());
    }

    @Test
    void linesThatDifferDoNotFillTheLog() {
        IntStream.range(0, 500).forEach(i -> tabs.warn("a tracker refuses: " + i));
        assertTrue(log.rest().size() < 30, log.rest().size() + " lines");
    }

    @Test
    void theLibraryGetsNoCandidateOnLoopbackAndNotTooMany() throws Exception {
        String wrong =
                candidates(Stream.of("127.0.0.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", "224.0.0.1", "localhost"));
        String usable = candidates(Stream.of("192.168.0.2", "2001:db8::1", "4b1d-a.local", "192.0.2.1"))
                .repeat(16);
        on(
                context,
                () -> new TabLink(tabs, new RecordingSwarm("a", 1), false)
                        .answer(Hash160.sha1(new byte[0]), MemoryRtc.SDP + wrong + usable + usable));
        assertEquals(MemoryRtc.SDP + usable, rtc.connections.getFirst().remoteSdp);
    }

    private static String candidates(Stream<String> hosts) {
        return hosts.map(host -> "a=candidate:1 1 UDP 2122 " + host + " 5000 typ host generation 0\r\n")
                .collect(Collectors.joining());
    }

    @Test
    void aLinksTrackerIsNoPageOfALocalService() throws Exception {
        var asked = new AtomicBoolean();
        int port = await(vertx.createHttpServer()
                        .requestHandler(request -> {
                            asked.set(true);
                            request.response().end();
                        })
                        .listen(0, "127.0.0.1"))
                .actualPort();
        var discovery = new WebRtcDiscovery(Environment.ofProcess(), vertx, profile, null, _ -> rtc);
        on(context, () -> discovery.announce(new RecordingSwarm("a", 1, "ws://127.0.0.1:" + port + "/admin?reboot")));
        String line = log.awaitLine("tracker ws:.*").getLast();
        assertFalse(asked.get());
        assertTrue(line.contains("does not answer: on a local network only a path with /announce"), line);
        awaitOn(context, discovery::close);
    }

    @Test
    void aChannelThatIsNotReadYetHoldsLittle() throws Exception {
        Rtc library;
        try {
            library = NativeRtc.load(context);
        } catch (LinkageError missing) {
            library = Assumptions.abort("WebRTC does not load here: " + missing);
        }
        var reasons = new CopyOnWriteArrayList<String>();
        var channel = new NativeChannel((NativeRtc) library, NativeChannel.Kind.BINARY, () -> {}, reasons::add);
        for (int i = 0; i < 32; i++) {
            channel.onMessage(new RTCDataChannelBuffer(ByteBuffer.allocate(Rtc.CHUNK), true));
        }
        awaitOn(context, library::close);
        assertEquals(List.of("it sends faster than this machine reads"), reasons);
    }
}
