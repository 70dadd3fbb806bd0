package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.wire.Sampling;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;

/** The clients of a simulated swarm with a model of 8 GB. Each answer is checked against the undisturbed one. */
final class SimClients {
    static final int LAYERS = 48;
    static final double WIFI = 300e6 / Byte.SIZE;
    static final double CABLE = 1e9 / Byte.SIZE;
    static final SimDimensions.Hardware DESK = new SimDimensions.Hardware(16_000_000_000L, WIFI, 1e9, 50e9, 12);

    final Cluster cluster;
    /** The new tokens of all finished requests, in seconds that {@link #DESK} takes for one request at a time. */
    double work;

    /** The longest that any answer has waited between two tokens. */
    double longestPause;

    private boolean isOver;

    /** One request, as its client sees it. */
    final class Answer {
        final List<Integer> tokens = new ArrayList<>();
        double firstSeconds;
        double longestPause;
        double seconds;
        int cached;
        RequestEvent.Finished end;

        Answer await() {
            cluster.await(() -> end != null, "no answer");
            return this;
        }
    }

    /** @param context that placements are made for */
    SimClients(List<SimDimensions.Hardware> machines, int context) {
        this(machines, context, 1);
    }

    /** @param seed of the machines' keys and the network's delays */
    SimClients(List<SimDimensions.Hardware> machines, int context, long seed) {
        cluster = new Cluster(
                seed,
                _ -> new Scenario(
                        IntStream.range(0, machines.size())
                                .mapToObj(number -> new Scenario.Host(
                                        "m" + number,
                                        LAYERS,
                                        number == 0,
                                        false,
                                        false,
                                        false,
                                        Scenario.Host.USUAL_ORDER))
                                .toList(),
                        Set.of(),
                        3_000,
                        List.of(),
                        new SimDimensions(LAYERS, 170_000_000, 1024, 4096, context, 30_000, machines)));
        cluster.isPrepared = true;
        cluster.sequences = 64;
        cluster.searchNanos = 400_000_000;
        cluster.endTokens = Set.of();
        cluster.hosts.forEach(host -> host.start(host.number == 0));

        cluster.simulation.runFor(Duration.ofSeconds(30));
    }

    SimClients(SimDimensions.Hardware... machines) {
        this(List.of(machines), SimDimensions.MODEL_CONTEXT);
    }

    static List<Integer> text(long seed, int tokens) {
        return new Random(seed).ints(tokens, 1, HashModel.VOCABULARY).boxed().toList();
    }

    static List<Integer> join(List<Integer> first, List<Integer> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    double now() {
        return cluster.simulation.nowNanos() / 1e9;
    }

    void runFor(double seconds) {
        cluster.simulation.runFor(Duration.ofMillis((long) (1000 * seconds)));
    }

    Coordinator leader() {
        return cluster.hosts.getFirst().coordinator().state;
    }

    String story() {
        return String.join("\n", cluster.outcome(null).story());
    }

    /** The lines of the story that have this pattern. */
    String story(String pattern) {
        return story().lines().filter(Pattern.compile(pattern).asPredicate()).collect(Collectors.joining("\n"));
    }

    long told(String words) {
        return story(Pattern.quote(words)).lines().count();
    }

    double seconds(SimDimensions.Hardware machine, int tokens) {
        return cluster.sizes.stepNanos(machine, LAYERS, tokens) / 1e9;
    }

    Answer ask(List<Integer> prompt, int most) {
        return ask(prompt, most, _ -> {});
    }

    private Answer ask(List<Integer> prompt, int most, Consumer<Answer> done) {
        SimCoordinator coordinator = cluster.hosts.getFirst().coordinator();
        double begun = now();
        var answer = new Answer();
        coordinator.submit(
                Request.generation(
                        coordinator.nextId(), "", Request.Audience.STREAM, Set.of(), prompt, most, Sampling.GREEDY),
                event -> {
                    switch (event) {
                        case RequestEvent.PromptPrefilled read -> answer.cached = read.cached();
                        case RequestEvent.Token token -> {
                            if (answer.tokens.isEmpty()) {
                                answer.firstSeconds = now() - begun;
                            } else {
                                answer.longestPause = Math.max(answer.longestPause, now() - begun - answer.seconds);
                            }
                            longestPause = Math.max(
                                    longestPause, answer.tokens.isEmpty() ? 0 : now() - begun - answer.seconds);
                            answer.seconds = now() - begun;
                            answer.tokens.add(token.token().id());
                        }
                        case RequestEvent.End end -> {
                            assertEquals(
                                    HashModel.undisturbed(
                                            prompt, _ -> 0, most, cluster.endTokens, Sampling.GREEDY, LAYERS),
                                    answer.tokens,
                                    end::toString);
                            answer.end = (RequestEvent.Finished) end;
                            cluster.simulation.after(Duration.ofMillis(20), () -> done.accept(answer));
                        }
                        default -> {}
                    }
                });
        return answer;
    }

    /** Plays one seeded conversation: an agent's task with a title and sub-agents, or a chat. */
    void converse(long seed, Runnable done) {
        var random = new SplittableRandom(seed);
        if (random.nextInt(3) > 0) {
            turns(random, List.of(), random.nextInt(1, 4), 20, 200, _ -> done.run());
            return;
        }
        turns(random.split(), List.of(), 1, 100, 200, _ -> {});
        turns(random, List.of(), 1, 2000, 4000, task -> {
            var open = new AtomicInteger(random.nextInt(1, 4));
            for (int agent = open.get(); agent > 0; agent--) {
                turns(random.split(), task, 2, 200, 800, _ -> {
                    if (open.decrementAndGet() == 0) {
                        turns(random, task, 1, 200, 800, _ -> done.run());
                    }
                });
            }
        });
    }

    private void turns(
            SplittableRandom random,
            List<Integer> history,
            int count,
            int least,
            int most,
            Consumer<List<Integer>> done) {
        if (count == 0) {
            done.accept(history);
            return;
        }
        int added = random.nextInt(least, most);
        List<Integer> prompt = join(history, text(random.nextLong(), added));
        ask(prompt, random.nextInt(20, 120), answer -> {
            work += seconds(DESK, added) + answer.tokens.size() * seconds(DESK, 1);
            turns(random, join(prompt, answer.tokens), count - 1, least, most, done);
        });
    }

    /** From now on, so many conversations run at any time. */
    void sustain(long seed, int conversations) {
        var seeds = new SplittableRandom(seed);
        IntStream.range(0, conversations).forEach(_ -> converseForever(seeds));
    }

    /** Lets the running conversations end. */
    void endLoad() {
        isOver = true;
        while (leader().requestCount() > 0) {
            runFor(10);
        }
    }

    private void converseForever(SplittableRandom seeds) {
        if (!isOver) {
            converse(seeds.nextLong(), () -> converseForever(seeds));
        }
    }
}
