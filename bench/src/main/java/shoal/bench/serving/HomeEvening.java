package shoal.bench.serving;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.FatJar;
import shoal.bench.report.Report;
import shoal.engine.model.ModelFile;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Switch;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** A household pulls a model that needs several of its machines, asks it from the laptop, and loses two machines in the middle of answers. */
final class HomeEvening {
    /** Heartbeats and reports stay below this. */
    static final long RESTING_BYTES_PER_SECOND = 200_000;

    static final List<String> MACHINES = List.of("desk", "laptop", "box");
    static final int TOKENS = 24;

    /** The long prompt has 90 words, and about so many tokens. */
    static final int PROMPT_TOKENS = 128;

    private static final String PROMPT = "Once upon a time";
    static final int FIRST_TOKENS = 12;
    private static final int HURT_TOKENS = 40;
    private static final int KILLED_AT_PIECE = 3;
    private static final int ANSWERS_AFTER_RETURN = 3;
    private static final Duration BETWEEN_THEM = Duration.ofSeconds(20);
    private static final Duration START = Duration.ofMinutes(5);

    /** The first answer is silent while its layers travel. */
    private static final Duration SILENCE = Duration.ofHours(1);

    private static final Duration ROUTERS_QUEUE = Duration.ofMillis(50);
    private static final Duration RESTING = Duration.ofSeconds(5);
    private static final Duration LONGEST_TRANSFERS = Duration.ofHours(2);

    private static final double FIRST_ANSWER_AIM = 1 / 1.15;
    private static final double SAFETY_AIM = 1 / 1.5;
    private static final double RATE_AIM = 0.85;
    private static final double PING_AIM_MILLIS = 10;

    private final Testbed house;
    private final Computer desk;
    private final Computer laptop;
    private final Computer box;
    private final Path model;
    private final int megabits;
    private final Report report;
    private final Consumer<String> progress;
    private final OneProcess alone;
    private String name = "";
    private int prompts;

    /** Measures one process first, while nothing else runs. */
    HomeEvening(Testbed house, Path model, int megabits, Report report, Consumer<String> progress)
            throws IOException, InterruptedException {
        this.house = house;
        desk = house.on("desk");
        laptop = house.on("laptop");
        box = house.on("box");
        this.model = model;
        this.megabits = megabits;
        this.report = report;
        this.progress = progress;
        progress.accept("one process of one thread …");
        alone = OneProcess.measure(model, PROMPT, TOKENS, nextLongPrompt());
        row("one process, a prompt", alone.promptSeconds(), "s");
        row("one process, a token", 1000 * alone.tokenSeconds(), "ms");
    }

    /**
     * Three computers on a switch, none of which runs a machine yet.
     *
     * @param keys for each machine's profile, as KEY=VALUE
     * @param logs where the terminals' output stays, or null
     */
    static Testbed testbed(Conditions link, int megabits, List<String> keys, @Nullable Path logs)
            throws IOException, InterruptedException {
        Testbed house = Testbed.onSwitch(Files.createTempDirectory("shoal-bench-home-"), FatJar.withFlags())
                .asScratch(logs)
                .withPatience(START)
                .withOptions("--set=compute.threads=1")
                .variable("HF_HUB_OFFLINE", "1");
        keys.forEach(key -> house.withOptions("--set=" + key));
        for (String name : MACHINES) {
            Computer computer = house.on(name).link(link.withRate(megabits * 1_000_000L, ROUTERS_QUEUE));
            // Multicast needs a route.
            computer.launch(List.of("ip", "route", "add", "default", "via", Switch.ROUTER))
                    .awaitSuccess();
            // The JDK keeps connections by their address, whatever their namespace.
            computer.command("config", "set", "api.port=" + (8080 + MACHINES.indexOf(name)));
        }
        return house;
    }

