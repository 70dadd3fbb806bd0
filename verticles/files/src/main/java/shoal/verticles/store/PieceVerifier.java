package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;

/**
 * Checks a store's pieces against their hashes. A disk can change bytes and leave size and time alone, so what an earlier process
 * has verified counts only as a promise: each piece is hashed again when it is first used, and pieces in use again and again.
 *
 * <p>This class is thread-safe. Every method that throws {@link IOException} blocks on disk.
 */
public final class PieceVerifier {
    /** One step of the background checks: a few hundredths of a second. */
    private static final long STEP_BYTES = 32L << 20;

    /** The blocks of so many bytes are hashed together. */
    private static final int RUN_BYTES = 4 << 20;

    private final ModelFileStore store;
    private final FileHasher hasher;
    private final StoreSidecarFiles notes;
    private final List<Consumer<CorruptPieces>> damageListeners = new CopyOnWriteArrayList<>();
    private final AtomicInteger losses = new AtomicInteger();

    /** What was noted of these files by size and time is wrong. */
    private final List<FileFingerprint> damagedFiles = new CopyOnWriteArrayList<>();

    /** Files that the store has forgotten while they were in use. Their users still read these bytes. */
    private final List<StoreEntry> retired = new CopyOnWriteArrayList<>();

    /** The files in use that other programs may write to, as they looked last. */
    private final Map<StoreEntry, Look> exposed = new ConcurrentHashMap<>();

    /** Those of them that a background check has found written over, before {@link #findOverwritten} came to look. */
    private final Set<Hash256> overwritten = ConcurrentHashMap.newKeySet();

    private volatile Runnable dueListener = () -> {};

    /** @param file a real path, since the link that the store knew goes as soon as the file has changed */
    private record Look(Path file, FileFingerprint fingerprint) {}

    PieceVerifier(ModelFileStore store, FileHasher hasher, StoreSidecarFiles notes) {
        this.store = store;
        this.hasher = hasher;
        this.notes = notes;
    }

    /** The listener runs on the thread that has found the damage. */
    public void onDamage(Consumer<CorruptPieces> listener) {
        damageListeners.add(listener);
    }

    /** The listener runs, on any thread, when {@link #checkUnchecked} has new work. */
    public void onUnchecked(Runnable listener) {
        dueListener = listener;
    }

    /** Counts the times that pieces in use were found damaged. What was opened before the count rose must be opened again. */
    public int losses() {
        return losses.get();
    }

    /** The file with only those pieces that this process has hashed. */
    public StoredFile checked(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = store.entry(piecesRoot);
        synchronized (entry) {
            return new StoredFile(entry.path, entry.metainfo, entry.pieces().and(entry.asPieces(entry.checked)));
        }
    }

    /** Hashes those of the pieces that are here and that this process has not hashed yet. The store gives up the damaged ones. */
    public void check(Hash256 piecesRoot, Bitfield pieces) throws IOException {
        check(store.entry(piecesRoot), pieces.toBitSet());
    }

    void check(StoreEntry entry, BitSet pieces) throws IOException {
        synchronized (entry) {
            pieces.and(entry.verified);
            pieces.andNot(entry.checked);
        }
        hash(entry, pieces);
    }

    /** Whether the file lies outside the store, as a user's own model does. Shoal never writes to such a file. */
    public boolean isForeign(Hash256 piecesRoot) throws IOException {
        return !store.isOurs(store.entry(piecesRoot));
    }

    /** Something computes with these pieces from now on. Those that are not checked yet are left to {@link #checkUnchecked}. */
    public void use(Hash256 piecesRoot, Bitfield pieces) throws IOException {
        use(store.entry(piecesRoot), pieces, piecesRoot);
    }

    /** As {@link #use}, for all of a file that is loaded as a part of a split set. */
    void useAsPart(Hash256 part, Hash256 joinedRoot) throws IOException {
        StoreEntry entry = store.entry(part);
        use(entry, Bitfield.all(entry.metainfo.pieces().count()), joinedRoot);
    }

