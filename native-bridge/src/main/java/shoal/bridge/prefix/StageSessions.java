package shoal.bridge.prefix;

import java.util.Optional;
import shoal.bridge.kernel.SequenceMemory;

/** The sequences of one stage of a pipeline. Both methods block. */
public interface StageSessions {
    SharedStage shared();

    /**
     * A fork of a session at the last page boundary, up to a length, from which it can resume. The caller closes it.
     *
     * @return empty if the session is gone
     */
    Optional<SequenceMemory> fork(long session, int most);

    /** The stage owns the memory from now on, also if this fails because it has left the pipeline. */
    void adopt(long session, SequenceMemory memory);
}
