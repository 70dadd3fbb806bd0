package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.List;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.device.NumberedBlocks;

/** The pages, or states, of a stage. */
final class Blocks extends NumberedBlocks {
    /** This state is never handed out, and stays zeros. */
    static final int ZERO_STATE = 0;

    final PageLayout layout = new PageLayout();

    private final GgmlStage stage;
    private final CachePart.Pool pool;

    Blocks(GgmlStage stage, CachePart.Pool pool) {
        this.stage = stage;
        this.pool = pool;
        if (pool == CachePart.Pool.STATES) {
            take(); // ZERO_STATE
        }
    }

    /** How many blocks the pool's tensors must hold. */
    int slots() {
        return Math.max(end(), layout.slots());
    }

    @Override
    protected void copyBlock(int from, int to) {
        stage.copyBlock(pool, from, to);
    }

    @Override
    public void copy(int part, List<Integer> blocks, MemorySegment host, boolean inwards) {
        stage.copyBlocks(part, blocks, 0, host, inwards);
    }
}
