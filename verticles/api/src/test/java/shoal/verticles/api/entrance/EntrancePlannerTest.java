package shoal.verticles.api.entrance;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Clock;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.NodeId;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.identity.SwarmNames;

final class EntrancePlannerTest {
    private static final NodeId OWNER = NodeId.parse("1".repeat(64));
    private static final LanAddress LAN = new LanAddress(InetAddress.ofLiteral("192.168.1.5"), null, true);
    private static final Listeners.Place PLAIN = new Listeners.Place("192.168.1.5", 8080, false);
    private static final EntranceInput OPEN = new EntranceInput.Listening(Map.of(PLAIN, 8080), List.of());
    private static final EntranceInput UNCERTIFIED = new EntranceInput.Certified(SwarmCertificates.Held.NOTHING);

    private EntranceFacts.WithPeople people = new EntranceFacts.WithPeople(SwarmNames.of(OWNER), 1, Map.of(), null);
    private final EntrancePlanner planner = new EntrancePlanner(
            new ProfileReader().set("quic.host=0.0.0.0").read(),
            8080,
            true,
            () -> new EntranceFacts(people, null, null));
    private long now;

    private List<EntranceEffect> feed(EntranceInput... inputs) {
        return Stream.of(inputs)
                .flatMap(input -> planner.handle(input, now).stream())
                .toList();
    }

    private List<EntranceEffect> waitForDeadline() {
        now = planner.deadlineNanos();
        return feed(new EntranceInput.Tick());
    }

    private static long count(Class<?> kind, List<EntranceEffect> effects) {
        return effects.stream().filter(kind::isInstance).count();
    }

    @Test
    void withoutPeopleNothingOpensAndNoTimerRuns() {
        people = null;
        assertEquals(
                new EntranceEffect.Listen(Set.of(), null),
                feed(new EntranceInput.Settle(true)).getLast());
        var settled = (EntranceEffect.Settled)
                feed(new EntranceInput.Listening(Map.of(), List.of())).getLast();
        assertEquals(LanAddress.NO_PEOPLE.whyNot(), settled.entrance().whyLocal());
        assertEquals(Long.MAX_VALUE, planner.deadlineNanos());
    }

    @Test
    void silentMachinesDelayAnAuthorityButNotThePlainAddress() {
        assertEquals(
                new EntranceEffect.Listen(Set.of(PLAIN), null),
                feed(new EntranceInput.Settle(true), new EntranceInput.Located(LAN))
                        .getLast());
        var asked = (EntranceEffect.Tell) feed(OPEN).getLast();
        assertEquals(List.of(new EntranceEffect.Certify(1)), waitForDeadline());
        assertEquals(EntrancePlanner.PATIENCE.toNanos(), now);
        assertEquals(
                List.of(), feed(new EntranceInput.Heard(asked.ticket())), "a late answer must not end another step");
        var settled = (EntranceEffect.Settled) feed(UNCERTIFIED, OPEN).getLast();
        assertEquals("http://192.168.1.5:8080", settled.entrance().plain());
    }

    @Test
    void theSwarmsPlainAddressHasTheFirstMachinesPortAndAnotherPortAnswersLast(@TempDir Path directory)
            throws IOException {
        people = new EntranceFacts.WithPeople(
                SwarmNames.of(OWNER), 2, Map.of(OWNER, new PageCard("192.168.1.4", 8080, 1, 8443, "", null)), null);
        SwarmCertificates.Held held = new SwarmCertificates(directory, people.names(), Clock.systemUTC()).tend(true, 1);
        for (int port : List.of(8080, 8081)) {
            var open = Map.of(
                    new Listeners.Place(LAN.host(), port, false),
                    port,
                    new Listeners.Place(LAN.host(), 8443, true),
                    8443);
            var offering = new Offering(
                    new ProfileReader().read().api(),
                    port,
                    new EntranceFacts(people, null, null),
                    LAN,
                    held,
                    new EntranceInput.Listening(open, List.of()));
            SwarmOrigins origins = offering.origins(null);
            assertEquals("http://shoal-111111.local:8080", origins.entrance().lasting());
            assertEquals(
                    port == 8080 ? 2 : 2 + SwarmNames.NUMBERED,
                    offering.names(origins).number());
            assertEquals(port == 8080, origins.entrance().trouble() == null);
        }
    }

    @Test
    void allChangesDuringATurnMakeOneMore() {
        var changed = new EntranceInput.Changed();
        assertEquals(1, feed(changed, changed, changed, changed).size());
        EntranceInput[] turn = {new EntranceInput.Located(LAN), OPEN, UNCERTIFIED, OPEN};
        assertEquals(1, count(EntranceEffect.Locate.class, feed(turn)));
        assertEquals(0, count(EntranceEffect.Locate.class, feed(turn)));
    }

    @Test
    void aFailureIsTriedAgainAndLoggedOnce() {
        EntranceInput[] turn = {new EntranceInput.Located(LAN), OPEN, new EntranceInput.Failed("the disk is full"), OPEN
        };
        feed(new EntranceInput.Changed());
        assertEquals(1, count(EntranceEffect.Warn.class, feed(turn)));
        assertEquals(List.of(new EntranceEffect.Locate(LAN)), waitForDeadline());
        assertEquals(EntrancePlanner.REST.toNanos(), now);
        assertEquals(0, count(EntranceEffect.Warn.class, feed(turn)));
    }

    @Test
    void aStopLetsTheTurnEndAndAnswersAllWhoWait() {
        feed(new EntranceInput.Settle(false), new EntranceInput.Settle(true), new EntranceInput.Stop());
        List<EntranceEffect> rest = feed(new EntranceInput.Located(LAN), OPEN, UNCERTIFIED, OPEN);
        assertEquals(3, count(EntranceEffect.Settled.class, rest));
        assertEquals(0, count(EntranceEffect.Locate.class, rest));
        assertEquals(Long.MAX_VALUE, planner.deadlineNanos());
    }
}
