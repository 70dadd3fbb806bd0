package shoal.core.people;

import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;

/**
 * How much each person has used the swarm, and when each device was last seen. Each machine counts in rows of its own, and values only
 * grow, so that machines can pass on what they know in any order. Not thread-safe.
 */
public final class Usage {
    private static final int WEEK = 7;
    private static final int MAX_ROWS = 16_384;

    /** A page asks every few seconds, which is not worth news each time. */
    private static final int SEEN_STEP_SECONDS = 60;

    /** @param day since the epoch, in the time zone of the machine */
    private record Row(long machine, long person, long day) {}

    private final Map<Row, Long> tokens = new HashMap<>();
    private final Map<Long, Long> seen = new TreeMap<>();

    public void count(NodeId machine, long person, long day, long more) {
        tokens.merge(new Row(shortId(machine), person, day), more, Long::sum);
    }

    /** Returns whether that is news. */
    public boolean see(long device, long nowSeconds) {
        return raise(seen, device, nowSeconds - nowSeconds % SEEN_STEP_SECONDS);
    }

    /** In seconds since the epoch; 0 for never. */
    public long lastSeen(long device) {
        return seen.getOrDefault(device, 0L);
    }

    public long tokensOn(long person, long day) {
        return sum(person, day, day);
    }

    /** Of the last seven days. */
    public long tokensOfWeek(long person, long today) {
        return sum(person, today - WEEK + 1, today + 1);
    }

    private long sum(long person, long first, long last) {
        return tokens.entrySet().stream()
                .filter(row -> row.getKey().person == person && row.getKey().day >= first && row.getKey().day <= last)
                .mapToLong(Map.Entry::getValue)
                .sum();
    }

    /** Forgets removed people and past weeks. */
    public void prune(People people, long today) {
        tokens.keySet().removeIf(row -> !matters(row, people, today));
        seen.keySet().retainAll(people.devices().keySet());
    }

    /** Another machine's time zone may be a day ahead. */
    private static boolean matters(Row row, People people, long today) {
        return people.persons().containsKey(row.person) && row.day > today - WEEK && row.day <= today + 1;
    }

    /** Equal counts give equal bytes. */
    public byte[] toBytes() {
        var out = new ByteWriter().putVarint(Math.min(MAX_ROWS, tokens.size()));
        tokens.entrySet().stream()
                .sorted(Map.Entry.comparingByKey(Comparator.comparingLong((Row row) -> -row.day)
                        .thenComparingLong(Row::machine)
                        .thenComparingLong(Row::person)))
                .limit(MAX_ROWS)
                .forEach(row -> out.putLong(row.getKey().machine)
                        .putLong(row.getKey().person)
                        .putVarint(row.getKey().day)
                        .putVarint(row.getValue()));
        out.putVarint(seen.size());
        seen.forEach((device, seconds) -> out.putLong(device).putVarint(seconds));
        return out.toBytes();
    }

    /**
     * Takes up what another machine has told, and returns whether any of it was news.
     *
     * @param only the one machine whose tokens the teller may tell; null for all
     * @throws MalformedException if the bytes are not of {@link #toBytes}
     */
    public boolean merge(byte[] told, @Nullable NodeId only, People people, long today, long nowSeconds) {
        var in = new ByteCursor(told);
        boolean isNews = false;
        for (int left = in.readCount("rows", MAX_ROWS, Long.BYTES); left > 0; left--) {
            var row =
                    new Row(in.readLong("machine"), in.readLong("person"), in.readVarint("day", 0, Integer.MAX_VALUE));
            long count = in.readVarint("tokens", 0, Varint.MAX / MAX_ROWS);
            if (matters(row, people, today)
                    && (only == null || row.machine == shortId(only))
                    && (tokens.size() < MAX_ROWS || tokens.containsKey(row))) {
                isNews |= raise(tokens, row, count);
            }
        }
        for (int left = in.readCount("devices", MAX_ROWS, Long.BYTES); left > 0; left--) {
            long device = in.readLong("device");
            long seconds = in.readVarint("last seen", 0, Varint.MAX);
            if (people.devices().containsKey(device) && seconds <= nowSeconds + SEEN_STEP_SECONDS) {
                isNews |= raise(seen, device, seconds);
            }
        }
        return isNews;
    }

    private static <K> boolean raise(Map<K, Long> values, K key, long value) {
        boolean isHigher = value > values.getOrDefault(key, 0L);
        if (isHigher) {
            values.put(key, value);
        }
        return isHigher;
    }

    private static long shortId(NodeId machine) {
        return ByteBuffer.wrap(machine.hash().toBytes()).getLong();
    }
}
