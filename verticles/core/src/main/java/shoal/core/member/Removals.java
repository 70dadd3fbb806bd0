package shoal.core.member;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.Hash256;

/**
 * Decides which acts a swarm's removals leave standing. A removal voids the acts of its target that its author had not seen, and with an
 * appointment all that rests on it. Removals can void each other, so those that no other one threatens are settled first.
 *
 * <p>Where they form a ring, nobody can tell who was first. All in the ring go then, and so does whoever else they have removed: a stolen
 * machine that strikes back can end a swarm, but cannot take it over or undo a removal.
 */
final class Removals {
    private final long owner;
    private final Map<Hash256, Act> acts;
    private final List<Act> standing = new ArrayList<>();

    /** The serials of those that have removed each other. */
    private final Set<Long> ring = new HashSet<>();

    /** @param acts by their ids; each one's authority is among them */
    Removals(long owner, Map<Hash256, Act> acts) {
        this.owner = owner;
        this.acts = acts;
        Set<Long> authors =
                acts.values().stream().map(act -> officeOfAuthor(act).serial()).collect(Collectors.toSet());
        List<Act> open = acts.values().stream()
                .filter(act -> act.change() instanceof Act.Remove removal && authors.contains(removal.serial()))
                .toList();
        while (!open.isEmpty()) {
            settleFirst(open);
            open = open.stream()
                    .filter(act -> !standing.contains(act) && counts(act))
                    .toList();
        }
    }

    boolean counts(Act act) {
        boolean isRemoval = act.change() instanceof Act.Remove;
        return standing.contains(act)
                || standing.stream()
                        .noneMatch(removal -> voids(removal, act) && !(isRemoval && ring.contains(target(removal))));
    }

    Act.Office officeOfAuthor(Act act) {
        return new Act.Office(
                acts.get(act.authority()) instanceof Act by && by.change() instanceof Act.Appoint office
                        ? office.serial()
                        : owner,
                act.author());
    }

    private static long target(Act removal) {
        return ((Act.Remove) removal.change()).serial();
    }

    private boolean voids(Act removal, Act act) {
        var change = (Act.Remove) removal.change();
        for (Act link = act; link != null; link = acts.get(link.authority())) {
            if (officeOfAuthor(link).isEndedBy(change)
                    && !change.seen().contains(link.id())
                    && !link.id().equals(removal.id())) {
                return true;
            }
        }
        return false;
    }

    /** Lets those stand that threaten, at any distance, each one that threatens them. */
    private void settleFirst(List<Act> open) {
        int count = open.size();
        List<BitSet> threatens = open.stream()
                .map(removal -> IntStream.range(0, count)
                        .filter(other -> voids(removal, open.get(other)))
                        .collect(BitSet::new, BitSet::set, BitSet::or))
                .toList();
        for (int via = 0; via < count; via++) {
            for (BitSet from : threatens) {
                if (from.get(via)) {
                    from.or(threatens.get(via));
                }
            }
        }
        for (int each = 0; each < count; each++) {
            int one = each;
            if (IntStream.range(0, count)
                    .allMatch(other ->
                            !threatens.get(other).get(one) || threatens.get(one).get(other))) {
                standing.add(open.get(one));
                if (threatens.get(one).get(one)) {
                    ring.add(target(open.get(one)));
                }
            }
        }
    }
}
