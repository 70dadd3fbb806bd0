package shoal.core.member;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.wire.Right;

/**
 * The members of a swarm and the memberships that have ended, as the owner signs them and every member passes them on. Each change
 * makes a roster of the next version, in which every member that may see text can take over.
 *
 * @param members the owner's machine first, then in the order of joining
 * @param removed serials of memberships; the set only grows
 */
public record Roster(long version, Charter charter, List<Member> members, Set<Long> removed) {
    public static final int MAX_MEMBERS = 256;

    /** Admissions in a swarm's life. Every member has room among the removed, so a removal never fails. */
    public static final int MAX_SERIALS = 16_384;

    public Roster {
        Bounds.requireRange("members", members.size(), 1, MAX_MEMBERS);
        Bounds.requireRange("removed members", removed.size(), 0, MAX_SERIALS);
        members = List.copyOf(members);
        removed = Set.copyOf(removed);
    }

    public static Roster found(Charter charter, Member owner) {
        return new Roster(1, charter, List.of(owner), Set.of());
    }

    public Member owner() {
        return members.getFirst();
    }

    /** The first of the members that can take over and have room for the whole model. It hands that out while the owner's machine is off. */
    public Optional<Member> standby() {
        return members.stream()
                .filter(member -> member.right() == Right.COORDINATE && member.canStandBy())
                .findFirst();
    }

    /** The members that can take over from the owner's machine. */
    public Stream<Member> successors() {
        return members.stream().skip(1).filter(member -> member.right() == Right.COORDINATE);
    }

    public Optional<Member> member(NodeId machine) {
        return members.stream().filter(member -> member.id().equals(machine)).findFirst();
    }

    /** The members that a person may mean: by the whole name, or else by four or more digits of the id. */
    public List<Member> named(String typed) {
        List<Member> byName = members.stream()
                .filter(member -> member.name().equalsIgnoreCase(typed))
                .toList();
        return !byName.isEmpty() || typed.length() < 4
                ? byName
                : members.stream()
                        .filter(member -> member.id().toHex().startsWith(typed.toLowerCase(Locale.ROOT)))
                        .toList();
    }

    /** Empty if it was removed. A membership that is newer than this roster counts as it was signed. */
    public Optional<Right> rightOf(Membership membership) {
        if (removed.contains(membership.serial())) {
            return Optional.empty();
        }
        return members.stream()
                .filter(member -> member.serial() == membership.serial())
                .map(Member::right)
                .findFirst()
                .or(() -> Optional.of(membership.right()));
    }

    public boolean isFull() {
        return members.size() >= MAX_MEMBERS || members.size() + removed.size() >= MAX_SERIALS;
    }

    /** Returns the wanted name, with a number appended if another machine has it. */
    public String freeName(String wish, NodeId machine) {
        String name = Member.nameOf(wish);
        return Stream.iterate(1, number -> number + 1)
                .map(number -> number == 1 ? name : name + "-" + number)
                .filter(candidate -> members.stream()
                        .noneMatch(other ->
                                !other.id().equals(machine) && other.name().equalsIgnoreCase(candidate)))
                .findFirst()
                .orElseThrow();
    }

    public Roster with(Charter other) {
        return next(version, other, members, removed);
    }

    /** Adds a member, or replaces the one with its key; an earlier membership of that key ends. */
    public Roster with(Member member) {
        var all = new ArrayList<>(members);
        var ended = new HashSet<>(removed);
        member(member.id())
                .ifPresentOrElse(
                        before -> {
                            all.set(all.indexOf(before), member);
                            if (before.serial() != member.serial()) {
                                ended.add(before.serial());
                            }
                        },
                        () -> all.add(member));
        return next(version, charter, all, ended);
    }

    /** Gives the owner's machine another key. Its membership keeps its serial. */
    public Roster withOwnerAt(NodeId key) {
        var all = new ArrayList<>(members);
        Member owner = owner();
        all.set(
                0,
                new Member(
                        owner.serial(),
                        key,
                        owner.name(),
                        owner.right(),
                        owner.canStandBy(),
                        owner.reachable(),
                        owner.addresses()));
        return next(version, charter, all, removed);
    }

    public Roster without(Member member) {
        if (member.id().equals(owner().id())) {
            throw new IllegalArgumentException("the owner's machine cannot be removed");
        }
        var ended = new HashSet<>(removed);
        ended.add(member.serial());
        return next(version, charter, members, ended);
    }

    /** Whether a member replaces the other roster by this one. A roster that would undo a removal, or forget a member, never does. */
    public boolean supersedes(Roster other) {
        var known = new HashSet<>(removed);
        members.forEach(member -> known.add(member.serial()));
        return version > other.version
                && removed.containsAll(other.removed)
                && other.members.stream().allMatch(member -> known.contains(member.serial()));
    }

    /**
     * Unites two histories, which arise where the owner's store was copied or restored from a backup. The result supersedes both: it
     * keeps every removal, and every admission that fits, and is private if either is.
     */
    public Roster merge(Roster other) {
        var ended = new HashSet<>(removed);
        ended.addAll(other.removed);
        var byKey = new LinkedHashMap<NodeId, Member>();
        Stream.concat(members.stream(), other.members.stream())
                .filter(member -> !ended.contains(member.serial()))
                .forEach(member -> {
                    Member kept = byKey.size() < MAX_MEMBERS
                            ? byKey.computeIfAbsent(member.id(), _ -> member)
                            : byKey.get(member.id());
                    if (kept == null || kept.serial() != member.serial()) {
                        ended.add(member.serial()); // A membership that no roster lists could never be removed.
                    }
                });
        Charter stricter = other.charter.isPrivate() ? charter.madePrivate() : charter;
        return next(Math.max(version, other.version), stricter, List.copyOf(byKey.values()), ended);
    }

    private static Roster next(long version, Charter charter, List<Member> members, Set<Long> removed) {
        List<Member> left = members.stream()
                .filter(member -> !removed.contains(member.serial()))
                .toList();
        var all = new ArrayList<>(left);
        for (int i = 1; i < all.size(); i++) {
            Member member = all.get(i);
            if (member.right().includes(Right.COMPUTE)) {
                boolean coordinates =
                        !charter.isPrivate() && (member.canStandBy() || member.right() == Right.COORDINATE);
                all.set(i, member.withRight(coordinates ? Right.COORDINATE : Right.COMPUTE));
            }
        }
        return new Roster(version + 1, charter, all, removed);
    }

    public Signed sign(Signer owner) {
        var out = new ByteWriter().putVarint(version);
        charter.write(out);
        out.putVarint(members.size());
        members.forEach(member -> member.write(out));
        out.putVarint(removed.size());
        removed.stream().sorted().forEach(out::putLong);
        charter.writeLaterFields(out);
        return Signed.of(Signed.Purpose.ROSTER, out, owner);
    }

    /** @throws MalformedException unless the owner signed it */
    public static Roster open(Signed signed, NodeId owner) {
        return signed.open(Signed.Purpose.ROSTER, owner, in -> {
            long version = in.readVarint("version", 1, Varint.MAX - 1);
            Charter charter = Charter.read(in);
            List<Member> members = MemberFieldCodec.readList(in, "members", MAX_MEMBERS, () -> Member.read(in));
            List<Long> removed =
                    MemberFieldCodec.readList(in, "removed members", MAX_SERIALS, () -> in.readLong("serial"));
            return new Roster(version, charter.readLaterFields(in), members, Set.copyOf(removed));
        });
    }

    /** As {@link ControlPlane#isLarge}. */
    public boolean isLarge() {
        return ControlPlane.isLarge(members.size());
    }
}
