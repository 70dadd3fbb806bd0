package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.core.member.Act;
import shoal.core.member.Administration;
import shoal.core.member.Charter;
import shoal.core.member.Invitation;
import shoal.core.member.InvitationCode;
import shoal.core.member.Ledger;
import shoal.core.member.Member;
import shoal.core.member.NotAdmittedException;
import shoal.core.member.Roster;
import shoal.verticles.peer.PeerConnection;

/** What only the owner and the other administrators can do, since it takes their keys. Each method blocks for the disk. */
public final class Administrator {
    private static final SecureRandom RANDOM = new SecureRandom();

    private final LocalSwarmRecords book;

    public Administrator(LocalSwarmRecords book) {
        require(book);
        this.book = book;
    }

    /** @throws IllegalStateException that names the administrators, unless this machine is one */
    static void require(LocalSwarmRecords book) {
        if (!book.isAdministrator()) {
            String names = book.administration().administrators().stream()
                    .map(Member::name)
                    .collect(Collectors.joining(" or "));
            throw new IllegalStateException("only the owner "
                    + (book.administration().hasActs() ? "or an administrator " : "") + "of \""
                    + book.roster().charter().name() + "\" can do that"
                    + (names.isEmpty() ? ", and none is left." : ": run it on " + names + ". If that is lost for good:")
                    + " shoal up --successor");
        }
    }

    /** Signs an invitation. The code is returned once and kept nowhere. @param mayCoordinate as in {@link Invitation} */
    public InvitationCode invite(Right right, Duration valid, int uses, boolean mayCoordinate) throws IOException {
        return invite(right, valid, uses, mayCoordinate, List.of());
    }

    /** @param own this machine's addresses. The owner's stand in the roster */
    public InvitationCode invite(Right right, Duration valid, int uses, boolean mayCoordinate, List<Endpoint> own)
            throws IOException {
        byte[] ticket = new byte[InvitationCode.TICKET_BYTES];
        RANDOM.nextBytes(ticket);
        long now = book.clock().instant().getEpochSecond();
        var invitation =
                new Invitation(Hash256.sha256(ticket), right, now, now + valid.toSeconds(), uses, mayCoordinate);
        synchronized (book.rosters) {
            book.rosters.decide(book.administration(), ledger().issue(invitation, book.key()));
        }
        Charter charter = book.roster().charter();
        // Each address makes the code eight characters longer. These are the router's, if it opened a port, and the
        // local one.
        return new InvitationCode(
                InvitationCode.prefixOf(book.machine()),
                ByteBuffer.wrap(ticket),
                (book.isOwner() ? charter.addresses() : own).stream().limit(2).toList(),
                charter.relays());
    }

    /** The invitations that have been given out. */
    public Ledger ledger() {
        return book.rosters.ledger();
    }

    /** @param tickets the hashes of the invitations' secrets */
    public void withdraw(Set<Hash256> tickets) throws IOException {
        synchronized (book.rosters) {
            book.rosters.decide(
                    book.administration(),
                    ledger().withdraw(
                                    entry -> tickets.contains(entry.invitation().ticket())));
        }
    }

    /** For the owner alone, since the charter is mostly about its machine. */
    public void amend(UnaryOperator<Charter> change) throws IOException {
        synchronized (book.rosters) {
            Roster before = book.administration().signedRoster();
            Roster next = before.with(change.apply(before.charter()));
            // A stored roster may let only one member take over.
            if (!next.charter().equals(before.charter()) || !next.members().equals(before.members())) {
                book.rosters.decide(signed(next), ledger());
            }
        }
    }

    private Administration signed(Roster next) {
        return book.administration().withRoster(next.sign(book.key()));
    }

    private Administration act(Act.Change change) {
        return book.administration().act(change, book.key());
    }

