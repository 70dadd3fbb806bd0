package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.member.Charter;
import shoal.codec.member.Ledger;
import shoal.codec.member.Member;
import shoal.codec.member.Membership;
import shoal.codec.member.Roster;
import shoal.codec.member.Signed;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.Admission;
import shoal.verticles.peer.PeerRefusedException;

/**
 * A machine's membership and the newest roster that it knows, shared by the roles of its process. Reading never blocks; what changes
 * it writes to the disk first.
 */
public final class SwarmBook {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmBook.class);

    private final Path store;
    private final Identity machine;
    private final Membership membership;
    private final @Nullable Identity ownerKey;
    private final SwarmClock clock = new SwarmClock();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final Map<NodeId, Contact> roles = new ConcurrentHashMap<>();
    private volatile SwarmFile file;
    private volatile Roster roster;
    private volatile boolean ended;

    private SwarmBook(Path store, SwarmFile file) throws IOException {
        this.store = store;
        this.file = file;
        roster = Roster.open(file.roster(), file.owner());
        membership = Membership.open(file.membership(), file.owner());
        machine = machineKey(store);
        ownerKey = membership.right() == Right.COORDINATE ? ownerKey(store) : null;
        if (!membership.machine().equals(machine.nodeId())
                || ownerKey != null && !ownerKey.nodeId().equals(file.owner())) {
            throw new MalformedException("it belongs to other keys than the identity.pem files beside it");
        }
    }

    /** The key that a membership names: that of the machine's node. */
    public static Identity machineKey(Path store) throws IOException {
        return Identity.loadOrCreate(store.resolve("node").resolve("identity.pem"));
    }

    private static Identity ownerKey(Path store) throws IOException {
        return Identity.loadOrCreate(store.resolve("rendezvous").resolve("identity.pem"));
    }

    /** Empty if the store belongs to no swarm. */
    public static Optional<SwarmBook> open(Path store) throws IOException {
        if (!Files.exists(SwarmFile.in(store))) {
            return Optional.empty();
        }
        try {
            return Optional.of(new SwarmBook(store, SwarmFile.read(store)));
        } catch (MalformedException damaged) {
            throw new IOException(
                    SwarmFile.in(store) + " cannot be used: " + damaged.getMessage()
                            + ". Restore it, or delete it and start or join the swarm anew.",
                    damaged);
        }
    }

    /** Begins a swarm whose owner is this machine. */
    public static SwarmBook found(Path store, Charter charter, String machineName) throws IOException {
        Identity owner = ownerKey(store);
        var own =
                new Membership(new SecureRandom().nextLong(), machineKey(store).nodeId(), Right.COORDINATE);
        var first = new Member(
                own.serial(), own.machine(), Member.nameOf(machineName), own.right(), false, false, List.of());
        return keep(
                store,
                new SwarmFile(
                        owner.nodeId(),
                        own.sign(owner),
                        Roster.found(charter, first).sign(owner),
                        Ledger.EMPTY));
    }

    /** Keeps what the owner answered to an invitation. @throws MalformedException if the owner did not sign it for this machine */
    public static SwarmBook admitted(Path store, NodeId owner, Frame.Admitted answer) throws IOException {
        SwarmBook book = keep(
                store,
                new SwarmFile(
                        owner,
                        Signed.parse(answer.membership()),
                        Signed.parse(answer.roster().signed()),
                        Ledger.EMPTY));
        book.clock.follow(answer.roster().epochSeconds());
        return book;
    }

    private static SwarmBook keep(Path store, SwarmFile file) throws IOException {
        var book = new SwarmBook(store, file);
        file.write(store);
        return book;
    }

    /** The id of the owner's key, which is that of its rendezvous. */
    public NodeId owner() {
        return file.owner();
    }

    public boolean isOwner() {
        return ownerKey != null;
    }

    public NodeId machine() {
        return machine.nodeId();
    }

    public Roster roster() {
        return roster;
    }

    /** This machine's name in the roster. */
    public String name() {
        return roster.member(machine()).map(Member::name).orElse(machine().toShortHex());
    }

    /** {@link Right#GUEST} once the membership has ended. */
    public Right right() {
        return ended ? Right.GUEST : roster.rightOf(membership).orElse(Right.GUEST);
    }

    public InstantSource clock() {
        return clock;
    }

    /** Calls the listener after each change, on the thread that made it, until the returned action is run. */
    public Runnable onChange(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** What the role with this key shows, and how it judges others. */
    public Admission admission(NodeId role) {
        ByteBuffer proof = Membership.proof(file.membership(), machine, role);
        return new Admission() {
            @Override
            public ByteBuffer membership() {
                return proof.duplicate();
            }

            @Override
            public Right judge(NodeId peer, ByteBuffer shown) {
                try {
                    return roster.rightOf(Membership.verify(shown, owner(), peer))
                            .orElseThrow(() -> new PeerRefusedException(
                                    ErrorCode.NOT_ALLOWED,
                                    "this machine was removed from the swarm. Ask its owner for a new invitation."));
                } catch (MalformedException foreign) {
                    throw new PeerRefusedException(
                            ErrorCode.NOT_ALLOWED, "the membership is not of this swarm: it has another owner.");
                }
            }
        };
    }

    /** The roles of this process that run, by their loopback addresses. */
    Map<NodeId, Contact> roles() {
        return roles;
    }

    Frame.RosterNews news() {
        return new Frame.RosterNews(file.roster().toBytes(), clock.instant().getEpochSecond());
    }

    /**
     * Takes up a peer's roster if it is newer. The owner unites it with its own if it has a history that the own one lacks.
     *
     * @param from the peer's right; only coordinators tell the time
     * @throws MalformedException if the owner did not sign it
     */
    synchronized void consider(Frame.RosterNews news, Right from) throws IOException {
        if (!isOwner() && from == Right.COORDINATE) {
            clock.follow(news.epochSeconds());
        }
        Signed signed = Signed.parse(news.signed());
        if (signed.content().equals(file.roster().content())) {
            return;
        }
        Roster other = Roster.open(signed, owner());
        if (!isOwner() && other.supersedes(roster)) {
            replace(signed, other, file.ledger());
        } else if (isOwner() && !roster.supersedes(other)) {
            LOG.warn(
                    "the owner's key has signed a roster that this machine does not know: the store was restored from a backup, or a copy of it runs elsewhere. The rosters are united; stop any second copy");
            decide(roster.merge(other), file.ledger());
        }
    }

    Identity ownerKey() {
        return Objects.requireNonNull(ownerKey, "this machine does not own the swarm");
    }

    Ledger ledger() {
        return file.ledger();
    }

    /** Signs and keeps what the owner has decided. */
    synchronized void decide(Roster next, Ledger ledger) throws IOException {
        replace(next.equals(roster) ? file.roster() : next.sign(ownerKey()), next, ledger);
    }

    private void replace(Signed signed, Roster next, Ledger ledger) throws IOException {
        if (ended) {
            return;
        }
        var changed = new SwarmFile(owner(), file.membership(), signed, ledger);
        try {
            changed.write(store);
        } catch (IOException full) {
            if (isOwner()) {
                throw full;
            }
            // A removal must take effect here too. After a restart, other members tell the roster again.
            LOG.warn("the swarm's new roster holds, but was not saved: {}", full.getMessage());
        }
        file = changed;
        boolean isNews = !next.equals(roster);
        roster = next;
        if (isNews) {
            listeners.forEach(Runnable::run);
        }
    }

    /** Forgets the swarm. The keys and the model's files stay. */
    public synchronized void end() throws IOException {
        Files.deleteIfExists(SwarmFile.in(store));
        ended = true;
        listeners.forEach(Runnable::run);
    }
}
