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
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.membership.PeopleRecord;

/** Counts the tokens of people's jobs, and refuses a person whose day's tokens are used up. One event loop. */
public final class TokenQuotaMeter {
    /** An answer's tokens are booked so many at a time, since each booking takes a lock and wakes another event loop. */
    private static final int BOOKED_TOGETHER = 16;

    private final @Nullable PeopleRecord people;

    /** The jobs of people that have not ended. */
    private final Set<Tab> open = new LinkedHashSet<>();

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
        if (!isFree(request) && refusal(Person.idOf(request.user())) instanceof String why) {
            throw ApiException.overQuota(why);
        }
    }

    private @Nullable String refusal(OptionalLong id) {
        return people != null
                        && id.isPresent()
                        && people.all().persons().get(id.getAsLong()) instanceof Person person
                        && person.dailyTokens() > 0
                        && people.usage().tokensToday(person) >= person.dailyTokens()
                ? String.format(
                        Locale.ROOT,
                        "you have used your %,d tokens for today. More come at midnight",
                        person.dailyTokens())
                : null;
    }

    /** Tells the jobs whose persons have no tokens left. Call it when other machines' counts have come, or a limit has changed. */
    public void review() {
        open.stream().filter(tab -> tab.refusal() != null).forEach(tab -> tab.atLimit.run());
    }

    /** @param user as {@link ClusterStateView#user} */
    Tab open(String user) {
        var tab = new Tab(Person.idOf(user));
        if (tab.person.isPresent()) {
            open.add(tab);
        }
        return tab;
    }

    /** One job's tokens. A prompt is counted once it is known how much of it came from the cache. */
    final class Tab {
        private final OptionalLong person;
        private List<Integer> unbookedPrompt = List.of();
        private int unbooked;
        private Runnable atLimit = () -> {};

        private Tab(OptionalLong person) {
            this.person = person;
        }

        /** @param action runs whenever the person's limit is found to be reached */
        void onLimit(Runnable action) {
            atLimit = action;
        }

        /** Why the job may not begin; null while tokens are left. */
        @Nullable String refusal() {
            return TokenQuotaMeter.this.refusal(person);
        }

        /** Of a person's answers, only the oldest runs over the limit to its end. */
        boolean isOldest() {
            return running.stream()
                    .filter(other -> other.person.equals(person))
                    .findFirst()
                    .filter(this::equals)
                    .isPresent();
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
                case JobMessage.Embedded vectors -> {
                    close();
                    count(vectors.tokens());
                }
                case JobMessage.GenerationEvent.Ended ended -> {
                    bookPrompt(ended.cachedTokens());
                    close();
                }
                case JobMessage.GenerationEvent.Failed _, JobMessage.PromptTooLong _, JobMessage.BadRequest _ -> {
                    unbookedPrompt = List.of(); // The person has got nothing for it.
                    close();
                }
                default -> {}
            }
        }

        void close() {
            open.remove(this);
            if (!running.remove(this) && refusal() != null) {
                unbookedPrompt = List.of(); // The limit ends it before its first token.
            }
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
                if (refusal() != null) {
                    review();
                }
            }
        }
    }
}