    private void use(StoreEntry entry, Bitfield pieces, Hash256 usedAs) throws IOException {
        boolean isForeign = !store.isOurs(entry);
        synchronized (entry) {
            entry.used.or(pieces.toBitSet());
            entry.usedAs = usedAs;
            overwritten.remove(usedAs);
            if (isForeign && entry.fingerprint != null && Files.exists(entry.path)) {
                exposed.putIfAbsent(entry, new Look(entry.path.toRealPath(), entry.fingerprint));
            }
        }
        dueListener.run();
    }

    /**
     * Finds the files in use that were written over where they lie, as {@code cp} does. Their mappings have other bytes now, or none. It
     * costs a look at each file's attributes, and hashes one only if these have changed.
     *
     * @return the roots under which they are loaded. Each is told once, and is published as damage too
     */
    public Set<Hash256> findOverwritten() {
        var found = new HashSet<Hash256>();
        exposed.forEach((entry, before) -> {
            try {
                BitSet used;
                synchronized (entry) {
                    used = (BitSet) entry.used.clone();
                    if (!entry.channel.isOpen()) {
                        exposed.remove(entry);
                        return;
                    }
                }
                FileFingerprint now = FileFingerprint.of(before.file);
                if (now.fileKey().equals(before.fingerprint.fileKey()) && !now.equals(before.fingerprint)) {
                    exposed.put(entry, new Look(before.file, now));
                    if (isHeld(entry) && !hash(entry, used)) {
                        exposed.remove(entry);
                        found.add(entry.usedAs);
                    }
                }
            } catch (IOException movedOrClosed) {
                exposed.remove(entry); // A mapping keeps the bytes of a file that was moved or deleted.
            }
        });
        found.addAll(overwritten);
        overwritten.removeAll(found);
        return found;
    }

    /** Hashes some pieces in use that this process has not hashed yet. Returns false if there were none. */
    public boolean checkUnchecked() throws IOException {
        return step(entry -> {
            var unchecked = (BitSet) entry.used.clone();
            unchecked.andNot(entry.checked);
            return unchecked;
        });
    }

    /** Makes all pieces in use due for {@link #checkDue}, in the files that something still holds. */
    public void beginPass() throws IOException {
        for (StoreEntry entry : all()) {
            boolean held = isHeld(entry);
            synchronized (entry) {
                if (held) {
                    entry.due.or(entry.used);
                }
            }
            if (!held) {
                dismiss(entry);
            }
        }
    }

    /** Hashes some pieces of the present pass. Returns false if it is over. */
    public boolean checkDue() throws IOException {
        return step(entry -> (BitSet) entry.due.clone());
    }

    /** @param waiting gives a new set, under the entry's lock */
    private boolean step(Function<StoreEntry, BitSet> waiting) throws IOException {
        for (StoreEntry entry : all()) {
            BitSet pieces;
            synchronized (entry) {
                pieces = waiting.apply(entry);
                pieces.and(entry.verified);
            }
            if (!pieces.isEmpty()) {
                var some = new BitSet();
                pieces.stream()
                        .limit(Math.max(1, STEP_BYTES / entry.metainfo.pieceLength()))
                        .forEach(some::set);
                hash(entry, some);
                return true;
            }
        }
        return false;
    }

    private List<StoreEntry> all() {
        return Stream.concat(store.entries().stream(), retired.stream()).toList();
    }

    private boolean isHeld(StoreEntry entry) {
        return !notes.users(entry.usedAs).isEmpty();
    }

