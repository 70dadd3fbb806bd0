package shoal.core.member;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;

/** The invitations that an owner has given out, oldest first, and the machines that have used them. */
public record Ledger(List<Entry> entries) {
    public static final Ledger EMPTY = new Ledger(List.of());

    static final int MAX_ENTRIES = 1024;

    /** An expired invitation is kept this long, in order to tell its holder that it is old rather than unknown. */
    private static final long KEPT_SECONDS = Duration.ofDays(30).toSeconds();

    /** A clock may be corrected by so much without doubt about an invitation's age. */
    private static final long CLOCK_SLACK_SECONDS = Duration.ofMinutes(10).toSeconds();

    private static final String REMEDY = " Ask the swarm's owner for another: shoal invite";

    /**
     * @param withdrawn by the owner, or because a machine that joined by it was removed and could otherwise return under
     *     a new key
     */
    public record Entry(Signed signed, Invitation invitation, List<NodeId> usedBy, boolean withdrawn) {
        public Entry {
            usedBy = List.copyOf(usedBy);
        }

        public State state(long nowSeconds) {
            if (withdrawn) {
                return State.WITHDRAWN;
            }
            if (nowSeconds > invitation.expiresAt()) {
                return State.EXPIRED;
            }
            return usedBy.size() >= invitation.uses() ? State.USED_UP : State.OPEN;
        }
    }

    public enum State {
        OPEN,
        USED_UP,
        EXPIRED,
        WITHDRAWN
    }

    /** What a redeemed invitation leaves: the new ledger and roster, and the membership for the machine. */
    public record Redeemed(Ledger ledger, Roster roster, Membership membership) {}

    public Ledger {
        entries = List.copyOf(entries);
    }

    /** Drops the invitations that are long expired, and beyond the limit those that expire first. */
    public Ledger issue(Invitation invitation, Signer owner) {
        var kept = new ArrayList<>(entries);
        kept.removeIf(entry -> entry.invitation().expiresAt() + KEPT_SECONDS < invitation.issuedAt());
        if (kept.size() >= MAX_ENTRIES) {
            kept.remove(Collections.min(
                    kept, Comparator.comparingLong(entry -> entry.invitation().expiresAt())));
        }
        kept.add(new Entry(invitation.sign(owner), invitation, List.of(), false));
        return new Ledger(kept);
    }

    /**
     * A member that asks again, as after a lost answer, keeps its membership and costs no use.
     *
     * @param machine the applicant's proven key
     * @param serial for a new membership
     * @throws NotAdmittedException with cause and remedy
     */
    public Redeemed redeem(MembershipFrame.Redeem wish, NodeId machine, Roster roster, long nowSeconds, long serial) {
        Hash256 ticket = Hash256.sha256(wish.ticket().duplicate());
        Entry entry = entries.stream()
                .filter(each -> each.invitation().ticket().equals(ticket))
                .findFirst()
                .orElseThrow(() -> new NotAdmittedException("this swarm does not know the invitation." + REMEDY));
        if (machine.equals(roster.owner().id())) {
            throw new NotAdmittedException(
                    "this machine has the key of the swarm's owner. Join with a store of its own: --store DIR");
        }
        Invitation invitation = entry.invitation();
        Optional<Member> known = roster.member(machine);
        if (known.isPresent()
                && entry.usedBy().contains(machine)
                && invitation.right() == least(known.get().right())) {
            return new Redeemed(this, roster, new Membership(known.get().serial(), machine, invitation.right()));
        }
        requireValid(entry, nowSeconds);
        if (roster.removed().contains(serial)) {
            throw new NotAdmittedException("the membership that this invitation gave has ended." + REMEDY);
        }
        if (roster.isFull()) {
            throw new NotAdmittedException(
                    "the swarm is full: it has " + roster.members().size() + " of " + Roster.MAX_MEMBERS
                            + " members, and has removed " + roster.removed().size() + ".");
        }
        var member = new Member(
                serial,
                machine,
                roster.freeName(wish.name(), machine),
                invitation.right() == Right.COMPUTE && invitation.mayCoordinate() && wish.standbyBytes() > 0
                        ? Right.COORDINATE
                        : invitation.right(),
                invitation.mayCoordinate()
                        && wish.standbyBytes() > roster.charter().modelBytes(),
                wish.reachable(),
                wish.addresses());
        var used = new Entry(
                entry.signed(),
                invitation,
                Stream.concat(entry.usedBy().stream(), Stream.of(machine)).toList(),
                false);
        return new Redeemed(
                new Ledger(entries.stream()
                        .map(each -> each == entry ? used : each)
                        .toList()),
                roster.with(member),
                new Membership(serial, machine, invitation.right()));
    }

    /**
     * The serial of a machine's next admission by a ticket. A ledger from a backup may have forgotten that use. It then gives the same serial
     * again, for which a removal still holds.
     */
    public long serialFor(Hash256 ticket, NodeId machine) {
        long uses = entries.stream()
                .filter(entry -> entry.invitation().ticket().equals(ticket))
                .flatMap(entry -> entry.usedBy().stream())
                .filter(machine::equals)
                .count();
        return ByteBuffer.wrap(Hash256.sha256(new ByteWriter()
                                .putHash(ticket)
                                .putHash(machine.hash())
                                .putVarint(uses)
                                .toBytes())
                        .toBytes())
                .getLong();
    }

    /** Only the roster lets a member take over; it was invited to compute. */
    private static Right least(Right right) {
        return right == Right.COORDINATE ? Right.COMPUTE : right;
    }

    private static void requireValid(Entry entry, long nowSeconds) {
        Invitation invitation = entry.invitation();
        String refusal = switch (entry.state(nowSeconds)) {
            case WITHDRAWN -> "the invitation was withdrawn.";
            case EXPIRED ->
                "the invitation expired at " + Instant.ofEpochSecond(invitation.expiresAt()) + " by the owner's clock.";
            case USED_UP ->
                "the invitation is used up: it was for "
                        + (invitation.uses() == 1 ? "one machine." : invitation.uses() + " machines.");
            case OPEN ->
                nowSeconds < invitation.issuedAt() - CLOCK_SLACK_SECONDS
                        ? "the owner's clock says " + Instant.ofEpochSecond(nowSeconds)
                                + ", which is before the invitation was made."
                        : "";
        };
        if (!refusal.isEmpty()) {
            throw new NotAdmittedException(refusal + REMEDY);
        }
    }

    /** Withdraws every invitation that the machine has used. */
    public Ledger withdrawUsedBy(NodeId machine) {
        return withdraw(entry -> entry.usedBy().contains(machine));
    }

    /** No further machine can join by these invitations. Those that have joined stay members. */
    public Ledger withdraw(Predicate<Entry> meant) {
        return new Ledger(entries.stream()
                .map(entry ->
                        meant.test(entry) ? new Entry(entry.signed(), entry.invitation(), entry.usedBy(), true) : entry)
                .toList());
    }
}
