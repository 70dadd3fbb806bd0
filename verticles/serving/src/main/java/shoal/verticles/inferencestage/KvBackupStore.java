package shoal.verticles.inferencestage;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvBackupIndex.Key;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageHashes;
import shoal.engine.model.Stage;
import shoal.engine.prefix.KvPageCopyEndpoints;
import shoal.engine.prefix.SpareKvBackups;

/**
 * The memory of a spare's KV backups: whole pages, which a {@link KvBackupIndex} accounts for, and one snapshot of each sequence if the
 * stage needs any. The methods that take a stage are for the computing thread.
 */
final class KvBackupStore implements SpareKvBackups, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(KvBackupStore.class);

    private final long maxBytes;
    private final KvBackupIndex<Pages> shelf;

    /** This node's stage for each source. A source must keep to one, since its pages have that one's shape. */
    private final Map<KvBackupSource, Stage> stages = new HashMap<>();

    private final Map<Key, StateSnapshotBuffer> snapshots = new HashMap<>();
    private final Map<Key, StateSnapshotBuffer> arriving = new HashMap<>();
    private final Map<Stage, CacheShape> shapes = new WeakHashMap<>();
    private final Map<Stage, Double> nanosPerPosition = new WeakHashMap<>();
    private long arrivedBytes;

    /** @param maxBytes what all backups may take; 0 keeps none */
    KvBackupStore(long maxBytes) {
        this.maxBytes = maxBytes;
        shelf = new KvBackupIndex<>(maxBytes, run -> run.arena().close(), key -> {
            free(snapshots.remove(key));
            free(arriving.remove(key));
        });
    }

    @Override
    public synchronized <T> T with(Function<KvBackupIndex<Pages>, T> use) {
        notifyAll(); // The disk may bring what a section awaits.
        return use.apply(shelf);
    }

    @Override
    public synchronized long arrivedBytes() {
        return arrivedBytes;
    }

    @Override
    public synchronized void await(Key key, int positions, Duration most) throws InterruptedException {
        long deadline = System.nanoTime() + most.toNanos();
        while (shelf.expect(key, positions) && deadline - System.nanoTime() > 0) {
            TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
        }
    }

    private Key key(long pipeline, Stage stage, NodeId sender, long session) {
        var source = new KvBackupSource(pipeline, stage.range(), sender);
        if (stages.computeIfAbsent(source, _ -> stage) != stage) {
            throw new MalformedException("one pipeline's KV backups are of two models");
        }
        return new Key(source, session);
    }

    /** @param tell sends to the stage, until {@link #disconnected} */
    synchronized void begin(Stage stage, NodeId sender, KvMessage.BeginBackup begin, Consumer<KvMessage.Window> tell) {
        CacheShape shape = shape(stage);
        long frameBytes = KeyValuePages.sealedBytes(shape, CacheShape.PAGE_POSITIONS);
        // A run that the disk has only in part stays whole.
        long forPages = maxBytes - Math.min(maxBytes / 2, 2 * KvBackupFrameBuilder.FRAME_BYTES) - shape.snapshotBytes();
        int pages = shape.pageBytes() == 0 || frameBytes > KvCacheFrame.KeyValues.MAX_BYTES
                ? 0
                : Math.clamp(forPages / frameBytes, 0, PageHashes.MAX_PAGES);
        shelf.begin(
                key(begin.pipeline(), stage, sender, begin.session()),
                begin.parent(),
                begin.shared(),
                new KvBackupIndex.Line(tell, pages * CacheShape.PAGE_POSITIONS));
        notifyAll();
    }

    synchronized void disconnected(Consumer<KvMessage.Window> tell) {
        shelf.close(tell);
        notifyAll();
    }

    /**
     * Keeps pages that continue those that are here.
     *
     * @param stage of this node, for whose layers they are
     * @throws MalformedException if they are not such a stage's
     */
    @SuppressWarnings("MustBeClosedChecker") // the pages own the arena
    synchronized void put(Stage stage, NodeId sender, KvCacheFrame.KeyValues pages) {
        MemorySegment sent = MemorySegment.ofBuffer(pages.pages());
        KeyValuePages whole = KeyValuePages.read(sent, shape(stage), Integer.MAX_VALUE);
        if (whole.first() != pages.firstPosition()
                || whole.positions() != pages.positions()
                || whole.positions() % CacheShape.PAGE_POSITIONS != 0) {
            throw new MalformedException("keys and values are of positions " + whole.first() + " to "
                    + (whole.first() + whole.positions()) + ", their frame says " + pages.firstPosition() + " to "
                    + pages.end());
        }
        if (whole.first() == 0) {
            tryOut(stage, whole);
        }
        arrivedBytes += sent.byteSize();
        shelf.add(
                key(pages.pipeline(), stage, sender, pages.session()),
                whole.first(),
                pages.end(),
                sent.byteSize(),
                () -> {
                    Arena arena = Arena.ofShared();
                    MemorySegment own = arena.allocate(sent.byteSize(), 64).copyFrom(sent);
                    return new Pages(KeyValuePages.in(own, whole.shape(), whole.first(), whole.positions()), arena);
                });
        notifyAll();
    }

    /**
     * Keeps a part of a snapshot whose pages are here. The older snapshot stays until the new one is whole, if there is room for both.
     *
     * @throws MalformedException if it is not such a stage's, or larger than the shelf
     */
    synchronized void put(Stage stage, NodeId sender, KvCacheFrame.SnapshotPart part) {
        CacheShape shape = shape(stage);
        if (part.size() != shape.snapshotBytes() || part.length() > stage.contextLength()) {
            throw new MalformedException(
                    "a snapshot has " + part.size() + " bytes at position " + part.length() + ", those of layers "
                            + stage.range() + " have " + shape.snapshotBytes() + " within " + stage.contextLength());
        }
        if (part.size() > maxBytes) {
            throw new MalformedException("a snapshot has " + part.size() + " bytes, and compute.copyBytes allows "
                    + maxBytes + "; raise it on that node for quicker failovers");
        }
        Key key = key(part.pipeline(), stage, sender, part.session());
        if (part.offset() == 0 && (shape.pageBytes() == 0 || shelf.reach(key, part.length()) >= part.length())) {
            beginSnapshot(key, part);
        }
        if (!(arriving.get(key) instanceof StateSnapshotBuffer buffer)
                || buffer.length() != part.length()
                || buffer.offset() != part.offset()) {
            return;
        }
        buffer.next(part.bytes().remaining()).copyFrom(MemorySegment.ofBuffer(part.bytes()));
        if (buffer.isThrough()) {
            arriving.remove(key);
            free(snapshots.put(key, buffer));
            shelf.charge(key, part.size());
            LOG.debug("holds a KV backup of {}, up to position {}", sender.toShortHex(), part.length());
        }
    }

    private void beginSnapshot(Key key, KvCacheFrame.SnapshotPart part) {
        free(arriving.remove(key));
        if (shelf.sizeBytes() + part.size() > maxBytes) {
            free(snapshots.remove(key));
        }
        if (shelf.charge(key, (snapshots.containsKey(key) ? 2 : 1) * part.size())) {
            arriving.put(key, new StateSnapshotBuffer(part.length(), part.size()));
        }
    }

    private static void free(@Nullable StateSnapshotBuffer snapshot) {
        if (snapshot != null) {
            snapshot.close();
        }
    }

    private CacheShape shape(Stage stage) {
        return shapes.computeIfAbsent(stage, _ -> {
            try (SequenceMemory empty = stage.openSequence()) {
                return empty.shape();
            }
        });
    }

    /** Takes up the beginning of a sequence, to know how long that takes here. */
    private void tryOut(Stage stage, KeyValuePages beginning) {
        try (SequenceMemory memory = stage.openSequence()) {
            long begun = System.nanoTime();
            memory.copyFrom(beginning);
            measured(stage, System.nanoTime() - begun, beginning.positions());
        }
    }

    /** The best time counts: a first call or a busy moment would make the coordinator pass over every backup as too slow. */
    void measured(Stage stage, long nanos, int positions) {
        nanosPerPosition.merge(stage, (double) nanos / positions, Math::min);
    }

    /** The length to which a backup brings a stage that takes over, and has the positions before the given one. */
    private int reach(Key key, int from) {
        if (!(shapes.get(stages.get(key.source())) instanceof CacheShape shape)) {
            return 0;
        }
        int pages = shelf.promise(key, from);
        int snapshot = snapshots.get(key) instanceof StateSnapshotBuffer state ? state.length() : 0;
        return !shape.needsSnapshots() ? pages : shape.pageBytes() == 0 || snapshot <= pages ? snapshot : 0;
    }

    @Override
    public synchronized int reach(long pipeline, LayerRange layers, long session, int from) {
        return shelf.keys().stream()
                .filter(key -> key.session() == session
                        && key.source().pipeline() == pipeline
                        && key.source().layers().equals(layers))
                .mapToInt(key -> reach(key, from))
                .max()
                .orElse(0);
    }

    private List<Key> keysOf(long pipeline, Stage stage, Predicate<NodeId> senders) {
        return shelf.keys().stream()
                .filter(key -> key.source().pipeline() == pipeline
                        && stages.get(key.source()) == stage
                        && senders.test(key.source().sender()))
                .toList();
    }

    /**
     * This node takes a stage over, and believes only these senders. Returns the backups that reach back to position 0; those that grew
     * last, if there are very many.
     */
    synchronized Result.HeldCopies held(long pipeline, Stage stage, Predicate<NodeId> senders) {
        keysOf(pipeline, stage, senders.negate()).forEach(shelf::release);
        var positions = new HashMap<Long, Integer>();
        for (Key key : keysOf(pipeline, stage, senders)) {
            if (reach(key, 0) > 0 && positions.size() < Result.HeldCopies.MAX_SESSIONS) {
                positions.putIfAbsent(key.session(), reach(key, 0));
            }
        }
        return positions.isEmpty()
                ? Result.HeldCopies.NONE
                : new Result.HeldCopies(positions, Math.round(nanosPerPosition.getOrDefault(stage, 0.0)));
    }

    /** Appends a backup to a sequence that ends with a whole page, up to a length. Returns false if the backup does not cover that. */
    synchronized boolean take(
            long pipeline, Stage stage, Predicate<NodeId> senders, long session, int positions, SequenceMemory memory) {
        int from = memory.length();
        Key key = keysOf(pipeline, stage, senders).stream()
                .filter(each -> each.session() == session)
                .findFirst()
                .orElse(null);
        StateSnapshotBuffer snapshot = snapshots.get(key);
        if (key == null
                || (from | positions) % CacheShape.PAGE_POSITIONS != 0
                || reach(key, from) < positions
                || snapshot != null && snapshot.length() != positions) {
            return false;
        }
        long begun = System.nanoTime();
        List<KvBackupIndex.Run<Pages>> runs = shelf.pin(key, from, positions);
        try {
            KvPageCopyEndpoints.copy(
                    memory.shape(),
                    KvPageCopyEndpoints.reader(
                            runs.stream().map(run -> run.pages.pages()).toList()),
                    memory::copyFrom,
                    from,
                    positions,
                    _ -> {});
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        } finally {
            shelf.unpin(runs);
        }
        if (snapshot != null) {
            memory.copySnapshotFrom(snapshot.bytes());
        }
        measured(stage, System.nanoTime() - begun, positions - from);
        if (from > 0) {
            LOG.info(
                    "layers {}: a prefix was restored, and a KV backup continues it to {} tokens",
                    stage.range(),
                    positions);
        }
        shelf.release(key);
        return true;
    }

    /** These sessions have ended. */
    synchronized void release(BatchFrame.Release release, Predicate<NodeId> senders) {
        for (KvBackupSource source : stages.keySet()) {
            if (source.pipeline() == release.pipeline() && senders.test(source.sender())) {
                release.sessions().forEach(session -> shelf.release(new Key(source, session)));
            }
        }
    }

    /** The stage is about to be closed. */
    synchronized void drop(Stage stage) {
        drop(source -> stages.get(source) == stage);
    }

    /** Nothing will take these backups up, unless their sender has come back. */
    synchronized void expire(KvBackupSource source) {
        drop(each -> each.equals(source) && !shelf.isConnected(source));
    }

    /** A cache was cleared. No stage will release the backups of those that are gone, and they name no person. */
    synchronized void dropOrphans() {
        drop(source -> !shelf.isConnected(source));
    }

    private void drop(Predicate<KvBackupSource> sources) {
        shelf.keys().stream().filter(key -> sources.test(key.source())).forEach(shelf::release);
        stages.keySet().removeIf(sources);
    }

    synchronized long sizeBytes() {
        return shelf.sizeBytes();
    }

    @Override
    public synchronized void close() {
        drop(_ -> true);
    }
}
