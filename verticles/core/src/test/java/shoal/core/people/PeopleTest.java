package shoal.core.people;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.member.Signed;
import shoal.core.member.TestKey;

final class PeopleTest {
    private static final Person ANN = new Person(1, "Zoë", false, 0, 0);
    private static final Device LINK = new Device(2, 1, "link", Secrets.hash("ticket"), 100);
    private static final People HOME = People.NONE.with(ANN).with(LINK);

    private final TestKey desk = TestKey.create();
    private final TestKey laptop = TestKey.create();

    private static Device keyOfLink(String key) {
        return new Device(LINK.id(), ANN.id(), "phone", Secrets.hash(key), 0);
    }

    @Test
    void aLinkGivesOneKeyEvenIfTwoAdministratorsTakeIt() {
        assertTrue(HOME.withKey("ticket").isEmpty(), "a ticket is no key");
        assertTrue(HOME.withTicket("ticket", 99).isPresent());
        assertTrue(HOME.withTicket("ticket", 100).isEmpty());
        People both =
                HOME.with(keyOfLink("one")).join(HOME.with(keyOfLink("two"))).join(HOME);
        assertTrue(both.withTicket("ticket", 0).isEmpty());
        assertEquals(
                1,
                Stream.of("one", "two")
                        .flatMap(key -> both.withKey(key).stream())
                        .count());
        assertTrue(both.withTicket("one", 0).isEmpty(), "a key is no ticket");
        assertEquals(both, both.withoutExpiredLinks(200));
        assertEquals(Map.of(), HOME.withoutExpiredLinks(200).join(HOME).devices());
        assertEquals(both.devices(), HOME.withoutExpiredLinks(200).join(both).devices(), "it was used elsewhere");
    }

    @Test
    void aRemovalWinsOverADeviceThatWasAddedElsewhere() {
        People both = HOME.with(keyOfLink("one")).join(HOME.without(List.of(ANN.id())));
        assertEquals(Map.of(), both.persons());
        assertEquals(Map.of(), both.devices());
    }

    @Test
    void ofRightsThatWereSetApartTheStricterWin() {
        People loose = HOME.with(ANN.withRights(true, 0));
        People strict = HOME.with(ANN.withRights(false, 500));
        assertEquals(strict, HOME.with(ANN.withRights(false, 900)).join(strict));
        assertEquals(loose, loose.join(HOME));
    }

    @Test
    void aRightThatWasTakenAwayStaysSoWhateverElseChanges() {
        Person manager = ANN.withRights(true, 0);
        PeopleLists atDesk = new PeopleLists(7).signing(HOME.with(manager.withRights(false, 0)), desk);
        PeopleLists atLaptop =
                new PeopleLists(7).signing(HOME.with(manager.withRights(true, 9).withRights(true, 8)), laptop);
        Person both = atDesk.merge(atLaptop.signed(), List.of(desk.id(), laptop.id()), _ -> false)
                .signing(People.NONE, desk)
                .people()
                .persons()
                .get(ANN.id());
        assertEquals(List.of(false, 8L), List.of(both.mayManage(), both.dailyTokens()));
        assertEquals(4, both.revision(), "Shoal 0.4 must prefer it to the laptop's record");
    }

    @Test
    void aNameIsFoundHoweverItIsTyped() {
        assertEquals(List.of(ANN), HOME.named(" zoe\u0308\r"));
        assertEquals(List.of(), HOME.named("zoe"));
        assertEquals(OptionalLong.of(-2), Person.idOf("member/" + new Person(-2, "Ben", false, 0, 0).user()));
        assertEquals(OptionalLong.empty(), Person.idOf("192.168.1.10"));
    }

    @Test
    void aFullSwarmRefusesMoreButStillChangesAndRemoves() {
        People full = LongStream.range(10, 9 + People.MAX_PEOPLE)
                .mapToObj(id -> new Person(id, "p" + id, false, 0, 0))
                .reduce(HOME, People::with, People::join);
        var another = new Person(1000, "Ben", false, 0, 0);
        assertThrows(IllegalArgumentException.class, () -> full.with(another));
        assertTrue(full.with(ANN.withRights(true, 0)).named("Zoë").getFirst().mayManage());
        assertEquals(
                List.of(another), full.without(List.of(ANN.id())).with(another).named("Ben"));
    }

