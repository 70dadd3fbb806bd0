package shoal.engine.prefix;

import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.Function;
import shoal.bridge.kernel.KeyValuePages;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.KvBackupIndex;

/** A spare's KV backups, as the writer of its mirrors sees them. Any thread but an event loop may call it. */
public interface SpareKvBackups {
    /** Uses the shelf under its lock. */
    <T> T with(Function<KvBackupIndex<Pages>, T> use);

    default void change(Consumer<KvBackupIndex<Pages>> change) {
        with(shelf -> {
            change.accept(shelf);
            return true;
        });
    }

    /** How far a backup continues a session that a stage has restored up to a position; 0 if none does. */
    int reach(long pipeline, LayerRange layers, long session, int from);

    /** Asks a running sequence's stage for its pages up to a position, and waits for them so long at most. */
    void await(KvBackupIndex.Key key, int positions, Duration most) throws InterruptedException;

    /** The bytes that have arrived so far, which tell that a stage is still sending. */
    long arrivedBytes();

    /** One run of pages, and the owner of its memory. */
    record Pages(KeyValuePages pages, Arena arena) {}
}
