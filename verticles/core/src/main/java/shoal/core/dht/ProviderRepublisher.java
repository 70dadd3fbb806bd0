package shoal.core.dht;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;

/**
 * The keys that this node provides, and when each is due to be republished (paper, section 2.5). That is well before
 * its record expires, and sooner while few nodes hold it, since the network is then young.
 */
final class ProviderRepublisher {
    static final long LIFETIME_SECONDS = 3600;
    static final long INTERVAL_NANOS = 1200 * 1_000_000_000L;
    static final long YOUNG_INTERVAL_NANOS = 60 * 1_000_000_000L;

    /** A home's network stays young, and a new signature costs each holder milliseconds of an event loop. So one serves this long. */
    static final long SIGNATURE_NANOS = INTERVAL_NANOS / 2;

    /** This exceeds any node's number of shards, so passing it is a bug. */
    static final int MAX_KEYS = ProviderRecordStore.MAX_PER_PROVIDER;

    private static final class Entry {
        final byte[] payload;
        long dueNanos;
        long signingDueNanos = Long.MIN_VALUE;
        boolean running;

        Entry(byte[] payload, long dueNanos) {
            this.payload = payload;
            this.dueNanos = dueNanos;
        }
    }

    private final RandomGenerator random;
    private final Map<Hash256, Entry> entries = new LinkedHashMap<>();

    ProviderRepublisher(RandomGenerator random) {
        this.random = random;
    }

    /** Due at once. */
    void add(Hash256 key, byte[] payload, long nowNanos) {
        if (entries.size() >= MAX_KEYS && !entries.containsKey(key)) {
            throw new IllegalStateException("announced keys are " + entries.size() + ", allowed 0.." + MAX_KEYS);
        }
        Entry old = entries.get(key);
        var entry = new Entry(payload.clone(), nowNanos);
        entry.running = old != null && old.running;
        entries.put(key, entry);
    }

    byte @Nullable [] payload(Hash256 key) {
        Entry entry = entries.get(key);
        return entry == null ? null : entry.payload;
    }

    boolean remove(Hash256 key) {
        return entries.remove(key) != null;
    }

    void allDue(long nowNanos) {
        for (Entry entry : entries.values()) {
            entry.dueNanos = nowNanos;
            entry.signingDueNanos = nowNanos;
        }
    }

    /** Says whether the key's record must be signed again, which the caller then does. */
    boolean takeSigning(Hash256 key, long nowNanos) {
        Entry entry = entries.get(key);
        if (entry == null || entry.signingDueNanos > nowNanos) {
            return false;
        }
        entry.signingDueNanos = nowNanos + SIGNATURE_NANOS;
        return true;
    }

    /** A holder may have a record from before our restart, which only one with a later date replaces. */
    void refused(Hash256 key) {
        Entry entry = entries.get(key);
        if (entry != null) {
            entry.signingDueNanos = Long.MIN_VALUE;
        }
    }

    /** Takes up to max keys that are due; they rest until {@link #told}. */
    List<Hash256> takeDue(long nowNanos, int max) {
        var due = new ArrayList<Hash256>();
        entries.forEach((key, entry) -> {
            if (!entry.running && entry.dueNanos <= nowNanos && due.size() < max) {
                entry.running = true;
                entry.dueNanos = Long.MAX_VALUE;
                due.add(key);
            }
        });
        return due;
    }

    /** Records that the key was announced to this many nodes. */
    void told(Hash256 key, int count, long nowNanos) {
        Entry entry = entries.get(key);
        if (entry != null) {
            long interval = count < KBucket.K ? YOUNG_INTERVAL_NANOS : INTERVAL_NANOS;
            entry.running = false;
            entry.dueNanos = Math.min(entry.dueNanos, nowNanos + interval - random.nextLong(interval / 4));
        }
    }

    int runningCount() {
        int count = 0;
        for (Entry entry : entries.values()) {
            count += entry.running ? 1 : 0;
        }
        return count;
    }

    long deadlineNanos() {
        long deadline = Long.MAX_VALUE;
        for (Entry entry : entries.values()) {
            deadline = entry.running ? deadline : Math.min(deadline, entry.dueNanos);
        }
        return deadline;
    }
}
