package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.lifecycle.Inventory;
import shoal.core.member.Administration;
import shoal.core.member.Member;
import shoal.core.member.Membership;
import shoal.core.member.Roster;
import shoal.core.member.Signed;
import shoal.core.member.SwarmRecords;
import shoal.core.models.ModelList;
import shoal.verticles.identity.Identity;
import shoal.verticles.migration.RoleStoreMigration;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerRefusedException;

/**
 * A machine's membership and its copy of that swarm's records, shared by its verticles. Reading never blocks. {@link SwarmStore} changes
 * the swarm.
 */
public final class LocalSwarmRecords {
    private static final Logger LOG = LoggerFactory.getLogger(LocalSwarmRecords.class);

    /** So many successions back, a follower can still hand in the removals of people. */
    private static final int PREDECESSORS = 3;

    final SwarmFolder folder;
    final RosterRecord rosters;
    final @Nullable LocalSwarmRecords predecessor;
    private final SwarmFile opened;
    private final Identity machine;
    private final Membership membership;

    /** Who has signed the membership. */
    private final NodeId admitter;

    private final SwarmClock clock;
    private final ModelListRecord models;
    private final PeopleRecord people;
    private final MemberVersions versions;
    private final UsageRecord usage;
    private final PageAddressBook cards;
    private final CacheClearingRecord clearings;
    private volatile boolean ended;

    LocalSwarmRecords(SwarmFolder folder, SwarmFile file) throws IOException {
        this(folder, file, PREDECESSORS);
    }

    private LocalSwarmRecords(SwarmFolder folder, SwarmFile file, int predecessors) throws IOException {
        Path store = folder.store();
        this.folder = folder;
        opened = file;
        clock = new SwarmClock(store);
        versions = new MemberVersions(folder);
        admitter = file.membership().signer();
        membership = Membership.open(file.membership(), file.administration().hasActs() ? admitter : file.owner());
        Identity key = machineKey(store);
        boolean isMoving =
                !key.nodeId().equals(membership.machine()) && Files.exists(RoleStoreMigration.rendezvousKey(store));
        machine = isMoving ? Identity.loadOrCreate(RoleStoreMigration.rendezvousKey(store)) : key;
        if (!membership.machine().equals(machine.nodeId())) {
            throw new MalformedException("it belongs to another key than node/identity.pem beside it");
        }
        predecessor = file.predecessor().isEmpty() || predecessors == 0
                ? null
                : openAside(store, file.predecessor(), predecessors - 1).orElse(null);
        rosters = new RosterRecord(this, folder.roster(), file);
        models = new ModelListRecord(this);
        people = new PeopleRecord(this);
        usage = new UsageRecord(this);
        cards = new PageAddressBook(this);
        clearings = new CacheClearingRecord(this);
        rosters.onChange(people::reconsider);
        rosters.onChange(models::tellListeners);
        if (predecessor != null) {
            predecessor.people.onChange(this::inherit);
            predecessor.models.onChange(this::inherit);
        }
    }

    /** The store of the machine's key and files. It has the name that it had when each role had one. */
    public static Path files(Path store) {
        return store.resolve("node");
    }

    /** The key that a membership names. The owner's also signs for the swarm. */
    public static Identity machineKey(Path store) throws IOException {
        return Identity.loadOrCreate(files(store).resolve("identity.pem"));
    }

    /** Empty if the store belongs to no swarm. */
    public static Optional<LocalSwarmRecords> open(Path store) throws IOException {
        if (!Files.exists(SwarmFile.in(store))) {
            return Optional.empty();
        }
        try {
            SwarmFile file = SwarmFile.read(SwarmFile.in(store));
            return Optional.of(new LocalSwarmRecords(new SwarmFolder(store, file.id(), true), file));
        } catch (NoSuchFileException justLeft) {
            return Optional.empty();
        } catch (MalformedException damaged) {
            throw new IOException(
                    SwarmFile.in(store) + " cannot be used: " + damaged.getMessage()
                            + ". Restore it, or delete it and start or join the swarm anew.",
                    damaged);
        }
    }

    /** A swarm that the machine was in; empty unless its records can be read. */
    static Optional<LocalSwarmRecords> openAside(Path store, String id, int predecessors) {
        var folder = new SwarmFolder(store, id, false);
        try {
            return Optional.of(new LocalSwarmRecords(folder, SwarmFile.read(folder.roster()), predecessors));
        } catch (IOException | MalformedException unusable) {
            LOG.debug("{} is passed over: {}", folder.path(), unusable.toString());
            return Optional.empty();
        }
    }

    /** All that is exchanged, by its name on the wire. Each comes after those that decide how far it is believed. */
    Map<String, ReplicatedRecord<?>> records() {
        var all = new LinkedHashMap<String, ReplicatedRecord<?>>();
        all.put("roster", rosters);
        all.put("people", people);
        all.put("usage", usage);
        all.put("models", models);
        all.put("cards", cards);
        all.put("clearings", clearings);
        for (LocalSwarmRecords former = predecessor; former != null; former = former.predecessor) {
            String id = SwarmFile.idOf(former.owner(), former.administration());
            all.put(id + "/roster", former.rosters);
            all.put(id + "/people", former.people);
            all.put(id + "/models", former.models);
        }
        return all;
    }

    /** Takes over what followers have handed in of the predecessor's records. It blocks. */
    void inherit() {
        if (predecessor != null) {
            people.reconsider();
            people.tellListeners();
            if (isOwner()) {
                models.hear(inheritance().toBytes(), self());
            }
        }
    }

    ModelList inheritance() {
        return predecessor == null ? ModelList.EMPTY : predecessor.models.list().inherited();
    }

    SwarmFile file() {
        return opened.with(administration(), rosters.ledger());
    }

