package shoal.engine.expert;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertPaging;
import shoal.codec.expert.ExpertId;

/** One expert's state in the cache. It is changed under the cache's lock, and its buffer is read only while it is held. */
final class CachedExpert implements ExpertPaging.Resident {
    enum State {
        ABSENT,
        LOADING,
        READY
    }

    final ExpertId id;
    final SlotPool pool;
    State state = State.ABSENT;

    /** Turns and readers that wait for it or use it. */
    int holds;

    /** Whether this node was told to keep it. */
    boolean pinned;

    /** Whether a prefetch brought it, and no token has used it since. */
    boolean unproven;

    /** The chance with which it was guessed for its layer's next turn, while it was not in memory; else 0. */
    float guessedWith;

    /** Why the last read failed. */
    @Nullable IOException failure;

    @Nullable MemorySegment slot;

    @Nullable ExpertBuffer buffer;

    CachedExpert(ExpertId id, SlotPool pool) {
        this.id = id;
        this.pool = pool;
    }

    @Override
    public int expert() {
        return id.expert();
    }

    @Override
    public MemorySegment part(int index) {
        return Objects.requireNonNull(buffer).part(index);
    }
}
