package shoal.bridge.kernel;

import java.util.Set;

/**
 * A listener for a batch that has waited long for experts. It may end the batch by throwing, so that other sequences
 * can continue.
 */
public interface LateExperts {
    /** Returns how long no expert may arrive before this listener is called. */
    long patienceNanos();

    /** @param sequences those that need these experts */
    void waiting(int layer, int[] experts, Set<SequenceMemory> sequences);
}
