package shoal.verticles.experts;

import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.engine.expert.ExpertCache;
import shoal.engine.model.Stage;

/** The experts of some layers of a file, as other machines may use them. Safe for several threads. */
public final class HeldStage {
    private final Hash256 piecesRoot;
    private final LayerRange layers;
    private final ExpertRegistry registry;
    private final @Nullable Paged paged;
    private final ReadWriteLock inUse = new ReentrantReadWriteLock();
    private volatile @Nullable Stage stage;

    /**
     * @param firstLimitBytes its share of the node's limit when it was opened
     * @param mostBytes the largest share that it can take
     * @param source null on a node without a network
     */
    record Paged(
            ExpertCache cache,
            long firstLimitBytes,
            long mostBytes,
            @Nullable HolderSource source) {}

    /** @param paged null if all experts are mapped */
    HeldStage(Hash256 piecesRoot, LayerRange layers, ExpertRegistry registry, @Nullable Paged paged) {
        this.piecesRoot = piecesRoot;
        this.layers = layers;
        this.registry = registry;
        this.paged = paged;
    }

    public Hash256 piecesRoot() {
        return piecesRoot;
    }

    public LayerRange layers() {
        return layers;
    }

    public ExpertRegistry registry() {
        return registry;
    }

    /** Null if all experts are mapped. */
    public @Nullable ExpertCache cache() {
        return paged == null ? null : paged.cache();
    }

    public @Nullable HolderSource source() {
        return paged == null ? null : paged.source();
    }

    @Nullable Paged paged() {
        return paged;
    }

    /** What it has given up of its first limit, for later stages of its node. */
    public long yieldedBytes() {
        return paged == null ? 0 : paged.firstLimitBytes() - paged.cache().limitBytes();
    }

    boolean overlaps(Hash256 root, LayerRange others) {
        return piecesRoot.equals(root) && layers.first() <= others.last() && others.first() <= layers.last();
    }

    /** From now on its experts can be computed one by one. */
    public void computeWith(Stage whole) {
        stage = whole;
    }

    /** Waits for the experts that are being computed. Call it before the stage is closed. */
    public void retire() {
        inUse.writeLock().lock();
        stage = null;
        inUse.writeLock().unlock();
    }

    /** The experts that it can hand out or compute without a disk. */
    public List<ExpertId> inMemory() {
        if (stage == null) {
            return List.of();
        }
        HolderSource source = source();
        return paged == null ? registry.all() : source == null ? paged.cache().resident() : source.provable();
    }

    /** Computes an expert if it is in memory; null otherwise. */
    public float @Nullable [] runResident(ExpertId id, float[] rows) {
        if (!registry.contains(id)) {
            return null;
        }
        if (paged == null) {
            return run(id, rows);
        }
        var result = new AtomicReference<float @Nullable []>();
        paged.cache().readResident(id, _ -> result.set(run(id, rows)));
        return result.get();
    }

    /** Computes an expert, and fetches it if it must. Null if the stage is not open. */
    float @Nullable [] run(ExpertId id, float[] rows) {
        inUse.readLock().lock();
        try {
            Stage open = stage;
            return open == null ? null : open.runExpert(registry.layers().indexOf(id.layer()), id.expert(), rows);
        } finally {
            inUse.readLock().unlock();
        }
    }
}
