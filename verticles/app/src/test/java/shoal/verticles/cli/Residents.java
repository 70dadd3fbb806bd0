package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;

/**
 * What the people of a home with three machines do, and what they expect of it. They see only what commands and requests print.
 *
 * <ul>
 *   <li>Every command ends in time. It succeeds, or says in a line why not.
 *   <li>A name that {@code shoal list} shows is accepted.
 *   <li>An answer has the text that one process gives, or is refused with a reason. While all is well, none is refused.
 *   <li>Once all machines are on and connected, each lists the models that were added and not removed, and each of these answers.
 *   <li>A request ends without anybody's help, also if a file or a machine that it needs is gone.
 *   <li>The people's own files stay as they are.
 * </ul>
 */
final class Residents {
    static final List<String> MACHINES = List.of("desk", "laptop", "attic");

    private static final String PROMPT = "Once upon a time";
    private static final int TOKENS = 100;
    private static final int CROWD = 200;
    private static final Duration HEALING = Duration.ofMinutes(2);

    /** A model file of the people, where it came from, and what it says. */
    private record OwnFile(Path path, Path original, String story) {}

    /** A command or request that runs while the people go on. */
    private record UnderWay(String machine, String model, Run process, Runnable check) {}

    private final Function<String, Computer> computers;
    private final Map<String, OwnFile> files = new HashMap<>();

    /** What each name says. A name is never given to two models. */
    private final Map<String, String> stories = new HashMap<>();

    /** The names that were added and not removed. */
    private final Set<String> models = new TreeSet<>();

    /** Copies made on a machine that had not heard of their original's removal. Their files may be gone. */
    private final Set<String> orphans = new HashSet<>();

    private final Set<String> off = new TreeSet<>(MACHINES);
    private final Set<String> unplugged = new TreeSet<>();
    private final Set<String> spoiled = new TreeSet<>();
    private final List<UnderWay> underWay = new ArrayList<>();

    /** What a fault or a removal has met on its way. */
    private final Set<UnderWay> disturbed = new HashSet<>();

    /** What has lost its own machine. */
    private final Set<UnderWay> abandoned = new HashSet<>();

    private final List<String> diary = new ArrayList<>();
    private final Map<String, Integer> tally = new TreeMap<>();
    private final long begunNanos = System.nanoTime();
    private int copies;
    private boolean isAllWell = true;

    Residents(Function<String, Computer> computers) {
        this.computers = computers;
    }

    void moveIn() throws IOException {
        Path mixture = Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf");
        own("desk", "stories.gguf", Checkout.MODEL);
        own("laptop", "My Tales.gguf", mixture);
        own("attic", "bedtime.gguf", Checkout.MODEL);
        String code = Computer.code(succeed("desk", "up", "--background", "--name", "desk"));
        succeed("laptop", "join", code, "--background", "--name", "laptop");
        succeed("attic", "join", code, "--background", "--name", "attic");
        off.clear();
        pull("desk");
    }

    /** From now on no machine holds a model alone, and any two hold one. */
    void limitMemory() throws IOException, InterruptedException {
        succeed("desk", "config", "set", "context", "128");
        for (String machine : MACHINES) {
            succeed(machine, "config", "set", "memory", "5500000");
            switchOff(machine, true);
        }
        tidyUp();
    }

    private void own(String machine, String name, Path original) throws IOException {
        Path path = Files.copy(original, computers.apply(machine).home.resolve(name));
        String said = succeed(
                machine,
                "generate",
                "--model",
                name,
                "--prompt",
                PROMPT,
                "--temperature=0",
                "--tokens=" + TOKENS,
                "--json");
        files.put(
                machine,
                new OwnFile(
                        path,
                        original,
                        Checkout.JSON.readTree(said).path("text").asString()));
    }

    boolean isOn(String machine) {
        return !off.contains(machine);
    }

    boolean isPlugged(String machine) {
        return !unplugged.contains(machine);
    }

    // ------------------------------------------------------------------------------------------------ commands

    /** The names that this machine shows. */
    List<String> list(String machine) {
        return List.copyOf(states(machine).keySet());
    }

    private Map<String, String> states(String machine) {
        var states = new LinkedHashMap<String, String>();
        succeed(machine, "list", "--json")
                .lines()
                .map(Checkout.JSON::readTree)
                .forEach(model -> states.put(
                        model.path("name").asString(), model.path("state").asString()));
        assertTrue(
                stories.keySet().containsAll(states.keySet()), machine + " lists a model that nobody added: " + states);
        return states;
    }

    /** A command that changes nothing. On a machine that is off it may refuse. */
    void look(String machine, String command) {
        run(machine, isOn(machine), command);
    }

    void pull(String machine) {
        OwnFile file = files.get(machine);
        if (spoiled.remove(machine)) {
            assertDoesNotThrow(() -> Files.copy(file.original(), file.path(), StandardCopyOption.REPLACE_EXISTING));
        }
        String name = file.path().getFileName().toString();
        stories.put(name, file.story());
        // It starts a machine that is off.
        succeed(machine, "pull", name);
        off.remove(machine);
        models.add(name);
    }

