package shoal.engine.model;

import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorPlaces;
import shoal.core.placement.MemoryAccount;

/**
 * What a stage will take, known before anything is loaded.
 *
 * @param weightsBytes mapped, so shared with the page cache
 * @param cacheBytesPerToken for each position of each sequence, the draft block's included
 * @param snapshotBytes for each sequence, and at most as much again for each of its snapshots
 */
public record StageMemory(long weightsBytes, long cacheBytesPerToken, long snapshotBytes) {
    public StageMemory(long weightsBytes, long cacheBytesPerToken) {
        this(weightsBytes, cacheBytesPerToken, 0);
    }

    /** Reads the header of a whole model or of the shard that has the range. */
    public static StageMemory of(Gguf header, ModelLayout layout, LayerRange range, CacheType cacheType) {
        var places = new TensorPlaces(header);
        long bytes = header.tensors().stream()
                .filter(tensor -> places.isNeeded(tensor.name(), range))
                .mapToLong(places::memoryBytes)
                .sum();
        CacheShape shape = layout.cacheWithDraft(range, cacheType);
        return new StageMemory(bytes, shape.bytesPerPosition(), shape.snapshotBytes());
    }

    /** As the account of memory counts it. */
    public MemoryAccount.Stage inAccount() {
        return new MemoryAccount.Stage(weightsBytes, cacheBytesPerToken, snapshotBytes);
    }

    /** Without weights that stay on the disk or with peers. */
    public StageMemory less(long pagedOutBytes) {
        return new StageMemory(weightsBytes - pagedOutBytes, cacheBytesPerToken, snapshotBytes);
    }

    /** With so many sequences of so many positions each, and no snapshots. */
    public long totalBytes(int sequences, int positions) {
        return weightsBytes + sequences * (cacheBytesPerToken * positions + snapshotBytes);
    }
}
