package shoal.verticles.membership;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * One machine's copy of one kind of a swarm's records. The value changes only by {@link #merge}, whether the news is of this machine or of
 * another. Reading never blocks, and any thread may; a change blocks for the disk.
 *
 * @param <T> immutable
 */
public abstract sealed class ReplicatedRecord<T>
        permits RosterRecord, PeopleRecord, UsageRecord, ModelListRecord, PageAddressBook, CacheClearingRecord {
    private static final Logger LOG = LoggerFactory.getLogger(ReplicatedRecord.class);

    final LocalSwarmRecords book;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile T value;
    private boolean isSaved = true;

    ReplicatedRecord(LocalSwarmRecords book, T stored) {
        this.book = book;
        value = stored;
    }

    /**
     * Unites the value with as much of an offer as its sender may say. Neither the order of offers nor their repetition may matter.
     *
     * @throws MalformedException if the offer is damaged or forged
     */
    abstract T merge(T held, byte[] offer, ExchangePeer from);

    /** As much of the value as that machine may know; null for nothing. Equal values must give equal bytes. */
    abstract byte @Nullable [] offer(ExchangePeer to);

    abstract void write(T next) throws IOException;

    final T value() {
        return value;
    }

    /** Takes effect on a full disk too, since it may be a removal. */
    final synchronized void hear(byte[] offer, ExchangePeer from) {
        T next = book.hasEnded() ? value : merge(value, offer, from);
        if (!next.equals(value)) {
            trySaving(next);
            value = next;
            tellListeners();
        }
    }

    /** Makes a change of this machine. No user is told of one that a crash could undo. */
    final synchronized void decide(byte[] change) throws IOException {
        if (book.hasEnded()) {
            throw new IOException("this machine has left its swarm.");
        }
        T next = merge(value, change, book.self());
        write(next);
        isSaved = true;
        if (!next.equals(value)) {
            value = next;
            tellListeners();
        }
    }

    /** Writes what a full disk has refused before. */
    public final synchronized void save() {
        if (!isSaved && !book.hasEnded()) {
            trySaving(value);
        }
    }

    private void trySaving(T next) {
        try {
            write(next);
            isSaved = true;
        } catch (IOException full) {
            LOG.atLevel(isSaved ? Level.WARN : Level.DEBUG)
                    .log("a change of the swarm holds, and is saved once there is room: {}", full.getMessage());
            isSaved = false;
        }
    }

    final void tellListeners() {
        listeners.forEach(Runnable::run);
    }

    /** Calls the listener after each change, on the thread that made it, until the returned action is run. */
    public final Runnable onChange(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }
}
