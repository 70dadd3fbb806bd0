package shoal.engine.prefix;

import java.util.Optional;
import java.util.function.Consumer;
import shoal.bridge.kernel.SequenceMemory;

/** The sequences of one stage of a pipeline. Its methods block.  */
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

    /** Shows a session's memory to a reader, in the stage's turn. @throws IllegalStateException if the session is gone */
    void read(long session, Consumer<SequenceMemory> reader);

    /** Lets a writer append to a session from this position on. @throws IllegalStateException if the session is elsewhere */
    void append(long session, int from, Consumer<SequenceMemory> writer);

    /** Whether it only prefills prompts, so that it may compute within another stage's pages. */
    boolean isSection();
}
