package shoal.core.scheduling;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import org.jspecify.annotations.Nullable;

/**
 * The sequences that wait for admission. The user with the fewest running sequences goes next, and among equals the one
 * that has waited longest. Preempted and resumed sequences go before all others, but for users whom theirs {@link #crowds}.
 */
final class FairWaitingQueue {

    /** The last sequence that a user has under way gives way to others so often, and then runs to its end. */
    private static final int MOST_PASSED_OVER = 4;

    private final SequencedSet<Sequence> again = new LinkedHashSet<>();
    private final Map<String, SequencedSet<Sequence>> byUser = new LinkedHashMap<>();
    private final Map<String, Integer> running = new HashMap<>();

    /** Those that run and those that wait. */
    private final Map<String, Integer> requests = new HashMap<>();

    private final IntMultiset requestCounts = new IntMultiset();
    private final IntMultiset contexts = new IntMultiset();
    private int size;

    int size() {
        return size;
    }

    /** The longest {@link Sequence#neededContext} in the queue. */
    int neededContext() {
        return contexts.max();
    }

    void add(Sequence sequence) {
        (sequence.isResuming() ? again : byUser.computeIfAbsent(sequence.user, _ -> new LinkedHashSet<>()))
                .addLast(sequence);
        count(sequence.user, 1);
        size++;
        contexts.add(sequence.neededContext());
    }

    /** Whether one user has so many more requests than another that they give way to the other's. */
    boolean crowds(String one, String other) {
        return requests.getOrDefault(one, 0) >= requests.getOrDefault(other, 0) + QueueLimits.FEW;
    }

    boolean hasOneUser() {
        return requests.size() == 1;
    }

    boolean isCrowded(String user) {
        return requests.size() > 1 && requestCounts.max() >= requests.getOrDefault(user, 0) + QueueLimits.FEW;
    }

    int waiting(String user) {
        return byUser.get(user) instanceof SequencedSet<Sequence> own ? own.size() : 0;
    }

    /** Whether a running sequence is to be preempted rather than let another lack a slot or pages. */
    boolean givesWay(Sequence victim, Sequence other) {
        int has = running.getOrDefault(victim.user, 0);
        int beside = running.getOrDefault(other.user, 0) - (other.active ? 1 : 0);
        return crowds(victim.user, other.user)
                && (beside == 0 || beside + 2 <= has)
                && (has > 1 || victim.passedOver < MOST_PASSED_OVER);
    }

    /** Whether a sequence waits for the first time. */
    boolean isNew(Sequence sequence) {
        return firstAgain() != sequence;
    }

    /** Returns a preempted sequence to the head of the queue. */
    void putBack(Sequence sequence) {
        running.merge(sequence.user, -1, FairWaitingQueue::sum);
        again.addFirst(sequence);
        size++;
        contexts.add(sequence.neededContext());
    }

    /** Returns the next sequence, or null. */
    @Nullable Sequence peek() {
        Sequence first = firstAgain();
        if (first != null && requests.getOrDefault(first.user, 0) <= QueueLimits.FEW) {
            return first;
        }
        SequencedSet<Sequence> best = null;
        int fewest = Integer.MAX_VALUE;
        for (Map.Entry<String, SequencedSet<Sequence>> user : byUser.entrySet()) {
            int has = running.getOrDefault(user.getKey(), 0);
            if (has < fewest && (first == null || mayOvertake(user.getKey(), first))) {
                fewest = has;
                best = user.getValue();
            }
            if (fewest == 0) {
                break; // Few users have a running sequence, so the search ends early in any crowd.
            }
        }
        return best == null ? first : best.getFirst();
    }

    private boolean mayOvertake(String user, Sequence first) {
        int has = running.getOrDefault(first.user, 0);
        return crowds(first.user, user)
                && running.getOrDefault(user, 0) <= has
                && (has > 0 || first.passedOver < MOST_PASSED_OVER);
    }

    /** Removes the next sequence from the queue. */
    void begin(Sequence sequence) {
        if (firstAgain() instanceof Sequence first && first != sequence && !running.containsKey(first.user)) {
            first.passedOver++;
        }
        remove(sequence);
        count(sequence.user, 1);
        String user = sequence.user;
        running.merge(user, 1, FairWaitingQueue::sum);
        SequencedSet<Sequence> others = byUser.remove(user);
        if (others != null) {
            byUser.put(user, others); // The user moves behind those with the same count.
        }
    }

    /** Notes that a running sequence has ended. */
    void ended(Sequence sequence) {
        count(sequence.user, -1);
        running.merge(sequence.user, -1, FairWaitingQueue::sum);
    }

    void remove(Sequence sequence) {
        SequencedSet<Sequence> own = byUser.get(sequence.user);
        if (again.remove(sequence) || own != null && own.remove(sequence)) {
            size--;
            contexts.remove(sequence.neededContext());
            count(sequence.user, -1);
            if (own != null && own.isEmpty()) {
                byUser.remove(sequence.user);
            }
        }
    }

    private @Nullable Sequence firstAgain() {
        return again.isEmpty() ? null : again.getFirst();
    }

    private void count(String user, int change) {
        requestCounts.remove(requests.getOrDefault(user, 0));
        if (requests.merge(user, change, FairWaitingQueue::sum) instanceof Integer now) {
            requestCounts.add(now);
        }
    }

    private static @Nullable Integer sum(Integer one, Integer other) {
        int sum = one + other;
        return sum == 0 ? null : sum;
    }
}
