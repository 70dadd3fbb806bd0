package shoal.verticles.api.routing;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.membership.PeopleRecord;

/** Counts the tokens of people's jobs, and refuses a person whose day's tokens are used up. One event loop. */
public final class TokenQuotaMeter {
    /** An answer's tokens are booked so many at a time, since each booking takes a lock and wakes another event loop. */
    private static final int BOOKED_TOGETHER = 16;

    private final @Nullable PeopleRecord people;

    /** The answers that have begun, the oldest first. */
    private final Set<Tab> running = new LinkedHashSet<>();

    /** By person. It stands in for the cache where a request ends before its coordinator has told of that. */
    private final Map<Long, List<Integer>> lastPrompts = new HashMap<>();

    /** @param people null in a role's process */
    public TokenQuotaMeter(@Nullable PeopleRecord people) {
        this.people = people;
    }

    /** A machine that takes an answer over cannot know whether the first one is dead, or only cut off and still counting. */
    static boolean isFree(@Nullable WaitingClient request) {
        return request != null && request.isTakenOver();
    }

    /** @throws ApiException if the request is of such a person */
    void requireTokens(WaitingClient request) {
        if (!isFree(request)
                && request.person() instanceof Person person
                && refusal(person.id()) instanceof String why) {
            request.putHeader("X-Should-Retry", "false"); // OpenAI's and Anthropic's clients obey it.
            throw ApiException.of(429, "insufficient_quota", why);
        }
    }

    private @Nullable String refusal(long id) {
        return people != null
                        && people.all().persons().get(id) instanceof Person person
                        && person.dailyTokens() > 0
                        && people.usage().tokensToday(person) >= person.dailyTokens()
                ? String.format(
                        Locale.ROOT,
                        "you have used your %,d tokens for today. More come at midnight",
                        person.dailyTokens())
                : null;
    }

    /** @param user as {@link ClusterStateView#user} */
    Tab open(String user) {
        return new Tab(Person.idOf(user));
    }

    /** One job's tokens. A prompt is counted once it is known how much of it came from the cache. */
    final class Tab {
        private final OptionalLong person;
        private List<Integer> unbookedPrompt = List.of();
        private int unbooked;

        private Tab(OptionalLong person) {
            this.person = person;
        }

        /** Ask it before the first token: many requests may have been accepted while tokens were left.  */
        @Nullable String refusal() {
            return person.isPresent() ? TokenQuotaMeter.this.refusal(person.getAsLong()) : null;
        }

        /** Of a person's answers, only the oldest runs over the limit to its end. */
        boolean mustEnd() {
            return unbooked == 0
                    && refusal() != null
                    && running.stream()
                            .filter(other -> other.person.equals(person))
                            .findFirst()
                            .filter(this::equals)
                            .isEmpty();
        }

        void hear(JobMessage news) {
            switch (news) {
                case JobMessage.GenerationAccepted accepted ->
                    unbookedPrompt = accepted.prompt().ids();
                case JobMessage.GenerationEvent.Token piece -> {
                    running.add(this);
                    if (piece.cachedTokens() >= 0) {
                        bookPrompt(piece.cachedTokens());
                    }
                    if (++unbooked == BOOKED_TOGETHER) {
                        count(0);
                    }
                }
                case JobMessage.Embedded vectors -> count(vectors.tokens());
                case JobMessage.GenerationEvent.Ended ended -> {
                    bookPrompt(ended.cachedTokens());
                    close();
                }
                case JobMessage.GenerationEvent.Failed _ -> {
                    unbookedPrompt = List.of(); // The swarm has failed, not the person.
                    close();
                }
                default -> {}
            }
        }

        void close() {
            running.remove(this);
            List<Integer> last =
                    person.isPresent() ? lastPrompts.getOrDefault(person.getAsLong(), List.of()) : List.of();
            bookPrompt((int) IntStream.range(0, Math.min(last.size(), unbookedPrompt.size()))
                    .takeWhile(at -> last.get(at).equals(unbookedPrompt.get(at)))
                    .count());
            count(0);
        }

        private void bookPrompt(int cached) {
            if (!unbookedPrompt.isEmpty() && people != null && person.isPresent()) {
                lastPrompts.put(person.getAsLong(), unbookedPrompt);
                lastPrompts.keySet().retainAll(people.all().persons().keySet());
                count(Math.max(0, unbookedPrompt.size() - cached));
            }
            unbookedPrompt = List.of();
        }

        private void count(long more) {
            long tokens = unbooked + more;
            unbooked = 0;
            if (people != null && person.isPresent() && tokens > 0) {
                people.usage().count(person.getAsLong(), tokens);
            }
        }
    }
}
