package shoal.core.member;

import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;

/**
 * Who belongs to a swarm and who may change that, as follows from its {@link SwarmRecords}. Machines that have the same records come to the
 * same result, in whatever order those came and whatever their clocks say. docs/internals/FORMATS.md has the rules.
 */
public final class Administration {
    private static final int MAX_BYTES = MembershipFrame.RosterNews.MAX_BYTES * 3 / 4;

    /** The rest is for removals, and for what is done elsewhere meanwhile. */
    private static final int OWN_PART = 4;

    /** Each restored backup adds one, until the owner hears of them and signs their union. */
    public static final int MAX_ROSTERS = 8;

    private record Fork(Signed signed, Roster roster) {
        static final Comparator<Fork> NEWEST_FIRST = Comparator.comparingLong((Fork fork) -> -fork.roster.version())
                .thenComparing(fork -> fork.signed.content());

        Fork(Signed signed, NodeId founder) {
            this(signed, Roster.open(signed, founder));
        }
    }

    private final NodeId founder;

    /** The founder's rosters that no other one supersedes. */
    private final List<Fork> forks;

    private final Signed signedRoster;
    private final Roster founders;
    private final Map<Hash256, Act> acts;
    private final Removals removals;

    /** The appointment for each office that has not ended, and zero for the owner. */
    private final Map<Act.Office, Hash256> offices = new LinkedHashMap<>();

    private final Set<Act.Office> ended = new HashSet<>();
    private final Roster roster;

    private Administration(NodeId founder, List<Fork> forks, Map<Hash256, Act> acts) {
        this.founder = founder;
        this.forks = forks;
        signedRoster = forks.getFirst().signed;
        founders = forks.getFirst().roster;
        this.acts = acts;
        removals = new Removals(swarm(), acts);
        roster = apply(acts.values().stream()
                .filter(removals::counts)
                .sorted(Act.IN_ORDER)
                .toList());
    }

    /** @throws MalformedException unless the founder has signed the roster, and each act's author the act */
    public static Administration of(NodeId founder, SwarmRecords records) {
        return new Administration(founder, List.of(new Fork(records.roster(), founder)), Map.of()).with(records.acts());
    }

    /** Takes up a roster that no known one supersedes, and all acts. @throws MalformedException as {@link #of} */
    public Administration merge(SwarmRecords other) {
        Fork told = other.differsInRoster(records()) ? new Fork(other.roster(), founder) : forks.getFirst();
        // Else a removed owner could found a swarm anew, and pass it off as this one.
        if (told.roster.owner().serial() != swarm()
                && (hasActs() || !other.acts().isEmpty())) {
            throw new MalformedException("the roster is of another swarm that the same machine has founded");
        }
        return with(told).with(other.acts());
    }

    private Administration with(Fork told) {
        if (told.roster.owner().serial() != swarm()) {
            return told.roster.supersedes(founders) ? withRoster(told.signed) : this;
        }
        if (forks.stream()
                .anyMatch(own ->
                        own.signed.content().equals(told.signed.content()) || own.roster.supersedes(told.roster))) {
            return this;
        }
        List<Fork> all = Stream.concat(
                        Stream.of(told), forks.stream().filter(own -> !told.roster.supersedes(own.roster)))
                .sorted(Fork.NEWEST_FIRST)
                .limit(MAX_ROSTERS)
                .toList();
        return all.equals(forks) ? this : new Administration(founder, all, acts);
    }

    /**
     * As {@link #merge}, for what one machine hears from another. A machine whose office is known to have ended cannot hand in acts of its
     * own any more, so it takes back those that a machine which knows this has not got.
     */
    public Administration hear(SwarmRecords told, NodeId sender, NodeId self) {
        boolean isOusted = !isAdministrator(sender) && wasAdministrator(sender);
        var taken = new SwarmRecords(
                told.roster(),
                told.acts().stream()
                        .filter(act -> !isOusted || !act.author().equals(sender))
                        .toList());
        Administration both = merge(taken);
        Set<Hash256> theirs = told.acts().stream().map(Act::id).collect(Collectors.toSet());
        List<Act> kept = both.records().acts().stream()
                .filter(act -> !act.author().equals(self) || theirs.contains(act.id()) || !both.isCutOff(act, theirs))
                .toList();
        return kept.size() == both.acts.size() ? both : new Administration(founder, both.forks, Map.of()).with(kept);
    }

