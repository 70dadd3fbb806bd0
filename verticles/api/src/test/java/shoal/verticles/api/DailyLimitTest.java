package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.member.Charter;
import shoal.core.people.Person;
import shoal.verticles.api.ScriptedCoordinator.Held;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.membership.SwarmStore;

/** By how much a person's crowd of requests can pass the daily limit, at the real HTTP server. */
@Timeout(60)
final class DailyLimitTest {
    /** So many of one user's jobs are under way at a time. */
    private static final int WINDOW = 128;

    private PeopleRecord people;
    private ScriptedCoordinator server;
    private BlockingQueue<Held> jobs;
    private Person ann;
    private String key;

    @BeforeEach
    void start(@TempDir Path store) throws IOException {
        people = new SwarmStore(store)
                .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk")
                .people();
        server = new ScriptedCoordinator(people, null);
        jobs = server.hold();
    }

    @AfterEach
    void stop() {
        server.close();
    }

    private void limit(long tokens) throws IOException {
        var added = new PeopleKeys(people).add("Ann", new PeopleKeys.Rights(false, tokens), "", true);
        ann = added.person();
        key = added.secret();
    }

    private CompletableFuture<HttpResponse<String>> send(String route, String body) {
        return server.send(route, body, "X-Api-Key", key);
    }

    private List<Held> take(int count) throws InterruptedException {
        var taken = new ArrayList<Held>();
        while (taken.size() < count) {
            taken.add(jobs.take());
        }
        return taken;
    }

    /** @param batch so many jobs end together */
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /v1/chat/completions | 1 | 2 | {'messages':[{'role':'user','content':'Hi'}]}
        /v1/completions      | 1 | 2 | {'prompt':'a'}
        /v1/responses        | 1 | 2 | {'input':'a'}
        /v1/messages         | 1 | 2 | {'messages':[{'role':'user','content':'Hi'}]}
        /api/chat            | 1 | 2 | {'stream':false,'messages':[{'role':'user','content':'Hi'}]}
        /api/generate        | 1 | 2 | {'stream':false,'prompt':'a'}
        /infill              | 1 | 2 | {'input_prefix':'a','input_suffix':'b'}
        /v1/embeddings       | 9 | 3 | {'input':['a','b','c']}
        /api/embed           | 9 | 3 | {'input':['a','b','c']}
        /api/embeddings      | 9 | 1 | {'prompt':'a'}
        /v1/rerank           | 9 | 2 | {'query':'a','documents':['b','c']}
        """)
    void oneRequestPassesTheLimitAndNoOtherIsComputedOrCounted(String route, int batch, int tokens, String body)
            throws Exception {
        limit(1);
        var crowd = Stream.generate(() -> send(route, body)).limit(WINDOW + 20).toList();
        take(WINDOW).subList(0, batch).forEach(job -> job.compute().run());

        List<HttpResponse<String>> refused = crowd.stream()
                .map(CompletableFuture::join)
                .filter(reply -> reply.statusCode() != 200)
                .toList();
        assertEquals(crowd.size() - 1, refused.size());
        for (HttpResponse<String> reply : refused) {
            assertEquals(429, reply.statusCode());
            assertTrue(reply.body().contains("More come at midnight"), reply::body);
            assertEquals(List.of("false"), reply.headers().allValues("X-Should-Retry"));
        }
        assertEquals(List.of(), List.copyOf(jobs));
        assertEquals(tokens, people.usage().tokensToday(ann));
    }

    @Test
    void aLimitThatIsLoweredEndsTheWaitingRequests() throws Exception {
        limit(100);
        people.usage().count(ann.id(), 10);
        var crowd = Stream.generate(() -> send("/v1/embeddings", "{'input':'a'}"))
                .limit(WINDOW + 20)
                .toList();
        take(WINDOW);
        new PeopleKeys(people).set("Ann", new PeopleKeys.Rights(false, 10L));
        crowd.forEach(reply -> assertEquals(429, reply.join().statusCode()));
        assertEquals(List.of(), List.copyOf(jobs));
        assertEquals(10, people.usage().tokensToday(ann));
    }

    @Test
    void allRunningAnswersButTheOldestAreToldToEndAtOnce() throws Exception {
        limit(16);
        var finished = new LinkedBlockingQueue<String>();
        server.bus().listen(BusAddresses.FINISH_GENERATION, wish -> finished.add(wish.id()));
        var answers = new ArrayList<JobMessage.Job>();
        for (int index = 0; index < 3; index++) {
            var lines = server.stream("/v1/completions", "{'prompt':'a','stream':true}", "X-Api-Key", key);
            answers.add(jobs.take().job());
            server.tellTokens(answers.getLast(), 1);
            assertTrue(lines.anyMatch(line -> line.contains("Yes.")));
        }
        server.tellTokens(answers.getLast(), 15);
        assertEquals(Set.of(answers.get(1).id(), answers.get(2).id()), Set.of(finished.take(), finished.take()));
    }
}
