package shoal.core.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;

/** Admissions and removals, from the invitation to the proof in a hello. */
final class RosterTest {
    private static final TestKey OWNER = TestKey.create();
    private static final long NOW = 1_800_000_000;
    private static final Charter CHARTER = new Charter(
            "kitchen", "shoal", false, List.of(new Endpoint("10.0.0.1", 51820)), List.of(), List.of("m.gguf"), 7);
    private static final Roster FOUNDED =
            Roster.found(CHARTER, new Member(-1, id(-1), "kitchen", Right.COORDINATE, false, false, List.of()));

    private Ledger ledger = Ledger.EMPTY;
    private Roster roster = FOUNDED;
    private int serials;

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number, (byte) (number >> 8)}));
    }

    private ByteBuffer invite(Right right, int uses) {
        ByteBuffer ticket = ByteBuffer.allocate(InvitationCode.TICKET_BYTES)
                .putInt(0, ledger.entries().size());
        ledger = ledger.issue(
                new Invitation(Hash256.sha256(ticket.duplicate()), right, NOW, NOW + 60, uses, true), OWNER);
        return ticket;
    }

    private Membership join(ByteBuffer ticket, int machine, boolean canStandBy, long now) {
        Ledger.Redeemed redeemed = ledger.redeem(
                new MembershipFrame.Redeem(ticket, "attic\u001b", canStandBy ? 8 : 6, false, List.of()),
                id(machine),
                roster,
                now,
                ++serials);
        ledger = redeemed.ledger();
        roster = redeemed.roster();
        return redeemed.membership();
    }

    @Test
    void theHolderOfAnInvitationWithoutStandbyNeverCoordinates() {
        ByteBuffer ticket = ByteBuffer.allocate(InvitationCode.TICKET_BYTES).putInt(0, -1);
        var invitation = new Invitation(Hash256.sha256(ticket.duplicate()), Right.COMPUTE, NOW, NOW + 60, 1, false);
        assertEquals(invitation, Invitation.open(invitation.sign(OWNER), OWNER.id()));
        ledger = ledger.issue(invitation, OWNER);
        Membership first = join(ticket, 1, true, NOW);
        assertEquals(Optional.empty(), roster.standby());
        join(invite(Right.COMPUTE, 1), 2, true, NOW);
        roster = roster.without(roster.standby().orElseThrow());
        assertEquals(Optional.of(Right.COMPUTE), roster.rightOf(first));
    }

    @Test
    void aWithdrawnInvitationAdmitsNobodyElseAndItsMembersStay() {
        ByteBuffer leaked = invite(Right.COMPUTE, 10);
        ByteBuffer other = invite(Right.COMPUTE, 10);
        Membership early = join(leaked, 1, false, NOW);
        ledger = ledger.withdraw(ledger.entries().getFirst()::equals);
        assertRefused("was withdrawn", leaked, 2, NOW);
        assertEquals(early, join(leaked, 1, false, NOW));
        join(other, 2, false, NOW);
    }

    private void assertRefused(String cause, ByteBuffer ticket, int machine, long now) {
        String said = assertThrows(NotAdmittedException.class, () -> join(ticket, machine, true, now))
                .getMessage();
        assertTrue(said.contains(cause), said);
    }

    @Test
    void anInvitationCountsMachinesAndTime() {
        ByteBuffer ticket = invite(Right.COMPUTE, 2);
        assertRefused("expired", ticket, 1, NOW + 61);
        assertRefused("the owner's clock says 1970", ticket, 1, 5);
        assertRefused("does not know", ByteBuffer.wrap("0123456789".getBytes(StandardCharsets.US_ASCII)), 1, NOW);
        assertRefused("key of the swarm's owner", ticket, -1, NOW);
        Membership first = join(ticket, 1, true, NOW + 60);
        assertEquals(first, join(ticket, 1, true, NOW + 600), "a lost answer is asked for again");
        join(ticket, 2, true, NOW);
        assertRefused("used up", ticket, 3, NOW);
        assertEquals(
                List.of("kitchen", "attic", "attic-2"),
                roster.members().stream().map(Member::name).toList());
        assertEquals(
                ledger.entries().getFirst().invitation(),
                Invitation.open(ledger.entries().getFirst().signed(), OWNER.id()));
    }

    @Test
    void aRemovalEndsTheMembershipAndItsInvitation() {
        ByteBuffer ticket = invite(Right.ASK, 5);
        Membership membership = join(ticket, 1, true, NOW);
        assertEquals(Optional.of(Right.ASK), FOUNDED.rightOf(membership), "a member that has not heard of it yet");
        roster = roster.without(roster.named("ATTIC").getFirst());
        ledger = ledger.withdrawUsedBy(id(1));
        assertEquals(Optional.empty(), roster.rightOf(membership));
        assertRefused("withdrawn", ticket, 1, NOW);
        assertRefused("withdrawn", ticket, 2, NOW);
        assertEquals(
                Optional.of(Right.FILES),
                Optional.of(join(invite(Right.FILES, 1), 1, true, NOW)).flatMap(again -> roster.rightOf(again)));
        assertEquals(Optional.empty(), roster.rightOf(membership));
    }

    @Test
    void anotherInvitationReplacesTheMembership() {
        Membership before = join(invite(Right.COMPUTE, 1), 1, true, NOW);
        join(invite(Right.FILES, 1), 1, true, NOW);
        assertEquals(Optional.empty(), roster.rightOf(before));
        assertEquals(2, roster.members().size());
    }

    @Test
    void theFirstSuitableMemberStandsBy() {
        ByteBuffer compute = invite(Right.COMPUTE, 9);
        join(invite(Right.ASK, 1), 1, true, NOW);
        join(compute, 2, false, NOW);
        assertEquals(Optional.empty(), roster.standby());
        Membership third = join(compute, 3, true, NOW);
        join(compute, 4, true, NOW);
        join(compute, 5, true, NOW);
        assertEquals(Optional.of(Right.COORDINATE), roster.rightOf(third));
        roster = roster.without(roster.standby().orElseThrow());
        assertEquals(id(4), roster.standby().orElseThrow().id());
        roster = roster.with(new Charter("kitchen", "shoal", true, List.of(), List.of(), List.of(), 0));
        assertEquals(Optional.empty(), roster.standby(), "a standby would see the text of a private swarm");
    }

    @Test
    void aFullSwarmSaysSo() {
        ByteBuffer ticket = invite(Right.FILES, Roster.MAX_MEMBERS);
        for (int machine = 1; machine < Roster.MAX_MEMBERS; machine++) {
            join(ticket, machine, false, NOW);
        }
        assertRefused("the swarm is full", ticket, 999, NOW);
        assertEquals(roster, Roster.open(Signed.parse(roster.sign(OWNER).toBytes()), OWNER.id()));
    }

    /** Two machines run from copies of one owner's store. */
    @Test
    void twoHistoriesUniteAndNoRemovalIsUndone() {
        for (int seed = 0; seed < 200; seed++) {
            var random = new SplittableRandom(seed);
            Roster[] copies = {FOUNDED, FOUNDED};
            var issued = new ArrayList<Membership>();
            for (int step = 0; step < 20; step++) {
                int side = random.nextInt(2);
                Roster one = copies[side];
                if (random.nextInt(5) == 0) {
                    copies[side] = one.merge(copies[1 - side]);
                } else if (one.members().size() > 1 && random.nextBoolean()) {
                    copies[side] = one.without(
                            one.members().get(random.nextInt(1, one.members().size())));
                } else {
                    issued.add(new Membership(step, id(random.nextInt(6)), Right.COMPUTE));
                    copies[side] = one.with(new Member(
                            step, issued.getLast().machine(), "m" + step, Right.COMPUTE, true, false, List.of()));
                }
            }
            Roster united = copies[0].merge(copies[1]);
            assertTrue(united.supersedes(copies[0]) && united.supersedes(copies[1]), "seed " + seed);
            assertEquals(united.members().size() - 1, united.successors().count(), "seed " + seed);
            for (Membership each : issued) {
                boolean listed = united.members().stream().anyMatch(member -> member.serial() == each.serial());
                assertEquals(listed, united.rightOf(each).isPresent(), "seed " + seed);
            }
        }
        var newer = new Roster(9, CHARTER, FOUNDED.members(), Set.of());
        assertFalse(newer.supersedes(new Roster(2, CHARTER, FOUNDED.members(), Set.of(4L))));
    }

    @Test
    void aProofLeadsFromTheOwnerToOneKey() {
        TestKey machine = TestKey.create();
        TestKey stranger = TestKey.create();
        var membership = new Membership(7, machine.id(), Right.ASK);
        ByteBuffer proof = Membership.proof(membership.sign(OWNER), machine, id(1));
        assertEquals(membership, Membership.verify(proof, OWNER.id(), id(1)));
        assertThrows(MalformedException.class, () -> Membership.verify(proof, OWNER.id(), id(2)));
        assertThrows(MalformedException.class, () -> Membership.verify(proof, stranger.id(), id(1)));
        assertThrows(
                MalformedException.class,
                () -> Membership.verify(Membership.proof(membership.sign(OWNER), stranger, id(1)), OWNER.id(), id(1)));
        byte[] raised = Frame.copy(proof);
        raised[1 + Long.BYTES + Hash256.SIZE_BYTES]++; // This is the right.
        assertThrows(MalformedException.class, () -> Membership.verify(ByteBuffer.wrap(raised), OWNER.id(), id(1)));
        assertThrows(MalformedException.class, () -> Membership.open(FOUNDED.sign(OWNER), OWNER.id()));
    }

    @Test
    void aRemovalLeavesOtherInvitationsOpen() {
        join(invite(Right.ASK, 2), 1, false, NOW);
        ByteBuffer other = invite(Right.ASK, 1);
        ledger = ledger.withdrawUsedBy(id(1));
        join(other, 2, false, NOW);
        assertRefused("it was for one machine.", other, 3, NOW);
    }

    @Test
    void anOwnersClockMayBeTenMinutesBehindItsInvitation() {
        ByteBuffer ticket = invite(Right.ASK, 1);
        assertRefused("before the invitation was made", ticket, 1, NOW - 601);
        join(ticket, 1, false, NOW - 600);
    }

    @Test
    void aLedgerForgetsInvitationsAMonthAfterTheirEndAndTheOldestWhenItIsFull() {
        invite(Right.ASK, 1);
        long month = Duration.ofDays(30).toSeconds();
        assertEquals(
                2, ledger.issue(invitationAt(NOW + 60 + month), OWNER).entries().size());
        assertEquals(
                1, ledger.issue(invitationAt(NOW + 61 + month), OWNER).entries().size());

        var entries = new ArrayList<>(
                Collections.nCopies(Ledger.MAX_ENTRIES - 1, ledger.entries().getFirst()));
        Ledger full = new Ledger(entries).issue(invitationAt(NOW - 1), OWNER);
        assertEquals(Ledger.MAX_ENTRIES, full.entries().size());
        assertEquals(
                List.of(NOW, NOW + 1),
                full.issue(invitationAt(NOW + 1), OWNER).entries().stream()
                        .map(entry -> entry.invitation().issuedAt())
                        .distinct()
                        .toList());
    }

    private static Invitation invitationAt(long seconds) {
        return new Invitation(Hash256.ZERO, Right.ASK, seconds, seconds + 60, 1, true);
    }

    @ParameterizedTest
    @CsvSource({
        "COMPUTE, true, 1, COORDINATE, false",
        "COMPUTE, true, 7, COORDINATE, false",
        "COMPUTE, true, 8, COORDINATE, true",
        "COMPUTE, true, 0, COMPUTE, false",
        "COMPUTE, false, 8, COMPUTE, false",
        "ASK, true, 8, ASK, false"
    })
    void aMemberTakesOverWithoutTheWholeModelIfItsUserAndItsInvitationAllowIt(
            Right invited, boolean mayCoordinate, long room, Right right, boolean standsBy) {
        ByteBuffer ticket = ByteBuffer.allocate(InvitationCode.TICKET_BYTES);
        Member member = ledger.issue(
                        new Invitation(Hash256.sha256(ticket.duplicate()), invited, NOW, NOW, 1, mayCoordinate), OWNER)
                .redeem(new MembershipFrame.Redeem(ticket, "attic", room, false, List.of()), id(1), roster, NOW, 1)
                .roster()
                .members()
                .getLast();
        assertEquals(List.of(right, standsBy), List.of(member.right(), member.canStandBy()));
    }

    @Test
    void aMemberIsFoundByItsNameOrByFourDigitsOfItsId() {
        join(invite(Right.COMPUTE, 1), 1, false, NOW);
        join(invite(Right.ASK, 1), 2, false, NOW);
        String digits = id(1).toHex().substring(0, 4).toUpperCase(Locale.ROOT);
        assertEquals(List.of(roster.members().get(1)), roster.named(digits));
        assertEquals(List.of(), roster.named(digits.substring(0, 3)));
        MachineNames names = MachineNames.of(roster);
        assertEquals("attic-2", names.of(id(2)));
        assertEquals(
                "Switch on kitchen or attic, or let another machine join (shoal invite).",
                names.remedy(Set.of(), Set.of()));
    }

    @Test
    void removalsAreSignedAndCountAgainstASwarmsAdmissions() {
        Set<Long> removed = LongStream.range(1, Roster.MAX_SERIALS).boxed().collect(Collectors.toSet());
        var worn = new Roster(2, CHARTER, FOUNDED.members(), removed);
        assertEquals(worn, Roster.open(worn.sign(OWNER), OWNER.id()));
        assertTrue(worn.isFull());
        removed.remove(1L);
        assertFalse(new Roster(2, CHARTER, FOUNDED.members(), removed).isFull());
        assertFalse(worn.supersedes(worn));
    }

    @Test
    void whatNoTerminalOrFrameCouldTakeIsRefused() {
        String escape = "a\u001b[2J";
        List<String> models = List.of("m.gguf");
        String tooLong = "x".repeat(Math.max(Frame.MAX_TEXT_BYTES, Charter.MAX_SETTINGS_BYTES) + 1);
        List<Executable> makers = List.of(
                () -> new Member(1, id(1), escape, Right.ASK, false, false, List.of()),
                () -> new Charter(escape, "shoal", false, List.of(), List.of(), models, 0),
                () -> new Charter("a", "shoal", false, List.of(), List.of(), List.of(tooLong), 0),
                () -> new Charter(
                        "a", "shoal", false, List.of(), List.of(), models, 0, Map.of(), Map.of("k", tooLong)));
        makers.forEach(maker -> assertThrows(IllegalArgumentException.class, maker));
    }

    @Test
    void aBackupFromBeforeTheSwarmWasPrivateMakesNoStandby() {
        Roster backup = FOUNDED.with(new Member(1, id(1), "laptop", Right.COMPUTE, true, false, List.of()));
        Roster united = backup.merge(backup.with(CHARTER.madePrivate()));
        assertTrue(united.charter().isPrivate());
        assertEquals(0, united.successors().count());
    }
}
