package shoal.core.tracker;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.SeedSource;
import shoal.core.tracker.Tracker.Client;
import shoal.testkit.sim.Simulation;

@Tag("network-seeds")
class TrackerSimTest {
    private static final long INTERVAL = Duration.ofSeconds(120).toNanos();
    private static final Hash160 FILE = id(-1);

    private static Hash160 id(int number) {
        return Hash160.sha1(Integer.toString(number).getBytes(StandardCharsets.UTF_8));
    }

    private static Client client(long id, int host, boolean webSocket) {
        return new Client(id, PeerAddress.of(new byte[] {10, 0, 0, (byte) host}, 0), webSocket, false);
    }

    private static Tracker.Announce announce(
            Client client, Hash160 file, int peer, AnnounceEvent event, boolean complete) {
        List<Tracker.Offer> offers = IntStream.range(0, 5)
                .mapToObj(i -> new Tracker.Offer("offer " + i, "sdp"))
                .toList();
        return new Tracker.Announce(
                client, file, id(peer), event, complete, client.webSocket() ? 0 : 1000 + peer, 5, offers);
    }

    private static Tracker tracker(int torrents, int peers, int perAddress) {
        return new Tracker(new Tracker.Limits(torrents, peers, perAddress, 3, INTERVAL), new SplittableRandom(1));
    }

    /** The oracle is a plain table of who announced what and when. */
    @ParameterizedTest
    @SeedSource(5)
    void peersThatComeAndGoAreCountedAndIntroduced(long seed) {
        record Entry(int peer, Hash160 file) {}
        record State(boolean complete, long atNanos) {}
        var simulation = Simulation.of(seed);
        RandomGenerator random = simulation.random("peers", 0);
        var effects = new ArrayList<Tracker.Effect>();
        Tracker machine = tracker(3, 90, 3);
        var tracker = simulation.drive(machine, new Tracker.Tick(), effects::add);
        Map<Entry, State> known = new HashMap<>();
        for (int step = 0; step < 2000; step++) {
            simulation.runFor(Duration.ofMillis(random.nextInt(6000)));
            known.entrySet()
                    .removeIf(each -> each.getKey().peer % 2 == 0
                            && each.getValue().atNanos + INTERVAL * 5 / 2 <= simulation.nowNanos());
            int peer = random.nextInt(30);
            Client client = client(peer, peer, peer % 2 == 1);
            var entry = new Entry(peer, id(-1 - random.nextInt(3)));
            if (client.webSocket() && random.nextInt(6) == 0) {
                tracker.feed(new Tracker.Closed(client));
                known.keySet().removeIf(each -> each.peer == peer);
                continue;
            }
            boolean stops = random.nextInt(6) == 0;
            boolean complete = random.nextBoolean();
            known.compute(entry, (_, _) -> stops ? null : new State(complete, simulation.nowNanos()));
            effects.clear();
            tracker.feed(
                    announce(client, entry.file, peer, stops ? AnnounceEvent.STOPPED : AnnounceEvent.NONE, complete));

            List<Entry> group = known.keySet().stream()
                    .filter(each -> each.file.equals(entry.file) && each.peer % 2 == peer % 2)
                    .toList();
            var reply = assertInstanceOf(Tracker.Announced.class, effects.getFirst());
            assertEquals(
                    group.stream().filter(each -> known.get(each).complete).count(),
                    reply.counts().complete());
            assertEquals(
                    group.size(), reply.counts().complete() + reply.counts().incomplete());
            List<Integer> met = client.webSocket()
                    ? effects.stream()
                            .skip(1)
                            .map(offered -> (int) offered.to().id())
                            .toList()
                    : reply.peers().stream()
                            .map(listed -> listed.address().port() - 1000)
                            .toList();
            Set<Integer> others = group.stream()
                    .map(Entry::peer)
                    .filter(other -> other != peer)
                    .collect(Collectors.toSet());
            assertEquals(stops ? 0 : Math.min(others.size(), client.webSocket() ? 3 : 5), met.size());
            assertEquals(met.size(), Set.copyOf(met).size());
            assertTrue(others.containsAll(met));
        }
        simulation.runFor(Duration.ofSeconds(300));
        assertEquals(Long.MAX_VALUE, machine.deadlineNanos());
    }

