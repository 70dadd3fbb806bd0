package shoal.verticles.api.kept;

import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;

/** The kept answers of one machine, within their budget of memory and time. */
final class KeptAnswerStore {
    static final long CAPACITY = 64 << 20;
    static final Duration KEPT = Duration.ofDays(1);

    /** Of one user. Nobody needs to stay connected for them, so nothing else would bound the work that one can leave behind. */
    static final int MAX_RUNNING = 8;

    /** Questions with pictures must not push out the answers that wait for others. */
    private static final double RUNNING_SHARE = 0.75;

    private final long capacity;
    private final Consumer<KeptAnswer> removed;
    private final Map<String, KeptAnswer> answers = new LinkedHashMap<>();
    private final Map<KeptAnswer, Counted> counted = new HashMap<>();
    private final Map<String, Share> shares = new HashMap<>();
    private long bytes;
    private long runningBytes;

    /** Answers of one user in one state, the oldest first. */
    private static final class Pile {
        final SequencedSet<KeptAnswer> answers = new LinkedHashSet<>();
        long bytes;
    }

    /** One user's answers, in the order in which they make room. */
    private record Share(Pile fetched, Pile finished, Pile running) {
        Stream<KeptAnswer> oldest() {
            return Stream.of(fetched, finished, running)
                    .filter(pile -> !pile.answers.isEmpty())
                    .map(pile -> pile.answers.getFirst());
        }
    }

    private record Counted(Pile pile, long bytes, boolean runs) {}

    /** @param removed is told of each answer that leaves */
    KeptAnswerStore(long capacity, Consumer<KeptAnswer> removed) {
        this.removed = removed;
        this.capacity = capacity;
    }

    /** Another's answer counts as unknown. */
    @Nullable KeptAnswer find(String id, String user) {
        return answers.get(id) instanceof KeptAnswer kept && Users.mayRead(user, kept.user) ? kept : null;
    }

    List<KeptAnswer> all() {
        return List.copyOf(answers.values());
    }

    /** @throws ApiException if running answers leave no room */
    KeptAnswer add(KeptAnswer answer) {
        if (answers.containsKey(answer.id)) {
            throw ApiException.refused("that id is taken. Draw another at random");
        }
        if (!answer.isOver()
                && (shares.get(answer.user) instanceof Share own && own.running.answers.size() >= MAX_RUNNING
                        || runningBytes + answer.replica.sizeBytes() > RUNNING_SHARE * capacity)) {
            throw ApiException.busy("too many answers are being written. Wait for one, or stop one");
        }
        answers.put(answer.id, answer);
        count(answer);
        makeRoom();
        return answer;
    }

    void remove(KeptAnswer answer) {
        answers.remove(answer.id, answer);
        count(answer);
        removed.accept(answer);
    }

    boolean holds(KeptAnswer answer) {
        return answer.equals(answers.get(answer.id));
    }

    /** Drops what has expired, and what has outgrown the budget. */
    void tidy(long nowNanos) {
        all().stream()
                .filter(each -> each.isOver() && nowNanos - each.replica.newsNanos() > KEPT.toNanos())
                .forEach(this::remove);
        makeRoom();
    }

    /** Beyond the budget, the user who holds most loses the oldest answer: a fetched one, else a finished one, else one that runs. */
    private void makeRoom() {
        while (bytes > capacity) {
            Share fullest = Collections.max(
                    shares.values(),
                    Comparator.comparingLong((Share each) -> each.fetched.bytes + each.finished.bytes)
                            .thenComparingLong(each -> each.running.bytes));
            remove(fullest.oldest().findFirst().orElseThrow());
        }
    }

    /** Brings the sums up to date with one answer, so that a new one need not walk through a day's. */
    void count(KeptAnswer answer) {
        Share share = shares.computeIfAbsent(answer.user, _ -> new Share(new Pile(), new Pile(), new Pile()));
        Pile pile = answer.replica.isStopped() ? share.fetched : answer.isOver() ? share.finished : share.running;
        if (counted.remove(answer) instanceof Counted before) {
            sum(before, -1);
            if (before.pile != pile || !holds(answer)) {
                before.pile.answers.remove(answer);
            }
        }
        if (holds(answer)) {
            var now = new Counted(pile, answer.replica.sizeBytes(), pile == share.running);
            counted.put(answer, now);
            pile.answers.add(answer);
            sum(now, 1);
        } else if (share.oldest().findAny().isEmpty()) {
            shares.remove(answer.user);
        }
    }

    private void sum(Counted answer, int sign) {
        answer.pile.bytes += sign * answer.bytes;
        bytes += sign * answer.bytes;
        runningBytes += answer.runs ? sign * answer.bytes : 0;
    }
}
