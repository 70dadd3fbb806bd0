package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** The disk space that a store's models leave to KV caches, within the store's quota and the disk's reserve. Thread-safe and blocking. */
public final class KvDiskQuota {
    private final ModelFileStore store;

    /** For each running download outside the store, what caches may take until it ends. */
    private final Map<Object, Long> ceilings = new ConcurrentHashMap<>();

    private volatile @Nullable Caches caches;
    private volatile long outsideBytes;

    /** Files that give way to models. The store calls them under its lock, so they must not call it under theirs. */
    public interface Caches {
        long bytes();

        void shrinkTo(long limitBytes) throws IOException;
    }

    KvDiskQuota(ModelFileStore store) {
        this.store = store;
    }

    public void use(Caches given) {
        caches = given;
    }

    long heldBytes() {
        return caches instanceof Caches held ? held.bytes() : 0;
    }

    /** What all caches may take together. It may be negative. */
    public long limitBytes() {
        return ceilings.values().stream().reduce(limitBeside(0, store.root()), Math::min);
    }

    private long limitBeside(long modelBytes, Path folder) {
        long onDisk = store.root().toFile().getUsableSpace() + heldBytes() - StoreFileMover.reserveBytes(store.root());
        return Math.min(
                        onDisk - (sharesDiskWith(folder) ? modelBytes : 0),
                        store.quota().quotaLeft() - outsideBytes - modelBytes)
                - store.quota().comingBytes();
    }

    /** It compares sizes, since {@code Files.getFileStore} fails in a chroot, and tells the volumes of one pool apart. */
    boolean sharesDiskWith(Path folder) {
        return folder.toFile().getTotalSpace() == store.root().toFile().getTotalSpace();
    }

    /** Evicts caches until so many more bytes of models fit into the store. */
    void giveWay(long modelBytes) throws IOException {
        if (caches instanceof Caches held) {
            held.shrinkTo(limitBytes() - modelBytes);
        }
    }

    /** Sets the bytes of the models that count against the quota, but lie outside the store. */
    public void countOutside(long bytes) throws IOException {
        outsideBytes = bytes;
        giveWay(0);
    }

    /** Evicts caches for a download that passes by the store, and keeps that room free until it is {@link #release released}. */
    public void setAside(Object download, Path folder, long bytes) throws IOException {
        ceilings.put(download, limitBeside(bytes, folder));
        giveWay(0);
    }

    public void release(Object download) {
        ceilings.remove(download);
    }
}
