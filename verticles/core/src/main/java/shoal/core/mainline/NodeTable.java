package shoal.core.mainline;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;

/** The own id and the routing table of one address family. Only nodes that have answered are entered, one for each machine. */
final class NodeTable {
    static final int K = 8;

    private static final int MAX_FAILURES = 2;
    private static final long QUESTIONABLE_NANOS = 600_000_000_000L;
    private static final int VOTERS = 16;
    private static final int MIN_VOTES = 4;

    private static final class Entry {
        final DhtContact contact;
        long heardNanos;
        int failures;

        Entry(DhtContact contact, long heardNanos) {
            this.contact = contact;
            this.heardNanos = heardNanos;
        }
    }

    private final RandomGenerator random;
    private final Map<String, Entry> byMachine = new LinkedHashMap<>();

    /** By the number of leading bits that are shared with the own id. */
    private final Map<Integer, List<Entry>> buckets = new HashMap<>();

    /** The address at which each of the last answerers has seen this node. */
    private final LinkedHashMap<String, PeerAddress> votes = new LinkedHashMap<>();

    private Hash160 self;

    NodeTable(RandomGenerator random) {
        this.random = random;
        self = NodeIds.random(random);
    }

    Hash160 self() {
        return self;
    }

    int size() {
        return byMachine.size();
    }

    /** Whether the node would be entered if it answered. */
    boolean wants(DhtContact contact) {
        List<Entry> bucket = bucket(contact);
        return !contact.id().equals(self)
                && !byMachine.containsKey(DhtContact.machine(contact.address()))
                && bucket.stream().noneMatch(entry -> entry.contact.id().equals(contact.id()))
                && (bucket.size() < K || weaker(bucket, contact) != null);
    }

    void answered(DhtContact contact, long nowNanos) {
        Entry known = byMachine.get(DhtContact.machine(contact.address()));
        if (known != null && known.contact.address().equals(contact.address())) {
            if (known.contact.equals(contact)) {
                known.heardNanos = nowNanos;
                known.failures = 0;
                return;
            }
            remove(known); // It has a new id.
        }
        if (wants(contact)) {
            List<Entry> bucket = bucket(contact);
            Entry weaker = bucket.size() < K ? null : weaker(bucket, contact);
            if (weaker != null) {
                remove(weaker);
            }
            var entry = new Entry(contact, nowNanos);
            bucket.add(entry);
            byMachine.put(DhtContact.machine(contact.address()), entry);
        }
    }

    /** The last nodes stay, so that the node can rejoin after this machine was offline. */
    void failed(PeerAddress address) {
        Entry known = byMachine.get(DhtContact.machine(address));
        if (known != null
                && known.contact.address().equals(address)
                && ++known.failures >= MAX_FAILURES
                && size() > K) {
            remove(known);
        }
    }

    /** @param doubtful whether nodes count that have missed their last query */
    List<DhtContact> closest(Hash160 target, int count, boolean doubtful) {
        return byMachine.values().stream()
                .filter(entry -> doubtful || entry.failures == 0)
                .map(entry -> entry.contact)
                .sorted(Comparator.comparing(DhtContact::id, NodeIds.byDistanceTo(target)))
                .limit(count)
                .toList();
    }

    /** The node that is most in need of a query, if one is. */
    Optional<DhtContact> questionable(long nowNanos) {
        return byMachine.values().stream()
                .filter(entry -> entry.failures < MAX_FAILURES
                        && (entry.failures > 0 || nowNanos - entry.heardNanos > QUESTIONABLE_NANOS))
                .min(Comparator.comparingLong(entry -> entry.heardNanos))
                .map(entry -> entry.contact);
    }

    /** A random id in a node's bucket. Asking the node for it brings candidates for that bucket. */
    Hash160 idBeside(DhtContact contact) {
        return NodeIds.withPrefix(
                contact.id().toBytes(), Math.min(NodeIds.BITS, NodeIds.sharedBits(self, contact.id()) + 1), random);
    }

    /** Takes a new id when most answerers see an address that the present one does not fit, and returns whether it did. */
    boolean vote(PeerAddress voter, PeerAddress observed) {
        PeerAddress seen = observed.withPort(0);
        votes.putLast(DhtContact.machine(voter), seen);
        if (votes.size() > VOTERS) {
            votes.pollFirstEntry();
        }
        long agreeing = votes.values().stream().filter(seen::equals).count();
        if (agreeing < MIN_VOTES || 3 * agreeing <= 2L * votes.size() || NodeIds.fits(self, seen)) {
            return false;
        }
        self = NodeIds.derive(seen, random);
        List<Entry> all = List.copyOf(byMachine.values());
        byMachine.clear();
        buckets.clear();
        all.forEach(entry -> answered(entry.contact, entry.heardNanos));
        return true;
    }

    /**
     * Chooses the entry to evict from a full bucket: a failed node, or one with an arbitrary id if the newcomer's id
     * fits its address.
     */
    private static @Nullable Entry weaker(List<Entry> bucket, DhtContact newcomer) {
        boolean secure = newcomer.isSecure();
        return bucket.stream()
                .filter(entry -> entry.failures > 0 || secure && !entry.contact.isSecure())
                .max(Comparator.comparingInt(entry -> entry.failures))
                .orElse(null);
    }

    private List<Entry> bucket(DhtContact contact) {
        return buckets.computeIfAbsent(NodeIds.sharedBits(self, contact.id()), _ -> new ArrayList<>());
    }

    private void remove(Entry entry) {
        bucket(entry.contact).remove(entry);
        byMachine.remove(DhtContact.machine(entry.contact.address()));
    }
}
