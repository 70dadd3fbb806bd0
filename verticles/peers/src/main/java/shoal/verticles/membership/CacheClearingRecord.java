package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.base.Varint;
import shoal.codec.wire.Right;
import shoal.core.models.ModelList;
import shoal.core.people.People;

/** How often each owner's KV caches were cleared, as a version vector. Two machines that clear while apart thus both take effect. */
public final class CacheClearingRecord extends ReplicatedRecord<Map<CacheClearingRecord.Key, Long>> {
    private static final Logger LOG = LoggerFactory.getLogger(CacheClearingRecord.class);

    /** Machines share so many counters for each owner, which bounds the record however many come and go. */
    private static final int SLOTS = 64;

    private static final int MOST_READ = 8 * People.MAX_PEOPLE * SLOTS;

    /** A count beyond the clock's milliseconds by more would leave no room for a later one. */
    private static final long MOST_AHEAD = Duration.ofDays(100 * 365).toMillis();

    record Key(String owner, int slot) {}

    CacheClearingRecord(LocalSwarmRecords book) throws IOException {
        super(book, read(book));
    }

    private static Map<Key, Long> read(LocalSwarmRecords book) throws IOException {
        for (Path file : book.folder.find(SwarmFolder.CLEARINGS)) {
            try {
                return parse(Files.readAllBytes(file));
            } catch (MalformedException damaged) {
                LOG.warn("{} is damaged, so this machine's caches may be cleared once more", file);
            }
        }
        return Map.of();
    }

    public CacheOwners owners() {
        return new CacheOwners(book.folder.id(), value(), book.people().all().removed());
    }

    /** It takes effect on a full disk too. A count starts from the clock, so that a store from a backup repeats none. It blocks. */
    public synchronized void clear(String owner) {
        var key = new Key(owner, Math.floorMod(book.machine().hash().toBytes()[0], SLOTS));
        hear(offerOf(Map.of(key, Math.max(book.stampMillis(), value().getOrDefault(key, 0L) + 1))), book.self());
    }

    /** Who may remove a model, and with it all its caches, may also clear them. */
    static boolean mayClear(Right right, String owner) {
        return right.includes(owner.equals(CacheOwners.ALL) ? ModelList.TO_CHANGE : Right.ASK);
    }

    @Override
    Map<Key, Long> merge(Map<Key, Long> held, byte[] offer, ExchangePeer from) {
        var all = new HashMap<>(held);
        parse(offer).forEach((key, count) -> {
            if (mayClear(from.right(), key.owner) && count <= book.clock().millis() + MOST_AHEAD) {
                all.merge(key, count, Math::max);
            }
        });
        var present = new HashSet<>(List.of(CacheOwners.ALL, CacheOwners.COMMON));
        book.people().all().persons().keySet().forEach(id -> present.add(CacheOwners.ofPerson(id)));
        all.keySet().removeIf(key -> !present.contains(key.owner));
        return Map.copyOf(all);
    }

    @Override
    byte @Nullable [] offer(ExchangePeer to) {
        return book.people().isSharedWith(to) ? offerOf(value()) : null;
    }

    static byte[] offerOf(Map<Key, Long> counts) {
        var sorted = new TreeMap<Key, Long>(Comparator.comparing(Key::owner).thenComparing(Key::slot));
        sorted.putAll(counts);
        var out = new ByteWriter().putVarint(sorted.size());
        sorted.forEach(
                (key, count) -> out.putText(key.owner).putVarint(key.slot).putVarint(count));
        return out.toBytes();
    }

    private static Map<Key, Long> parse(byte[] bytes) {
        var counts = new HashMap<Key, Long>();
        var in = new ByteCursor(bytes);
        for (int left = in.readCount("clearings", MOST_READ, 3); left > 0; left--) {
            counts.put(
                    new Key(in.readText("owner", 2 * Long.BYTES), (int) in.readVarint("slot", 0, SLOTS - 1)),
                    in.readVarint("count", 0, Varint.MAX));
        }
        return Map.copyOf(counts);
    }

    @Override
    void write(Map<Key, Long> next) throws IOException {
        book.folder.write(SwarmFolder.CLEARINGS, offerOf(next));
    }
}
