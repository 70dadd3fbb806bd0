package shoal.core.dht;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/**
 * Up to {@link #K} contacts at one distance, least recently seen first, and as many waiting replacements. An old
 * contact stays while it answers (paper, sections 2.2 and 4.1). The size is bounded for any input.
 */
final class KBucket {
    /** So many contacts that they will hardly all fail within an hour (paper, section 2.1). */
    static final int K = 20;

    /** After this many failures in a row, a contact is removed even if no replacement waits. */
    static final int MAX_FAILURES = 3;

    private static final class Entry {
        /** The first bytes of the id, which tell most ids apart without a look at the id itself. */
        final long head;

        Contact contact;
        long seenNanos;
        boolean answered;
        int failures;

        Entry(Contact contact, long seenNanos, boolean answered) {
            head = head(contact.id().hash());
            this.contact = contact;
            this.seenNanos = seenNanos;
            this.answered = answered;
        }
    }

    private final List<Entry> entries = new ArrayList<>();
    private final List<Entry> replacements = new ArrayList<>();

    /**
     * Records a message from an authenticated peer.
     *
     * @param answered true if it answered at these endpoints, false if it contacted us and only claims them
     * @return the contact to ping before the newcomer may replace it, if any
     */
    Optional<Contact> seen(Contact contact, boolean answered, long nowNanos) {
        int index = indexOf(entries, contact.id());
        if (index >= 0) {
            Entry entry = entries.remove(index);
            entry.contact = contact;
            entry.seenNanos = nowNanos;
            entry.answered |= answered;
            entry.failures = answered ? 0 : entry.failures;
            entries.add(entry);
            return Optional.empty();
        }
        int waiting = indexOf(replacements, contact.id());
        boolean answeredBefore = waiting >= 0 && replacements.remove(waiting).answered;
        var entry = new Entry(contact, nowNanos, answered || answeredBefore);
        if (entries.size() < K) {
            entries.add(entry);
            return Optional.empty();
        }
        if (entry.answered) {
            for (int i = 0; i < K; i++) {
                if (!entries.get(i).answered) {
                    entries.remove(i);
                    entries.add(entry);
                    return Optional.empty();
                }
            }
        }
        if (replacements.size() == K) {
            replacements.removeFirst();
        }
        replacements.add(entry);
        return Optional.of(entries.getFirst().contact);
    }

    /**
     * Records an unanswered query. The contact is removed if it never answered, if a replacement waits, or after
     * several failures.
     */
    void failed(NodeId id) {
        int waiting = indexOf(replacements, id);
        if (waiting >= 0) {
            replacements.remove(waiting);
        }
        int index = indexOf(entries, id);
        if (index < 0) {
            return;
        }
        Entry entry = entries.get(index);
        entry.failures++;
        if (!entry.answered || !replacements.isEmpty() || entry.failures >= MAX_FAILURES) {
            entries.remove(index);
            if (!replacements.isEmpty()) {
                entries.add(replacements.removeLast());
            }
        }
    }

    boolean contains(NodeId id) {
        return indexOf(entries, id) >= 0;
    }

    /** Whether the contact ever answered us. */
    boolean hasAnswered(NodeId id) {
        int index = indexOf(entries, id);
        return index >= 0 && entries.get(index).answered;
    }

    int size() {
        return entries.size();
    }

    int replacementCount() {
        return replacements.size();
    }

    /** Least recently seen first. */
    List<Contact> contacts() {
        return entries.stream().map(entry -> entry.contact).toList();
    }

    Contact contact(int index) {
        return entries.get(index).contact;
    }

    long head(int index) {
        return entries.get(index).head;
    }

    /** The first six bytes as a number, which leaves room for an index below them. */
    static long head(Hash256 id) {
        long head = 0;
        for (int i = 0; i < 6; i++) {
            head = head << 8 | id.byteAt(i);
        }
        return head;
    }

    /** When a contact was last heard; {@link Long#MIN_VALUE} if it is not here. */
    long seenNanos(NodeId id) {
        int index = indexOf(entries, id);
        return index < 0 ? Long.MIN_VALUE : entries.get(index).seenNanos;
    }

    /** Returns the contacts that have been silent since a time. */
    List<Contact> staleSince(long nanos) {
        return entries.stream()
                .filter(entry -> entry.seenNanos < nanos)
                .map(entry -> entry.contact)
                .toList();
    }

    private static int indexOf(List<Entry> list, NodeId id) {
        long head = head(id.hash());
        for (int i = 0; i < list.size(); i++) {
            if (list.get(i).head == head && list.get(i).contact.id().equals(id)) {
                return i;
            }
        }
        return -1;
    }
}