    /** What the two machines without the model's file have received. */
    static long fetchedBytes(Testbed house) throws IOException, InterruptedException {
        return house.network().receivedBytes("laptop") + house.network().receivedBytes("box");
    }

    /** A greedy answer of just so many tokens. @param heard gets the number of each piece when it comes, from 0 */
    static Client.Answer ask(Computer through, String model, String prompt, int tokens, IntConsumer heard)
            throws IOException, InterruptedException {
        return through.call(() -> {
            try (var client = new Client(through.api(), SILENCE)) {
                return client.ask(
                        Client.greedy(tokens)
                                .put("model", model)
                                .put("prompt", prompt)
                                .put("keep_alive", "12h") // A slow link rests only after the usual five minutes.
                                .put("ignore_eos", true),
                        heard);
            }
        });
    }

    void measure(boolean rests, boolean kills) throws IOException, InterruptedException {
        double idleMillis = Pings.idleMillis(house);
        progress.accept("starting three machines …");
        String invitation = desk.up().firstInvitation();
        laptop.join(invitation);
        box.join(invitation).awaitStart();
        laptop.awaitStart();
        firstAnswer();
        try (var pings = new Pings(house)) {
            rates("at once");
            if (rests) {
                awaitRest();
            }
            row("a ping, idle", idleMillis, "ms");
            pinged("background transfers", idleMillis, pings.end());
        }
        if (rests) {
            try (var pings = new Pings(house)) {
                List<ProcessHandle> machines = MACHINES.stream()
                        .map(each -> house.on(each).machine().process.toHandle())
                        .toList();
                var spent = ComputeTime.Spent.by(machines);
                rates("at rest");
                row(
                        "at rest, the event loops with KV backups",
                        ComputeTime.Spent.by(machines).percentSince(spent),
                        "% of computing");
                pinged("answers and KV backups", idleMillis, pings.end());
            }
        }
        if (kills) {
            kills();
        }
        row("the members have fetched", (double) fetchedBytes(house) / Files.size(model), "models");
    }

    private void firstAnswer() throws IOException, InterruptedException {
        progress.accept("pulling, and asking …");
        long begun = System.nanoTime();
        String said = desk.start("pull", model.toString())
                .closeInput()
                .awaitSuccessHoweverLong()
                .output();
        Matcher pulled = Pattern.compile("the swarm has (\\S+)").matcher(said);
        if (!pulled.find()) {
            throw new IOException("pull named no model: " + said.strip());
        }
        name = pulled.group(1);
        row("pull", secondsSince(begun), "s");
        Client.Answer first = ask(laptop, FIRST_TOKENS);
        double seconds = secondsSince(begun);
        check("the first answer", first, FIRST_TOKENS, alone.text());
        row("first answer, from pull", seconds, "s");
        double linkSeconds = membersPart() * Files.size(model) * Byte.SIZE / (1e6 * megabits);
        if (linkSeconds > 0) {
            row("the link's time for the members' layers", linkSeconds, "s");
            report.ratio("the link's time over the first answer's", linkSeconds / seconds, FIRST_ANSWER_AIM);
        } else {
            report.note("the desk computes all layers itself; a lower --memory makes the model need more machines");
        }
    }

    /** The part of the layers that had to leave the desk. */
    private double membersPart() throws IOException, InterruptedException {
        var layers = new LinkedHashMap<String, Integer>();
        for (ModelStatus.Node node : status().nodes()) {
            for (List<Integer> range : node.stages()) {
                layers.merge(node.name(), range.getLast() + 1 - range.getFirst(), Integer::sum);
            }
        }
        report.note("layers of each machine: " + layers);
        double all = layers.values().stream().mapToInt(Integer::intValue).sum();
        return 1 - layers.getOrDefault(desk.name, 0) / all;
    }

    private ModelStatus status() throws IOException, InterruptedException {
        return OrderCodec.read(
                ModelStatus.class,
                desk.get("/v1/shoal/nodes?model=" + URLEncoder.encode(name, StandardCharsets.UTF_8)));
    }