    private boolean isCutOff(Act act, Set<Hash256> by) {
        return by.stream()
                .map(acts::get)
                .anyMatch(removal -> removal != null
                        && removals.counts(removal)
                        && removal.change() instanceof Act.Remove change
                        && removals.officeOfAuthor(act).isEndedBy(change)
                        && !change.seen().contains(act.id()));
    }

    public Administration withRoster(Signed next) {
        return new Administration(founder, List.of(new Fork(next, founder)), acts);
    }

    /** Passes over those whose authority does not go back to the founder. */
    private Administration with(List<Act> more) {
        var all = new HashMap<>(acts);
        for (Act act : more) {
            if (!all.containsKey(act.id()) && isRooted(act, all)) {
                if (!act.signed().isBy(act.author(), Signed.Purpose.ACT)) {
                    throw new MalformedException("an act is not signed by its author");
                }
                all.put(act.id(), act);
            }
        }
        if (all.size() == acts.size()) {
            return this;
        }
        requireRoom(all.values(), 1);
        return new Administration(founder, forks, all);
    }

    /** @param part of the room that they may take */
    private static void requireRoom(Collection<Act> all, int part) {
        if (all.size() > Act.MAX_ACTS / part
                || SwarmRecords.withoutRoster(List.copyOf(all)).toBytes().remaining() > MAX_BYTES / part) {
            throw new MalformedException(
                    "the swarm's administrators have made all the changes that it can hold. Begin anew: shoal up --successor");
        }
    }

    private boolean isRooted(Act act, Map<Hash256, Act> known) {
        long leastVersion = 0;
        boolean hasAuthority =
                act.authority().equals(Hash256.ZERO) && act.author().equals(founder);
        if (known.get(act.authority()) instanceof Act by && by.change() instanceof Act.Appoint office) {
            hasAuthority = office.machine().equals(act.author()) && act.step() > by.step();
            leastVersion = office.rosterVersion();
        }
        return hasAuthority
                && act.swarm() == swarm()
                && switch (act.change()) {
                    case Act.Appoint office -> office.serial() != swarm() && office.rosterVersion() >= leastVersion;
                    case Act.Remove(long serial, var _, boolean stays, var _, Signed last)
                    when serial == swarm() ->
                        !stays
                                && last != null
                                && Roster.open(last, founder) instanceof Roster then
                                && then.owner().serial() == swarm()
                                && then.version() >= leastVersion;
                    case Act.Remove _, Act.Admit _, Act.Configure _ -> true;
                };
    }

    private long swarm() {
        return founders.owner().serial();
    }

