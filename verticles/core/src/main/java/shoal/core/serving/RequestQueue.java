package shoal.core.serving;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import org.jspecify.annotations.Nullable;
import shoal.core.scheduling.QueueLimits;

/**
 * The queue of one machine's requests for one model. A window of them is under way, and the rest wait here, where they cost nothing.
 * A request that is under way polls its coordinator, holds a QUIC stream, and is sent again after a failover; the window bounds all
 * of that.
 *
 * <p>Each user has a window of their own, so that the coordinator sees every user, and can share its time fairly.
 *
 * @param <T> a request, which is told apart by {@code equals}
 */
public final class RequestQueue<T> {
    /** A window has so many jobs beyond those that the coordinator runs, so that its batches stay full. */
    private static final int LEAD = 64;

    /** All users together have so many windows. Beyond that they take turns. */
    private static final int WINDOWS = 4;

    private final class User {
        final String name;
        final SequencedSet<T> waiting = new LinkedHashSet<>();
        int requests;
        int jobsUnderWay;

        User(String name) {
            this.name = name;
        }
    }

    private record Entry(String user, int jobs) {}

    private final int sequences;
    private final int capacity;
    private final Map<T, Entry> entries = new HashMap<>();
    private final Map<String, User> users = new LinkedHashMap<>();

    /** The users who have a waiting request and room in their window, in the order of their turns. */
    private final SequencedSet<User> ready = new LinkedHashSet<>();

    private int window;
    private int jobsUnderWay;
    private int failedInARow;

    /** @param sequences {@code coordinator.sequences} @param queue {@code coordinator.queue} */
    public RequestQueue(int sequences, int queue) {
        this.sequences = sequences;
        window = sequences + LEAD;
        capacity = sequences + queue;
    }

    /** The coordinator has so many pipelines from now on, and one user may fill them all. */
    public void setPipelines(int pipelines) {
        window = pipelines * sequences + LEAD;
        users.values().forEach(this::review);
    }

    /** The requests that wait or are under way. */
    public int size() {
        return entries.size();
    }

    /**
     * Adds a request, and returns false if there is no room.
     *
     * @param jobs how many answers the request asks for
     */
    public boolean offer(T request, String name, int jobs) {
        int own = users.get(name) instanceof User known ? known.requests : 0;
        boolean isCrowdedOut = own < QueueLimits.FEW && size() - own >= own + QueueLimits.FEW;
        if (size() >= capacity + (isCrowdedOut ? QueueLimits.RESERVE : 0)) {
            return false;
        }
        User user = users.computeIfAbsent(name, User::new);
        entries.put(request, new Entry(name, Math.clamp(jobs, 1, window)));
        user.requests++;
        user.waiting.add(request);
        review(user);
        return true;
    }

    /** The next request that may go on, which is under way from now; null if there is none. */
    public @Nullable T poll() {
        if (ready.isEmpty() || jobsUnderWay >= WINDOWS * window) {
            return null;
        }
        User user = ready.removeFirst();
        T request = user.waiting.removeFirst();
        int jobs = Objects.requireNonNull(entries.get(request)).jobs;
        user.jobsUnderWay += jobs;
        jobsUnderWay += jobs;
        review(user);
        return request;
    }

    /**
     * Removes a request that is over. Once a whole window has found the model unavailable, the waiting requests share that fate, and do not
     * sit out the same timeout window by window.
     *
     * @param wasUnavailable whether the swarm could not serve it
     * @return the waiting requests that are removed with it, to be refused for the same reason
     */
    public List<T> remove(T request, boolean wasUnavailable) {
        if (!(entries.remove(request) instanceof Entry entry)) {
            return List.of();
        }
        User user = Objects.requireNonNull(users.get(entry.user));
        user.requests--;
        if (!user.waiting.remove(request)) {
            user.jobsUnderWay -= entry.jobs;
            jobsUnderWay -= entry.jobs;
            failedInARow = wasUnavailable ? failedInARow + entry.jobs : 0;
        }
        review(user);
        if (failedInARow < window) {
            return List.of();
        }
        failedInARow = 0;
        List<T> refused =
                users.values().stream().flatMap(each -> each.waiting.stream()).toList();
        refused.forEach(each -> remove(each, false));
        return refused;
    }

    private void review(User user) {
        if (!user.waiting.isEmpty() && user.jobsUnderWay < window) {
            ready.add(user);
        } else {
            ready.remove(user);
        }
        if (user.requests == 0) {
            users.remove(user.name);
        }
    }
}
