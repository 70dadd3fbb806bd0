package shoal.core.prefix;

import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.IntUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Decides which KV pages a stage sends next to its spare. A page that several sequences share travels once, and none travels that the spare's
 * {@link KvBackupIndex} or disk has.
 */
public final class KvBackupQueue {
    /** A failover drops finished sequences, so a short one's pages travel only for so long after its last step. */
    private static final long RUNNING_NANOS = 500_000_000;

    /** A sequence of this length will be mirrored, and its conversation is likely to go on. */
    private static final int LONG_SEQUENCE = 1024;

    public sealed interface Item {}

    /** As {@link KvMessage.BeginBackup}. */
    public record Begin(long session, long parent, int shared) implements Item {}

    public record Pages(long session, int from, int to) implements Item {}

    public record Release(long session) implements Item {}

    private static final class Entry {
        final long session;
        long parent;
        int shared;

        /** What the spare had of the parent when it was last told to fork. */
        int inherited;

        int length;
        int confirmed;
        int sent;
        int awaited;
        int most;
        boolean isUnanswered;

        /** Whether it has grown since the stream opened. No mirror will be written from an earlier one. */
        boolean hasGrown;

        long computedNanos;

        Entry(long session) {
            this.session = session;
        }
    }

    private final Map<Long, Entry> entries = new LinkedHashMap<>();
    private final ArrayDeque<Item> notices = new ArrayDeque<>();
    private boolean isOpen;

    /** A stream to a spare has opened. A {@link Begin} of session 0 greets it. */
    public void open() {
        close();
        isOpen = true;
        notices.add(new Begin(0, 0, 0));
        for (Entry entry : entries.values()) {
            entry.sent = 0;
            entry.awaited = 0;
            entry.hasGrown = false;
            announce(entry);
        }
    }

    public void close() {
        isOpen = false;
        notices.clear();
    }

    /**
     * The stage has computed a slice of a session, or was given pages.
     *
     * @param parent from which the slice has forked at the confirmed position, or 0
     * @param confirmed the positions that are final
     */
    public void grown(long session, long parent, int confirmed, int length, long nowNanos) {
        boolean isNew = !entries.containsKey(session);
        Entry entry = entries.computeIfAbsent(session, Entry::new);
        entry.confirmed = confirmed;
        entry.length = length;
        entry.hasGrown = true;
        entry.computedNanos = nowNanos;
        if (isNew) {
            entry.parent = entries.containsKey(parent) ? parent : 0;
            entry.shared = entry.parent == 0 ? 0 : floor(confirmed);
            announce(entry);
        }
    }

    private void announce(Entry entry) {
        entry.inherited = entries.get(entry.parent) instanceof Entry parent ? Math.min(entry.shared, parent.sent) : 0;
        entry.isUnanswered = isOpen;
        if (isOpen) {
            notices.add(new Begin(entry.session, entry.parent, entry.shared));
        }
    }

    public void forget(long session) {
        if (!(entries.get(session) instanceof Entry over)) {
            return;
        }
        for (Entry child : entries.values()) {
            if (child.parent == session && child.shared > 0) {
                if (canInherit(child, over)) {
                    announce(child);
                }
                child.parent = over.parent;
                child.shared = Math.min(child.shared, over.shared);
            }
        }
        entries.remove(session);
        if (isOpen) {
            notices.add(new Release(session));
        }
    }

    private static boolean canInherit(Entry child, Entry parent) {
        return Math.min(child.shared, parent.sent) > Math.max(child.sent, child.inherited);
    }

    public void take(KvMessage.Window window) {
        if (entries.get(window.session()) instanceof Entry entry) {
            entry.isUnanswered = false;
            entry.sent = window.most() == 0 ? 0 : Math.max(entry.sent, window.from());
            entry.awaited = window.awaited();
            entry.most = window.most();
        } else if (window.awaited() > 0) {
            notices.add(new Release(window.session())); // A mirror would wait for it in vain.
        }
    }

    /** The positions that the spare has, or has been sent. */
    public int sent(long session) {
        return entries.get(session) instanceof Entry entry ? entry.sent : 0;
    }

    /** Whether the stage has decoded lately. A token feels every delay on the link, and a prompt does not. */
    public boolean isBusy(long nowNanos) {
        return entries.values().stream()
                .anyMatch(entry -> runs(entry, nowNanos)
                        && entry.length > entry.confirmed
                        && entry.length - entry.confirmed < PageHashes.PAGE_POSITIONS);
    }

    private static boolean runs(Entry entry, long nowNanos) {
        return nowNanos - entry.computedNanos <= RUNNING_NANOS;
    }

    /**
     * The next item, or null. Running sequences go first, and among them the one that lacks the most. Its pages count as sent.
     *
     * @param frameEnd gives the end of a frame that begins at a position
     */
    public @Nullable Item next(IntUnaryOperator frameEnd, long nowNanos) {
        if (!isOpen || !notices.isEmpty()) {
            return notices.poll();
        }
        Entry best = null;
        long highest = 0;
        for (Entry entry : entries.values()) {
            int missing = limit(entry, nowNanos) - entry.sent;
            long rank = missing + (missing > 0 && runs(entry, nowNanos) ? (long) Integer.MAX_VALUE : 0);
            if (rank > highest) {
                best = entry;
                highest = rank;
            }
        }
        return best == null ? null : send(best, limit(best, nowNanos), frameEnd);
    }

    private int limit(Entry entry, long nowNanos) {
        int wanted = runs(entry, nowNanos) || entry.hasGrown && entry.confirmed >= LONG_SEQUENCE ? entry.confirmed : 0;
        // A mirror awaits only tokens of the prompt, which are final.
        return entry.isUnanswered
                ? 0
                : floor(Math.min(entry.most, Math.max(wanted, Math.min(entry.awaited, entry.length))));
    }

    /** Shared pages travel as the parent's, where that has room, and the spare forks again afterwards. */
    private @Nullable Item send(Entry entry, int limit, IntUnaryOperator frameEnd) {
        if (entry.sent < entry.shared && entries.get(entry.parent) instanceof Entry parent) {
            int common = floor(Math.min(Math.min(limit, entry.shared), Math.min(parent.most, parent.length)));
            if (parent.isUnanswered) {
                return null;
            } else if (entry.sent <= parent.sent && parent.sent < common) {
                return send(parent, common, frameEnd);
            } else if (canInherit(entry, parent)) {
                announce(entry);
                return notices.poll();
            }
        }
        int from = entry.sent;
        entry.sent = Math.min(limit, frameEnd.applyAsInt(from));
        return entry.sent > from ? new Pages(entry.session, from, entry.sent) : null;
    }

    private static int floor(int positions) {
        return positions / PageHashes.PAGE_POSITIONS * PageHashes.PAGE_POSITIONS;
    }
}