    private void rates(String when) throws IOException, InterruptedException {
        Client.Answer prefilled = ask(laptop, name, nextLongPrompt(), 1, _ -> {});
        double promptSeconds = secondsSince(prefilled.askedNanos());
        check("the prompt " + when, prefilled, 1, "");
        Client.Answer answer = ask(laptop, TOKENS);
        check("the answer " + when, answer, TOKENS, alone.text());
        double tokenSeconds = Arrays.stream(answer.sortedGapsMillis()).sum() / 1000 / (TOKENS - 1);
        row(when + ", a prompt", promptSeconds, "s");
        row(when + ", a token", 1000 * tokenSeconds, "ms");
        row(when + ", groups", status().groups().size(), "");
        report.ratio(when + ": prompts over one process", alone.promptSeconds() / promptSeconds, RATE_AIM);
        report.ratio(when + ": answers over one process", alone.tokenSeconds() / tokenSeconds, RATE_AIM);
    }

    /** Waits until the model's file survives any machine. Spares travel before that copy, and the rows of groups after it. */
    private void awaitSafety() throws IOException, InterruptedException {
        long begun = System.nanoTime();
        long first = fetchedBytes(house);
        while (!desk.get("/v1/shoal/members").at("/copies/0/lost_with").isEmpty()) {
            if (System.nanoTime() - begun > LONGEST_TRANSFERS.toNanos()) {
                report.fail("the model still depends on one machine");
                return;
            }
            Thread.sleep(Duration.ofSeconds(1));
        }
        double seconds = secondsSince(begun);
        long bytes = fetchedBytes(house) - first;
        if (bytes > RESTING_BYTES_PER_SECOND * RESTING.toSeconds()) {
            double linkSeconds = bytes * Byte.SIZE / (1e6 * megabits);
            row("the model survives any machine after another", seconds, "s");
            row("the link's time for those copies", linkSeconds, "s");
            report.ratio("the link's time over the copies'", linkSeconds / seconds, SAFETY_AIM);
        }
    }

    private void awaitRest() throws IOException, InterruptedException {
        progress.accept("waiting for the link to rest …");
        long begun = System.nanoTime();
        awaitSafety();
        long before;
        do {
            if (System.nanoTime() - begun > LONGEST_TRANSFERS.toNanos()) {
                report.fail("the link did not rest within " + LONGEST_TRANSFERS.toHours() + " hours");
                return;
            }
            before = fetchedBytes(house);
            Thread.sleep(RESTING);
        } while (fetchedBytes(house) - before > RESTING_BYTES_PER_SECOND * RESTING.toSeconds());
        row("the link rests after another", secondsSince(begun), "s");
    }

    private void pinged(String beside, double idleMillis, List<Double> millis) {
        if (millis.isEmpty()) {
            report.note("too little travelled for a ping beside " + beside);
            return;
        }
        double median = millis.get(millis.size() / 2);
        row("a ping beside " + beside + " gains, median of " + millis.size(), median - idleMillis, "ms");
        row("a ping beside " + beside + " gains, p95", millis.get(millis.size() * 95 / 100) - idleMillis, "ms");
        report.ratio(
                "an idle ping and 10 ms over the median beside " + beside, (idleMillis + PING_AIM_MILLIS) / median, 1);
    }

    private void kills() throws IOException, InterruptedException {
        Client.Answer whole = ask(laptop, HURT_TOKENS);
        check("the answer before the kills", whole, HURT_TOKENS, alone.text());
        kill(box, "box", whole.text());
        box.restart().awaitStart();
        for (int answer = 1; answer <= ANSWERS_AFTER_RETURN; answer++) {
            Thread.sleep(BETWEEN_THEM);
            long begun = System.nanoTime();
            String what = "answer " + answer + " after the box has returned";
            check(what, ask(box, FIRST_TOKENS), FIRST_TOKENS, whole.text());
            row(what, secondsSince(begun), "s");
        }
        if (callsTools()) {
            toolTask();
        }
        kill(desk, "desk, which has the file,", whole.text());
    }

