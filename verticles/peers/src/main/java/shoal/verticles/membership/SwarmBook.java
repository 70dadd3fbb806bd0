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
import shoal.codec.member.Administration;
import shoal.codec.member.Charter;
import shoal.codec.member.Ledger;
import shoal.codec.member.Member;
import shoal.codec.member.Membership;
import shoal.codec.member.Roster;
import shoal.codec.member.Signed;
import shoal.codec.member.SwarmRecords;
import shoal.codec.residency.Inventory;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.SwarmCertificates;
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

    /** Who has signed the membership. */
    private final NodeId admitter;

    private final SwarmClock clock;
    private final ModelBook models;
    private final PeopleBook people;
    private final MemberVersions versions;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    private volatile SwarmFile file;
    private volatile Administration administration;
    private volatile boolean ended;

    private SwarmBook(Path store, SwarmFile file) throws IOException {
        this.store = store;
        this.file = file;
        clock = new SwarmClock(store);
        versions = new MemberVersions(store);
        administration = Administration.of(file.owner(), file.records());
        admitter = file.membership().signer();
        membership = Membership.open(file.membership(), administration.hasActs() ? admitter : file.owner());
        Identity key = machineKey(store);
        boolean isMoving = !key.nodeId().equals(membership.machine()) && Files.exists(rendezvousKey(store));
        machine = isMoving ? Identity.loadOrCreate(rendezvousKey(store)) : key;
        if (!membership.machine().equals(machine.nodeId())) {
            throw new MalformedException("it belongs to another key than node/identity.pem beside it");
        }
        models = new ModelBook(this, store);
        people = new PeopleBook(this, store);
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
                        new SwarmRecords(book.roster().withOwnerAt(book.owner()).sign(key), List.of()),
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
                        new SwarmRecords(Roster.found(charter, first).sign(owner), List.of()),
                        Ledger.EMPTY));
    }

    /** Keeps what an administrator answered to its invitation. @throws MalformedException unless that admits this machine */
    public static SwarmBook admitted(Path store, NodeId inviter, Frame.Admitted answer) throws IOException {
        SwarmRecords records = SwarmRecords.parse(answer.roster().signed());
        Signed membership = Signed.parse(answer.membership());
        NodeId owner = records.roster().signer();
        if (Administration.of(owner, records)
                .rightOf(Membership.open(membership, inviter), inviter)
                .isEmpty()) {
            throw new MalformedException("the machine that made the invitation may not admit members");
        }
        Files.deleteIfExists(ModelBook.file(store)); // It may be another swarm's.
        SwarmBook book = keep(store, new SwarmFile(owner, membership, records, Ledger.EMPTY));
        book.clock.follow(answer.roster().epochSeconds());
        return book;
    }

    private static SwarmBook keep(Path store, SwarmFile file) throws IOException {
        PeopleBook.forget(store); // They may be another swarm's.
        var book = new SwarmBook(store, file);
        file.write(store);
        return book;
    }

    /** The id of the machine that founded the swarm, which stays the swarm's id when that is removed. If that runs an earlier version, it is that of its rendezvous. */
    public NodeId owner() {
        return file.owner();
    }

    public boolean isOwner() {
        return membership.right() == Right.COORDINATE
                && file.membership().signer().equals(owner());
    }

    public Path store() {
        return store;
    }

    public NodeId machine() {
        return machine.nodeId();
    }

    public Roster roster() {
        return administration.roster();
    }

    public Administration administration() {
        return administration;
    }

    /** The owner is one. */
    public boolean isAdministrator() {
        return right() != Right.GUEST && (isOwner() || administration.isAdministrator(machine()));
    }

    /** The ids by which the administrators are reached, the owner's first. */
    public List<NodeId> administrators() {
        return administration.hasActs()
                ? administration.administrators().stream().map(Member::id).toList()
                : List.of(owner());
    }

    public Inventory inventory() {
        Roster roster = roster();
        return new Inventory(roster.members(), isOwner(), roster.charter().isPrivate(), models.all());
    }

    public MemberVersions versions() {
        return versions;
    }

    /** The members that keep the swarm from having administrators, until they are upgraded or met again. */
    public List<Member> toUpgrade() {
        return roster().members().stream()
                .filter(member ->
                        !administration.hasActs() && !member.id().equals(machine()) && !versions.isCurrent(member.id()))
                .toList();
    }

    /** This machine's name in the roster. */
    public String name() {
        return roster().member(machine()).map(Member::name).orElse(machine().toShortHex());
    }

    /** {@link Right#GUEST} once the membership has ended. */
    public Right right() {
        return ended
                ? Right.GUEST
                : administration.rightOf(membership, admitter).orElse(Right.GUEST);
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
                return Stream.of(
                                Feature.MODELS,
                                Feature.CARDS,
                                Feature.RESIDENCY,
                                Feature.MACHINE,
                                Feature.RENDEZVOUS,
                                Feature.PEOPLE,
                                Feature.ENTRANCE)
                        .filter(feature -> isMachine
                                && switch (feature) {
                                    case RESIDENCY, PEOPLE, ENTRANCE -> right().includes(Right.ASK);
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
                return SwarmBook.this.judge(peer, shown);
            }
        };
    }

    private Right judge(NodeId peer, ByteBuffer shown) {
        try {
            NodeId signer = Signed.parse(shown).signer();
            Optional<Right> right = administration.rightOf(Membership.verify(shown, signer, peer), signer);
            if (right.isPresent()
                    || signer.equals(owner())
                    || administration.hasKnown(peer) && roster().member(peer).isEmpty()) {
                return right.orElseThrow(() -> new PeerRefusedException(
                        ErrorCode.NOT_ALLOWED,
                        "this machine was removed from the swarm. Ask its owner for a new invitation."));
            }
        } catch (MalformedException foreign) {
            LOG.debug("{} shows no membership: {}", peer.toShortHex(), foreign.getMessage());
        }
        throw new PeerRefusedException(
                ErrorCode.NOT_ALLOWED, "the membership is not of this swarm: it has another owner.");
    }

    Frame.RosterNews news() {
        return news(administration.records());
    }

    /** What this machine shows where its hello is refused. */
    Frame.RosterNews credentials() {
        return news(SwarmRecords.withoutRoster(administration.credentials(membership)));
    }

    private Frame.RosterNews news(SwarmRecords records) {
        return new Frame.RosterNews(records.toBytes(), clock.instant().getEpochSecond());
    }

    /**
     * Takes up what is new in a peer's records. The owner unites their roster with its own if it has a history that the own one lacks.
     *
     * @param from the peer's right; only coordinators tell the time
     * @throws MalformedException if they are not of this swarm
     */
    synchronized void consider(Frame.RosterNews news, NodeId sender, Right from) throws IOException {
        if (!isOwner() && from == Right.COORDINATE) {
            clock.follow(news.epochSeconds());
        }
        SwarmRecords told = SwarmRecords.parse(news.signed());
        Roster own = administration.signedRoster();
        Administration next = administration.hear(told, sender, machine());
        if (isOwner()
                && told.differsInRoster(administration.records())
                && Roster.open(told.roster(), owner()) instanceof Roster other
                && !own.supersedes(other)) {
            LOG.warn(
                    "the owner's key has signed a roster that this machine does not know: the store was restored from a backup, or a copy of it runs elsewhere. The rosters are united; stop any second copy");
            next = next.withRoster(own.merge(other).sign(key()));
        }
        if (!next.equals(administration)) {
            Ledger ledger = ledger();
            for (Member member : roster().members()) {
                ledger = next.roster().member(member.id()).isPresent() ? ledger : ledger.withdrawUsedBy(member.id());
            }
            replace(next, ledger, isOwner() && !next.signedRoster().equals(own));
        }
    }

    /**
     * Answers a machine whose hello is refused. It may have been admitted by an administrator that this one has not heard of, which its
     * records prove. Or it has been removed, which it is shown; then nothing is taken from it.
     */
    synchronized Optional<Frame.RosterNews> considerGuest(Frame.RosterNews news, NodeId guest) throws IOException {
        SwarmRecords told = SwarmRecords.parse(news.signed());
        Administration both = administration.hear(told, guest, machine());
        if (both.hasActs() && both.roster().member(guest).isPresent()) {
            consider(news, guest, Right.GUEST);
            return Optional.of(news());
        }
        return administration.hasActs() && both.hasKnown(guest)
                ? Optional.of(news(SwarmRecords.withoutRoster(administration.proofsOfRemovals())))
                : Optional.empty();
    }

    /** The key that this machine signs for the swarm with. */
    Identity key() {
        if (isOwner() && !machine().equals(owner())) {
            throw new IllegalStateException(
                    "an earlier Shoal has made this swarm. Start it once with this one: shoal up");
        }
        return machine;
    }

    Ledger ledger() {
        return file.ledger();
    }

    /** Keeps what this machine has decided. */
    synchronized void decide(Administration next, Ledger ledger) throws IOException {
        replace(next, ledger, true);
    }

    private void replace(Administration next, Ledger ledger, boolean isOwn) throws IOException {
        if (ended) {
            return;
        }
        var changed = new SwarmFile(owner(), file.membership(), next.records(), ledger);
        try {
            changed.write(store);
        } catch (IOException full) {
            if (isOwn) {
                throw full;
            }
            // A removal must take effect here too. After a restart, other members tell the roster again.
            LOG.warn("the swarm's new roster holds, but was not saved: {}", full.getMessage());
        }
        file = changed;
        boolean isNews = !next.equals(administration);
        administration = next;
        if (isNews) {
            people.reconsider();
            listeners.forEach(Runnable::run);
        }
    }

    /** Forgets the swarm. The keys and the model's files stay. */
    public synchronized void end() throws IOException {
        Files.deleteIfExists(SwarmFile.in(store));
        Files.deleteIfExists(ModelBook.file(store));
        ended = true;
        PeopleBook.forget(store);
        SwarmCertificates.forget(store);
        listeners.forEach(Runnable::run);
    }

    public ModelBook models() {
        return models;
    }

    public PeopleBook people() {
        return people;
    }
}
