package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.model.Stage;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.Frame;

/**
 * Copies of the keys and values of stages that this node stands by for: of each session whole pages, from its first position on, and
 * one snapshot if the stage needs any. Bounded: what was added to longest ago goes first. On the computing thread alone.
 */
final class KvBackupStore implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(KvBackupStore.class);

    private final long maxBytes;
    private final LinkedHashMap<Key, Held> copies = new LinkedHashMap<>();
    private final Map<Stage, CacheShape> shapes = new WeakHashMap<>();
    private final Map<Stage, Double> nanosPerPosition = new WeakHashMap<>();
    private long bytes;

    /** Senders are kept apart, so that none can add to another one's copy. */
    private record Key(long pipeline, Stage stage, NodeId sender, long session) {
        boolean isOf(long inPipeline, Stage of, Predicate<NodeId> senders) {
            return pipeline == inPipeline && stage == of && senders.test(sender);
        }
    }

    /** Owns the memory of one session's pages; closed when it leaves the shelf. */
    private static final class Held {
        private final Arena arena = Arena.ofShared(); // a verticle that stops closes it on another thread
        private final List<KeyValuePages> parts = new ArrayList<>();
        private int positions;
        private long bytes;
        private @Nullable SnapshotBuffer snapshot;
        private @Nullable SnapshotBuffer arriving;

        /** The length from which a stage of this shape can go on. */
        int usable(CacheShape shape) {
            return !shape.needsSnapshots() ? positions : snapshot == null ? 0 : snapshot.length();
        }
    }

    /** @param maxBytes what all copies may take; 0 keeps none */
    KvBackupStore(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /**
     * Keeps pages that go on where those that are here end; others are of no use, and passed over.
     *
     * @param stage of this node, for whose layers they are
     * @throws MalformedException if they are not such a stage's
     */
    void put(Stage stage, NodeId sender, Frame.KeyValues pages) {
        var key = new Key(pages.pipeline(), stage, sender, pages.session());
        Held held = copies.get(key);
        if (pages.firstPosition() != (held == null ? 0 : held.positions)) {
            return;
        }
        MemorySegment sent = MemorySegment.ofBuffer(pages.pages());
        KeyValuePages whole = KeyValuePages.read(sent, shape(stage), stage.contextLength());
        if (whole.first() != pages.firstPosition()
                || whole.positions() != pages.positions()
                || whole.positions() % CacheShape.PAGE_POSITIONS != 0) {
            throw new MalformedException("keys and values are of positions " + whole.first() + " to "
                    + (whole.first() + whole.positions()) + ", their frame says " + pages.firstPosition() + " to "
                    + pages.end());
        }
        if (sent.byteSize() > maxBytes) {
            return;
        }
        if (held == null) {
            held = new Held();
            tryOut(stage, whole);
        } else {
            copies.remove(key); // added to last, so behind all others
        }
        copies.put(key, held);
        MemorySegment own = held.arena.allocate(sent.byteSize(), 64).copyFrom(sent);
        held.parts.add(KeyValuePages.in(own, whole.shape(), whole.first(), whole.positions()));
        held.positions = pages.end();
        held.bytes += own.byteSize();
        bytes += own.byteSize();
        while (bytes > maxBytes) {
            drop(copies.firstEntry().getKey());
        }
    }

    /**
     * Keeps a part of a snapshot whose pages are here. The older snapshot stays until the new one is whole, if there is room for both.
     *
     * @throws MalformedException if it is not such a stage's, or larger than the shelf
     */
    void put(Stage stage, NodeId sender, Frame.SnapshotPart part) {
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
        var key = new Key(part.pipeline(), stage, sender, part.session());
        if (part.offset() == 0) {
            beginSnapshot(key, shape, part.length());
        }
        Held held = copies.get(key);
        SnapshotBuffer arriving = held == null ? null : held.arriving;
        if (held == null
                || arriving == null
                || arriving.length() != part.length()
                || arriving.offset() != part.offset()) {
            return;
        }
        arriving.next(part.bytes().remaining()).copyFrom(MemorySegment.ofBuffer(part.bytes()));
        if (arriving.isThrough()) {
            free(held.snapshot);
            held.snapshot = arriving;
            held.arriving = null;
            LOG.debug("holds a KV backup of {}, up to position {}", sender.toShortHex(), part.length());
        }
    }

    private void beginSnapshot(Key key, CacheShape shape, int length) {
        Held held = shape.pageBytes() == 0 ? copies.computeIfAbsent(key, _ -> new Held()) : copies.get(key);
        if (held == null
                || held.bytes + shape.snapshotBytes() > maxBytes
                || shape.pageBytes() > 0
                        && held.parts.stream().noneMatch(pages -> pages.first() + pages.positions() == length)) {
            return;
        }
        copies.putLast(key, held);
        free(held.arriving);
        bytes += shape.snapshotBytes();
        if (bytes > maxBytes) {
            free(held.snapshot);
            held.snapshot = null;
        }
        while (bytes > maxBytes) {
            drop(copies.firstEntry().getKey());
        }
        held.arriving = new SnapshotBuffer(length, shape.snapshotBytes());
    }

    private void free(@Nullable SnapshotBuffer snapshot) {
        if (snapshot != null) {
            bytes -= snapshot.bytes().byteSize();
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

    /** What is here of a pipeline's stage; of the sessions that were added to last, if there are very many. */
    Result.HeldCopies held(long pipeline, Stage stage, Predicate<NodeId> senders) {
        var positions = new HashMap<Long, Integer>();
        for (Map.Entry<Key, Held> each : copies.reversed().entrySet()) {
            boolean isIts = each.getKey().isOf(pipeline, stage, senders);
            int usable = isIts ? each.getValue().usable(shape(stage)) : 0;
            if (usable > 0 && positions.size() < Result.HeldCopies.MAX_SESSIONS) {
                positions.putIfAbsent(each.getKey().session(), usable);
            }
        }
        return positions.isEmpty()
                ? Result.HeldCopies.NONE
                : new Result.HeldCopies(positions, Math.round(nanosPerPosition.getOrDefault(stage, 0.0)));
    }

    /**
     * The first positions of a session, in memory of the stage's, which is the caller's; they leave the shelf. Null if so many are not
     * here.
     */
    @Nullable SequenceMemory take(long pipeline, Stage stage, Predicate<NodeId> senders, long session, int positions) {
        Key key = copies.sequencedKeySet().reversed().stream()
                .filter(each -> each.session() == session && each.isOf(pipeline, stage, senders))
                .findFirst()
                .orElse(null);
        Held held = copies.get(key);
        if (key == null
                || held == null
                || held.usable(shape(stage)) < positions
                || held.snapshot != null && held.snapshot.length() != positions) {
            return null;
        }
        SequenceMemory memory = stage.openSequence();
        try {
            long begun = System.nanoTime();
            for (KeyValuePages part : held.parts) {
                if (part.first() < positions) {
                    memory.copyFrom(part);
                }
            }
            if (held.parts.isEmpty()) { // Empty pages give a stage without attention its length.
                MemorySegment head = held.arena.allocate(KeyValuePages.sealedBytes(memory.shape(), positions), 64);
                memory.copyFrom(KeyValuePages.in(head, memory.shape(), 0, positions));
            }
            if (held.snapshot == null) {
                memory.truncate(positions);
            } else {
                memory.copySnapshotFrom(held.snapshot.bytes());
            }
            measured(stage, System.nanoTime() - begun, positions);
            drop(key);
            return memory;
        } catch (RuntimeException failure) {
            memory.close();
            throw failure;
        }
    }

    /** These sessions have ended. */
    void release(Frame.Release release, Predicate<NodeId> senders) {
        for (Key key : List.copyOf(copies.keySet())) {
            if (key.pipeline() == release.pipeline()
                    && senders.test(key.sender())
                    && release.sessions().contains(key.session())) {
                drop(key);
            }
        }
    }

    /** The stage is about to be closed. */
    void drop(Stage stage) {
        for (Key key : List.copyOf(copies.keySet())) {
            if (key.stage() == stage) {
                drop(key);
            }
        }
    }

    private void drop(Key key) {
        Held held = copies.remove(key);
        if (held != null) {
            bytes -= held.bytes;
            held.arena.close();
            free(held.snapshot);
            free(held.arriving);
        }
    }

    long maxBytes() {
        return maxBytes;
    }

    long sizeBytes() {
        return bytes;
    }

    @Override
    public void close() {
        List.copyOf(copies.keySet()).forEach(this::drop);
    }
}