    private Roster apply(List<Act> counting) {
        var removed = new HashSet<Long>();
        Roster last = null;
        for (Act act : counting) {
            if (act.change() instanceof Act.Remove removal) {
                if (!removal.staysMember()) {
                    removed.add(removal.serial());
                }
                if (removal.serial() == swarm()) {
                    Roster seen = Roster.open(Objects.requireNonNull(removal.roster()), founder);
                    last = last == null || seen.version() < last.version() ? seen : last;
                }
            }
        }
        offices.put(new Act.Office(swarm(), founder), Hash256.ZERO);
        for (Act act : counting) {
            if (act.change() instanceof Act.Appoint office) {
                offices.putIfAbsent(new Act.Office(office.serial(), office.machine()), act.id());
            }
        }
        offices.keySet().stream()
                .filter(office -> counting.stream()
                        .anyMatch(act -> act.change() instanceof Act.Remove removal && office.isEndedBy(removal)))
                .forEach(ended::add);
        offices.keySet().removeAll(ended);
        // A roster treats its first member as the owner, so a removed one keeps that place until the end, under no key.
        Roster now = last == null
                ? forks.stream().map(Fork::roster).reduce(Roster::merge).orElseThrow()
                : last.withOwnerAt(new NodeId(Hash256.ZERO));
        if (last != null && founders.charter().isPrivate()) {
            now = now.with(now.charter().madePrivate()); // Its remover may not have heard that it is.
        }
        for (Act act : counting) {
            now = switch (act.change()) {
                case Act.Admit(Member member) -> admit(now, member, removed);
                case Act.Configure setting -> configure(now, setting);
                case Act.Appoint _, Act.Remove _ -> now;
            };
        }
        removed.addAll(now.removed());
        Stream<Member> left = now.members().stream().filter(member -> !removed.contains(member.serial()));
        List<Member> members = (last == null
                        ? left
                        : left.sorted(Comparator.comparing(member -> !offices.containsKey(Act.Office.of(member)))))
                .toList();
        return new Roster(
                founders.version() + counting.size(),
                last == null ? now.charter() : now.charter().withAddresses(List.of()),
                members.isEmpty() ? List.of(now.owner()) : members,
                removed);
    }

    /** No admission replaces an administrator, or takes the serial of another member. */
    private Roster admit(Roster now, Member member, Set<Long> removed) {
        Roster room = now;
        for (Member gone : now.members().stream()
                .skip(1)
                .filter(other -> removed.contains(other.serial()))
                .toList()) {
            room = room.without(gone);
        }
        if (removed.contains(member.serial())
                || room.members().stream().anyMatch(other -> other.serial() == member.serial())) {
            return room;
        }
        if (room.isFull()
                || member.id().equals(room.owner().id())
                || room.member(member.id())
                        .filter(before -> offices.containsKey(Act.Office.of(before)))
                        .isPresent()) {
            removed.add(member.serial()); // A membership that no roster lists could never be removed.
            return room;
        }
        return room.with(new Member(
                member.serial(),
                member.id(),
                room.freeName(member.name(), member.id()),
                member.right(),
                member.canStandBy(),
                member.reachable(),
                member.addresses()));
    }

    private static Roster configure(Roster now, Act.Configure setting) {
        try {
            return mayShare(now.charter(), setting.key())
                    ? now.with(now.charter().withSetting(setting.key(), setting.json()))
                    : now;
        } catch (IllegalArgumentException tooMany) {
            return now;
        }
    }

    /** In a private swarm, the settings that could give text away stay with the owner. */
    public static boolean mayShare(Charter charter, String key) {
        return !charter.isPrivate() || !key.startsWith("audit.") && !key.startsWith("gatekeeper.");
    }

    public SwarmRecords records() {
        return new SwarmRecords(signedRoster, List.copyOf(acts.values()));
    }

    /** The founder's rosters beside that of {@link #records}. There are some after its store was restored from a backup, and their removals hold too. */
    public List<Signed> otherRosters() {
        return forks.stream().skip(1).map(Fork::signed).toList();
    }

    /** Whether the owner has ever appointed an administrator. From then on it too admits and removes by acts. */
    public boolean hasActs() {
        return !acts.isEmpty();
    }

    /** The roster that holds. Without an owner it begins with the administrators. */
    public Roster roster() {
        return roster;
    }

    /** The roster as the founder has last signed it. */
    public Roster signedRoster() {
        return founders;
    }

    public boolean hasOwner() {
        return offices.containsKey(new Act.Office(swarm(), founder));
    }

    /** The owner is the first of them. */
    public List<Member> administrators() {
        // A roster of Shoal 0.2 lists the owner's machine under another key than it signs with.
        return roster.members().stream()
                .filter(member -> member.serial() == swarm() ? hasOwner() : offices.containsKey(Act.Office.of(member)))
                .toList();
    }

    public boolean isAdministrator(NodeId machine) {
        return administrators().stream().anyMatch(member -> member.id().equals(machine));
    }

