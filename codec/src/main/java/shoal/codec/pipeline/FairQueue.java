package shoal.codec.pipeline;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The sequences that wait for admission. The user with the fewest running sequences goes next, and among equals the one
 * that has waited longest. Preempted and resumed sequences go before all others.
 */
final class FairQueue {
    private final ArrayDeque<Sequence> again = new ArrayDeque<>();
    private final Map<String, ArrayDeque<Sequence>> byUser = new LinkedHashMap<>();
    private final Map<String, Integer> running = new HashMap<>();
    private int size;

    int size() {
        return size;
    }

    void add(Sequence sequence) {
        (sequence.isResuming() ? again : byUser.computeIfAbsent(sequence.request.user(), _ -> new ArrayDeque<>()))
                .addLast(sequence);
        size++;
    }

    /** Returns a preempted sequence to the head of the queue. */
    void putBack(Sequence sequence) {
        running.merge(sequence.request.user(), -1, FairQueue::sum);
        again.addFirst(sequence);
        size++;
    }

    /** Returns the next sequence, or null. */
    @Nullable Sequence peek() {
        if (!again.isEmpty()) {
            return again.peekFirst();
        }
        ArrayDeque<Sequence> best = null;
        int fewest = Integer.MAX_VALUE;
        for (Map.Entry<String, ArrayDeque<Sequence>> user : byUser.entrySet()) {
            int has = running.getOrDefault(user.getKey(), 0);
            if (has < fewest) {
                fewest = has;
                best = user.getValue();
            }
        }
        return best == null ? null : best.peekFirst();
    }

    /** Removes the next sequence from the queue. */
    void begin(Sequence sequence) {
        remove(sequence);
        String user = sequence.request.user();
        running.merge(user, 1, FairQueue::sum);
        ArrayDeque<Sequence> others = byUser.remove(user);
        if (others != null) {
            byUser.put(user, others); // The user moves behind those with the same count.
        }
    }

    /** Notes that a running sequence has ended. */
    void ended(Sequence sequence) {
        running.merge(sequence.request.user(), -1, FairQueue::sum);
    }

    void remove(Sequence sequence) {
        if (again.remove(sequence)) {
            size--;
            return;
        }
        ArrayDeque<Sequence> own = byUser.get(sequence.request.user());
        if (own != null && own.remove(sequence)) {
            size--;
            if (own.isEmpty()) {
                byUser.remove(sequence.request.user());
            }
        }
    }

    private static @Nullable Integer sum(Integer one, Integer other) {
        int sum = one + other;
        return sum == 0 ? null : sum;
    }
}
