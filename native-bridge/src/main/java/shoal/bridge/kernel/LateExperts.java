package shoal.bridge.kernel;

import java.util.Set;

/** Is told when a batch has waited long for experts, and may end the batch by throwing, so that other sequences go on. */
public interface LateExperts {
    /** For how long no expert may come before this is told. */
    long patienceNanos();

    /** @param sequences those that need these experts */
    void waiting(int layer, int[] experts, Set<SequenceMemory> sequences);
}