    public boolean wasAdministrator(NodeId machine) {
        return ended.stream().anyMatch(office -> office.machine().equals(machine));
    }

    /** Whether an office of this membership has ended, which is for good. */
    public boolean wasDismissed(Member member) {
        return ended.contains(Act.Office.of(member));
    }

    /** Whether the key was ever admitted by an act, or stands in the founder's roster. */
    public boolean hasKnown(NodeId machine) {
        return machine.equals(founder)
                || founders.member(machine).isPresent()
                || acts.values().stream()
                        .anyMatch(act -> act.change() instanceof Act.Admit(Member member)
                                && member.id().equals(machine));
    }

    /** Empty if it has ended. One that is newer than these records counts as it was signed, if its signer may admit. */
    public Optional<Right> rightOf(Membership membership, NodeId signer) {
        if (signer.equals(founder) && hasOwner()) {
            return roster.rightOf(membership);
        }
        if (roster.member(membership.machine())
                .filter(member -> member.serial() == membership.serial())
                .isPresent()) {
            return roster.rightOf(membership);
        }
        boolean isNew = roster.members().stream().noneMatch(member -> member.serial() == membership.serial());
        return isNew && isAdministrator(signer) && membership.right() != Right.COORDINATE
                ? roster.rightOf(membership)
                : Optional.empty();
    }

    /** What shows that an administrator has admitted this machine, and had the right to. */
    public List<Act> credentials(Membership own) {
        return acts.values().stream()
                .filter(act -> act.change() instanceof Act.Admit(Member member) && member.serial() == own.serial())
                .flatMap(admission -> Stream.iterate(admission, Objects::nonNull, act -> acts.get(act.authority())))
                .toList();
    }

    /** What shows a removed machine that it is, and tells it of no later member or setting. */
    public List<Act> proofsOfRemovals() {
        return acts.values().stream()
                .filter(act -> act.change() instanceof Act.Remove || act.change() instanceof Act.Appoint)
                .toList();
    }

    public Act.Appoint appointment(Member member) {
        return new Act.Appoint(member.serial(), member.id(), founders.version());
    }

    /** It leaves what the member is known to have done so far. */
    public Act.Remove removal(Member member, boolean staysMember) {
        return removal(Act.Office.of(member), staysMember);
    }

    private Act.Remove removal(Act.Office office, boolean staysMember) {
        Set<Hash256> seen = acts.values().stream()
                .filter(act -> removals.officeOfAuthor(act).serial() == office.serial())
                .map(Act::id)
                .collect(Collectors.toSet());
        return new Act.Remove(
                office.serial(), office.machine(), staysMember, seen, office.serial() == swarm() ? signedRoster : null);
    }

    /**
     * A removal also ends the offices that belong to no member, since no person sees those.
     *
     * @throws IllegalStateException if that key is no administrator's
     */
    public Administration act(Act.Change change, Signer key) {
        Administration next = this;
        if (change instanceof Act.Remove) {
            for (Act.Office office : offices.keySet()) {
                boolean isListed = roster.members().stream().map(Act.Office::of).anyMatch(office::equals);
                next = isListed ? next : next.sign(next.removal(office, true), key);
            }
        } else {
            requireRoom(acts.values(), OWN_PART);
        }
        return next.sign(change, key);
    }

    private Administration sign(Act.Change change, Signer key) {
        Hash256 authority = roster.member(NodeId.ofPublicKey(key.publicKey()))
                .map(member -> offices.get(Act.Office.of(member)))
                .orElseThrow(() -> new IllegalStateException("this machine is no administrator"));
        // Only what it has to follow counts beyond their number, so that no act can claim the last step for all.
        long step = 1
                + acts.values().stream()
                        .filter(act -> act.id().equals(authority)
                                || act.change() instanceof Act.Configure earlier
                                        && change instanceof Act.Configure next
                                        && earlier.key().equals(next.key()))
                        .mapToLong(Act::step)
                        .reduce(acts.size(), Math::max);
        return with(List.of(Act.sign(swarm(), authority, step, change, key)));
    }
}
