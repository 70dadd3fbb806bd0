package shoal.verticles.api.kept;

import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.serving.Users;
import shoal.verticles.api.http.ApiException;

/** The kept answers of one machine, within their budget of memory and time. */
final class AnswerShelf {
    static final long CAPACITY = 64 << 20;
    static final Duration KEPT = Duration.ofDays(1);

    /** Of one user. Nobody needs to stay connected for them, so nothing else would bound the work that one can leave behind. */
    static final int MAX_RUNNING = 8;

    /** Questions with pictures must not push out the answers that wait for others. */
    private static final double RUNNING_SHARE = 0.75;

    private final long capacity;
    private final Map<String, KeptAnswer> answers = new LinkedHashMap<>();

    AnswerShelf(long capacity) {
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
        List<KeptAnswer> running =
                answers.values().stream().filter(each -> !each.isOver()).toList();
        if (answers.containsKey(answer.id)) {
            throw ApiException.refused("that id is taken. Draw another at random");
        }
        if (!answer.isOver()
                && (running.stream()
                                        .filter(each -> each.user.equals(answer.user))
                                        .count()
                                >= MAX_RUNNING
                        || size(running) + answer.transcript().sizeBytes() > RUNNING_SHARE * capacity)) {
            throw ApiException.of(
                    429, "rate_limit_exceeded", "too many answers are being written. Wait for one, or stop one");
        }
        answers.put(answer.id, answer);
        tidy(System.nanoTime());
        return answer;
    }

    void remove(KeptAnswer answer) {
        answers.remove(answer.id, answer);
        answer.yieldTo(new Transcript());
    }

    boolean holds(KeptAnswer answer) {
        return answer.equals(answers.get(answer.id));
    }

    /** Beyond the budget, the user who holds most loses the oldest answer: a fetched one, else a finished one, else one that runs. */
    void tidy(long nowNanos) {
        answers.values().removeIf(each -> each.isOver() && nowNanos - each.newsNanos > KEPT.toNanos());
        while (size(answers.values()) > capacity) {
            List<KeptAnswer> over =
                    answers.values().stream().filter(KeptAnswer::isOver).toList();
            List<KeptAnswer> fullest = Collections.max(
                    (over.isEmpty() ? all() : over)
                            .stream()
                                    .collect(Collectors.groupingBy(each -> each.user))
                                    .values(),
                    Comparator.comparingLong(AnswerShelf::size));
            remove(fullest.stream().filter(KeptAnswer::isStopped).findFirst().orElse(fullest.getFirst()));
        }
    }

    private static long size(Collection<KeptAnswer> some) {
        return some.stream().mapToLong(each -> each.transcript().sizeBytes()).sum();
    }
}
