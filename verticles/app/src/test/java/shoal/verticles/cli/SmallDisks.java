package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/**
 * A careless household whose disks each hold two models. Its people pull their own files, delete the originals, and ask any model, while
 * machines go off, and some never return. They expect:
 *
 * <ul>
 *   <li>A model that the machines which are on have among them stays so, until a machine goes or an original is deleted.
 *   <li>{@code status} says "any machine" only of a model that two machines which are on have on their disks.
 *   <li>A request is answered, or refused with a reason.
 * </ul>
 */
final class SmallDisks {
    private static final int MOST_MODELS = 4;

    private final Random random;
    private final List<Computer> machines = new ArrayList<>();
    private final Set<Computer> on = new LinkedHashSet<>();
    private final Map<String, Path> originals = new LinkedHashMap<>();
    private final List<String> diary = new ArrayList<>();
    private Set<String> atHand = Set.of();
    private int answers;

    SmallDisks(Function<String, Computer> computers, int count, long seed) {
        random = new Random(seed);
        for (int number = 0; number < count; number++) {
            machines.add(computers.apply("m" + number));
        }
    }

    void live(int steps) throws Exception {
        String limit = "--set=store.quotaBytes=" + Files.size(Checkout.MODEL) * 21 / 10;
        Computer owner = machines.getFirst().up(limit).awaitStart();
        String code = owner.invitation("--uses", String.valueOf(machines.size()));
        machines.stream().skip(1).forEach(machine -> machine.join(code, limit).awaitStart());
        on.addAll(machines);
        for (int step = 0; step < steps; step++) {
            int what = random.nextInt(12);
            // The first steps fill the disks, and the first half has no deaths, so that there is something to lose.
            act(step < MOST_MODELS ? 0 : step < steps / 2 && what > 9 ? 1 : what, random.nextInt(1 << 20));
            atHand = ready();
            checkStatus();
            if (step == 0) {
                ask(owner, "own0.gguf");
                assertTrue(answers > 0, this::story);
            }
        }
        while (on.size() > 1) { // In the end half of the machines die at a time, until each copy is the last.
            List<Computer> living = new ArrayList<>(on);
            Collections.shuffle(living, random);
            for (Computer dying : living.subList(0, living.size() / 2)) {
                diary.add(dying.name + " dies with its disk");
                dying.crash();
                on.remove(dying);
            }
            awaitPresence();
            checkStatus();
        }
    }

    private void act(int what, int which) throws Exception {
        Computer some = machines.get(which % machines.size());
        Computer living = List.copyOf(on).get(which % on.size());
        if (what == 0 && originals.size() < MOST_MODELS) {
            pull(living);
        } else if (what < 3 && safeOriginal() instanceof String model) {
            diary.add("the original of " + model + " is deleted");
            Files.delete(originals.get(model));
            atHand = Set.of();
        } else if (what > 8 && !on.contains(some)) {
            diary.add(some.name + " starts");
            on.add(some.restart().awaitStart());
            awaitPresence();
        } else if (what > 9 && on.size() > 1) {
            boolean dies = what == 11;
            diary.add(some.name + (dies ? " dies with its disk" : " goes off"));
            some.crash();
            on.remove(some);
            machines.removeIf(machine -> machine == some && dies);
            atHand = Set.of();
            awaitPresence();
        } else {
            ask(living, List.copyOf(originals.keySet()).get(which / 64 % originals.size()));
        }
    }

    /** People delete an original once {@code status} says that the swarm can do without it; null if it says so of none. */
    private @Nullable String safeOriginal() {
        String status = witness().command("status");
        return originals.keySet().stream()
                .filter(model -> Files.exists(originals.get(model)) && survivesAnyMachine(status, model))
                .findFirst()
                .orElse(null);
    }

    private static boolean survivesAnyMachine(String status, String model) {
        return status.lines().anyMatch(line -> line.startsWith(model + " ") && line.endsWith("any machine"));
    }

    private void pull(Computer machine) throws IOException {
        String name = "own" + originals.size() + ".gguf";
        diary.add(machine.name + " pulls " + name);
        originals.put(name, Files.write(machine.home.resolve(name), Checkout.variant(1 + originals.size())));
        machine.command("pull", originals.get(name).toString());
    }

    /** The model is unloaded at once, so that the next one may evict it. */
    private void ask(Computer machine, String model) {
        String body = "{\"model\":\"" + model
                + "\",\"prompt\":\"Once\",\"stream\":false,\"keep_alive\":0,\"options\":{\"num_predict\":3}}";
        JsonNode reply = Checkout.JSON.readTree(
                machine.request("POST", "/api/generate", body).body());
        diary.add(machine.name + " asks " + model + ": " + reply.path("error").asString("answered"));
        assertTrue(reply.has("response") || reply.path("error").asString("").length() > 20, reply::toString);
        answers += reply.has("response") ? 1 : 0;
    }

    private Computer witness() {
        return on.iterator().next();
    }

    private void awaitPresence() throws Exception {
        Testbed.await(
                () -> Checkout.JSON
                                .readTree(witness().command("members", "--json"))
                                .valueStream()
                                .filter(member -> member.path("online").asBoolean(false))
                                .count()
                        == on.size(),
                () -> witness().command("members"));
    }

    /** A member that is slow to reply counts as off for a moment, so a loss must last. */
    private Set<String> ready() throws Exception {
        var ready = new TreeSet<String>();
        Testbed.await(
                () -> {
                    ready.clear();
                    witness()
                            .command("list", "--json")
                            .lines()
                            .map(Checkout.JSON::readTree)
                            .filter(model -> model.path("state").asString().equals("ready"))
                            .forEach(model -> ready.add(model.path("name").asString()));
                    return ready.containsAll(atHand);
                },
                () -> "of " + atHand + " only " + ready + " are left");
        return ready;
    }

    private void checkStatus() {
        var before = new LinkedHashMap<String, Long>();
        originals.keySet().forEach(model -> before.put(model, livingCopies(model)));
        String status = witness().command("status");
        for (String model : originals.keySet()) {
            assertTrue(
                    !survivesAnyMachine(status, model) || Math.max(before.get(model), livingCopies(model)) > 1,
                    () -> "one living machine at most has " + model + ":\n" + status);
        }
    }

    /** Each model has a size of its own. A partial file has that too. */
    private long livingCopies(String model) {
        long size = Checkout.MODEL.toFile().length()
                + 32L * (1 + List.copyOf(originals.keySet()).indexOf(model));
        return on.stream()
                .filter(machine -> Stream.of(
                                "",
                                ".shoal/up/node/shards",
                                ".shoal/up/node/partial",
                                ".shoal/join/node/shards",
                                ".shoal/join/node/partial")
                        .flatMap(folder -> Stream.ofNullable(
                                machine.home.resolve(folder).toFile().listFiles()))
                        .flatMap(Stream::of)
                        .anyMatch(file -> file.length() == size && hasAllWeights(file.toPath())))
                .count();
    }

    private static boolean hasAllWeights(Path file) {
        try {
            return Files.mismatch(Checkout.MODEL, file) == Files.size(Checkout.MODEL);
        } catch (IOException justDeleted) {
            return false;
        }
    }

    String story() {
        return String.join("\n", diary);
    }
}