    private boolean callsTools() throws IOException {
        try (var file = ModelFile.open(model)) {
            return file.header().text("tokenizer.chat_template") instanceof String template
                    && template.contains("tools");
        }
    }

    /** The box dies in the middle of the second call. Once it is back, the same task must give the same words. */
    private void toolTask() throws IOException, InterruptedException {
        progress.accept("the box is killed in a task of tool calls …");
        long begun = System.nanoTime();
        ToolTask.Outcome hurt = solve((turn, piece) -> {
            if (turn == 1 && piece == 1) {
                box.crash();
            }
        });
        row("a task of " + hurt.calls() + " tool calls, through a kill", secondsSince(begun), "s");
        box.restart().awaitStart();
        if (!hurt.solved() || hurt.recoveries() == 0) {
            report.fail("the task was not " + (hurt.solved() ? "hurt by the kill: " : "solved: ") + hurt.transcript());
            return;
        }
        row(
                "the task's longest pause",
                Arrays.stream(hurt.turns().get(1).sortedGapsMillis()).max().orElse(Double.NaN) / 1000,
                "s");
        List<String> whole = solve((_, _) -> {}).transcript();
        if (!whole.equals(hurt.transcript())) {
            report.fail("through the kill the task went " + hurt.transcript() + ", and without it " + whole);
        }
        report.note("the task: " + whole);
    }

    private ToolTask.Outcome solve(BiConsumer<Integer, Integer> heard) throws IOException, InterruptedException {
        return laptop.call(() -> {
            try (var client = new Client(laptop.api(), SILENCE)) {
                return ToolTask.solve(client, name, heard);
            }
        });
    }

    private void kill(Computer victim, String called, String expected) throws IOException, InterruptedException {
        String what = "the " + called + " is killed";
        progress.accept(what + " …");
        Client.Answer hurt = ask(laptop, name, PROMPT, HURT_TOKENS, piece -> {
            if (piece == KILLED_AT_PIECE) {
                victim.crash();
            }
        });
        check(what + ", and the answer", hurt, HURT_TOKENS, expected);
        row(
                what + ": longest pause",
                Arrays.stream(hurt.sortedGapsMillis()).max().orElse(Double.NaN) / 1000,
                "s");
        if (hurt.recoveries() == 0 && hurt.error().isEmpty()) {
            report.note(what + ", but the answer names no recovery: it may not have needed that machine any more");
        }
    }

    private Client.Answer ask(Computer through, int tokens) throws IOException, InterruptedException {
        return ask(through, name, PROMPT, tokens, _ -> {});
    }

    /** @param expected a longer or shorter answer to the same prompt */
    private void check(String what, Client.Answer answer, int tokens, String expected) {
        String text = whole(answer.text());
        if (!answer.error().isEmpty() || answer.tokens() != tokens) {
            report.fail(what + " ended after " + answer.tokenNanos().length + " of " + tokens + " tokens. "
                    + answer.error());
        } else if (!text.startsWith(whole(expected)) && !expected.startsWith(text)) {
            report.fail(what + " is '" + text + "', and not '" + expected + "'");
        }
    }

    /** An answer may end in the middle of a character. */
    private static String whole(String text) {
        return text.replaceFirst("\uFFFD+$", "");
    }

    /** No prefix cache has it. */
    private String nextLongPrompt() {
        return ++prompts + " river stone garden".repeat(30);
    }

    /** A run takes long, so each figure is told when it is known. */
    private void row(String what, double value, String unit) {
        report.row("what", what, "value", value, "unit", unit);
        progress.accept(
                String.format(Locale.ROOT, "%s: %.2f %s", what, value, unit).strip());
    }

    private static double secondsSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e9;
    }
}