    /** @throws NotAdmittedException with cause and remedy */
    MembershipFrame.Admitted admit(MembershipFrame.Redeem wish, PeerConnection applicant) throws IOException {
        synchronized (book.rosters) {
            boolean byActs = book.administration().hasActs();
            Hash256 ticket = Hash256.sha256(wish.ticket().duplicate());
            ledger().entries().stream()
                    .filter(entry -> entry.invitation().ticket().equals(ticket))
                    .forEach(entry -> Invitation.open(entry.signed(), book.machine()));
            Ledger.Redeemed redeemed = ledger().redeem(
                            wish,
                            applicant.id(),
                            book.roster(),
                            book.clock().instant().getEpochSecond(),
                            ledger().serialFor(ticket, applicant.id()));
            if (!redeemed.roster().equals(book.roster())) {
                if (book.administration().isAdministrator(applicant.id())) {
                    throw new NotAdmittedException("this machine is an administrator of the swarm.");
                }
                book.rosters.decide(
                        byActs
                                ? act(new Act.Admit(
                                        redeemed.roster().member(applicant.id()).orElseThrow()))
                                : signed(redeemed.roster()),
                        redeemed.ledger());
            }
            book.versions().note(applicant);
            return new MembershipFrame.Admitted(
                    redeemed.membership().sign(book.key()).toBytes(), book.news());
        }
    }

    /**
     * Ends a membership, and withdraws the invitations that the machine used.
     *
     * @param typed a name, or the beginning of an id
     * @throws IllegalArgumentException if that means no member, several, or this machine
     */
    public Member remove(String typed) throws IOException {
        synchronized (book.rosters) {
            Member member = named(typed);
            if (book.administration().hasActs() && member.id().equals(book.machine())) {
                throw new IllegalArgumentException("that is this machine. Remove it on another administrator.");
            }
            book.rosters.decide(without(member), ledger().withdrawUsedBy(member.id()));
            return member;
        }
    }

    /** Ends the membership of a machine that goes by its own will; its invitation stays good for others. */
    void letGo(NodeId machine) throws IOException {
        synchronized (book.rosters) {
            Optional<Member> member = book.roster().member(machine);
            if (member.isPresent()) {
                book.rosters.decide(without(member.get()), ledger());
            }
        }
    }

    private Administration without(Member member) {
        return book.administration().hasActs()
                ? act(book.administration().removal(member, false))
                : signed(book.roster().without(member));
    }

    /** @throws IllegalArgumentException with cause and remedy */
    public Member appoint(String typed) throws IOException {
        synchronized (book.rosters) {
            Member member = named(typed);
            if (book.administration().isAdministrator(member.id())) {
                return member;
            }
            if (book.administration().wasDismissed(member)) {
                throw new IllegalArgumentException(
                        member.name() + " has been an administrator before. Let it leave and join again first.");
            }
            book.rosters.decide(act(book.administration().appointment(member)), ledger());
            return member;
        }
    }

    /** Ends a member's office. @throws IllegalArgumentException with cause and remedy */
    public Member dismiss(String typed) throws IOException {
        synchronized (book.rosters) {
            Member member = named(typed);
            if (!book.administration().isAdministrator(member.id())) {
                throw new IllegalArgumentException(member.name() + " is no administrator. shoal members lists them.");
            }
            if (book.administration().hasOwner() && member.equals(book.roster().owner())) {
                throw new IllegalArgumentException(
                        member.name() + " owns the swarm, and stays an administrator until it is removed: shoal remove "
                                + member.name());
            }
            if (book.administrators().size() == 1) {
                throw new IllegalArgumentException(
                        member.name() + " is the last administrator. Add another first: shoal admin add MEMBER");
            }
            book.rosters.decide(act(book.administration().removal(member, true)), ledger());
            return member;
        }
    }

    /** Sets one of the swarm's keys by an act. @param json as in {@link Charter#settings} */
    public void configure(String key, String json) throws IOException {
        synchronized (book.rosters) {
            book.rosters.decide(act(new Act.Configure(key, json)), ledger());
        }
    }

    private Member named(String typed) {
        List<Member> meant = book.roster().named(typed);
        if (meant.size() != 1) {
            throw new IllegalArgumentException(
                    (meant.isEmpty() ? "no member is called '" : "several members' ids begin with '") + typed
                            + "'. The names are listed by: shoal members");
        }
        return meant.getFirst();
    }
}
