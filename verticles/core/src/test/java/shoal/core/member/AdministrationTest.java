package shoal.core.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.SeedSource;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;

/** The rules of docs/internals/FORMATS.md, by example and in swarms that are split at random. */
@Tag("serving-seeds")
class AdministrationTest {
    private static final List<TestKey> KEYS =
            Stream.generate(TestKey::create).limit(12).toList();
    private static final int DESK = 0;
    private static final int ANNA = 1;
    private static final int BEN = 2;
    private static final int CAT = 3;
    private static final int THIEF = 4;

    private static Member member(int number) {
        return new Member(
                100 + number,
                KEYS.get(number).id(),
                "m" + number,
                number == DESK ? Right.COORDINATE : Right.COMPUTE,
                number != DESK,
                false,
                List.of());
    }

    /** The desk owns it, anna and ben administer it, and the cat is a member. */
    private static Administration swarm(boolean isPrivate) {
        Roster roster = Roster.found(
                        new Charter("home", "shoal", isPrivate, List.of(), List.of(), List.of(), 0), member(DESK))
                .with(member(ANNA))
                .with(member(BEN))
                .with(member(CAT));
        Administration founded =
                Administration.of(KEYS.get(DESK).id(), new SwarmRecords(roster.sign(KEYS.get(DESK)), List.of()));
        return appoint(appoint(founded, DESK, ANNA), DESK, BEN);
    }

    private static Administration appoint(Administration known, int by, int whom) {
        return known.act(known.appointment(member(whom)), KEYS.get(by));
    }

    private static Administration remove(Administration known, int by, int whom) {
        return known.act(known.removal(member(whom), false), KEYS.get(by));
    }

    private static Administration admit(Administration known, int by, int whom) {
        return known.act(new Act.Admit(member(whom)), KEYS.get(by));
    }

    private static Administration set(Administration known, int by, String key, String value) {
        return known.act(new Act.Configure(key, value), KEYS.get(by));
    }

    /** Both orders must agree, and so must a machine that reads the result from its disk. */
    private static Administration meet(Administration one, Administration other) {
        Administration both = one.merge(SwarmRecords.parse(other.records().toBytes()));
        assertEquals(both.roster(), other.merge(one.records()).roster());
        assertEquals(
                both.roster(),
                Administration.of(
                                KEYS.get(DESK).id(),
                                SwarmRecords.parse(both.records().toBytes()))
                        .roster());
        return both;
    }

    private static String names(List<Member> members) {
        return members.stream().map(Member::name).sorted().collect(Collectors.joining(" "));
    }

    private static Optional<Right> rightOf(Administration known, int machine, int signer) {
        return known.rightOf(
                new Membership(100 + machine, KEYS.get(machine).id(), Right.COMPUTE),
                KEYS.get(signer).id());
    }

    @Test
    void whatIsDoneApartAddsUpAndARemovalWins() {
        Administration start = swarm(false);
        Administration both = meet(appoint(admit(start, ANNA, 5), ANNA, CAT), remove(admit(start, BEN, 6), BEN, CAT));
        assertEquals("m0 m1 m2 m5 m6", names(both.roster().members()));
        assertEquals("m0 m1 m2", names(both.administrators()));
    }

    @Test
    void aRemovedAdministratorsEarlierActsStayAndItsLaterOnesCountForNothing() {
        Administration start = admit(swarm(false), BEN, 5);
        Administration stolen =
                set(remove(appoint(admit(start, BEN, THIEF), BEN, THIEF), THIEF, CAT), BEN, "audit.publish", "true");
        Administration both = meet(remove(start, ANNA, BEN), stolen);
        assertEquals("m0 m1 m3 m5", names(both.roster().members()));
        assertEquals(Map.of(), both.roster().charter().settings());
        assertEquals(Optional.of(Right.COORDINATE), rightOf(both, 5, BEN));
        assertEquals(Optional.empty(), rightOf(both, THIEF, BEN));
        assertEquals(Optional.empty(), rightOf(both, 7, BEN), "a membership that no act tells of");
        assertEquals(Optional.of(Right.COMPUTE), rightOf(both, 7, ANNA));
        assertEquals(Optional.empty(), rightOf(both, 7, CAT));
    }

