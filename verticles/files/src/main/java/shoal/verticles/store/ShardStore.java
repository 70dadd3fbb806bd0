package shoal.verticles.store;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.swarm.Bitfield;

/**
 * The files of one process: whole ones under {@code shards}, partial ones under {@code partial}, and what is known of
 * files anywhere under {@code known}, so that nothing unchanged is hashed twice. Every method blocks on disk: call it from
 * a worker or virtual thread, never from an event loop. Safe for several threads.
 */
public final class ShardStore implements AutoCloseable {
    /**
     * Data is forced to disk so often, while more is written. What came since is hashed again after a crash, which takes a small part of
     * the time that it took to come.
     */
    private static final long SYNC_EVERY_NANOS = 10_000_000_000L;

    /** A file that has become whole is forced to disk so much later, unless the store is closed before. */
    private static final long SETTLE_MILLIS = 2_000;

    private final Path root;
    private final Path shards;
    private final KnownFiles known;
    private final PartialFiles partials;
    private final FileHasher hasher;
    private final StoreLock lock;
    private final StoreNotes notes;
    private final KnownTorrents torrents;
    private final List<Consumer<StoredFile>> removalListeners = new CopyOnWriteArrayList<>();
    private volatile long quotaBytes;
    private final Map<Hash256, StoreEntry> entries = new HashMap<>();
    /** What each info-hash stands for that a file was taken up or asked for under: the same content may have several names. */
    private final Map<InfoHash, Metainfo> names = new HashMap<>();
    /** Where the bytes of other files that are here lie once more: when the one that is read goes, these need not be hashed again. */
    private final Map<Path, KnownFile> copies = new HashMap<>();

    private ShardStore(Path root, Path shards, FileHasher hasher, StoreLock lock) {
        this.root = root;
        this.hasher = hasher;
        this.lock = lock;
        this.shards = shards;
        partials = new PartialFiles(root.resolve("partial"), hasher);
        known = new KnownFiles(root.resolve("known"), shards, () -> hasher);
        notes = new StoreNotes(root);
        torrents = new KnownTorrents(this, root.resolve("torrents"));
    }

    /**
     * Opens a root directory, which is made if it isn't there, and takes up what an earlier process left: whole files that
     * have not changed, partial files with the pieces that can be proven.
     *
     * @throws IOException if another process has it open, or it cannot be written
     */
    public static ShardStore open(Path root, BlockHasher hasher) throws IOException {
        return open(root, root.resolve("shards"), hasher);
    }

    /** The same, with whole files in another directory, which must be on the same disk. */
    public static ShardStore open(Path root, Path shards, BlockHasher hasher) throws IOException {
        Files.createDirectories(root);
        Files.createDirectories(shards);
        Path directory = root.toRealPath();
        Files.createDirectories(directory.resolve("partial"));
        Files.createDirectories(directory.resolve("known"));
        StoreLock lock = StoreLock.take(directory, directory + " is in use");
        try {
            var store = new ShardStore(directory, shards.toRealPath(), new FileHasher(hasher), lock);
            store.notes.open();
            store.recover();
            return store;
        } catch (Throwable failure) {
            lock.close();
            throw failure;
        }
    }

    // ------------------------------------------------------------------------------------- what is kept, and how much

    /** Bounds what lies in this store, whole and partial, in bytes; 0 for no bound. Files that lie elsewhere don't count. */
    public void limit(long bytes) {
        quotaBytes = bytes;
    }

    /** Somebody works with a file: it is not evicted or deleted until as many have {@link #release released} it. */
    public void hold(Hash256 piecesRoot, String who) throws IOException {
        notes.hold(piecesRoot, who);
    }

    public void release(Hash256 piecesRoot, String who) throws IOException {
        notes.release(piecesRoot, who);
    }

    /** Calls back, on the thread that does it, when a file is deleted or evicted. */
    public void onRemoved(Consumer<StoredFile> listener) {
        removalListeners.add(listener);
    }

    private boolean isOurs(StoreEntry entry) {
        return entry.map != null || FileWriter.liesIn(shards, entry.path);
    }

