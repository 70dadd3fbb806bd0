package shoal.core.dht;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** All contacts, in one bucket for each number of leading bits shared with our own id (paper, section 2.2). */
final class RoutingTable {

    /** These bits number any place in 256 buckets of 20. */
    private static final int PLACE_BITS = 13;

    private final NodeId self;
    /** It grows to the deepest bucket that was needed, which is about log2 of the network's size. */
    private final List<KBucket> buckets = new ArrayList<>();

    /** Other contacts are neither taken nor given out. */
    Predicate<NodeId> isServer = _ -> true;

    RoutingTable(NodeId self) {
        this.self = self;
    }

    /** As {@link KBucket#seen}; our own id is ignored. */
    Optional<Contact> seen(Contact contact, boolean answered, long nowNanos) {
        return contact.id().equals(self) || !isServer.test(contact.id())
                ? Optional.empty()
                : bucketOf(contact.id()).seen(contact, answered, nowNanos);
    }

    void failed(NodeId id) {
        if (!id.equals(self)) {
            bucketOf(id).failed(id);
        }
    }

    boolean contains(NodeId id) {
        return !id.equals(self) && bucketOf(id).contains(id);
    }

    boolean hasAnswered(NodeId id) {
        return !id.equals(self) && bucketOf(id).hasAnswered(id);
    }

    /** A new list of at most count contacts, closest to the target first. */
    List<Contact> closest(Hash256 target, int count) {
        var found = new ArrayList<Contact>(2 * KBucket.K);
        int own = Math.min(bucketIndex(target), buckets.size());
        addClosest(found, own, Math.min(own + 1, buckets.size()), target);
        // All contacts that share more bits with us differ from the target in that bucket's bit.
        if (found.size() < count) {
            addClosest(found, own + 1, buckets.size(), target);
        }
        for (int bucket = own - 1; bucket >= 0 && found.size() < count; bucket--) {
            addClosest(found, bucket, bucket + 1, target);
        }
        found.subList(Math.min(count, found.size()), found.size()).clear();
        return found;
    }

    /** Appends the contacts of some buckets, closest to the target first. Every answer needs it, so it sorts numbers, not objects. */
    private void addClosest(List<Contact> found, int fromBucket, int toBucket, Hash256 target) {
        long targetHead = KBucket.head(target);
        long[] keys = new long[Math.max(0, toBucket - fromBucket) * KBucket.K];
        int count = 0;
        for (int bucket = fromBucket; bucket < toBucket; bucket++) {
            KBucket contacts = buckets.get(bucket);
            for (int i = 0; i < contacts.size(); i++) {
                if (isServer.test(contacts.contact(i).id())) {
                    keys[count++] = (contacts.head(i) ^ targetHead) << PLACE_BITS | (bucket * KBucket.K + i);
                }
            }
        }
        Arrays.sort(keys, 0, count);
        boolean hasTies = false;
        for (int i = 0; i < count; i++) {
            int place = (int) keys[i] & (1 << PLACE_BITS) - 1;
            found.add(buckets.get(place / KBucket.K).contact(place % KBucket.K));
            hasTies |= i > 0 && keys[i] >> PLACE_BITS == keys[i - 1] >> PLACE_BITS;
        }
        if (hasTies) {
            found.subList(found.size() - count, found.size()).sort(byDistanceTo(target));
        }
    }

    int size() {
        int size = 0;
        for (KBucket bucket : buckets) {
            size += bucket.size();
        }
        return size;
    }

    long seenNanos(NodeId id) {
        return bucketOf(id).seenNanos(id);
    }

    /** Returns the contacts that have been silent since a time, longest first. */
    List<Contact> staleSince(long nanos) {
        var stale = new ArrayList<Contact>();
        for (KBucket bucket : buckets) {
            stale.addAll(bucket.staleSince(nanos));
        }
        stale.sort(Comparator.comparingLong(contact -> seenNanos(contact.id())));
        return stale;
    }

    int bucketSize(int index) {
        return index < buckets.size() ? buckets.get(index).size() : 0;
    }

    /** The bucket that an id would fall into; 256 for our own. */
    int bucketIndex(Hash256 id) {
        return self.hash().xor(id).leadingZeroBits();
    }

    /** An id that would fall into the bucket. */
    Hash256 randomIn(int bucket, RandomGenerator random) {
        byte[] id = new byte[Hash256.SIZE_BYTES];
        random.nextBytes(id);
        byte[] own = self.hash().toBytes();
        int whole = bucket / 8;
        System.arraycopy(own, 0, id, 0, whole);
        int kept = bucket % 8;
        int keptMask = 0xff00 >>> kept & 0xff;
        int flipped = 0x80 >>> kept;
        id[whole] = (byte) (own[whole] & keptMask | ~own[whole] & flipped | id[whole] & ~keptMask & ~flipped);
        return Hash256.of(id);
    }

    static Comparator<Contact> byDistanceTo(Hash256 target) {
        return (a, b) -> compareDistance(target, a.id().hash(), b.id().hash());
    }

    /** Negative if a is closer to the target than b. */
    static int compareDistance(Hash256 target, Hash256 a, Hash256 b) {
        for (int i = 0; i < Hash256.SIZE_BYTES; i++) {
            int t = target.byteAt(i);
            int order = Integer.compare(a.byteAt(i) ^ t, b.byteAt(i) ^ t);
            if (order != 0) {
                return order;
            }
        }
        return 0;
    }

    private KBucket bucketOf(NodeId id) {
        int index = bucketIndex(id.hash());
        while (buckets.size() <= index) {
            buckets.add(new KBucket());
        }
        return buckets.get(index);
    }
}