    @Test
    void theOwnerCanBeRemovedAndItsLaterRostersCountForNothing() {
        Administration start = swarm(false);
        Administration stolen = start.withRoster(
                start.signedRoster().with(member(THIEF)).without(member(CAT)).sign(KEYS.get(DESK)));
        Administration both = meet(remove(start, BEN, DESK), stolen);
        assertFalse(both.hasOwner());
        assertEquals("m1 m2 m3", names(both.roster().members()));
        assertEquals(Optional.empty(), rightOf(both, THIEF, DESK));
        assertEquals(Optional.of(Right.COORDINATE), rightOf(both, CAT, DESK));
        assertEquals("m1", both.roster().standby().orElseThrow().name());
        assertEquals("m1 m2 m3 m5", names(admit(both, ANNA, 5).roster().members()));
    }

    @Test
    void whoStrikesBackGainsNothingAndUndoesNoRemoval() {
        Administration start = swarm(false);
        Administration honest = remove(remove(start, ANNA, CAT), ANNA, BEN);
        Administration byPuppet = remove(appoint(admit(start, BEN, THIEF), BEN, THIEF), THIEF, ANNA);
        for (Administration stolen : List.of(remove(admit(start, BEN, THIEF), BEN, ANNA), byPuppet)) {
            assertEquals("m0", names(meet(honest, stolen).roster().members()));
        }
    }

    @Test
    void aRemovalByOneWhoWasRemovedBeforeIsVoid() {
        Administration start = swarm(false);
        Administration both = meet(remove(start, DESK, ANNA), meet(remove(start, ANNA, BEN), admit(start, BEN, 5)));
        assertEquals("m0 m2 m3 m5", names(both.roster().members()));
    }

    @Test
    void aLaterSettingWinsAndAPrivateSwarmStaysPrivate() {
        Administration start = swarm(true);
        Administration later = set(
                set(set(start, ANNA, "coordinator.queue", "1"), BEN, "coordinator.queue", "2"),
                BEN,
                "audit.publish",
                "true");
        assertEquals(Map.of("coordinator.queue", "2"), later.roster().charter().settings());
        Administration grown = later.act(new Act.Admit(member(5).withRight(Right.COORDINATE)), KEYS.get(ANNA));
        assertEquals(Optional.of(Right.COMPUTE), rightOf(grown, 5, ANNA));
        assertEquals(
                Optional.empty(),
                grown.rightOf(
                        new Membership(7, KEYS.get(THIEF).id(), Right.COORDINATE),
                        KEYS.get(ANNA).id()));
        assertTrue(remove(grown, ANNA, DESK).roster().members().stream()
                .noneMatch(each -> each.right() == Right.COORDINATE));
    }

    @Test
    void noActCountsWithoutItsAuthorityOrItsSignature() {
        Administration start = swarm(false);
        Act annas = start.records().acts().getFirst();
        for (Hash256 authority : List.of(Hash256.ZERO, annas.id())) {
            Act forged = Act.sign(100, authority, 9, new Act.Admit(member(THIEF)), KEYS.get(CAT));
            assertSame(start, start.merge(new SwarmRecords(start.records().roster(), List.of(forged))));
        }
        Signed real = Act.sign(100, Hash256.ZERO, 9, new Act.Admit(member(THIEF)), KEYS.get(DESK))
                .signed();
        Act copied = Act.unchecked(
                new Signed(real.content(), real.publicKey(), annas.signed().signature()));
        assertThrows(
                MalformedException.class,
                () -> start.merge(new SwarmRecords(start.records().roster(), List.of(copied))));
        var twin = new Member(7, KEYS.get(BEN).id(), "twin", Right.FILES, false, false, List.of());
        assertEquals(
                "m0 m1 m2", names(start.act(new Act.Admit(twin), KEYS.get(ANNA)).administrators()));
    }

    @Test
    void aRemovedOwnerCannotFoundItsWayBackOrMakeASwarmPublic() {
        Administration start = swarm(false);
        Administration without = remove(start, ANNA, DESK);
        Roster anew = Roster.found(
                        start.roster().charter(),
                        new Member(9, KEYS.get(DESK).id(), "m0", Right.COORDINATE, false, false, List.of()))
                .merge(start.signedRoster());
        assertThrows(
                MalformedException.class, () -> without.merge(new SwarmRecords(anew.sign(KEYS.get(DESK)), List.of())));
        Administration hidden = start.withRoster(start.signedRoster()
                .with(start.roster().charter().madePrivate())
                .sign(KEYS.get(DESK)));
        assertEquals(
                List.of(),
                meet(without, hidden).roster().members().stream()
                        .filter(each -> each.right() == Right.COORDINATE)
                        .toList());
    }