    /**
     * Deletes what was used longest ago until so many bytes more keep to the quota; nothing if the disk has not the room even so, beside
     * what others that are begun will still take.
     */
    private void makeRoom(Hash256 piecesRoot, long wantedBytes, String name) throws IOException {
        List<StoreEntry> own = entries.values().stream().filter(this::isOurs).toList();
        List<StoreEntry> going = Eviction.choose(own, notes, quotaBytes, piecesRoot, wantedBytes, name);
        long freed = going.stream().mapToLong(StoreEntry::heldBytes).sum();
        long promised = own.stream()
                .filter(entry -> !entry.root().equals(piecesRoot))
                .mapToLong(entry -> entry.comingBytes(notes))
                .sum();
        if (freed < wantedBytes) {
            FileWriter.requireSpace(partials.directory(), wantedBytes - freed, promised, name);
        }
        for (StoreEntry entry : going) {
            remove(entry.root());
        }
    }

    /** What computes its hashes. */
    public BlockHasher hasher() {
        return hasher.blocks();
    }

    public KnownTorrents torrents() {
        return torrents;
    }

    /** The directory of the store. */
    public Path root() {
        return root;
    }

    /** Where whole files appear. */
    public Path shardsDirectory() {
        return shards;
    }

    /** All files but loans, whole and partial; one that has several names under each of them. */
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

    /** The same, or the file whose info-hash it would be under this name. */
    public synchronized Optional<StoredFile> find(InfoHash infoHash, String name) {
        return find(infoHash)
                .or(() -> entries.values().stream()
                        .map(entry -> entry.view(entry.metainfo.named(name)))
                        .filter(file -> file.metainfo().infoHash().equals(infoHash))
                        .findFirst());
    }

    // ------------------------------------------------------------------------------------- files already there

    /**
     * Adopts all {@code .gguf} files of a directory, not of those below it; a missing directory has none.
     *
     * @param onProblem is told of a file that can't be adopted; the others are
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
     * Takes up a file where it lies: hashed in one pass, or not at all if it is known and its size, time and inode are
     * what they were. A link lies where it is, and has its own name, not that of what it leads to.
     *
     * @throws IOException if it can't be read, is empty, is a model of which the end is missing, or changes meanwhile
     */
    public StoredFile adopt(Path file) throws IOException {
        return adopt(FileWriter.directoryOf(file), file.toAbsolutePath());
    }

    /**
     * The same for a file anywhere below a directory. Links to folders in between stay in its path, so the store lets go of the file
     * when one of them is deleted.
     */
    public StoredFile adopt(Path directory, Path file) throws IOException {
        Path path = directory.toRealPath().resolve(directory.relativize(file));
        Fingerprint before = Fingerprint.of(path);
        synchronized (this) {
            for (StoreEntry entry : List.copyOf(entries.values())) {
                if (entry.map == null && (entry.path.equals(path) || entry.path.equals(file))) {
                    if (before.equals(entry.fingerprint)) {
                        return entry.view();
                    }
                    forget(entry);
                }
            }
            KnownFile copy = copies.remove(path);
            if (copy != null && before.equals(copy.fingerprint())) {
                return registerWhole(copy.metainfo(), path, before);
            }
        }
        GgufLength.requireAll(path, before.size());
        return registerWhole(hasher.hash(path, before), path, before);
    }

    /**
     * Takes up the file that lies where one is to go, if there is any.
     *
     * @param hash pieces root or info-hash of the one that is to go there
     * @throws IOException if another is in its way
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

    /** Takes up a file only if it has this info-hash. Any other file there stays unknown, and so is not served. */
    public void adoptIfSame(Path file, InfoHash infoHash) throws IOException {
        if (find(infoHash).filter(StoredFile::isWhole).isPresent()
                || !Files.isRegularFile(file)
                || !Files.isReadable(file)
                || Files.size(file) == 0) {
            return;
        }
        Path path = FileWriter.directoryOf(file).toRealPath().resolve(String.valueOf(file.getFileName()));
        Fingerprint before = Fingerprint.of(path);
        Metainfo found = hasher.hash(path, before);
        if (found.infoHash().equals(infoHash)) {
            registerWhole(found, path, before);
        }
    }

    /** One pass over a file that looks like this; where it lies becomes its name. @throws IOException if it changes meanwhile */
    Metainfo hash(Path path, Fingerprint before) throws IOException {
        return hasher.hash(path, before);
    }

    /** Takes up a file where it lies, all of whose pieces were right when it looked like this. @throws IOException if it has changed */
    StoredFile adoptAs(Metainfo metainfo, Path path, Fingerprint verified) throws IOException {
        verified.requireStill(path);
        return registerWhole(metainfo, path, verified);
    }

