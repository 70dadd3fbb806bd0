package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.List;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.PagedSequence;

/** The pages and states of one sequence of a {@link GgmlStage}. They are void once the stage has lost its cache. */
final class GgmlSequence extends PagedSequence<Integer> {
    final GgmlStage stage;

    /** {@link GgmlStage#losses} when its first position was written. */
    private int losses;

    GgmlSequence(GgmlStage stage, int capacity) {
        super(stage.program.cache(), capacity, stage::blocks, stage.kernels);
        this.stage = stage;
        losses = stage.losses();
    }

    /** Whether so many first positions are intact. A sequence that keeps none begins anew. */
    boolean keeps(int positions) {
        if (positions == 0) {
            losses = stage.losses();
        }
        return losses == stage.losses();
    }

    private void requireIntact() {
        if (!keeps(length())) {
            throw new CacheLostException(false);
        }
    }

    @Override
    protected void copyState(int part, Integer block, int at, MemorySegment host, boolean inwards) {
        stage.copyBlocks(part, List.of(block), at, host, inwards);
    }

    @Override
    protected Object exportLock() {
        return this;
    }

    @Override
    public GgmlSequence fork(int positions) {
        var fork = new GgmlSequence(stage, capacity());
        fork.losses = losses;
        fork.beginAs(this, positions);
        return fork;
    }

    @Override
    public void copyFrom(KeyValuePages from) {
        requireIntact();
        super.copyFrom(from);
    }

    @Override
    public void copyTo(KeyValuePages to) {
        super.copyTo(to);
        requireIntact();
    }

    @Override
    public void copyPartTo(int part, int first, int end, MemorySegment to) {
        super.copyPartTo(part, first, end, to);
        requireIntact();
    }

    @Override
    public void copySnapshotTo(int at, MemorySegment to) {
        super.copySnapshotTo(at, to);
        requireIntact();
    }
}
