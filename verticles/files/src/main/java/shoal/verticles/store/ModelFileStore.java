package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.swarm.Bitfield;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.progress.Progress;

/**
 * The store of one process's model files, whole and partial. Complete files lie under {@code shards} and partial ones under {@code partial}.
 * {@code known} caches the hashes of files anywhere, so that an unchanged file needs no hashing at the start.
 * {@link PieceVerifier} checks their pieces when they are used.
 *
 * <p>This class is thread-safe. Every method blocks on disk, so never call one from an event loop.
 */
public final class ModelFileStore implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelFileStore.class);

    /**
     * The interval at which a growing file is forced to disk. Newer data is rehashed after a crash, which is much
     * faster than downloading it.
     */
    private static final long SYNC_EVERY_NANOS = 10_000_000_000L;

    /** Pages can leave the cache only once they are on disk, so pieces that nothing reads are forced there after so many bytes. */
    private static final long MOST_CACHED_BYTES = 64L << 20;

    /** A completed file is forced to disk after this delay, or when the store closes. */
    private static final long SETTLE_MILLIS = 2_000;

    private volatile long reservedBytes;
    private final Path root;
    private final Path shards;
    private final FileHashCache known;
    private final PartialFiles partials;
    private final PartialFiles partialLoans;
    private final KvDiskQuota caches = new KvDiskQuota(this);
    private final FileHasher hasher;
    private final StoreLock lock;
    private boolean closed;
    private final StoreSidecarFiles notes;
    private final TorrentMetadataCache torrents;
    private final PieceVerifier integrity;
    private final List<Consumer<StoredFile>> removalListeners = new CopyOnWriteArrayList<>();
    private volatile long quotaBytes;
    private volatile EvictionGuard guard = EvictionGuard.NONE;
    private final Map<Hash256, StoreEntry> entries = new HashMap<>();
    /**
     * The metadata of every info-hash under which a file was adopted or requested. One content may have several names.
     */
    private final Map<InfoHash, Metainfo> names = new HashMap<>();
    /** Further copies of known files. If the copy in use vanishes, these need not be hashed again. */
    private final Map<Path, CachedFileHashes> copies = new HashMap<>();

    private ModelFileStore(Path root, Path shards, FileHasher hasher, StoreLock lock) {
        this.root = root;
        this.hasher = hasher;
        this.lock = lock;
        this.shards = shards;
        partials = new PartialFiles(root.resolve("partial"), hasher);
        partialLoans = new PartialFiles(root.resolve(KvCacheFolder.NAME), hasher);
        known = new FileHashCache(root.resolve("known"), shards, () -> hasher);
        notes = new StoreSidecarFiles(root);
        torrents = new TorrentMetadataCache(this, root.resolve("torrents"));
        integrity = new PieceVerifier(this, hasher, notes);
    }

    /**
     * Opens or creates a store. It recovers the complete files that have not changed, and the provable pieces of
     * partial files.
     *
     * @throws IOException if another process has the store open, or it cannot be written
     */
    public static ModelFileStore open(Path root, BlockHasher hasher) throws IOException {
        return open(root, root.resolve("shards"), hasher);
    }

    /** Opens a store whose complete files lie in another directory on the same disk. */
    public static ModelFileStore open(Path root, Path shards, BlockHasher hasher) throws IOException {
        Files.createDirectories(root);
        Files.createDirectories(shards);
        Path directory = root.toRealPath();
        Files.createDirectories(directory.resolve("partial"));
        Files.createDirectories(directory.resolve("known"));
        StoreLock lock = StoreLock.take(directory, directory + " is in use");
        try {
            var store = new ModelFileStore(
                    directory, shards.toRealPath(), new FileHasher(hasher, directory.resolve("hashing")), lock);
            store.notes.open();
            store.recover();
            return store;
        } catch (Throwable failure) {
            lock.close();
            throw failure;
        }
    }

    // ------------------------------------------------------------------------------------------------- quota

    /** Sets the quota for complete and partial files in bytes, or 0 for none. Files outside the store do not count. */
    public void limit(long bytes) throws IOException {
        quotaBytes = bytes;
        caches.giveWay(0);
    }

    /** From now on the store asks it before it evicts a file, or gives its name to another. */
    public synchronized void guardWith(EvictionGuard next) {
        if (guard instanceof PendingEvictionGuard pending) {
            pending.become(next);
        }
        guard = next;
    }

    /** Unless the store has a guard, evictions wait from now on until it {@link #guardWith gets one}. */
    public synchronized void expectGuard() {
        if (guard == EvictionGuard.NONE) {
            guard = new PendingEvictionGuard();
        }
    }

    public KvDiskQuota caches() {
        return caches;
    }

    /**
     * Versions before 0.3 marked nothing, and evicted any file of a store with a quota. This keeps such a cache working: at the first start
     * after them, the files that lie in it count as written.
     */
    public synchronized void takeOverUnmarked() throws IOException {
        for (StoreEntry entry : entries.values()) {
            if (notes.hadNoMarks() && entry.map == null && isOurs(entry)) {
                notes.markWritten(entry.path, entry.root());
            }
        }
    }

    /** Protects a file from eviction and deletion until each hold is {@link #release released}. */
    public void hold(Hash256 piecesRoot, String user) throws IOException {
        notes.hold(piecesRoot, user);
    }

    public void release(Hash256 piecesRoot, String user) throws IOException {
        notes.release(piecesRoot, user);
        BusyFiles.reclaim();
    }

    /** Registers a listener for deleted and evicted files. It runs on the deleting thread. */
    public void onRemoved(Consumer<StoredFile> listener) {
        removalListeners.add(listener);
    }

    public boolean isPinned(Hash256 piecesRoot) {
        return notes.isPinned(piecesRoot);
    }

    /** Whether a whole file lies in the store itself, and Shoal is not known to have written it. */
    public synchronized boolean isUsersOwn(Hash256 piecesRoot) {
        return entries.get(piecesRoot) instanceof StoreEntry entry
                && entry.map == null
                && isOurs(entry)
                && !notes.isWritten(entry.path, piecesRoot);
    }

    /** The bytes of a file that lie in the store itself; 0 for one that is used in place. */
    public synchronized long ownBytes(Hash256 piecesRoot) {
        return entries.get(piecesRoot) instanceof StoreEntry entry && isOurs(entry) ? entry.heldBytes() : 0;
    }

    /**
     * How much may be written to a folder, by its disk and by the quota, without evicting more than KV caches. It may be negative.
     *
     * @param outsideBytes what counts against the quota beside the store's own files
     */
    public synchronized long roomIn(Path folder, long outsideBytes) {
        long free = folder.toFile().getUsableSpace() - reservedBytes;
        return Math.min(free + (caches.sharesDiskWith(folder) ? caches.heldBytes() : 0), quotaLeft() - outsideBytes);
    }

    synchronized long quotaLeft() {
        return quotaBytes == 0
                ? Long.MAX_VALUE
                : quotaBytes
                        - entries.keySet().stream().mapToLong(this::ownBytes).sum();
    }

    /** What running downloads will still write. */
    synchronized long comingBytes() {
        return entries.values().stream()
                .filter(this::isOurs)
                .mapToLong(entry -> entry.comingBytes(notes))
                .sum();
    }

    /** A loan is not: it counts among the KV caches. */
    boolean isOurs(StoreEntry entry) {
        return entry.map != null ? !isLoan(entry) : StoreFileMover.liesIn(shards, entry.path);
    }

    private boolean isLoan(StoreEntry entry) {
        return entry.path.startsWith(partialLoans.directory());
    }

    private PartialFiles partialsOf(StoreEntry entry) {
        return isLoan(entry) ? partialLoans : partials;
    }

    /**
     * Names the least recently used files that must go for the wanted bytes to fit the quota.
     *
     * @throws IOException if the quota or the disk would lack room even then, counting what other downloads have reserved
     */
    private List<Hash256> inTheWay(Hash256 piecesRoot, long wantedBytes, String name, Map<Hash256, String> spared)
            throws IOException {
        BusyFiles.reclaim();
        List<StoreEntry> own = entries.values().stream().filter(this::isOurs).toList();
        List<StoreEntry> going = StoreEviction.choose(own, notes, quotaBytes, piecesRoot, wantedBytes, name, spared);
        long freed = caches.heldBytes()
                + going.stream().mapToLong(StoreEntry::heldBytes).sum();
        long promised = own.stream()
                .filter(entry -> !entry.root().equals(piecesRoot))
                .mapToLong(entry -> entry.comingBytes(notes))
                .sum();
        if (freed < wantedBytes) {
            StoreFileMover.requireSpace(partials.directory(), wantedBytes - freed, promised, reservedBytes, name);
        }
        return going.stream().map(StoreEntry::root).toList();
    }

    /** Deletes a file that Shoal wrote here, unless it is pinned or in use, or the guard refuses. Returns whether no such file is left. */
    public boolean evict(Hash256 piecesRoot) throws IOException {
        if (!isEvictable(piecesRoot)) {
            return ownBytes(piecesRoot) == 0 || isUsersOwn(piecesRoot) || isPinned(piecesRoot);
        }
        return evict(List.of(piecesRoot)).isEmpty() && find(piecesRoot).isEmpty();
    }

    /** The store must not be locked. Returns what the guard has refused, and then deletes nothing. */
    private Map<Hash256, String> evict(List<Hash256> going) throws IOException {
        return guard.clear(going, () -> {
            synchronized (this) {
                requireOpen();
                for (Hash256 root : going) {
                    if (isEvictable(root)) { // It may have come into use meanwhile.
                        remove(root);
                    }
                }
            }
        });
    }

    private synchronized boolean isEvictable(Hash256 piecesRoot) {
        return entries.get(piecesRoot) instanceof StoreEntry entry
                && isOurs(entry)
                && StoreEviction.mayGo(entry, notes);
    }

    /** What computes its hashes. */
    public BlockHasher hasher() {
        return hasher.blocks();
    }

    public TorrentMetadataCache torrents() {
        return torrents;
    }

    public PieceVerifier integrity() {
        return integrity;
    }

    /** The directory of the store. */
    public Path root() {
        return root;
    }

    /** Where whole files appear. */
    public Path shardsDirectory() {
        return shards;
    }

    /** Lists all complete and partial files except loans. A file with several names appears under each. */
    public synchronized List<StoredFile> list() {
        return names.values().stream()
                .filter(named -> !StoredFile.isLoan(named.name()))
                .distinct()
                .map(this::view)
                .toList();
    }

    private StoredFile view(Metainfo named) {
        return Objects.requireNonNull(entries.get(named.piecesRoot())).view(named);
    }

    /** The file with this content, whole or partial. */
    public synchronized Optional<StoredFile> find(Hash256 piecesRoot) {
        return Optional.ofNullable(entries.get(piecesRoot)).map(StoreEntry::view);
    }

    public synchronized Optional<StoredFile> find(InfoHash infoHash) {
        return Optional.ofNullable(names.get(infoHash)).map(this::view);
    }

    /** Finds a file by its info-hash, or the file that would have this info-hash under this name. */
    public synchronized Optional<StoredFile> find(InfoHash infoHash, String name) {
        return find(infoHash)
                .or(() -> entries.values().stream()
                        .map(entry -> entry.view(entry.metainfo.named(name)))
                        .filter(file -> file.metainfo().infoHash().equals(infoHash))
                        .findFirst());
    }

    // ------------------------------------------------------------------------------------- files already there

    /**
     * Adopts all {@code .gguf} files directly in a directory. A missing directory has none.
     *
     * @param onProblem receives each file that cannot be adopted; the scan continues
     */
    public List<StoredFile> scan(Path directory, BiConsumer<Path, IOException> onProblem) throws IOException {
        List<StoredFile> found = new ArrayList<>();
        for (Path path : GgufListing.flat(directory).files().keySet()) {
            try {
                found.add(adopt(path));
            } catch (IOException problem) {
                onProblem.accept(path, problem);
            }
        }
        return found;
    }

    /**
     * Adopts a file in place. It is hashed in one pass, unless its size, time and inode are already known. A symbolic
     * link keeps its own path and name.
     *
     * @throws IOException if the file is unreadable, empty, a truncated model, or changes meanwhile
     */
    public StoredFile adopt(Path file) throws IOException {
        return adopt(file, _ -> {});
    }

    public StoredFile adopt(Path file, Consumer<Progress> progress) throws IOException {
        return adopt(StoreFileMover.directoryOf(file), file.toAbsolutePath(), progress);
    }

    /**
     * Adopts a file anywhere below a directory. Links to folders stay in its path, so the store forgets the file when
     * one of them is deleted.
     */
    public StoredFile adopt(Path directory, Path file) throws IOException {
        return adopt(directory, file, _ -> {});
    }

    private StoredFile adopt(Path directory, Path file, Consumer<Progress> progress) throws IOException {
        Path path = directory.toRealPath().resolve(directory.relativize(file));
        FileFingerprint before = FileFingerprint.of(path);
        synchronized (this) {
            for (StoreEntry entry : List.copyOf(entries.values())) {
                if (entry.map == null && (entry.path.equals(path) || entry.path.equals(file))) {
                    if (before.equals(entry.fingerprint)) {
                        return entry.view();
                    }
                    forget(entry);
                }
            }
            CachedFileHashes copy = copies.remove(path);
            if (copy != null && before.equals(copy.fingerprint())) {
                return registerWhole(copy.metainfo(), path, before, false);
            }
        }
        if (integrity.isDamaged(before)) { // Hashed anew, it would pass for another model of the same name.
            throw new IOException(path + " is damaged. Replace it with a sound copy.");
        }
        GgufTruncationCheck.requireAll(path, before.size());
        for (StoreEntry entry : entries()) {
            // A second link to one file, as when up names a pulled model, would be hashed at every start.
            if (before.equals(entry.fingerprint)
                    && Files.isSymbolicLink(path)
                    && Metainfo.isName(String.valueOf(path.getFileName()))
                    && Files.exists(entry.path)
                    && Files.isSameFile(path, entry.path)
                    && entry.metainfo.pieces().equals(Pieces.of(before.size()))) {
                return registerWhole(
                        entry.metainfo.plain().named(String.valueOf(path.getFileName())), path, before, false);
            }
        }
        return registerWhole(hasher.hash(path, before, progress), path, before, true);
    }

    /**
     * Adopts the file that already lies at a download's destination, if any.
     *
     * @param hash the pieces root or info-hash of the download
     * @throws IOException if a different file lies there
     */
    public void adoptIfThere(Path place, Hash256 hash) throws IOException {
        if (!Files.exists(place)) {
            return;
        }
        Metainfo there = adopt(place).metainfo();
        if (!there.piecesRoot().equals(hash) && !there.infoHash().hash().equals(hash)) {
            throw new IOException(
                    place + " exists with other content. Move it aside, or choose another directory with --out.");
        }
    }

    /** Adopts a file only if it has this info-hash. Any other file there stays unknown, and so is not served. */
    public void adoptIfSame(Path file, InfoHash infoHash) throws IOException {
        if (find(infoHash).filter(StoredFile::isWhole).isPresent()
                || !Files.isRegularFile(file)
                || !Files.isReadable(file)
                || Files.size(file) == 0) {
            return;
        }
        Path path = StoreFileMover.directoryOf(file).toRealPath().resolve(String.valueOf(file.getFileName()));
        FileFingerprint before = FileFingerprint.of(path);
        Metainfo found = hasher.hash(path, before);
        if (found.infoHash().equals(infoHash)) {
            registerWhole(found, path, before, true);
        }
    }

    /**
     * Hashes a file in one pass, and names it after its path.
     *
     * @throws IOException if it no longer matches the fingerprint
     */
    Metainfo hash(Path path, FileFingerprint before) throws IOException {
        return hasher.hash(path, before);
    }

    FileHasher fileHasher() {
        return hasher;
    }

    /**
     * Adopts a file in place whose pieces were all verified at this fingerprint.
     *
     * @param checked whether this process has done that
     * @throws IOException if it has changed since
     */
    StoredFile adoptAs(Metainfo metainfo, Path path, FileFingerprint verified, boolean checked) throws IOException {
        verified.requireStill(path);
        return registerWhole(metainfo, path, verified, checked);
    }

    /** Whether a file has the right bytes of this piece. */
    boolean hasPiece(Path file, Metainfo metainfo, int piece) throws IOException {
        return hasher.hasPiece(file, metainfo, piece);
    }

    /** Returns the pieces of a file that match the metainfo. Pieces past the file's end do not. */
    public Bitfield verify(Path file, Metainfo metainfo) throws IOException {
        return hasher.verify(file, metainfo);
    }

    // -------------------------------------------------------------------------------------------- downloading

    /**
     * Prepares to write a file's pieces. If the content is already here, perhaps with another name and piece length,
     * that file is returned, and the caller must use it. A damaged file that Shoal wrote becomes partial again, and any
     * other is left as it is, for a new one.
     *
     * @param wantedBytes how much will be written. That much must be free, and counts against the quota while the file
     *     is {@link #hold held}
     * @throws IOException if the quota or the disk has no room
     */
    public StoredFile begin(Metainfo metainfo, long wantedBytes) throws IOException {
        var spared = new LinkedHashMap<Hash256, String>();
        while (true) {
            List<Hash256> going;
            synchronized (this) {
                StoreEntry entry = writable(metainfo);
                going = StoredFile.isLoan(metainfo.name()) || entry != null && entry.map == null
                        ? List.of()
                        : inTheWay(metainfo.piecesRoot(), wantedBytes, metainfo.name(), spared);
                if (going.isEmpty()) {
                    return beginInRoom(entry, metainfo, wantedBytes);
                }
            }
            spared.putAll(evict(going));
        }
    }

    /** The entry with this content, which is partial again if it was damaged. */
    private @Nullable StoreEntry writable(Metainfo metainfo) throws IOException {
        requireOpen();
        StoreEntry entry = entries.get(metainfo.piecesRoot());
        if (entry != null && entry.isDamagedWhole() && !entry.isUnchanged()) {
            sweep(); // A repair would hide from the listeners that the file was written over.
            entry = entries.get(metainfo.piecesRoot());
        }
        return entry != null && entry.isDamagedWhole() ? makeRepairable(entry) : entry;
    }

    private StoredFile beginInRoom(@Nullable StoreEntry begun, Metainfo metainfo, long wantedBytes) throws IOException {
        StoreEntry entry = begun;
        boolean isLoan = StoredFile.isLoan(metainfo.name());
        if (isLoan) {
            if (wantedBytes > Math.max(0, caches.limitBytes())) {
                throw new IOException("the models leave no room for " + metainfo.name());
            }
            KvCacheFolder.create(partialLoans.directory());
        }
        if (entry == null) {
            PartialFiles.requireName(metainfo.name());
            entry = (isLoan ? partialLoans : partials).create(metainfo);
            put(entry);
        }
        entry.expectedBytes = entry.heldBytes() + wantedBytes;
        if (!isLoan && entry.map != null && wantedBytes > 0) {
            caches.giveWay(wantedBytes - entry.comingBytes(notes));
        }
        names.putIfAbsent(metainfo.infoHash(), entry.metainfo);
        notes.touch(metainfo.piecesRoot());
        return entry.view();
    }

    private StoreEntry makeRepairable(StoreEntry damaged) throws IOException {
        StoreEntry repairable = damaged;
        if (isOurs(damaged) && !isUsersOwn(damaged.root()) && Files.isWritable(damaged.path)) {
            synchronized (damaged) {
                partials.reopen(damaged);
            }
        } else {
            partials.delete(damaged.root());
            repairable = partials.create(damaged.metainfo);
            put(repairable);
        }
        known.forget(damaged.root());
        return repairable;
    }

    /** {@link #begin(Metainfo, long)} for the whole file. */
    public StoredFile begin(Metainfo metainfo) throws IOException {
        long held = find(metainfo.piecesRoot()).map(StoredFile::heldBytes).orElse(0L);
        return begin(metainfo, metainfo.length() - held);
    }

    /**
     * Returns a handle for waiting on the pieces of a {@link #begin begun} file.
     *
     * @throws IOException if the file is not begun
     */
    public DownloadingFile arrival(Hash256 piecesRoot, DownloadingFile.Wish wish) throws IOException {
        return new DownloadingFile(entry(piecesRoot), wish);
    }

    /**
     * Hashes a piece and writes it if it is right.
     *
     * @param data what remains is the whole piece; its position may move
     * @return whether it was right; if not, nothing is written
     * @throws IOException if the disk is full or broken, or the file is not {@link #begin begun}
     */
    public boolean write(Hash256 piecesRoot, int piece, ByteBuffer data) throws IOException {
        return write(piecesRoot, new int[] {piece}, List.of(data)).get(0);
    }

    /**
     * Verifies and writes several pieces, hashing their blocks together.
     *
     * @param pieces distinct piece numbers
     * @return the indexes into {@code pieces} of those that were correct
     */
    public BitSet write(Hash256 piecesRoot, int[] pieces, List<ByteBuffer> data) throws IOException {
        return write(piecesRoot, pieces, data, false);
    }

    /** @param forDiskAlone whether nothing is about to read them, so that they are to take no memory from layers that compute */
    public BitSet write(Hash256 piecesRoot, int[] pieces, List<ByteBuffer> data, boolean forDiskAlone)
            throws IOException {
        StoreEntry entry = entry(piecesRoot);
        Metainfo metainfo = entry.metainfo;
        BitSet right = hasher.right(metainfo, pieces, data);
        BitSet missing = (BitSet) right.clone();
        synchronized (entry) {
            right.stream().filter(i -> entry.verified.get(pieces[i])).forEach(missing::clear);
        }
        try {
            for (int i = missing.nextSetBit(0); i >= 0; ) {
                MemorySegment run = MemorySegment.ofBuffer(data.get(i));
                int end = i + 1;
                while (missing.get(end) && pieces[end] == pieces[end - 1] + 1 && isBehind(run, data.get(end))) {
                    run = run.reinterpret(run.byteSize() + data.get(end).remaining());
                    end++;
                }
                StoreFileMover.writeFully(
                        entry.channel, run.asByteBuffer(), metainfo.pieces().offsetOf(pieces[i]), entry.path);
                i = missing.nextSetBit(end);
            }
        } catch (IOException failure) {
            throw new IOException(failure.getMessage() + ": what is here is kept", failure);
        }
        synchronized (entry) {
            missing.stream().filter(i -> entry.verified.get(pieces[i])).forEach(missing::clear);
            if (entry.map == null || missing.isEmpty()) {
                return right;
            }
            entry.map.note(missing.stream().map(i -> pieces[i]).toArray());
            missing.stream().forEach(i -> {
                entry.verified.set(pieces[i]);
                entry.checked.set(pieces[i]);
                entry.forDiskAlone.set(pieces[i], forDiskAlone);
                entry.unsyncedBytes += metainfo.pieces().sizeOf(pieces[i]);
            });
            entry.notifyAll();
            if (entry.syncFailure != null) {
                throw entry.syncFailure;
            }
            boolean isDue = System.nanoTime() - entry.syncedNanos >= SYNC_EVERY_NANOS
                    || forDiskAlone && entry.unsyncedBytes >= MOST_CACHED_BYTES;
            if (entry.syncing || !isDue) {
                return right;
            }
            entry.syncing = true;
            entry.unsyncedBytes = 0;
        }
        Thread.ofPlatform().daemon().name("store-sync").start(entry::syncWhileOthersWrite);
        return right;
    }

    /**
     * Returns whether the buffer follows the run in memory, as the pieces of one frame do. One system call can then
     * write both.
     */
    private static boolean isBehind(MemorySegment run, ByteBuffer next) {
        return run.isNative()
                && next.isDirect()
                && MemorySegment.ofBuffer(next).address() == run.address() + run.byteSize();
    }

    /**
     * Moves a fully written file durably to its final place, replacing a file of that name that Shoal wrote. A file that was already
     * complete stays where it is. Readers are not disturbed.
     *
     * @throws IllegalStateException if pieces are missing
     */
    public StoredFile finish(Hash256 piecesRoot) throws IOException {
        return finish(piecesRoot, shards.resolve(entry(piecesRoot).metainfo.name()));
    }

    /**
     * Like {@link #finish}, but does not wait for the disk. The file is recorded as complete only after a later fsync,
     * so an earlier crash costs rehashing it. A partial file is forced to disk and stays where it is.
     */
    public synchronized StoredFile settle(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entry(piecesRoot);
        synchronized (entry) {
            if (entry.map == null || entry.view().isWhole()) {
                return finish(piecesRoot, freePlace(entry), false);
            }
            entry.sync();
            return entry.view();
        }
    }

    /**
     * Replaces a provisional file with the complete one that was made from it, whose bytes lie on the store's disk. It
     * {@link #settle settles} like any other.
     */
    synchronized StoredFile replace(Hash256 standIn, Metainfo metainfo, Path bytes) throws IOException {
        StoreEntry entry = entry(standIn);
        Path place = freePlace(entry);
        vacate(place);
        StoreFileMover.moveOrCopy(bytes, place);
        notes.markWritten(place, metainfo.piecesRoot());
        remove(standIn);
        Metainfo named = metainfo.named(String.valueOf(place.getFileName()));
        if (entries.containsKey(named.piecesRoot())) {
            StoreFileMover.force(place, true);
            return registerWhole(named, place, FileFingerprint.of(place), true);
        }
        var whole = StoreEntry.whole(
                named, place, FileChannel.open(place, StandardOpenOption.READ), FileFingerprint.of(place));
        whole.checked.or(whole.verified);
        put(whole);
        beginSettling(whole);
        return whole.view();
    }

    /** Chooses a file's destination: its own name, unless a file lies there that must stay. */
    private Path freePlace(StoreEntry entry) {
        if (isLoan(entry)) {
            return partialLoans.directory().resolve(entry.metainfo.name());
        }

        Path place = shards.resolve(entry.metainfo.name());
        // Nodes find such a file by its name, so a stale one must not keep that.
        boolean needsName = entry.metainfo.name().matches("shard-\\d+\\.gguf")
                && at(place).noneMatch(other -> notes.isNeeded(other.root()) || guard.watches(other.root()));
        boolean isFree = !Files.exists(place, LinkOption.NOFOLLOW_LINKS)
                || at(place)
                        .anyMatch(other ->
                                other == entry || notes.mayEvict(place, other.root()) && !guard.watches(other.root()));
        return isFree || needsName ? place : shards.resolve(entry.root().toShortHex() + "-" + place.getFileName());
    }

    private Stream<StoreEntry> at(Path place) {
        return entries.values().stream().filter(entry -> entry.path.equals(place));
    }

    /** Frees a name for a file that must have it. A user's own file of that name is renamed, and is served no more. */
    private void vacate(Path place) throws IOException {
        boolean isUsers = Files.isRegularFile(place, LinkOption.NOFOLLOW_LINKS)
                && at(place).noneMatch(other -> notes.isWritten(place, other.root()));
        forgetAllAt(place);
        if (isUsers) {
            Path aside = place.resolveSibling(place.getFileName() + ".replaced-" + System.currentTimeMillis());
            Files.move(place, aside);
            LOG.warn(
                    "{} was not written by Shoal, and is kept as {}. Delete it if you need it no more.",
                    place,
                    aside.getFileName());
        }
    }

    /**
     * Finishes a file at a place of the caller's choice. On another file system it is copied, and appears atomically.
     */
    public StoredFile finish(Hash256 piecesRoot, Path target) throws IOException {
        return finish(piecesRoot, target, true);
    }

    private synchronized StoredFile finish(Hash256 piecesRoot, Path target, boolean durably) throws IOException {
        StoreEntry entry = entry(piecesRoot);
        synchronized (entry) {
            if (entry.map == null) {
                return entry.view();
            }
            if (!entry.pieces().isFull()) {
                throw new IllegalStateException(entry.metainfo.name() + " has only " + entry.pieces());
            }
            if (durably) {
                entry.sync();
            }
            String name = String.valueOf(target.getFileName());
            Path place = StoreFileMover.directoryOf(target).toRealPath().resolve(name);
            PartialFiles begun = partialsOf(entry);
            vacate(place);
            StoreFileMover.moveOrCopy(entry.path, place);
            notes.markWritten(place, piecesRoot);
            entry.map.close();
            entry.map = null;
            entry.path = place;
            entry.fingerprint = FileFingerprint.of(place);
            Metainfo named = entry.metainfo.named(name);
            rename(entry.metainfo, named);
            names.put(named.infoHash(), named);
            entry.metainfo = named;
            if (durably) {
                StoreFileMover.syncDirectory(StoreFileMover.directoryOf(place));
                known.remember(entry.metainfo, place, entry.fingerprint);
            }
            begun.delete(piecesRoot);
            if (!durably) {
                beginSettling(entry);
            }
            return entry.view();
        }
    }

    private void beginSettling(StoreEntry entry) {
        entry.settling = true;
        Thread.ofPlatform().daemon().name("store-settle").start(() -> settleLater(entry));
    }

    private void settleLater(StoreEntry entry) {
        try {
            Thread.sleep(SETTLE_MILLIS);
            forceToDisk(entry);
        } catch (IOException unproven) {
            // The file is not recorded, so the next start hashes it.
        } catch (InterruptedException ended) {
            Thread.currentThread().interrupt();
        }
    }

    /** Forces a file to disk, unless it was moved or changed since. A concurrent caller waits until that is done. */
    private void forceToDisk(StoreEntry entry) throws IOException {
        synchronized (entry.settlement) {
            FileFingerprint whole;
            Path path;
            synchronized (entry) {
                whole = entry.fingerprint;
                path = entry.path;
                if (!entry.settling || entry.closed || whole == null) {
                    return;
                }
                entry.settling = false;
            }
            if (Files.exists(path) && FileFingerprint.of(path).equals(whole)) {
                StoreFileMover.force(path, true);
                entry.uncache(entry.view().verified());
                StoreFileMover.syncDirectory(StoreFileMover.directoryOf(path));
                known.remember(entry.metainfo, path, whole);
            }
        }
    }

    // ------------------------------------------------------------------------------------------------ reading

    /**
     * Maps verified blocks without copying. The mapping lives as long as the segment is reachable. If another program
     * truncates the file meanwhile, the process can crash; for such files use {@link #read(Hash256, long, int,
     * ByteBuffer)}.
     *
     * @throws IOException if the file or a piece is missing, or the file has changed
     */
    public MemorySegment read(Hash256 piecesRoot, long firstBlock, int blockCount) throws IOException {
        StoreEntry entry = unchanged(piecesRoot);
        check(entry, firstBlock, blockCount);
        synchronized (entry) {
            long size = entry.requireReadable(firstBlock, blockCount);
            return entry.mapped().asSlice(firstBlock * Pieces.BLOCK_SIZE, size);
        }
    }

    /** @throws IOException if the file is not here, or has changed since it was verified: then it is forgotten */
    public void requireUnchanged(Hash256 piecesRoot) throws IOException {
        notes.touch(unchanged(piecesRoot).metainfo.piecesRoot());
    }

    /** Copies verified blocks into the caller's buffer, which must have room. @throws IOException as above */
    public void read(Hash256 piecesRoot, long firstBlock, int blockCount, ByteBuffer target) throws IOException {
        StoreEntry entry = unchanged(piecesRoot);
        notes.touch(piecesRoot);
        check(entry, firstBlock, blockCount);
        ByteBuffer part;
        FileChannel channel;
        synchronized (entry) {
            int size = (int) entry.requireReadable(firstBlock, blockCount);
            part = target.slice(target.position(), size);
            target.position(target.position() + size);
            channel = entry.channel;
        }
        StoreFileMover.readFully(channel, part, firstBlock * Pieces.BLOCK_SIZE, entry.path);
    }

    /** @throws IOException if one of these bytes is in a missing or damaged piece */
    void requireIntact(Hash256 piecesRoot, long offset, int size) throws IOException {
        StoreEntry entry = entry(piecesRoot);
        long firstBlock = offset / Pieces.BLOCK_SIZE;
        int blockCount = (int) (Math.ceilDiv(offset + size, Pieces.BLOCK_SIZE) - firstBlock);
        check(entry, firstBlock, blockCount);
        synchronized (entry) {
            entry.requireReadable(firstBlock, blockCount);
        }
    }

    /** A peer would take a rotten piece for an attack, and refuse the sound ones too. */
    private void check(StoreEntry entry, long firstBlock, int blockCount) throws IOException {
        Pieces shape = entry.metainfo.pieces();
        synchronized (entry) {
            entry.requireReadable(firstBlock, blockCount);
        }
        var pieces = new BitSet();
        pieces.set(shape.pieceOfBlock(firstBlock), shape.pieceOfBlock(firstBlock + blockCount - 1) + 1);
        integrity.check(entry, pieces);
    }

    // --------------------------------------------------------------------------------------------- removal

    /**
     * Deletes a file that Shoal wrote into this store, or forgets any other, and returns whether it was known. Mapped slices stay
     * valid.
     */
    public synchronized boolean remove(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entries.get(piecesRoot);
        if (entry == null) {
            return false;
        }
        StoredFile view = entry.view();
        forget(entry);
        if (entry.map != null) {
            partialsOf(entry).delete(piecesRoot);
        } else if (isOurs(entry) || isLoan(entry)) {
            notes.delete(entry.path, piecesRoot);
        }
        notes.forget(piecesRoot);
        torrents.forget(piecesRoot);
        removalListeners.forEach(listener -> listener.accept(view));
        return true;
    }

    /** Forgets complete files that have vanished or changed since they were hashed. It reads none of them. */
    public synchronized void sweep() throws IOException {
        requireOpen();
        for (Path folder : List.of(shards, partials.directory(), known.directory())) {
            boolean _ = folder.toFile().mkdir(); // Its user may have deleted it to free the disk.
        }
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (entry.map == null && !entry.isUnchanged()) {
                StoredFile view = entry.view();
                forget(entry);
                notes.unmarkIfGone(entry.path, entry.root());
                removalListeners.forEach(listener -> listener.accept(view));
            }
        }
    }

    /** Returns a file's names, or none if it is missing or has changed. */
    public synchronized List<Metainfo> names(Hash256 piecesRoot) throws IOException {
        sweep();
        return names.values().stream()
                .filter(name -> name.piecesRoot().equals(piecesRoot))
                .distinct()
                .toList();
    }

    /** Forgets one name. The content stays if it has another. Returns the remaining {@link #names}. */
    public synchronized List<Metainfo> forgetName(Metainfo gone) throws IOException {
        StoreEntry entry = entries.get(gone.piecesRoot());
        if (entry != null && !gone.equals(entry.metainfo)) {
            names.values().removeIf(gone::equals);
        }
        return names(gone.piecesRoot());
    }

    /** Forgets all other files and names until the store is opened again. Their cached hashes stay on disk. */
    public synchronized void keepOnly(List<StoredFile> files) throws IOException {
        names.values().retainAll(files.stream().map(StoredFile::metainfo).toList());
        var roots = files.stream().map(StoredFile::piecesRoot).toList();
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (!roots.contains(entry.root())) {
                entries.remove(entry.root());
                entry.close();
            }
        }
    }

    /** Forces all data to disk and unlocks the directory, even if the disk is full. */
    @Override
    public synchronized void close() throws IOException {
        closed = true;
        notes.close();
        try (lock) {
            try {
                for (StoreEntry entry : entries.values()) {
                    forceToDisk(entry);
                    synchronized (entry) {
                        if (entry.map != null) {
                            entry.sync();
                        }
                    }
                }
            } finally {
                for (StoreEntry entry : entries.values()) {
                    synchronized (entry) {
                        entry.close();
                    }
                }
                entries.clear();
                names.clear();
                integrity.close();
                BusyFiles.reclaim();
            }
        }
    }

    // ----------------------------------------------------------------------------------------------- inside

    private void requireOpen() throws IOException {
        if (closed) {
            throw new IOException(root + " is closed");
        }
    }

    synchronized List<StoreEntry> entries() {
        return List.copyOf(entries.values());
    }

    synchronized StoreEntry entry(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entries.get(piecesRoot);
        if (entry == null) {
            throw new IOException("no file with pieces root " + piecesRoot.toShortHex() + " is in " + root);
        }
        return entry;
    }

    /** Returns the entry. If its file has changed, it forgets the file and throws. */
    private StoreEntry unchanged(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entry(piecesRoot);
        Path path;
        FileFingerprint fingerprint;
        synchronized (entry) {
            path = entry.path;
            fingerprint = entry.fingerprint;
        }
        if (fingerprint != null) {
            try {
                fingerprint.requireStill(path);
            } catch (IOException changed) {
                forget(entry);
                throw changed;
            }
        }
        return entry;
    }

    /** Forgets the files at a path that is about to be replaced. */
    private synchronized void forgetAllAt(Path target) throws IOException {
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (entry.path.equals(target)) {
                forget(entry);
            }
        }
    }

    /** Forgets this entry. A newer entry with the same content stays. */
    private synchronized void forget(StoreEntry entry) throws IOException {
        if (entries.remove(entry.root(), entry)) {
            names.values().removeIf(name -> name.piecesRoot().equals(entry.root()));
            known.forget(entry.root());
        }
        integrity.retire(entry);
    }

    private synchronized void put(StoreEntry entry) throws IOException {
        StoreEntry old = entries.put(entry.metainfo.piecesRoot(), entry);
        if (old != null) {
            integrity.retire(old);
        }
        if (old != null && old.map != null) {
            rename(old.metainfo, entry.metainfo);
        }
        names.put(entry.metainfo.infoHash(), entry.metainfo);
    }

    /** A request by the old info-hash finds the file under its new name. */
    private void rename(Metainfo before, Metainfo now) {
        names.replaceAll((_, name) -> name.equals(before) ? now : name);
    }

    /** @param checked whether it was this process that hashed the file */
    private synchronized StoredFile registerWhole(Metainfo metainfo, Path path, FileFingerprint hashed, boolean checked)
            throws IOException {
        requireOpen();
        StoreEntry there = entries.get(metainfo.piecesRoot());
        if (there != null && there.map == null) {
            if (!there.isUnchanged() || checked && there.isDamagedWhole()) {
                forget(there);
            } else if (isOurs(there) || !StoreFileMover.liesIn(shards, path)) {
                names.put(metainfo.infoHash(), metainfo);
                copies.put(path, new CachedFileHashes(path, hashed, metainfo));
                return there.view(metainfo); // The same bytes under two names are one file.
            }
        }
        var entry = StoreEntry.whole(metainfo, path, FileChannel.open(path, StandardOpenOption.READ), hashed);
        if (checked) {
            entry.checked.or(entry.verified);
        }
        put(entry);
        if (there != null && there.map != null) {
            partialsOf(there).delete(metainfo.piecesRoot());
        }
        known.remember(entry.metainfo, path, hashed);
        return entry.view();
    }

    /**
     * Recovers the state on disk. Torn, changed or missing entries are forgotten, which costs a rehash but never a
     * wrong byte.
     */
    private void recover() throws IOException {
        for (Path directory : List.of(shards, partials.directory(), known.directory())) {
            BusyFiles.reclaim(directory);
            for (Path file : StoreFileMover.list(directory, "tmp")) {
                Files.deleteIfExists(file);
            }
        }
        for (StoreEntry whole : known.recall()) {
            put(whole);
        }
        notes.takeOverMarks(entries.values().stream().filter(this::isOurs).toList());
        for (StoreEntry partial : partials.recover(entries::containsKey)) {
            put(partial);
        }
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (StoredFile.isLoan(entry.metainfo.name())) {
                remove(entry.root());
            }
        }
        KvCacheFolder.deleteTemporary(partialLoans.directory());
    }

    /** From now on no download takes the last of the disk. */
    public void keepReserve() {
        reservedBytes = StoreFileMover.reserveBytes(partials.directory());
    }
}