    /** Whether a file has the right bytes of this piece. */
    boolean hasPiece(Path file, Metainfo metainfo, int piece) throws IOException {
        return hasher.hasPiece(file, metainfo, piece);
    }

    /** Which pieces of a file have the hashes of metainfo; pieces past its end have not. */
    public Bitfield verify(Path file, Metainfo metainfo) throws IOException {
        return hasher.verify(file, metainfo);
    }

    // -------------------------------------------------------------------------------------------- downloading

    /**
     * Makes ready to write pieces of a file, or finds what is there of it already, perhaps under another name and with
     * another piece length: go on with what is returned.
     *
     * @param wantedBytes how much of it will be written: so much must be free, and counts against the quota from now on, as long as
     *     somebody {@link #hold holds} the file
     * @throws IOException if the quota or the disk has not the room
     */
    public synchronized StoredFile begin(Metainfo metainfo, long wantedBytes) throws IOException {
        StoreEntry entry = entries.get(metainfo.piecesRoot());
        if (entry == null || entry.map != null) {
            makeRoom(metainfo.piecesRoot(), wantedBytes, metainfo.name());
        }
        if (entry == null) {
            PartialFiles.requireName(metainfo.name());
            entry = partials.create(metainfo);
            put(entry);
        }
        entry.expectedBytes = entry.heldBytes() + wantedBytes;
        names.putIfAbsent(metainfo.infoHash(), entry.metainfo);
        notes.touch(metainfo.piecesRoot());
        return entry.view();
    }

    /** {@link #begin(Metainfo, long)} for the whole file. */
    public StoredFile begin(Metainfo metainfo) throws IOException {
        long held = find(metainfo.piecesRoot()).map(StoredFile::heldBytes).orElse(0L);
        return begin(metainfo, metainfo.length() - held);
    }