    /** Returns whether all are right. */
    private boolean hash(StoreEntry entry, BitSet pieces) throws IOException {
        if (pieces.isEmpty()) {
            return true;
        }
        Pieces shape = entry.metainfo.pieces();
        int together = Math.clamp(RUN_BYTES / shape.pieceLength(), 1, pieces.cardinality());
        ByteBuffer buffer = ByteBuffer.allocateDirect(together * shape.sizeOf(0));
        var wrong = (BitSet) pieces.clone();
        for (int next = pieces.nextSetBit(0); next >= 0; ) {
            var read = new ArrayList<Integer>();
            var data = new ArrayList<ByteBuffer>();
            for (int i = 0; i < together && next >= 0; i++, next = pieces.nextSetBit(next + 1)) {
                ByteBuffer piece = buffer.slice(i * shape.sizeOf(0), shape.sizeOf(next));
                if (read(entry, piece, shape.offsetOf(next))) {
                    read.add(next);
                    data.add(piece.flip());
                }
            }
            hasher
                    .right(
                            entry.metainfo,
                            read.stream().mapToInt(Integer::intValue).toArray(),
                            data)
                    .stream()
                    .forEach(i -> wrong.clear(read.get(i)));
        }
        boolean isSound = wrong.isEmpty();
        record(entry, pieces, wrong);
        return isSound;
    }

    /** Returns false for a sector that the disk cannot read, and for a file that was cut short. */
    private static boolean read(StoreEntry entry, ByteBuffer piece, long offset) throws ClosedChannelException {
        while (true) {
            FileChannel channel;
            Path path;
            synchronized (entry) {
                channel = entry.channel;
                path = entry.path;
            }
            try {
                StoreFileMover.readFully(channel, piece.clear(), offset, path);
                return true;
            } catch (ClosedChannelException closed) {
                synchronized (entry) {
                    if (entry.channel == channel) { // Otherwise it was opened anew, for a repair.
                        throw closed;
                    }
                }
            } catch (IOException unreadable) {
                return false;
            }
        }
    }

    private void record(StoreEntry entry, BitSet hashed, BitSet wrong) throws IOException {
        CorruptPieces damage;
        synchronized (entry) {
            entry.due.andNot(hashed);
            hashed.andNot(wrong);
            entry.checked.or(hashed);
            wrong.and(entry.verified); // Another thread may have found the same.
            if (wrong.isEmpty()) {
                return;
            }
            damage = new CorruptPieces(
                    entry.metainfo, entry.path, entry.asPieces(wrong), entry.usedAs, wrong.intersects(entry.used));
            entry.verified.andNot(wrong);
            entry.checked.andNot(wrong);
            if (damage.wasInUse()) {
                if (exposed.containsKey(entry) && !entry.isUnchanged()) {
                    overwritten.add(entry.usedAs);
                }
                losses.incrementAndGet();
                entry.used.clear(); // All its users start again.
                entry.due.clear();
            }
            if (entry.fingerprint != null) {
                damagedFiles.add(entry.fingerprint);
            }
        }
        damageListeners.forEach(listener -> listener.accept(damage));
        if (damage.wasInUse()) {
            dismiss(entry);
        }
    }

    /** Whether this process has found damage in the file that looks like this. */
    boolean isDamaged(FileFingerprint file) {
        return damagedFiles.contains(file);
    }

    public boolean isDamaged(Path file) throws IOException {
        return isDamaged(FileFingerprint.of(file));
    }

    /** Closes a file that the store has forgotten. One that is in use stays open for checks, and may just have been overwritten. */
    void retire(StoreEntry entry) throws IOException {
        boolean held = isHeld(entry);
        synchronized (entry) {
            if (entry.closed) {
                return;
            }
            if (!held || entry.used.isEmpty()) {
                entry.close();
                return;
            }
            entry.abandon();
            if (entry.fingerprint != null && !entry.isUnchanged()) {
                entry.checked.clear();
            }
        }
        retired.add(entry);
        dueListener.run();
    }

    private void dismiss(StoreEntry entry) throws IOException {
        if (retired.remove(entry)) {
            entry.close();
        }
    }

    void close() throws IOException {
        for (StoreEntry entry : retired) {
            dismiss(entry);
        }
    }
}