    void show(String machine, String model) {
        run(machine, isServed(model), "show", model);
    }

    void stop(String machine, String model) {
        run(machine, models.contains(model), "stop", model);
    }

    void copy(String machine, String model, String stem) {
        String name = stem + ++copies;
        stories.put(name, stories.get(model));
        if (run(machine, models.contains(model), "cp", model, name)) {
            if (!models.contains(model) || orphans.contains(model)) {
                orphans.add(name);
            }
            models.add(name);
        }
    }

    void remove(String machine, String model) {
        underWay.stream().filter(each -> each.model().equals(model)).forEach(disturbed::add);
        if (run(machine, models.contains(model), "rm", model)) {
            models.remove(model);
        }
    }

    /** Returns whether it has succeeded. */
    private boolean run(String machine, boolean mustSucceed, String... words) {
        return judge(start(machine, words), mustSucceed);
    }

    private String succeed(String machine, String... words) {
        Run command = start(machine, words);
        judge(command, true);
        return command.out();
    }

    private Run start(String machine, String... words) {
        note(machine, "$ shoal " + String.join(" ", words).replaceAll("sh1-\\S+", "CODE"));
        return computers.apply(machine).start(words).closeInput();
    }

    private boolean judge(Run command, boolean mustSucceed) {
        int code = command.awaitExit();
        assertFalse(command.said().matches("(?s).*(\\tat |Exception).*"), command::said);
        if (code != 0) {
            assertFalse(mustSucceed, command::said);
            assertTrue(command.said().matches("(?s)(.*\\n)?shoal: \\S.*"), command::said);
            note(command.name, "refuses: " + command.said().strip());
        }
        tally.merge(code == 0 ? "commands" : "refused commands", 1, Integer::sum);
        return code == 0;
    }

    // ------------------------------------------------------------------------------------------------- answers

    /** Its text is sampled, so only its end is judged. */
    void chat(String machine, String model) {
        Run command = start(machine, "run", model, PROMPT, "--tokens=20");
        begin(machine, model, command, () -> judge(command, mustSucceed(command)));
    }

    void ask(String machine, String model) {
        note(machine, "asks " + model);
        String body = Checkout.JSON.writeValueAsString(
                Map.of("model", model, "prompt", PROMPT, "temperature", 0, "max_tokens", TOKENS, "stream", true));
        Run request = computers
                .apply(machine)
                .launch(List.of(
                        "curl",
                        "-sSN",
                        "--noproxy",
                        "*",
                        "-H",
                        "Content-Type: application/json",
                        "-d",
                        body,
                        computers.apply(machine).api() + "/completions"));
        begin(machine, model, request, () -> judgeAnswer(request, stories.get(model)));
    }

    /** A program sends more requests at once than a coordinator is given at a time. */
    void askAsCrowd(String machine, String model) {
        note(machine, "asks " + model + " " + CROWD + " times at once");
        Computer computer = computers.apply(machine);
        Path replies = computer.home.resolve("crowd-" + diary.size());
        String body = Checkout.JSON.writeValueAsString(
                Map.of("model", model, "prompt", PROMPT, "temperature", 0, "max_tokens", 2));
        Run crowd = computer.launch(List.of(
                "curl",
                "--no-progress-meter",
                "--noproxy",
                "*",
                "--parallel",
                "--parallel-immediate",
                "--parallel-max",
                String.valueOf(CROWD),
                "-H",
                "Content-Type: application/json",
                "-d",
                body,
                "--create-dirs",
                "-o",
                replies + "/#1",
                computer.api() + "/completions?client=[1-" + CROWD + "]"));
        begin(machine, model, crowd, () -> judgeCrowd(crowd, replies, stories.get(model)));
    }

    private void judgeCrowd(Run crowd, Path replies, String story) {
        assertEquals(0, crowd.awaitExit(), crowd::said);
        for (int client = 1; client <= CROWD; client++) {
            JsonNode reply = Checkout.JSON.readTree(replies.resolve(String.valueOf(client)));
            String text = reply.at("/choices/0/text").asString("");
            assertTrue(
                    reply.has("error") ? !mustSucceed(crowd) : !text.isEmpty() && story.startsWith(text),
                    reply::toString);
            tally.merge(reply.has("error") ? "refused in crowds" : "answers in crowds", 1, Integer::sum);
        }
    }

    void askAndWait(String machine, String model) {
        ask(machine, model);
        underWay.getLast().process().awaitExit();
    }

    /** Returns once the last request has a token or has ended, so that the next fault meets it on its way. */
    void awaitFirstWord() {
        underWay.getLast().process().awaitOutput();
    }