    /**
     * To wait for pieces of a file that is {@link #begin begun}.
     *
     * @throws IOException if it is not
     */
    public Arrival arrival(Hash256 piecesRoot, Arrival.Wish wish) throws IOException {
        return new Arrival(entry(piecesRoot), wish);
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
     * The same for several pieces, whose blocks are hashed side by side.
     *
     * @param pieces different ones
     * @return which of them, by index in pieces, were right
     */
    public BitSet write(Hash256 piecesRoot, int[] pieces, List<ByteBuffer> data) throws IOException {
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
                FileWriter.writeFully(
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
                entry.unsyncedBytes += metainfo.pieces().sizeOf(pieces[i]);
            });
            entry.notifyAll();
            if (entry.syncFailure != null) {
                throw entry.syncFailure;
            }
            if (entry.syncing || System.nanoTime() - entry.syncedNanos < SYNC_EVERY_NANOS) {
                return right;
            }
            entry.syncing = true;
            entry.unsyncedBytes = 0;
        }
        Thread.ofPlatform().daemon().name("store-sync").start(entry::syncWhileOthersWrite);
        return right;
    }

    /** Whether the bytes follow these in memory, as pieces of one frame do: then the system takes them as one, which costs it less. */
    private static boolean isBehind(MemorySegment run, ByteBuffer next) {
        return run.isNative()
                && next.isDirect()
                && MemorySegment.ofBuffer(next).address() == run.address() + run.byteSize();
    }

    /**
     * Moves a file whose pieces are all written to its final place, durably; another file of that name is replaced. A file that
     * was whole before stays. Those who read it meanwhile are not disturbed.
     *
     * @throws IllegalStateException if pieces are missing
     */
    public StoredFile finish(Hash256 piecesRoot) throws IOException {
        return finish(piecesRoot, shards.resolve(entry(piecesRoot).metainfo.name()));
    }

    /**
     * {@link #finish} if all pieces are here, but without waiting for the disk: that the file is known as whole is noted once it has
     * been forced there, soon or when the store is closed. A crash before costs a hash of the file. Of a part, what is here is forced
     * to disk and stays where it is.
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

    /** A provisional file gives way to the whole one that was made of it, whose bytes lie on the store's disk. It {@link #settle settles} like any other. */
    synchronized StoredFile replace(Hash256 standIn, Metainfo metainfo, Path bytes) throws IOException {
        StoreEntry entry = entry(standIn);
        Path place = freePlace(entry);
        forgetAllAt(place);
        FileWriter.moveOrCopy(bytes, place);
        remove(standIn);
        Metainfo named = metainfo.named(String.valueOf(place.getFileName()));
        if (entries.containsKey(named.piecesRoot())) {
            FileWriter.force(place, true);
            return registerWhole(named, place, Fingerprint.of(place));
        }
        var whole =
                StoreEntry.whole(named, place, FileChannel.open(place, StandardOpenOption.READ), Fingerprint.of(place));
        put(whole);
        beginSettling(whole);
        return whole.view();
    }

    /** Under its name, unless a file lies there that is pinned or in use. */
    private Path freePlace(StoreEntry entry) {
        String name = entry.metainfo.name();
        Path place = shards.resolve(name);
        boolean taken = entries.values().stream()
                .anyMatch(other -> other != entry && other.path.equals(place) && notes.isNeeded(other.root()));
        return taken ? shards.resolve(entry.root().toShortHex() + "-" + name) : place;
    }

    /** The same, with a place of the caller's choice; on another file system it is copied there, and appears whole. */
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
            Path place = FileWriter.directoryOf(target).toRealPath().resolve(name);
            forgetAllAt(place);
            FileWriter.moveOrCopy(entry.path, place);
            entry.map.close();
            entry.map = null;
            entry.path = place;
            entry.fingerprint = Fingerprint.of(place);
            Metainfo named = entry.metainfo.named(name);
            rename(entry.metainfo, named);
            names.put(named.infoHash(), named);
            entry.metainfo = named;
            if (durably) {
                FileWriter.syncDirectory(FileWriter.directoryOf(place));
                known.remember(entry.metainfo, place, entry.fingerprint);
            }
            partials.delete(piecesRoot);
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
            // not noted as known: the next start hashes it
        } catch (InterruptedException ended) {
            Thread.currentThread().interrupt();
        }
    }

    /** Does nothing for a file that was moved away, or changed since. Who comes while another is at it waits until it is there. */
    private void forceToDisk(StoreEntry entry) throws IOException {
        synchronized (entry.settlement) {
            Fingerprint whole;
            Path path;
            synchronized (entry) {
                whole = entry.fingerprint;
                path = entry.path;
                if (!entry.settling || entry.closed || whole == null) {
                    return;
                }
                entry.settling = false;
            }
            if (Files.exists(path) && Fingerprint.of(path).equals(whole)) {
                FileWriter.force(path, true);
                FileWriter.syncDirectory(FileWriter.directoryOf(path));
                known.remember(entry.metainfo, path, whole);
            }
        }
    }

    // ------------------------------------------------------------------------------------------------ reading

    /**
     * Verified blocks, mapped: nothing is copied. The mapping lives as long as somebody holds the segment (automatic arena).
     * A file that others shorten while the bytes are used can end the process: for those use {@link #read(Hash256, long,
     * int, ByteBuffer)}.
     *
     * @throws IOException if the file or one of the pieces isn't here, or the file has changed
     */
    public MemorySegment read(Hash256 piecesRoot, long firstBlock, int blockCount) throws IOException {
        StoreEntry entry = unchanged(piecesRoot);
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
        ByteBuffer part;
        FileChannel channel;
        synchronized (entry) {
            int size = (int) entry.requireReadable(firstBlock, blockCount);
            part = target.slice(target.position(), size);
            target.position(target.position() + size);
            channel = entry.channel;
        }
        FileWriter.readFully(channel, part, firstBlock * Pieces.BLOCK_SIZE, entry.path);
    }

    // --------------------------------------------------------------------------------------------- going away

    /** Deletes a file of this store, and forgets one that lies elsewhere. Mapped slices stay valid. Says if it was here. */
    public synchronized boolean remove(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entries.get(piecesRoot);
        if (entry == null) {
            return false;
        }
        StoredFile view = entry.view();
        forget(entry);
        notes.forget(piecesRoot);
        torrents.forget(piecesRoot);
        if (entry.map != null) {
            partials.delete(piecesRoot);
        } else if (isOurs(entry)) {
            Files.deleteIfExists(entry.path);
        }
        removalListeners.forEach(listener -> listener.accept(view));
        return true;
    }

    /** Lets go of whole files that are gone, or are not what they were when they were hashed. Reads none of them. */
    public synchronized void sweep() throws IOException {
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (entry.map == null && !entry.isUnchanged()) {
                StoredFile view = entry.view();
                forget(entry);
                removalListeners.forEach(listener -> listener.accept(view));
            }
        }
    }

    /** What a file is called that is here; none if it is not, or not any more what it was. */
    public synchronized List<Metainfo> names(Hash256 piecesRoot) throws IOException {
        sweep();
        return names.values().stream()
                .filter(name -> name.piecesRoot().equals(piecesRoot))
                .distinct()
                .toList();
    }

    /** No file is called so any more; where its content lies under another name it stays. Gives {@link #names} that are left. */
    public synchronized List<Metainfo> forgetName(Metainfo gone) throws IOException {
        StoreEntry entry = entries.get(gone.piecesRoot());
        if (entry != null && !gone.equals(entry.metainfo)) {
            names.values().removeIf(gone::equals);
        }
        return names(gone.piecesRoot());
    }

    /** Lets go of all files and names but these, until the store is opened again: what is known of them stays on disk. */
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

    /** Forces all data to disk and lets go of the directory. */
    @Override
    public synchronized void close() throws IOException {
        for (StoreEntry entry : entries.values()) {
            forceToDisk(entry);
            synchronized (entry) {
                if (entry.map != null) {
                    entry.sync();
                }
                entry.close();
            }
        }
        entries.clear();
        names.clear();
        lock.close();
    }

    // ----------------------------------------------------------------------------------------------- inside

    private synchronized StoreEntry entry(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entries.get(piecesRoot);
        if (entry == null) {
            throw new IOException("no file with pieces root " + piecesRoot.toShortHex() + " is in " + root);
        }
        return entry;
    }

    /** The entry, unless its file has changed: that is forgotten, and an exception. */
    private StoreEntry unchanged(Hash256 piecesRoot) throws IOException {
        StoreEntry entry = entry(piecesRoot);
        Path path;
        Fingerprint fingerprint;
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

    /** What lies there is about to be replaced. */
    private synchronized void forgetAllAt(Path target) throws IOException {
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (entry.path.equals(target)) {
                forget(entry);
            }
        }
    }

    /** Lets go of a file as it was; if the same content has come anew meanwhile, that stays. */
    private synchronized void forget(StoreEntry entry) throws IOException {
        if (entries.remove(entry.root(), entry)) {
            names.values().removeIf(name -> name.piecesRoot().equals(entry.root()));
            known.forget(entry.root());
        }
        entry.close();
    }

    private synchronized void put(StoreEntry entry) throws IOException {
        StoreEntry old = entries.put(entry.metainfo.piecesRoot(), entry);
        if (old != null) {
            old.close();
        }
        if (old != null && old.map != null) {
            rename(old.metainfo, entry.metainfo);
        }
        names.put(entry.metainfo.infoHash(), entry.metainfo);
    }

    /** Who asks by the old info-hash finds the file under its new name. */
    private void rename(Metainfo before, Metainfo now) {
        names.replaceAll((_, name) -> name.equals(before) ? now : name);
    }

    private synchronized StoredFile registerWhole(Metainfo metainfo, Path path, Fingerprint hashed) throws IOException {
        StoreEntry there = entries.get(metainfo.piecesRoot());
        if (there != null && there.map == null) {
            if (!there.isUnchanged()) {
                forget(there);
            } else if (isOurs(there) || !FileWriter.liesIn(shards, path)) {
                names.put(metainfo.infoHash(), metainfo);
                copies.put(path, new KnownFile(path, hashed, metainfo));
                return there.view(metainfo); // the same bytes under two names are one file
            }
        }
        var entry = StoreEntry.whole(metainfo, path, FileChannel.open(path, StandardOpenOption.READ), hashed);
        put(entry);
        if (there != null && there.map != null) {
            partials.delete(metainfo.piecesRoot());
        }
        known.remember(entry.metainfo, path, hashed);
        return entry.view();
    }

    /** Takes up what is on disk. What is torn, changed or gone is forgotten: it costs a hash, never a wrong byte. */
    private void recover() throws IOException {
        for (Path directory : List.of(shards, partials.directory(), known.directory())) {
            for (Path file : FileWriter.list(directory, "tmp")) {
                Files.deleteIfExists(file);
            }
        }
        for (StoreEntry whole : known.recall()) {
            put(whole);
        }
        for (StoreEntry partial : partials.recover(entries::containsKey)) {
            put(partial);
        }
        for (StoreEntry entry : List.copyOf(entries.values())) {
            if (StoredFile.isLoan(entry.metainfo.name())) {
                remove(entry.root());
            }
        }
    }
}
