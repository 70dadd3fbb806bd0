package shoal.verticles.api.routing;

import io.vertx.ext.web.RoutingContext;
import java.util.Locale;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import shoal.codec.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Keys;
import shoal.verticles.bus.Local;
import shoal.verticles.membership.PeopleBook;

/** Counts the tokens of people's jobs, and refuses a person whose day's tokens are used up. One event loop. */
public final class Meter {
    /** An answer's tokens are booked so many at a time, since each booking takes a lock and wakes another event loop. */
    private static final int BOOKED_TOGETHER = 16;

    private final @Nullable PeopleBook people;

    /** @param people null in a role's process */
    public Meter(@Nullable PeopleBook people) {
        this.people = people;
    }

    /** @throws ApiException if the request is of such a person */
    void requireTokens(RoutingContext request) {
        if (Keys.personOf(request) instanceof Person person && refusal(person.id()) instanceof String why) {
            request.response().putHeader("X-Should-Retry", "false"); // OpenAI's and Anthropic's clients obey it.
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

    /** @param user as {@link Pictures#user} */
    Tab open(String user) {
        return new Tab(Person.idOf(user));
    }

    /** One job's tokens. A prompt is counted at the end, when it is known how much of it came from the cache. */
    final class Tab {
        private final OptionalLong person;
        private int promptTokens;
        private int unbooked;

        private Tab(OptionalLong person) {
            this.person = person;
        }

        /** Ask it before the first token: many requests may have been accepted while tokens were left. An answer that has begun ends whole. */
        @Nullable
        String refusal() {
            return person.isPresent() ? Meter.this.refusal(person.getAsLong()) : null;
        }

        void hear(Local news) {
            switch (news) {
                case Local.GenerationAccepted accepted -> promptTokens = accepted.promptTokens();
                case Local.GenerationNews.Piece _ -> {
                    if (++unbooked == BOOKED_TOGETHER) {
                        count(0);
                    }
                }
                case Local.Embedded vectors -> count(vectors.tokens());
                case Local.GenerationNews.Ended ended -> {
                    promptTokens -= ended.cachedTokens();
                    close();
                }
                case Local.GenerationNews.Broken _ -> promptTokens = 0; // The swarm has failed, not the person.
                default -> {}
            }
        }

        void close() {
            count(promptTokens);
            promptTokens = 0;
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