    @Test
    void aDismissedAdministratorCannotHandInItsActsAndTakesThemBack() {
        Administration start = swarm(false);
        Administration desks = start.act(start.removal(member(BEN), true), KEYS.get(DESK));
        Administration bens = remove(start, BEN, DESK);
        assertSame(
                desks,
                desks.hear(bens.records(), KEYS.get(BEN).id(), KEYS.get(DESK).id()));
        assertEquals(
                desks.roster(),
                bens.hear(desks.records(), KEYS.get(CAT).id(), KEYS.get(BEN).id())
                        .roster());
    }

    @ParameterizedTest
    @ValueSource(longs = {7, 100 + ANNA, 100 + CAT})
    void anOfficeThatNoMemberHasEndsWithTheNextRemoval(long serial) {
        Administration start = swarm(false);
        Administration hidden = start.act(
                new Act.Appoint(
                        serial, KEYS.get(THIEF).id(), start.signedRoster().version()),
                KEYS.get(BEN));
        assertEquals("m0 m1 m2", names(hidden.administrators()));
        Act late = Act.sign(
                100, hidden.records().acts().getLast().id(), 20, new Act.Admit(member(THIEF)), KEYS.get(THIEF));
        Administration after = remove(hidden, ANNA, BEN).merge(SwarmRecords.withoutRoster(List.of(late)));
        assertEquals("m0 m1 m3", names(after.roster().members()));
        assertEquals("m0 m1", names(after.administrators()));
    }

    /** Machines act on what they know, each by a clock that is days off, and meet in pairs only now and then. */
    @ParameterizedTest
    @SeedSource(value = 60, quick = 10)
    void splitSwarmsEndAlikeWhateverTheirClocksSay(long seed) {
        var random = new SplittableRandom(seed);
        var known = new ArrayList<>(Collections.nCopies(KEYS.size(), swarm(false)));
        var firstRemoval = new HashMap<Integer, Integer>();
        int newcomer = THIEF;
        for (int turn = 0; turn < 40; turn++) {
            int machine = random.nextInt(newcomer);
            int other = random.nextInt(newcomer);
            Administration own = known.get(machine);
            if (!own.isAdministrator(KEYS.get(machine).id()) || random.nextInt(3) == 0) {
                known.set(machine, own.merge(known.get(other).records()));
            } else if (random.nextInt(3) == 0 && newcomer < KEYS.size()) {
                known.set(machine, invite(own, machine, newcomer, 2_000_000_000L + (machine % 3 - 1) * 864_000L));
                known.set(newcomer++, known.get(machine));
            } else if (other == machine
                    || own.roster().member(KEYS.get(other).id()).isEmpty()) {
                known.set(machine, set(own, machine, "coordinator.queue", Integer.toString(turn)));
            } else if (other != DESK && random.nextInt(3) > 0) {
                known.set(machine, appoint(own, machine, other));
            } else {
                known.set(machine, remove(own, machine, other));
                firstRemoval.putIfAbsent(other, machine);
            }
        }
        Administration all = known.stream()
                .reduce((some, next) -> some.merge(next.records()))
                .orElseThrow();
        Collections.shuffle(known, random);
        assertEquals(
                all.roster(),
                known.stream().reduce(AdministrationTest::meet).orElseThrow().roster());
        firstRemoval.forEach((gone, by) -> assertTrue(
                !all.isAdministrator(KEYS.get(by).id())
                        || by > BEN
                        || all.roster().member(KEYS.get(gone).id()).isEmpty(),
                "m" + gone + " is back"));
    }

    /** Only the inviter's own clock judges its invitation. */
    private static Administration invite(Administration known, int by, int whom, long nowSeconds) {
        byte[] ticket = new byte[InvitationCode.TICKET_BYTES];
        Ledger ledger = Ledger.EMPTY.issue(
                new Invitation(Hash256.sha256(ticket), Right.COMPUTE, nowSeconds, nowSeconds + 60, 1, true),
                KEYS.get(by));
        var wish = new MembershipFrame.Redeem(ByteBuffer.wrap(ticket), "m" + whom, 1, false, List.of());
        Roster with = ledger.redeem(wish, KEYS.get(whom).id(), known.roster(), nowSeconds + 1, 100 + whom)
                .roster();
        return known.act(new Act.Admit(with.member(KEYS.get(whom).id()).orElseThrow()), KEYS.get(by));
    }
}