    @Test
    void theOwnSeederMeetsEveryNewcomerAndPassesEveryLimit() {
        Tracker tracker = tracker(1, 400, 2);
        PeerAddress loopback = PeerAddress.of(new byte[] {127, 0, 0, 1}, 0);
        var socket = new Client(-1, loopback, true, true);
        var request = new Client(-2, loopback, false, true);
        tracker.handle(announce(socket, FILE, 999, AnnounceEvent.STARTED, true), 0);
        tracker.handle(announce(request, FILE, 999, AnnounceEvent.STARTED, true), 0);
        for (int peer = 0; peer < 200; peer++) {
            assertEquals(
                    socket,
                    tracker.handle(announce(client(peer, peer, true), FILE, peer, AnnounceEvent.STARTED, false), 0)
                            .get(1)
                            .to());
            var reply = (Tracker.Announced)
                    tracker.handle(announce(client(peer, peer, false), FILE, peer, AnnounceEvent.STARTED, false), 0)
                            .getFirst();
            assertTrue(reply.peers().getFirst().own());
        }
        assertEquals("", refusal(tracker, announce(socket, id(-2), 999, AnnounceEvent.STARTED, true)));
        var impostor = new Client(-3, loopback, true, false);
        assertTrue(refusal(tracker, announce(impostor, FILE, 999, AnnounceEvent.STOPPED, true))
                .contains("another client"));
    }

    @Test
    void eachLimitIsNamedAndFreedAgain() {
        Tracker tracker = tracker(1, 3, 2);
        Client first = client(1, 1, true);
        assertEquals("", refusal(tracker, announce(first, FILE, 1, AnnounceEvent.STARTED, false)));
        assertTrue(refusal(tracker, announce(first, id(-2), 1, AnnounceEvent.STARTED, false))
                .contains("1 torrents"));
        assertEquals("", refusal(tracker, announce(first, FILE, 2, AnnounceEvent.STARTED, false)));
        assertTrue(refusal(tracker, announce(first, FILE, 3, AnnounceEvent.STARTED, false))
                .contains("this address has 2 peers"));
        assertEquals("", refusal(tracker, announce(client(2, 2, true), FILE, 4, AnnounceEvent.STARTED, false)));
        assertTrue(refusal(tracker, announce(client(3, 3, true), FILE, 5, AnnounceEvent.STARTED, false))
                .contains("full with 3 peers"));
        tracker.handle(new Tracker.Closed(first), 0);
        tracker.handle(new Tracker.Closed(client(2, 2, true)), 0);
        assertEquals("", refusal(tracker, announce(first, id(-2), 1, AnnounceEvent.STARTED, false)));
    }

    @Test
    void aPeerIdFollowsItsReconnectAndNoStranger() {
        Tracker tracker = tracker(9, 9, 9);
        tracker.handle(announce(client(1, 1, true), FILE, 1, AnnounceEvent.STARTED, false), 0);
        assertFalse(refusal(tracker, announce(client(2, 2, true), FILE, 1, AnnounceEvent.STARTED, false))
                .isEmpty());
        tracker.handle(announce(client(3, 1, true), FILE, 1, AnnounceEvent.STARTED, false), 0);
        tracker.handle(new Tracker.Closed(client(1, 1, true)), 0);
        var answer = new Tracker.Answer(client(2, 2, true), FILE, id(7), id(1), "offer", "sdp");
        assertEquals(List.of(new Tracker.Answered(client(3, 1, true), answer)), tracker.handle(answer, 0));
    }

    private static String refusal(Tracker tracker, Tracker.Input input) {
        return tracker.handle(input, 0).getFirst() instanceof Tracker.Refused refused ? refused.reason() : "";
    }

    @Test
    void theInternetLearnsNoAddressOfTheLocalNetwork() {
        Tracker tracker = tracker(1, 9, 9);
        tracker.handle(announce(client(1, 1, false), FILE, 1, AnnounceEvent.STARTED, true), 0);
        var outside = new Client(2, PeerAddress.of(new byte[] {(byte) 192, 0, 2, 1}, 0), false, false);
        var reply = (Tracker.Announced) tracker.handle(announce(outside, FILE, 2, AnnounceEvent.STARTED, false), 0)
                .getFirst();
        assertEquals(List.of(), reply.peers());
    }
}
