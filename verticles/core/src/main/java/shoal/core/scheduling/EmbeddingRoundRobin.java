package shoal.core.scheduling;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Round robin over the users of an {@link EmbeddingQueue}, and over the requests of each. A stage holds the keys and values of one
 * unfinished text, so a second long text waits for the first.
 */
final class EmbeddingRoundRobin {
    private static final class User {
        final SequencedSet<EmbeddingRequest> ready = new LinkedHashSet<>();

        /** Long texts whose turn came while another was unfinished. */
        final SequencedSet<EmbeddingRequest> blocked = new LinkedHashSet<>();

        int requests;
    }

    private final Map<String, User> users = new HashMap<>();
    private final SequencedSet<User> ready = new LinkedHashSet<>();
    private final SequencedSet<User> blocked = new LinkedHashSet<>();
    private @Nullable EmbeddingRequest unfinished;

    boolean has(String user) {
        return users.containsKey(user);
    }

    /** A user's only request goes first. */
    void add(EmbeddingRequest request) {
        User user = users.computeIfAbsent(request.user, _ -> new User());
        if (user.requests++ == 0) {
            ready.addFirst(user);
        }
        update(request);
    }

    void remove(EmbeddingRequest request) {
        User user = unlist(request);
        list(user);
        if (--user.requests == 0) {
            users.remove(request.user);
        }
    }

    /** Puts a request behind the others of its user, if it has more to send. */
    void update(EmbeddingRequest request) {
        User user = unlist(request);
        if (!request.isSent()) {
            user.ready.add(request);
        }
        unfinished = request.nextPosition > 0 ? request : unfinished;
        list(user);
    }

    /** The request whose turn it is, or null. */
    @Nullable EmbeddingRequest next() {
        if (unfinished == null && !blocked.isEmpty()) {
            return blocked.getFirst().blocked.getFirst();
        }
        while (!ready.isEmpty()) {
            User user = ready.getFirst();
            EmbeddingRequest first = user.ready.getFirst();
            if (unfinished == null || unfinished == first || !first.needsParts()) {
                return first;
            }
            user.blocked.add(user.ready.removeFirst());
            list(user);
        }
        return null;
    }

    @Nullable EmbeddingRequest nextOf(String name) {
        return users.get(name) instanceof User user && !user.ready.isEmpty() ? user.ready.getFirst() : null;
    }

    /** Takes a request's next batch, which ends its turn and its user's. */
    List<int[]> take(EmbeddingRequest request) {
        User user = users.get(request.user);
        ready.remove(user);
        if (request.needsParts()) {
            blocked.remove(user);
        }
        List<int[]> texts = request.take();
        update(request);
        return texts;
    }

    private User unlist(EmbeddingRequest request) {
        User user = Objects.requireNonNull(users.get(request.user));
        user.ready.remove(request);
        user.blocked.remove(request);
        unfinished = unfinished == request ? null : unfinished;
        return user;
    }

    private void list(User user) {
        list(user, ready, !user.ready.isEmpty());
        list(user, blocked, !user.blocked.isEmpty());
    }

    private static void list(User user, Set<User> among, boolean belongs) {
        if (belongs) {
            among.add(user);
        } else {
            among.remove(user);
        }
    }
}
