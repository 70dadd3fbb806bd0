package shoal.core.tracker;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.base.SeedSource;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

@Tag("network-seeds")
class AnnounceSimTest {
    private static final AnnounceRequest REQUEST = new AnnounceRequest(
            Hash160.ofLatin1("\0\u00ff +&%aaaaaaaaaaaaaa"),
            Hash160.ofLatin1("b".repeat(20)),
            0,
            1,
            2,
            -1,
            AnnounceEvent.STARTED,
            50,
            7,
            "i d");

    /** A client and a tracker that asks for 600 s, and 60 s at least. */
    private static final class World {
        final Simulation simulation;
        final SimMachine<AnnounceSchedule.Input, AnnounceSchedule.Effect> client;
        final List<AnnounceEvent> taken = new ArrayList<>();
        int attempts;
        boolean alive = true;
        boolean refuses;
        boolean ended;

        World(long seed) {
            simulation = Simulation.of(seed);
            client = simulation.drive(
                    new AnnounceSchedule(simulation.random("client", 0)), new AnnounceSchedule.Tick(), this::carryOut);
        }

        void carryOut(AnnounceSchedule.Effect effect) {
            assertFalse(ended);
            if (!(effect instanceof AnnounceSchedule.Send(AnnounceEvent event))) {
                ended = true;
                return;
            }
            attempts++;
            simulation.after(Duration.ofMillis(100), () -> {
                if (alive && !refuses) {
                    taken.add(event);
                }
                client.feed(
                        alive && !refuses
                                ? new AnnounceSchedule.Accepted(600, 60)
                                : new AnnounceSchedule.Failed(alive));
            });
        }

        /** Returns the attempts of that time. */
        int run(int seconds, boolean lacksPeers) {
            int before = attempts;
            for (int i = 0; i < seconds; i++) {
                client.feed(lacksPeers ? new AnnounceSchedule.FindMore() : new AnnounceSchedule.Tick());
                simulation.runFor(Duration.ofSeconds(1));
            }
            return attempts - before;
        }
    }

    @ParameterizedTest
    @SeedSource(5)
    void noEventIsLostToATrackerThatDiesAndNoneIsHammered(long seed) {
        var world = new World(seed);
        world.alive = false;
        int attempts = world.run(3600, false);
        assertTrue(attempts >= 10 && attempts <= 13, attempts + " attempts in an hour");
        world.client.feed(new AnnounceSchedule.Completed());
        world.alive = true;
        world.run(31, true);
        assertEquals(List.of(AnnounceEvent.STARTED, AnnounceEvent.COMPLETED), world.taken);
        world.run(61, false); // The announce that was asked for last is still due.
        assertEquals(5, world.run(3000 + 60, false));
        assertEquals(10, world.run(600, true));
        world.refuses = true;
        assertTrue(world.run(3600, true) <= 9);
        world.refuses = false;
        world.run(1200, false);
        world.client.feed(new AnnounceSchedule.Stop());
        world.run(1200, true);
        assertTrue(world.ended);
        assertEquals(
                List.of(AnnounceEvent.STARTED, AnnounceEvent.COMPLETED, AnnounceEvent.STOPPED),
                world.taken.stream()
                        .filter(event -> event != AnnounceEvent.NONE)
                        .toList());
    }

    @Test
    void aDownloadThatEndsAtOnceStillTellsEveryEvent() {
        var world = new World(1);
        List.of(new AnnounceSchedule.Tick(), new AnnounceSchedule.Completed(), new AnnounceSchedule.Stop())
                .forEach(world.client::feed);
        world.simulation.runUntil(() -> world.ended, Duration.ofSeconds(1));
        assertEquals(List.of(AnnounceEvent.STARTED, AnnounceEvent.COMPLETED, AnnounceEvent.STOPPED), world.taken);
    }

    @Test
    void theUrlKeepsThePasskeyAndEscapesEveryByte() {
        assertEquals(
                "http://t/announce?pk=1&info_hash=%00%FF%20%2B%26%25aaaaaaaaaaaaaa&peer_id=" + "b".repeat(20)
                        + "&port=1&uploaded=1&downloaded=2&left=16384&compact=1&no_peer_id=1&numwant=50&key=00000007&event=started&trackerid=i%20d",
                REQUEST.toUrl(URI.create("http://t/announce?pk=1")).toString());
    }

    private static AnnounceReply parse(String latin1) {
        return AnnounceReply.parse(latin1.getBytes(StandardCharsets.ISO_8859_1));
    }

    @Test
    void repliesAreReadAsTrackersWriteThem() {
        assertEquals(
                "Peers[peers=[97.98.99.100:257, [2001:0:0:0:0:0:0:1]:258], intervalSeconds=9, minIntervalSeconds=3, warning=a?b, trackerId=x]",
                parse(
                                "d5:peers13:abcd\1\1abcd\0\0\n8:intervali9e12:min intervali3e10:tracker id1:x15:warning message3:a\nb6:peers618: \1"
                                        + "\0".repeat(13) + "\1\1\2e\r\n")
                        .toString());
        assertEquals(
                "[seed.example:80]",
                ((AnnounceReply.Peers)
                                parse(
                                        "d5:peersld2:ip12:seed.example4:porti80eed2:ip3:a b4:porti80eed2:ip1:a4:porti70000eei1eee"))
                        .peers()
                        .toString());
        assertEquals(new AnnounceReply.Refusal("no"), parse("d14:failure reason2:noe"));
        for (String wrong : List.of("", "<html>", "de", "d5:peers9:abe")) {
            assertThrows(MalformedException.class, () -> parse(wrong), wrong);
        }
    }

    @Test
    void aUdpAnnounceRepeatsEachStepIgnoresStrangersAndGivesUp() {
        var simulation = Simulation.of(1);
        var effects = new ArrayList<UdpAnnounce.Effect>();
        var exchange = simulation.drive(
                new UdpAnnounce(URI.create("udp://t:1/a?" + "k".repeat(253)), REQUEST, 9, false),
                new UdpAnnounce.Tick(),
                effects::add);
        exchange.feed(new UdpAnnounce.Tick());
        simulation.runFor(Duration.ofSeconds(3));
        for (String datagram : List.of(
                "00", "00000000000000081111111111111111", "0000000000000009", "00000000000000092222222222222222")) {
            exchange.feed(
                    new UdpAnnounce.Received(ByteBuffer.wrap(HexFormat.of().parseHex(datagram))));
        }
        simulation.runFor(Duration.ofMinutes(5));
        assertEquals(new UdpAnnounce.TimedOut(), effects.removeLast());
        List<String> sent = effects.stream()
                .map(effect -> ((UdpAnnounce.Send) effect).datagram())
                .map(bytes -> HexFormat.of().formatHex(bytes.array(), 0, bytes.limit()))
                .toList();
        String connect = "00000417271019800000000000000009";
        String announce = "22222222222222220000000100000009" + REQUEST.infoHash() + REQUEST.peerId()
                + "0000000000000002" + "0000000000004000" + "0000000000000001" + "00000002" + "00000000" + "00000007"
                + "00000032" + "0001"
                + "02ff2f613f" + "6b".repeat(252) + "02016b";
        assertEquals(List.of(connect, connect, announce, announce, announce), sent);
    }
}
