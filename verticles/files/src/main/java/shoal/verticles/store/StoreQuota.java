package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Hash256;
import shoal.verticles.disk.BusyFiles;

/** Keeps a store within its quota and its disk: says how much room is left, and evicts files for more. It shares the store's lock. */
public final class StoreQuota {
    private final ModelFileStore store;
    private final StoreSidecarFiles notes;
    private final Path partials;
    private volatile long reservedBytes;

    private volatile long quotaBytes;

    private volatile EvictionGuard guard = EvictionGuard.NONE;

    StoreQuota(ModelFileStore store, StoreSidecarFiles notes, Path partials) {
        this.store = store;
        this.notes = notes;
        this.partials = partials;
    }

    /** Whether the guard wants to be asked before this file goes. */
    boolean isWatched(Hash256 piecesRoot) {
        return guard.watches(piecesRoot);
    }

    /** Sets the quota for complete and partial files in bytes, or 0 for none. Files outside the store do not count. */
    public void limit(long bytes) throws IOException {
        quotaBytes = bytes;
        store.caches().giveWay(0);
    }

    /** From now on the store asks it before it evicts a file, or gives its name to another. */
    public void guardWith(EvictionGuard next) {
        synchronized (store) {
            if (guard instanceof PendingEvictionGuard pending) {
                pending.become(next);
            }
            guard = next;
        }
    }

    /** Unless the store has a guard, evictions wait from now on until it {@link #guardWith gets one}. */
    public void expectGuard() {
        synchronized (store) {
            if (guard == EvictionGuard.NONE) {
                guard = new PendingEvictionGuard();
            }
        }
    }

    /** From now on no download takes the last of the disk. */
    public void keepReserve() {
        reservedBytes = StoreFileMover.reserveBytes(partials);
    }

    /**
     * How much may be written to a folder, by its disk and by the quota, without evicting more than KV store.caches(). It may be negative.
     *
     * @param outsideBytes what counts against the quota beside the store's own files
     */
    public long roomIn(Path folder, long outsideBytes) {
        synchronized (store) {
            long free = folder.toFile().getUsableSpace() - reservedBytes;
            return Math.min(
                    free
                            + (store.caches().sharesDiskWith(folder)
                                    ? store.caches().heldBytes()
                                    : 0),
                    quotaLeft() - outsideBytes);
        }
    }

    long quotaLeft() {
        synchronized (store) {
            return quotaBytes == 0
                    ? Long.MAX_VALUE
                    : quotaBytes
                            - store.entries().stream()
                                    .map(StoreEntry::root)
                                    .mapToLong(store::ownBytes)
                                    .sum();
        }
    }

    /** What running downloads will still write. */
    long comingBytes() {
        synchronized (store) {
            return store.entries().stream()
                    .filter(store::isOurs)
                    .mapToLong(entry -> entry.comingBytes(notes))
                    .sum();
        }
    }

    /**
     * Names the least recently used files that must go for the wanted bytes to fit the quota.
     *
     * @throws IOException if the quota or the disk would lack room even then, counting what other downloads have reserved
     */
    List<Hash256> inTheWay(Hash256 piecesRoot, long wantedBytes, String name, Map<Hash256, String> spared)
            throws IOException {
        BusyFiles.reclaim();
        List<StoreEntry> own = store.entries().stream().filter(store::isOurs).toList();
        List<StoreEntry> going = StoreEviction.choose(own, notes, quotaBytes, piecesRoot, wantedBytes, name, spared);
        long freed = store.caches().heldBytes()
                + going.stream().mapToLong(StoreEntry::heldBytes).sum();
        long promised = own.stream()
                .filter(entry -> !entry.root().equals(piecesRoot))
                .mapToLong(entry -> entry.comingBytes(notes))
                .sum();
        if (freed < wantedBytes) {
            StoreFileMover.requireSpace(partials, wantedBytes - freed, promised, reservedBytes, name);
        }
        return going.stream().map(StoreEntry::root).toList();
    }

    /** Deletes a file that Shoal wrote here, unless it is pinned or in use, or the guard refuses. Returns whether no such file is left. */
    public boolean evict(Hash256 piecesRoot) throws IOException {
        if (!isEvictable(piecesRoot)) {
            return store.ownBytes(piecesRoot) == 0 || store.isUsersOwn(piecesRoot) || store.isPinned(piecesRoot);
        }
        return evict(List.of(piecesRoot)).isEmpty() && store.find(piecesRoot).isEmpty();
    }

    /** The store must not be locked. Returns what the guard has refused, and then deletes nothing. */
    Map<Hash256, String> evict(List<Hash256> going) throws IOException {
        return guard.clear(going, () -> {
            synchronized (store) {
                store.requireOpen();
                for (Hash256 root : going) {
                    if (isEvictable(root)) { // It may have come into use meanwhile.
                        store.remove(root);
                    }
                }
            }
        });
    }

    private boolean isEvictable(Hash256 piecesRoot) {
        synchronized (store) {
            return store.entryOrNull(piecesRoot) instanceof StoreEntry entry
                    && store.isOurs(entry)
                    && StoreEviction.mayGo(entry, notes);
        }
    }
}
