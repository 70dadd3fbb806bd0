package shoal.core.people;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.core.member.Signed;
import shoal.core.member.Signer;

/**
 * The signed lists of people that one machine holds. Each administrator signs all that it knows, so the people outlast the removal of
 * the one that added them, while that one's later lists add nobody.
 */
public final class PeopleLists {
    /** One key signs lists that do not cover each other only after a backup was restored, and unites them when it hears of it. */
    private static final int MAX_OF_ONE_AUTHOR = 8;

    private record Entry(Signed signed, NodeId author, People people) {}

    private final long swarm;
    private final List<Entry> entries;
    private final People people;

    /** @param swarm the serial of the owner's membership, since one key may found several swarms */
    public PeopleLists(long swarm) {
        this(swarm, List.of());
    }

    private PeopleLists(long swarm, List<Entry> entries) {
        this.swarm = swarm;
        this.entries = entries;
        people = entries.stream().map(Entry::people).reduce(People.NONE, People::join);
    }

    public People people() {
        return people;
    }

    /** In an order that does not depend on their arrival. */
    public List<Signed> signed() {
        return entries.stream()
                .map(Entry::signed)
                .sorted(Comparator.comparing(Signed::signature))
                .toList();
    }

    /**
     * Keeps the newest lists of these administrators, of the own and the told ones. Of a former one's list only the removals count, until a
     * present one has signed them. Returns this very object if that changes nothing.
     *
     * @param former whether told lists of that former administrator are taken. They must not come from itself
     * @throws MalformedException if a list in such a name is forged or damaged
     */
    public PeopleLists merge(List<Signed> told, Collection<NodeId> administrators, Predicate<NodeId> former) {
        var kept = new ArrayList<>(entries);
        for (Signed list : told) {
            if ((administrators.contains(list.signer()) || former.test(list.signer()))
                    && kept.stream().noneMatch(own -> own.signed.equals(list))) {
                open(list).ifPresent(entry -> add(kept, entry));
            }
        }
        Set<Long> signedRemovals = kept.stream()
                .filter(entry -> administrators.contains(entry.author))
                .flatMap(entry -> entry.people.removed().stream())
                .collect(Collectors.toSet());
        kept.replaceAll(entry -> administrators.contains(entry.author)
                ? entry
                : new Entry(entry.signed, entry.author, People.NONE.without(entry.people.removed())));
        kept.removeIf(
                entry -> !administrators.contains(entry.author) && signedRemovals.containsAll(entry.people.removed()));
        return kept.equals(entries) ? this : new PeopleLists(swarm, List.copyOf(kept));
    }

    /** Adds these people, and signs all. Returns this very object if that key has signed as much already. */
    public PeopleLists signing(People more, Signer key) {
        People all = entries.stream()
                .map(Entry::people)
                .reduce(people.join(more), (joined, source) -> joined.pairedWith(source, Person::above));
        NodeId author = NodeId.ofPublicKey(key.publicKey());
        if (all.equals(People.NONE)
                || entries.stream().anyMatch(own -> own.author.equals(author) && own.people.equals(all))) {
            return this;
        }
        var content = new ByteWriter().putLong(swarm);
        all.write(content);
        var kept = new ArrayList<>(entries);
        add(kept, new Entry(Signed.of(Signed.Purpose.PEOPLE, content, key), author, all));
        return new PeopleLists(swarm, List.copyOf(kept));
    }

    private static void add(List<Entry> kept, Entry next) {
        if (kept.stream().noneMatch(own -> own.author.equals(next.author) && own.people.covers(next.people))) {
            kept.removeIf(own -> own.author.equals(next.author) && next.people.covers(own.people));
            if (kept.stream().filter(own -> own.author.equals(next.author)).count() < MAX_OF_ONE_AUTHOR) {
                kept.add(next);
            }
        }
    }

    private Optional<Entry> open(Signed list) {
        return list.open(
                Signed.Purpose.PEOPLE,
                list.signer(),
                in -> in.readLong("swarm") == swarm
                        ? Optional.of(new Entry(list, list.signer(), People.read(in)))
                        : Optional.empty());
    }
}