    /** Two administrators, one of which is restored from backups, and two members tell each other their lists at random. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5})
    void machinesAgreeInTheEndAndNoneUndoesARemoval(long seed) {
        var random = new Random(seed);
        List<TestKey> keys = List.of(desk, laptop);
        List<NodeId> administrators = List.of(desk.id(), laptop.id());
        var held = new ArrayList<>(Collections.nCopies(4, new PeopleLists(7)));
        PeopleLists backup = held.getFirst();
        for (int step = 0; step < 120; step++) {
            int at = random.nextInt(4);
            PeopleLists before = held.get(at);
            PeopleLists next = before.merge(held.get(random.nextInt(4)).signed(), administrators, _ -> false);
            if (at < 2) {
                long id = random.nextInt(12);
                People known = next.people();
                People changed = step >= 60
                        ? known
                        : random.nextInt(4) == 0
                                ? known.without(List.of(id))
                                : known.with(new Person(
                                        id, "p" + id, random.nextBoolean(), random.nextInt(3), random.nextInt(3)));
                next = next.signing(changed, keys.get(at));
            }
            assertTrue(next.people().covers(before.people()), "seed " + seed);
            held.set(at, next);
            backup = step == 15 ? held.getFirst() : backup;
            if (step == 35) {
                held.set(0, backup);
            }
        }
        assertEquals(1, held.stream().map(PeopleLists::people).distinct().count(), "seed " + seed);
    }

    @Test
    void onlyAdministratorsOfThisSwarmAreHeard() {
        List<Signed> told = new PeopleLists(7).signing(HOME, laptop).signed();
        assertEquals(
                HOME,
                new PeopleLists(7).merge(told, List.of(laptop.id()), _ -> false).people());
        assertEquals(
                People.NONE,
                new PeopleLists(7).merge(told, List.of(desk.id()), _ -> false).people());
        assertEquals(
                People.NONE,
                new PeopleLists(8).merge(told, List.of(laptop.id()), _ -> false).people());
        Signed own = told.getFirst();
        var forged = new Signed(own.content(), ByteBuffer.wrap(desk.publicKey()), own.signature());
        assertThrows(
                MalformedException.class,
                () -> new PeopleLists(7).merge(List.of(forged), List.of(desk.id()), _ -> false));
    }

    @Test
    void usageAddsUpOverMachinesAndNeverCountsTwice() {
        var here = new Usage();
        var there = new Usage();
        here.count(desk.id(), ANN.id(), 10, 5);
        there.count(laptop.id(), ANN.id(), 10, 70);
        there.count(laptop.id(), ANN.id(), 4, 300);
        there.count(laptop.id(), ANN.id(), 3, 4000);
        assertFalse(here.merge(there.toBytes(), desk.id(), HOME, 10, 0), "it may not tell another's rows");
        assertTrue(here.merge(there.toBytes(), null, HOME, 10, 0));
        assertFalse(here.merge(there.toBytes(), null, HOME, 10, 0));
        assertEquals(75, here.tokensOn(ANN.id(), 10));
        assertEquals(375, here.tokensOfWeek(ANN.id(), 10));
        assertEquals(0, here.tokensOn(ANN.id(), 11));
        here.prune(People.NONE, 10);
        assertEquals(0, here.tokensOfWeek(ANN.id(), 10));
    }

    @Test
    void aGuesserGetsOneVerdictASecond() {
        long second = Duration.ofSeconds(1).toNanos();
        var guesses = new Guesses();
        List<Long> waits = IntStream.range(0, 17)
                .mapToObj(guess -> guesses.delay("thief", "key" + guess, 0).orElse(-second) / second)
                .toList();
        assertEquals(List.of(0L, 0L, 0L, 0L, 0L, 1L, 2L, 3L, 4L, 5L, 6L, 7L, 8L, 9L, 10L, -1L, -1L), waits);
        assertTrue(guesses.isSlowed("thief", 0));
        assertFalse(guesses.isSlowed("thief", 700 * second));
        IntStream.range(0, 20).forEach(_ -> assertEquals(OptionalLong.of(0), guesses.delay("phone", "removed", 0)));
    }

    @Test
    void aFormerAdministratorsRemovalsReachThePresentOnesAndItsAdditionsDoNot() {
        List<NodeId> both = List.of(desk.id(), laptop.id());
        List<NodeId> left = List.of(desk.id());
        PeopleLists atDesk = new PeopleLists(7).signing(HOME, desk);
        People changed = HOME.without(List.of(ANN.id())).with(new Person(9, "Eve", true, 0, 0));
        PeopleLists atMember = atDesk.merge(
                        new PeopleLists(7).signing(changed, laptop).signed(), both, _ -> false)
                .merge(List.of(), left, _ -> false);
        assertEquals(Map.of(), atMember.people().persons());
        atDesk = atDesk.merge(atMember.signed(), left, laptop.id()::equals).signing(People.NONE, desk);
        assertEquals(Map.of(), atDesk.people().persons());
        assertEquals(
                1, atMember.merge(atDesk.signed(), left, _ -> false).signed().size());
    }
}
