package shoal.verticles.store;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.core.swarm.Bitfield;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.disk.KvCacheFolder;

/**
 * The store of one process's model files, whole and partial. Complete files lie under {@code shards} and partial ones under {@code partial}.
 * {@code known} caches the hashes of files anywhere, so that an unchanged file needs no hashing at the start.
 * {@link PieceVerifier} checks their pieces when they are used.
 *
 * <p>This class is thread-safe. Every method blocks on disk, so never call one from an event loop.
 */
public final class ModelFileStore implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelFileStore.class);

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
    private final StoredPieces pieces;
    private final FileAdoption adoption;
    private final StoreQuota quota;
    private final DelayedSync delayedSync;
    private final List<Consumer<StoredFile>> removalListeners = new CopyOnWriteArrayList<>();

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
        pieces = new StoredPieces(this, hasher, notes);
        adoption = new FileAdoption(this, hasher);
        quota = new StoreQuota(this, notes, partials.directory());
        delayedSync = new DelayedSync(known);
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

    public StoredPieces pieces() {
        return pieces;
    }

    public FileAdoption adoption() {
        return adoption;
    }

    public StoreQuota quota() {
        return quota;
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

    /** Returns the file that has been hashed at this path, under either spelling, if it has not changed since. */
    synchronized @Nullable StoredFile recognise(Path path, Path file, FileFingerprint before) throws IOException {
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
        return null;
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
                        : quota.inTheWay(metainfo.piecesRoot(), wantedBytes, metainfo.name(), spared);
                if (going.isEmpty()) {
                    return beginInRoom(entry, metainfo, wantedBytes);
                }
            }
            spared.putAll(quota.evict(going));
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
        delayedSync.begin(whole);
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
                && at(place).noneMatch(other -> notes.isNeeded(other.root()) || quota.isWatched(other.root()));
        boolean isFree = !Files.exists(place, LinkOption.NOFOLLOW_LINKS)
                || at(place)
                        .anyMatch(other -> other == entry
                                || notes.mayEvict(place, other.root()) && !quota.isWatched(other.root()));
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
                delayedSync.begin(entry);
            }
            return entry.view();
        }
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
                    delayedSync.forceToDisk(entry);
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

    void requireOpen() throws IOException {
        if (closed) {
            throw new IOException(root + " is closed");
        }
    }

    synchronized List<StoreEntry> entries() {
        return List.copyOf(entries.values());
    }

    synchronized @Nullable StoreEntry entryOrNull(Hash256 piecesRoot) {
        return entries.get(piecesRoot);
    }

    synchronized StoreEntry entry(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entries.get(piecesRoot);
        if (entry == null) {
            throw new IOException("no file with pieces root " + piecesRoot.toShortHex() + " is in " + root);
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
    synchronized void forget(StoreEntry entry) throws IOException {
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
    synchronized StoredFile registerWhole(Metainfo metainfo, Path path, FileFingerprint hashed, boolean checked)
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
}
