package shoal.bench.nat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import shoal.testkit.lab.Run;

/** Connects each dialling home with each accepting one, and has both routers forget their mappings. */
final class Paths {
    /** A first punch has succeeded or failed by then. */
    private static final Duration PUNCH = Duration.ofSeconds(3);

    /** A careless router that was hit too early is tried again after 35 seconds. */
    private static final Duration SECOND_PUNCH = Duration.ofSeconds(38);

    private static final Duration HEALING = Duration.ofSeconds(3);

    private final RoutedHomes lab;
    private final List<Router> routers;
    private final List<Run> homes = new ArrayList<>();

    /**
     * @param directMillis since the dial; negative if the way stayed relayed
     * @param silenceMillis the longest time without an answer to a beat, after the dialler's router forgot and after the other's
     * @param failure empty if all went well
     */
    record Outcome(
            Router from,
            Router to,
            long connectedMillis,
            long directMillis,
            String way,
            double relayedShare,
            List<Long> silenceMillis,
            String failure) {}

    /** @param lab has each router twice: first for the homes that dial, then for those that accept */
    Paths(RoutedHomes lab, List<Router> routers) {
        this.lab = lab;
        this.routers = routers;
    }

    /** In each round every home is in one pair, and the pairs run side by side. */
    List<Outcome> measure() throws IOException, InterruptedException, ExecutionException {
        int count = routers.size();
        for (int home = 0; home < 2 * count; home++) {
            homes.add(lab.inHome(home, "the peer", RoutedHomes.java(HomePeer.class)));
            ask(home, "register " + RoutedHomes.RELAY + ":51820");
        }
        var outcomes = new ArrayList<Outcome>();
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int round = 0; round < count; round++) {
                var pairs = new ArrayList<Callable<Outcome>>();
                for (int from = 0; from < count; from++) {
                    int dialler = from;
                    int other = (from + round) % count;
                    pairs.add(() -> pair(dialler, other));
                }
                for (Future<Outcome> each : threads.invokeAll(pairs)) {
                    outcomes.add(each.get());
                }
            }
        } finally {
            homes.forEach(Run::close);
        }
        return outcomes;
    }

    private Outcome pair(int from, int other) throws IOException, InterruptedException {
        int to = routers.size() + other;
        Router a = routers.get(from);
        Router b = routers.get(other);
        try {
            long connected = Long.parseLong(ask(from, "dial " + ask(to, "register " + RoutedHomes.RELAY + ":51820")));
            Duration patience = a.allowsDirectPathTo(b) ? SECOND_PUNCH : PUNCH;
            String[] way = ask(from, "direct " + patience.toMillis()).split(" ", 2);
            String[] bytes = ask(from, "fetch").split(" ", 2);
            double relayed = Double.parseDouble(bytes[1]);
            ask(from, "beat");
            List<Long> silences = List.of(silenceAfterForgetting(from, from), silenceAfterForgetting(to, from));
            return new Outcome(
                    a,
                    b,
                    connected,
                    Long.parseLong(way[0]),
                    b == Router.SHUT ? "relay, TCP" : way[1],
                    relayed / (relayed + Double.parseDouble(bytes[0])),
                    silences,
                    "");
        } catch (IOException | UncheckedIOException failure) {
            return new Outcome(a, b, -1, -1, "none", 0, List.of(), String.valueOf(failure.getMessage()));
        } finally {
            ask(from, "close");
        }
    }

    private long silenceAfterForgetting(int home, int dialler) throws IOException, InterruptedException {
        lab.forget(home);
        Thread.sleep(HEALING);
        return Long.parseLong(ask(dialler, "silence"));
    }

    private String ask(int home, String line) throws IOException, InterruptedException {
        String answer = homes.get(home).tell(line).awaitMatch("^= (.*)").group(1);
        if (answer.startsWith("failed ")) {
            throw new IOException("home " + home + ", " + line.split(" ", 2)[0] + " " + answer);
        }
        return answer;
    }
}
