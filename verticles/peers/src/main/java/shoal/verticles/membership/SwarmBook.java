package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.member.Charter;
import shoal.codec.member.Ledger;
import shoal.codec.member.Member;
import shoal.codec.member.Membership;
import shoal.codec.member.Roster;
import shoal.codec.member.Signed;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.Admission;
import shoal.verticles.peer.PeerRefusedException;

/**
 * A machine's membership and the newest roster that it knows, shared by its verticles. Reading never blocks; what changes
 * it writes to the disk first.
 */
public final class SwarmBook {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmBook.class);

    private final Path store;
    private final Identity machine;
    private final Membership membership;

    private final SwarmClock clock;
    private final ModelBook models;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    private volatile SwarmFile file;
    private volatile Roster roster;
    private volatile boolean ended;

    private SwarmBook(Path store, SwarmFile file) throws IOException {
        this.store = store;
        this.file = file;
        clock = new SwarmClock(store);
        roster = Roster.open(file.roster(), file.owner());
        membership = Membership.open(file.membership(), file.owner());
        Identity key = machineKey(store);
        boolean isMoving = !key.nodeId().equals(membership.machine()) && Files.exists(rendezvousKey(store));
        machine = isMoving ? Identity.loadOrCreate(rendezvousKey(store)) : key;
        if (!membership.machine().equals(machine.nodeId())) {
            throw new MalformedException("it belongs to another key than node/identity.pem beside it");
        }
        models = new ModelBook(this, store);
    }

    /** The store of the machine's key and files. It has the name that it had when each role had one. */
    public static Path files(Path store) {
        return store.resolve("node");
    }

    /** The key that a membership names. The owner's also signs for the swarm. */
    public static Identity machineKey(Path store) throws IOException {
        return Identity.loadOrCreate(files(store).resolve("identity.pem"));
    }

    private static Path rendezvousKey(Path store) {
        return store.resolve("rendezvous").resolve("identity.pem");
    }

    /**
     * Gives an owner's machine of an earlier version the key of its rendezvous, which members and invitations know. The store opens
     * after each of the two steps, so a crash between them loses nothing.
     */
    public static void takeOwnersKey(Path store) throws IOException {
        SwarmBook book = open(store).filter(SwarmBook::isOwner).orElse(null);
        if (book == null || machineKey(store).nodeId().equals(book.owner())) {
            return;
        }
        Identity key = Files.exists(rendezvousKey(store)) ? Identity.loadOrCreate(rendezvousKey(store)) : null;
        if (key == null || !key.nodeId().equals(book.owner())) {
            throw new IOException(rendezvousKey(store) + " is not the key of the swarm's owner. Restore it, or delete "
                    + SwarmFile.in(store) + " and start the swarm anew.");
        }
        var own = new Membership(book.membership.serial(), book.owner(), Right.COORDINATE);
        new SwarmFile(
                        book.owner(),
                        own.sign(key),
                        book.roster.withOwnerAt(book.owner()).sign(key),
                        book.ledger())
                .write(store);
        Files.move(rendezvousKey(store), files(store).resolve("identity.pem"), StandardCopyOption.ATOMIC_MOVE);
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
        Identity owner = machineKey(store);
        var own = new Membership(new SecureRandom().nextLong(), owner.nodeId(), Right.COORDINATE);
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
        Files.deleteIfExists(ModelBook.file(store)); // It may be another swarm's.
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

    /** The id of the owner's machine. If that runs an earlier version, it is that of its rendezvous. */
    public NodeId owner() {
        return file.owner();
    }

    public boolean isOwner() {
        return membership.right() == Right.COORDINATE;
    }

    public Path store() {
        return store;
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

    /** As {@link SwarmClock#stampMillis}. */
    long stampMillis() {
        return clock.stampMillis();
    }

    /** Calls the listener after each change, on the thread that made it, until the returned action is run. */
    public Runnable onChange(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** What this machine shows, and how it judges others. */
    public Admission admission() {
        return admission(machine());
    }

    /** The same for a key that acts for this machine, as a command's does. */
    public Admission admission(NodeId key) {
        ByteBuffer proof = Membership.proof(file.membership(), machine, key);
        boolean isMachine = key.equals(machine());
        return new Admission() {
            @Override
            public Role role(Role configured) {
                return isMachine && right() == Right.COORDINATE ? Role.COORDINATOR : configured;
            }

            @Override
            public List<Feature> features() {
                return Stream.of(Feature.MODELS, Feature.CARDS, Feature.RESIDENCY, Feature.MACHINE, Feature.RENDEZVOUS)
                        .filter(feature -> isMachine
                                && switch (feature) {
                                    case RESIDENCY -> right().includes(Right.ASK);
                                    case MACHINE -> right().includes(Right.COMPUTE);
                                    case RENDEZVOUS -> isOwner();
                                    default -> true;
                                })
                        .toList();
            }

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
        if (!machine().equals(owner())) {
            throw new IllegalStateException(
                    isOwner()
                            ? "an earlier Shoal has made this swarm. Start it once with this one: shoal up"
                            : "this machine does not own the swarm");
        }
        return machine;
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
        Files.deleteIfExists(ModelBook.file(store));
        ended = true;
        listeners.forEach(Runnable::run);
    }

    public ModelBook models() {
        return models;
    }
}
