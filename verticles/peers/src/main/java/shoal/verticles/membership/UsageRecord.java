package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.core.people.Device;
import shoal.core.people.People;
import shoal.core.people.Person;
import shoal.core.people.Usage;

/** How much the swarm's people have used it. Counting never blocks: the counts enter the value at the next merge. */
public final class UsageRecord extends ReplicatedRecord<ByteBuffer> {
    private static final Logger LOG = LoggerFactory.getLogger(UsageRecord.class);
    private static final byte[] NOTHING = new Usage().toBytes();

    /** The value, and this machine's counts since. It is a lock of its own, since the replica's is held while the disk is written. */
    private final Usage counts;

    private volatile Runnable countListener = () -> {};

    UsageRecord(LocalSwarmRecords book) {
        this(book, read(book));
    }

    private UsageRecord(LocalSwarmRecords book, Usage stored) {
        super(book, ByteBuffer.wrap(stored.toBytes()));
        counts = stored;
    }

    private static Usage read(LocalSwarmRecords book) {
        var stored = new Usage();
        for (Path file : book.folder.find(SwarmFolder.USAGE)) {
            try {
                stored.merge(
                        Files.readAllBytes(file),
                        null,
                        book.people().value().people(),
                        today(book),
                        book.people().nowSeconds());
            } catch (IOException | MalformedException damaged) {
                LOG.debug("nobody's usage is known yet: {}", damaged.toString());
            }
        }
        return stored;
    }

    private static long today(LocalSwarmRecords book) {
        return LocalDate.ofInstant(book.clock().instant(), ZoneId.systemDefault())
                .toEpochDay();
    }

    public void count(long person, long tokens) {
        synchronized (counts) {
            counts.count(book.machine(), person, today(book), tokens);
        }
        countListener.run();
    }

    public void see(Device device) {
        if (withCounts(all -> all.see(device.id(), book.people().nowSeconds()))) {
            countListener.run();
        }
    }

    public long tokensToday(Person person) {
        return withCounts(all -> all.tokensOn(person.id(), today(book)));
    }

    public long tokensOfWeek(Person person) {
        return withCounts(all -> all.tokensOfWeek(person.id(), today(book)));
    }

    /** As {@link Usage#lastSeen}. */
    public long lastSeen(Device device) {
        return withCounts(all -> all.lastSeen(device.id()));
    }

    private <R> R withCounts(Function<Usage, R> use) {
        synchronized (counts) {
            return use.apply(counts);
        }
    }

    void onCount(Runnable listener) {
        countListener = listener;
    }

    /** Saves the counts, and has them told. It blocks. */
    void flush() {
        hear(NOTHING, book.self());
    }

    /** A member that only asks may tell of its own use alone. */
    @Override
    ByteBuffer merge(ByteBuffer held, byte[] offer, ExchangePeer from) {
        People people = book.people().value().people();
        return withCounts(all -> {
            all.merge(
                    offer,
                    from.right().includes(Right.COMPUTE) ? null : from.id(),
                    people,
                    today(book),
                    book.people().nowSeconds());
            all.prune(people, today(book));
            return ByteBuffer.wrap(all.toBytes());
        });
    }

    @Override
    byte @Nullable [] offer(ExchangePeer to) {
        return book.people().isSharedWith(to) ? Frame.copy(value()) : null;
    }

    @Override
    void write(ByteBuffer next) throws IOException {
        book.folder.write(SwarmFolder.USAGE, Frame.copy(next));
    }
}
