package shoal.core.bittorrent;

import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.Backoff;
import shoal.codec.base.Endpoint;

/** The addresses that are known for one torrent, and when each may be dialled. The pause after a failure doubles. */
public final class PeerList {
    public static final int MAX_ADDRESSES = 1000;

    private static final Backoff PAUSES = Backoff.of(Duration.ofMillis(500), Duration.ofSeconds(512));
    /** An address that the user named is tried every 16 s, and never forgotten. */
    private static final Backoff NAMED_PAUSES = Backoff.of(Duration.ofMillis(500), Duration.ofSeconds(16));

    private static final int MAX_SHOWN = 8;

    /** Else a peer could fill the list with one victim's ports, and have them all dialled. */
    private static final int MAX_PORTS_OF_A_HOST = 16;

    private static final class Entry {
        boolean named;
        boolean busy;
        boolean utpFirst;
        int failures;
        long dueNanos = Long.MIN_VALUE;
        String status = "not tried yet";
    }

    private final Map<Endpoint, Entry> entries = new LinkedHashMap<>();

    /** Adds an address. Where the list or the host's share of it is full, the address that has failed most often goes, if one has. */
    public void add(Endpoint address, boolean named) {
        Predicate<Endpoint> sameHost = other -> other.host().equals(address.host());
        if (!entries.containsKey(address)
                && (!named
                                && entries.keySet().stream().filter(sameHost).count() >= MAX_PORTS_OF_A_HOST
                                && !forgetWorst(sameHost)
                        || entries.size() >= MAX_ADDRESSES && !forgetWorst(_ -> true))) {
            return;
        }
        entries.computeIfAbsent(address, _ -> new Entry()).named |= named;
    }

    /** Whether uTP is tried before TCP. */
    public boolean isUtpFirst(Endpoint address) {
        return entries.get(address) instanceof Entry entry && entry.utpFirst;
    }

    public void setUtpFirst(Endpoint address, boolean utpFirst) {
        if (entries.get(address) instanceof Entry entry) {
            entry.utpFirst = utpFirst;
        }
    }

    public boolean knows(Endpoint address) {
        return entries.containsKey(address);
    }

    private boolean forgetWorst(Predicate<Endpoint> among) {
        return entries.entrySet().stream()
                .filter(each -> among.test(each.getKey()))
                .filter(each -> !each.getValue().busy && !each.getValue().named && each.getValue().failures > 0)
                .max(Comparator.comparingInt(each -> each.getValue().failures))
                .map(worst -> entries.remove(worst.getKey()))
                .isPresent();
    }

    /** Up to so many addresses to dial now. Each counts as busy until it has {@link #ended}. */
    public List<Endpoint> take(int most, long nowNanos) {
        List<Endpoint> due = entries.entrySet().stream()
                .filter(each -> !each.getValue().busy && each.getValue().dueNanos <= nowNanos)
                .sorted(Comparator.comparingInt(each -> each.getValue().named ? -1 : each.getValue().failures))
                .limit(Math.max(0, most))
                .map(Map.Entry::getKey)
                .toList();
        due.forEach(this::occupy);
        return due;
    }

    /** A peer that listens there is connected, or being dialled. Returns whether the address was free. */
    public boolean occupy(Endpoint address) {
        add(address, false);
        Entry entry = entries.get(address);
        if (entry == null || entry.busy) {
            return false;
        }
        entry.busy = true;
        entry.status = "does not answer yet";
        return true;
    }

    /** The handshake has succeeded. The address is left out of {@link #describe} while the connection lasts. */
    public void talks(Endpoint address) {
        Entry entry = entries.get(address);
        if (entry != null) {
            entry.status = "";
        }
    }

    /**
     * The attempt or the connection is over.
     *
     * @param useful whether pieces travelled, which starts the pauses anew
     * @param notBeforeNanos the end of a ban; any earlier time for none
     */
    public void ended(Endpoint address, String why, boolean useful, long notBeforeNanos, long nowNanos) {
        Entry entry = entries.get(address);
        if (entry != null) {
            entry.busy = false;
            entry.status = why;
            entry.failures = useful ? 0 : entry.failures;
            long pause = (entry.named ? NAMED_PAUSES : PAUSES).nanos(entry.failures++);
            entry.dueNanos = Math.max(notBeforeNanos, nowNanos + pause);
        }
    }

    /** The first few addresses that are not connected, each with the reason. */
    public Stream<String> describe() {
        return entries.entrySet().stream()
                .filter(each -> !each.getValue().status.isEmpty())
                .limit(MAX_SHOWN)
                .map(each -> each.getKey() + " (" + each.getValue().status + ")");
    }
}
