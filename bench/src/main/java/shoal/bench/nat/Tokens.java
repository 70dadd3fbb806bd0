package shoal.bench.nat;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.Main;

/** Runs {@code shoal up} in one home and {@code shoal join} in another, with the bundled model, and asks at the joiner's API. */
final class Tokens {
    private static final String MODEL = "stories-q8_0.gguf";
    private static final String CODE = "shoal join (sh1-[0-9a-z-]+)";
    private static final int SHORT_ANSWER = 8;

    /** Each token crosses the public net twice, so this takes longer than both routers need to forget. */
    private static final int LONG_ANSWER = 200;

    private static final Duration BETWEEN_FORGETTINGS = Duration.ofSeconds(3);

    private final RoutedHomes lab;
    private final Path folder;
    private final Path model;
    private int stores;

    /** @param failure empty if the joiner got the text that the owner's machine gives by itself */
    record First(double seconds, String failure) {}

    /** Of a long answer whose layers lie in two homes: the longest gaps between two tokens. */
    record Forgotten(long calmMillis, long disturbedMillis, boolean sameText) {}

    private record Answer(long longestGapMillis, String text) {}

    Tokens(RoutedHomes lab, Path folder) throws IOException {
        this.lab = lab;
        this.folder = folder;
        model = folder.resolve(MODEL);
        try (InputStream in = Objects.requireNonNull(Main.class.getResourceAsStream("/models/" + MODEL), MODEL)) {
            Files.copy(in, model);
        }
    }

    /** The joiners come one after the other. The time runs from the start of a joiner's process to its first token. */
    List<First> first(int owner, List<Integer> joiners) throws IOException, InterruptedException {
        var firsts = new ArrayList<First>();
        try (Run up = up(owner)) {
            String code = up.awaitMatch(CODE).group(1);
            String expected = answer(ask(owner, SHORT_ANSWER)).text();
            for (int joiner : joiners) {
                long begun = System.nanoTime();
                try (Run join = join(joiner, code)) {
                    join.awaitMatch("^joined ");
                    Run asking = ask(joiner, SHORT_ANSWER);
                    double seconds = (System.nanoTime() - begun) / 1e9;
                    String text = answer(asking).text();
                    firsts.add(new First(seconds, text.equals(expected) ? "" : text + " is not " + expected));
                } catch (IOException | UncheckedIOException failure) {
                    firsts.add(new First(0, String.valueOf(failure.getMessage())));
                }
            }
        }
        return firsts;
    }

    /** Both routers forget their mappings during an answer, one after the other. */
    Forgotten forgetting(int owner, int joiner) throws IOException, InterruptedException {
        try (Run up = up(owner, "--set", "coordinator.nodes=2");
                Run join = join(joiner, up.awaitMatch(CODE).group(1))) {
            join.awaitMatch("are ready here");
            Answer calm = answer(ask(owner, LONG_ANSWER));
            Run asking = ask(owner, LONG_ANSWER);
            lab.forget(joiner);
            Thread.sleep(BETWEEN_FORGETTINGS);
            lab.forget(owner);
            Answer disturbed = answer(asking);
            return new Forgotten(
                    calm.longestGapMillis(),
                    disturbed.longestGapMillis(),
                    calm.text().equals(disturbed.text()));
        }
    }

    private Run up(int home, String... more) throws IOException {
        var command =
                new ArrayList<>(RoutedHomes.java(Main.class, "up", model.toString(), "--relay", RoutedHomes.RELAY));
        command.addAll(List.of(
                "--no-port-mapping", "--set", "coordinator.warmUpSeconds=0", "--set=coordinator.drafting=false"));
        command.addAll(List.of(more));
        return start(home, "up", command);
    }

    private Run join(int home, String code) throws IOException {
        return start(home, "join", new ArrayList<>(RoutedHomes.java(Main.class, "join", code, "--no-standby")));
    }

    private Run start(int home, String what, List<String> command) throws IOException {
        command.addAll(List.of("--port", "8080", "--name", what + stores));
        command.addAll(List.of("--store", folder.resolve("store" + stores++).toString()));
        return lab.inHome(home, what, command);
    }

    /** Returns at the first token. */
    private Run ask(int home, int tokens) throws IOException, InterruptedException {
        Run asking =
                lab.inHome(home, "the client", List.of("python3", "-c", RoutedHomes.script("ask.py"), "" + tokens));
        asking.awaitMatch("^first$");
        return asking;
    }

    private static Answer answer(Run asking) throws IOException, InterruptedException {
        Matcher last = asking.awaitMatch("^= (\\d+) (\".+\")$");
        return new Answer(Long.parseLong(last.group(1)), last.group(2));
    }
}