    ExchangePeer self() {
        return new ExchangePeer(machine(), Right.COORDINATE);
    }

    /** Has all that this machine keeps for this swarm alone. */
    public Path folder() {
        return folder.path();
    }

    /** The id of the machine that founded the swarm, also once that is removed. In a store of Shoal 0.2, it is that of its rendezvous. */
    public NodeId owner() {
        return opened.owner();
    }

    public boolean isOwner() {
        return membership.right() == Right.COORDINATE
                && opened.membership().signer().equals(owner());
    }

    public Path store() {
        return folder.store();
    }

    public NodeId machine() {
        return machine.nodeId();
    }

    public Roster roster() {
        return administration().roster();
    }

    public Administration administration() {
        return rosters.value();
    }

    /** The owner is one. */
    public boolean isAdministrator() {
        return right() != Right.GUEST && (isOwner() || administration().isAdministrator(machine()));
    }

    /** The ids by which the administrators are reached, the owner's first. */
    public List<NodeId> administrators() {
        return administration().hasActs()
                ? administration().administrators().stream().map(Member::id).toList()
                : List.of(owner());
    }

    public Inventory inventory() {
        Roster roster = roster();
        return new Inventory(roster.members(), isOwner(), roster.charter().isPrivate(), models.all());
    }

    public MemberVersions versions() {
        return versions;
    }

    /** This machine's name in the roster. */
    public String name() {
        return roster().member(machine()).map(Member::name).orElse(machine().toShortHex());
    }

    /** {@link Right#GUEST} once the membership has ended. */
    public Right right() {
        return ended
                ? Right.GUEST
                : administration().rightOf(membership, admitter).orElse(Right.GUEST);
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
        return rosters.onChange(listener);
    }

    /** What this machine shows, and how it judges others. */
    public PeerAuthorizer admission() {
        return admission(machine());
    }

    /** The same for a key that acts for this machine, as a command's does. */
    public PeerAuthorizer admission(NodeId key) {
        return admission(key, key.equals(machine()));
    }

    /** The same for a command that has the machine's key, and exchanges records alone. */
    public PeerAuthorizer admissionOfCommand() {
        return admission(machine(), false);
    }

    private PeerAuthorizer admission(NodeId key, boolean isMachine) {
        ByteBuffer proof = Membership.proof(opened.membership(), machine, key);

        return new PeerAuthorizer() {
            @Override
            public Role role(Role configured) {
                return isMachine && right() == Right.COORDINATE ? Role.COORDINATOR : configured;
            }

            @Override
            public Right machineRight() {
                return isMachine ? right() : Right.GUEST;
            }

            @Override
            public boolean isRendezvous() {
                return isMachine && isOwner();
            }

            @Override
            public ByteBuffer membership() {
                return proof.duplicate();
            }

            @Override
            public Right judge(NodeId peer, ByteBuffer shown) {
                return LocalSwarmRecords.this.judge(peer, shown);
            }
        };
    }

    private Right judge(NodeId peer, ByteBuffer shown) {
        try {
            NodeId signer = Signed.parse(shown).signer();
            Optional<Right> right = administration().rightOf(Membership.verify(shown, signer, peer), signer);
            if (right.isPresent()
                    || signer.equals(owner())
                    || administration().hasKnown(peer) && roster().member(peer).isEmpty()) {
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

    MembershipFrame.RosterNews news() {
        return news(administration().records());
    }

    /** What this machine shows where its hello is refused. */
    MembershipFrame.RosterNews credentials() {
        return news(SwarmRecords.withoutRoster(administration().credentials(membership)));
    }

    private MembershipFrame.RosterNews news(SwarmRecords records) {
        return new MembershipFrame.RosterNews(records.toBytes(), clock.instant().getEpochSecond());
    }

    /** Takes up the roster of a guest or an inviter. @throws MalformedException if it is not of this swarm */
    void consider(MembershipFrame.RosterNews news, ExchangePeer from) {
        hearTime(news.epochSeconds(), from);
        rosters.hear(RecordOfferCodec.join(Stream.of(news.signed())), from);
    }

    /** Only coordinators tell the time. */
    void hearTime(long epochSeconds, ExchangePeer from) {
        if (!isOwner() && from.right() == Right.COORDINATE) {
            clock.follow(epochSeconds);
        }
    }

    /**
     * Answers a machine whose hello is refused. It may have been admitted by an administrator that this one has not heard of, which its
     * records prove. Or it has been removed, which it is shown; then nothing is taken from it.
     */
    Optional<MembershipFrame.RosterNews> considerGuest(MembershipFrame.RosterNews news, NodeId guest) {
        SwarmRecords told = SwarmRecords.parse(news.signed());
        Administration both = administration().hear(told, guest, machine());
        if (both.hasActs() && both.roster().member(guest).isPresent()) {
            consider(news, new ExchangePeer(guest, Right.GUEST));
            return Optional.of(news());
        }
        return administration().hasActs() && both.hasKnown(guest)
                ? Optional.of(news(SwarmRecords.withoutRoster(administration().proofsOfRemovals())))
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

    /** Ends the membership, deletes its KV caches, and sets the swarm's records aside. The keys and the models' files stay. */
    public void end() throws IOException {
        records().values().forEach(ReplicatedRecord::save);
        synchronized (rosters) {
            if (!ended) {
                new SwarmStore(store()).setAside(folder.id());
                ended = true;
                rosters.tellListeners();
            }
        }
    }

    boolean hasEnded() {
        return ended;
    }

    public UsageRecord usage() {
        return usage;
    }

    public CacheClearingRecord clearings() {
        return clearings;
    }

    public PageAddressBook cards() {
        return cards;
    }

    public ModelListRecord models() {
        return models;
    }

    public PeopleRecord people() {
        return people;
    }
}