    private void begin(String machine, String model, Run process, Runnable check) {
        underWay.add(new UnderWay(machine, model, process, check));
        if (!isServed(model)) {
            disturbed.add(underWay.getLast());
        }
    }

    private boolean isServed(String model) {
        return isAllWell && models.contains(model) && !orphans.contains(model);
    }

    private boolean mustSucceed(Run process) {
        return disturbed.stream().noneMatch(each -> each.process() == process);
    }

    private void judgeAnswer(Run request, String story) {
        assertEquals(0, request.awaitExit(), request::said);
        List<JsonNode> events = request.out()
                .lines()
                .map(line -> line.replaceFirst("^data: ", ""))
                .filter(line -> line.startsWith("{"))
                .map(Checkout.JSON::readTree)
                .toList();
        String text = events.stream()
                .map(event -> event.at("/choices/0/text").asString(""))
                .collect(Collectors.joining());
        String refusal =
                events.isEmpty() ? "" : events.getLast().at("/error/message").asString("");
        if (refusal.isEmpty()) {
            assertEquals(story, text, request::said);
        } else {
            assertFalse(mustSucceed(request), refusal);
            assertTrue(story.startsWith(text), request::said);
            note(request.name, "has refused an answer: " + refusal);
        }
        tally.merge(refusal.isEmpty() ? "answers" : "refused answers", 1, Integer::sum);
    }

    // -------------------------------------------------------------------------------------------------- faults

    void switchOff(String machine, boolean politely) throws InterruptedException {
        disturb();
        underWay.stream().filter(each -> each.machine().equals(machine)).forEach(abandoned::add);
        if (politely) {
            succeed(machine, "down");
        } else {
            note(machine, "loses its power");
        }
        computers.apply(machine).crash();
        off.add(machine);
    }

    void switchOn(String machine) {
        succeed(machine, machine.equals("desk") ? "up" : "join", "--background");
        off.remove(machine);
    }

    void plug(String machine, boolean in) throws IOException, InterruptedException {
        disturb();
        note(machine, in ? "is connected again" : "is cut off");
        computers.apply(machine).link(in ? Conditions.WIFI : Conditions.CUT);
        if (in) {
            unplugged.remove(machine);
        } else {
            unplugged.add(machine);
        }
    }

    /** The next pull there puts the file back. */
    void spoilFile(String machine, boolean deletes) {
        disturb();
        note(machine, deletes ? "deletes its file" : "saves another file in its place");
        spoiled.add(machine);
        Path file = files.get(machine).path();
        assertDoesNotThrow(
                () -> Files.deleteIfExists(file) && !deletes ? Files.write(file, Checkout.variant(1)) : file);
    }

    private void disturb() {
        isAllWell = false;
        disturbed.addAll(underWay);
    }

    // ---------------------------------------------------------------------------------------------- the evening

    /** Mends all faults, and checks that nothing is lost. */
    void tidyUp() throws IOException, InterruptedException {
        for (String machine : List.copyOf(unplugged)) {
            plug(machine, true);
        }
        List.copyOf(off).forEach(this::switchOn);
        awaitAnswers();
        List.copyOf(spoiled).forEach(this::pull);
        long until = System.nanoTime() + HEALING.toNanos();
        for (String machine : MACHINES) {
            for (Map<String, String> seen = states(machine); !isWhole(seen); seen = states(machine)) {
                assertTrue(
                        System.nanoTime() - until < 0,
                        machine + " lists " + seen + ", and not " + models + " as ready");
            }
            OwnFile file = files.get(machine);
            assertEquals(-1, Files.mismatch(file.original(), file.path()), file.path() + " has changed");
        }
        isAllWell = true;
        int turn = diary.size();
        for (String model : models) {
            ask(MACHINES.get(turn++ % MACHINES.size()), model);
        }
        awaitAnswers();
    }

    private boolean isWhole(Map<String, String> states) {
        return states.keySet().equals(models)
                && models.stream()
                        .allMatch(model ->
                                orphans.contains(model) || states.get(model).equals("ready"));
    }

    private void awaitAnswers() {
        underWay.stream()
                .filter(each -> !abandoned.contains(each))
                .forEach(each -> each.check().run());
        underWay.clear();
        disturbed.clear();
        abandoned.clear();
    }

    private void note(String machine, String what) {
        diary.add("%4d s  %-6s %s"
                .formatted(Duration.ofNanos(System.nanoTime() - begunNanos).toSeconds(), machine, what));
    }

    /** How many commands and answers were judged. */
    Map<String, Integer> tally() {
        return tally;
    }

    /** All that was done, a line each. */
    String diary() {
        return String.join("\n", diary);
    }

    /** All that was done, and what each machine has logged last. */
    String story() {
        var all = new ArrayList<>(diary);
        for (String machine : MACHINES) {
            Run logs = computers.apply(machine).attempt("logs", "-n", "25");
            all.add("The log of " + machine + ":\n" + logs.out());
        }
        return String.join("\n", all);
    }
}
