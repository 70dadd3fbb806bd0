package shoal.bench.serving;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Spread;

/** What the servers of a {@link CardRace} are asked for, in this order. Each figure is in tokens a second. */
enum CardWork {
    FIRST("the first answers", 1, null),
    WARM_UP("8 users, warming up", 8, null),
    ONE("one answer", 1, 1.1),
    PROMPT("a prompt of %,d", 1, 1.0),
    ONE_DEEP("one answer behind %,d", 1, 1.1),
    EIGHT("8 users", 8, 1.15),
    CROWD("32 users", 32, 1.35),
    DEEP_CROWD("32 users, each behind %,d", 32, 1.5);

    /** A user of {@link #DEEP_CROWD} adds so many tokens to a conversation. */
    static final int TURN = 16;

    private static final int SHORT_PROMPT = 32;
    private static final int CROWD_PROMPT = 128;
    private static final int ROUNDS = 3;

    /** Below these are control and byte tokens, and above those the rare and special ones of large vocabularies. */
    private static final int FIRST_ID = 300;

    private static final int MOST_IDS = 30_000;

    /** @param depth the tokens of a long prompt @param tokens those of a single user's answer */
    record Sizes(int depth, int tokens, int vocabulary) {}

    final int users;

    /** Over the tuned llama-server. */
    final @Nullable Double aim;

    private final String title;

    CardWork(String title, int users, @Nullable Double aim) {
        this.title = title;
        this.users = users;
        this.aim = aim;
    }

    String title(Sizes sizes) {
        return String.format(Locale.ROOT, title, sizes.depth);
    }

    /** Lets the server read what the work takes as known, and returns the part that is measured. All servers get the same prompts. */
    Callable<Double> prepare(Completions server, Sizes sizes)
            throws IOException, InterruptedException, ExecutionException {
        var prompts = new Prompts(new SplittableRandom(name().hashCode()), sizes);
        return switch (this) {
            case FIRST, ONE -> median(() -> answer(server, prompts.next(SHORT_PROMPT), sizes.tokens));
            case ONE_DEEP -> {
                int[] prompt = prompts.next(sizes.depth);
                server.ask(prompt, 1);
                yield median(() -> answer(server, prompt, sizes.tokens));
            }
            case PROMPT ->
                median(() -> {
                    Completions.Times times = server.ask(prompts.next(sizes.depth), 1);
                    return sizes.depth * 1e9 / (times.last() - times.asked());
                });
            case WARM_UP -> () -> shortTalks(server, prompts);
            case EIGHT, CROWD -> median(() -> shortTalks(server, prompts));
            case DEEP_CROWD -> {
                List<int[]> talks = Stream.generate(() -> prompts.next(sizes.depth))
                        .limit(users)
                        .toList();
                crowd(server, talks.stream().map(talk -> List.of(talk)).toList(), 1);
                List<List<int[]>> turns = talks.stream()
                        .map(talk -> List.of(IntStream.concat(Arrays.stream(talk), Arrays.stream(prompts.next(TURN)))
                                .toArray()))
                        .toList();
                yield () -> crowd(server, turns, sizes.tokens * 3 / 4);
            }
        };
    }

    private record Prompts(SplittableRandom random, Sizes sizes) {
        int[] next(int length) {
            int end = Math.min(MOST_IDS, sizes.vocabulary);
            return random.ints(Math.min(length, sizes.depth), Math.min(FIRST_ID, end / 2), end)
                    .toArray();
        }
    }

    private static Callable<Double> median(Callable<Double> round) {
        return () -> {
            var rates = new ArrayList<Double>();
            while (rates.size() < ROUNDS) {
                rates.add(round.call());
            }
            return Spread.of(rates).median();
        };
    }

    /** Behind the first token. An answer that comes in one piece has no such time, and counts from its request. */
    private static double answer(Completions server, int[] prompt, int tokens) throws IOException {
        Completions.Times times = server.ask(prompt, tokens);
        return (tokens - 1) * 1e9 / (times.last() - (times.last() == times.first() ? times.asked() : times.first()));
    }

    /** Each user asks twice, so that prompts arrive among running answers. */
    private double shortTalks(Completions server, Prompts prompts) throws InterruptedException, ExecutionException {
        return crowd(
                server,
                Stream.generate(() -> List.of(prompts.next(CROWD_PROMPT), prompts.next(CROWD_PROMPT)))
                        .limit(users)
                        .toList(),
                prompts.sizes.tokens / 2);
    }

    /** @param users the prompts of each, which it sends one after another */
    private static double crowd(Completions server, List<List<int[]>> users, int tokens)
            throws InterruptedException, ExecutionException {
        long begun = System.nanoTime();
        List<Integer> counts = Completions.atOnce(users.stream()
                .<Callable<Integer>>map(prompts -> () -> {
                    for (int[] prompt : prompts) {
                        server.ask(prompt, tokens);
                    }
                    return prompts.size() * tokens;
                })
                .toList());
        return counts.stream().mapToInt(Integer::intValue).sum() * 1e9 / (System.nanoTime() - begun);
    }
}
