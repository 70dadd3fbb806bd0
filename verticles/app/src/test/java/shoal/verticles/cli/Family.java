package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.wire.Right;
import shoal.core.models.ModelEntry;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.disk.WriteFaultInjector;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/**
 * What a careless family does to its swarm's records: people, guests' machines and models come and go, between old invitations, backups,
 * departures, successors and failing disks. Each evening every machine must agree with all that was done. Only what no living member has
 * heard may be forgotten.
 */
final class Family {
    private static final String BASE = Checkout.MODEL.getFileName().toString();

    private enum Kind {
        PERSON,
        GUEST,
        MODEL
    }

    /** A name is used once. @param secret a person's key, or a guest's invitation */
    private record Thing(Kind kind, String name, String secret) {}

    /** @param isHeard whether a machine's records have it */
    private record Fact(boolean exists, Predicate<LocalSwarmRecords> isHeard) {}

    private final Function<String, Computer> computers;
    private final Random random;
    private final List<Computer> machines = new ArrayList<>();
    private final Map<Computer, String> invitations = new HashMap<>();
    private final Map<Computer, Path> backups = new HashMap<>();
    private final Set<Computer> unplugged = new HashSet<>();
    private final Map<Thing, Fact> facts = new LinkedHashMap<>();
    private final List<String> diary = new ArrayList<>();
    private int names;
    private int checked;

    Family(Function<String, Computer> computers, long seed) {
        this.computers = computers;
        random = new Random(new SplittableRandom(seed).nextLong());
    }

    void live(int days, int steps) throws Exception {
        machines.add(computers.apply("desk"));
        succeed(owner(), "up", "--background", "--name=" + owner().name);
        succeed(owner(), "pull", Checkout.MODEL.toString());
        buyMachines();
        for (int day = 0; day < days; day++) {
            for (Kind kind : Kind.values()) {
                add(owner(), kind);
            }
            if (random.nextBoolean()) {
                run(owner(), "admin", "add", machines.get(1).name);
            }
            for (int step = 0; step < steps; step++) {
                step(machines.get(random.nextInt(machines.size())), new Random(random.nextLong()));
            }
            if (random.nextInt(3) == 0) {
                loseTheAdministrators();
            }
            tidyUp();
        }
        assertTrue(checked > 0);
    }

    private Computer owner() {
        return machines.getFirst();
    }

    private void buyMachines() {
        while (machines.size() < 4) {
            machines.add(computers.apply("pc" + ++names + "-"));
            invite(machines.getLast());
        }
    }

    private void invite(Computer machine) {
        invitations.put(machine, Computer.code(succeed(owner(), "invite")));
        succeed(machine, "join", invitations.get(machine), "--background", "--name=" + machine.name);
    }

    // --------------------------------------------------------------------------------------------------- the day

    private void step(Computer machine, Random dice) throws IOException {
        if (dice.nextInt(5) > 0) {
            act(machine, dice);
            return;
        }
        int writes = dice.nextInt(5);
        Computer victim = dice.nextInt(3) > 0 ? machine : machines.get(dice.nextInt(machines.size()));
        note(victim, "has room for " + writes + " writes");
        try (var _ = new WriteFaultInjector(victim.home, writes)) {
            act(machine, dice);
            if (dice.nextBoolean()) {
                switchOff(victim);
            }
        }
        doubtUnheard(machines, (thing, fact) -> thing.kind == Kind.MODEL && !fact.exists); // rm needs no room.
    }

    private void act(Computer machine, Random dice) throws IOException {
        int what = dice.nextInt(16);
        Kind kind = book(machine).filter(LocalSwarmRecords::isAdministrator).isPresent()
                ? Kind.values()[dice.nextInt(3)]
                : Kind.MODEL;
        if (!isOn(machine)) {
            switchOn(machine, what % 2 == 0);
            return;
        }
        switch (what) {
            case 0, 1, 2 -> add(machine, kind);
            case 3, 4, 5, 6, 7 -> remove(machine, kind);
            case 8, 9 -> switchOff(machine);
            case 10 -> plug(machine, unplugged.contains(machine));
            case 11 -> leave(machine);
            case 12 -> bringGuestsBack();
            default -> backUpOrRestore(machine);
        }
    }

    private void add(Computer machine, Kind kind) {
        String name = kind.name().toLowerCase(Locale.ROOT) + ++names + "x";
        Run command = switch (kind) {
            case PERSON -> run(machine, "people", "add", name, "--key");
            case GUEST -> run(machine, "invite", "--right=ask", "--uses=3");
            case MODEL -> run(machine, "cp", BASE, name, "--system=Teach.");
        };
        var thing = new Thing(kind, name, Computer.code(command.out().strip()));
        if (command.awaitExit() == 0 && (kind != Kind.GUEST || visit(thing))) {
            facts.put(thing, new Fact(true, book -> has(book, thing)));
        }
    }

    private boolean visit(Thing guest) {
        Computer visitor = computers.apply(guest.name);
        int code = run(visitor, "join", guest.secret, "--background", "--name=" + guest.name)
                .awaitExit();
        visitor.crash();
        return code == 0;
    }

    private void bringGuestsBack() {
        facts.keySet().stream()
                .filter(thing -> thing.kind == Kind.GUEST && !facts.get(thing).exists)
                .reduce((_, last) -> last)
                .ifPresent(this::visit);
    }

    private static boolean has(LocalSwarmRecords book, Thing thing) {
        return switch (thing.kind) {
            case PERSON -> book.people().all().withKey(thing.secret).isPresent();
            case GUEST -> !book.roster().named(thing.name).isEmpty();
            case MODEL ->
                book.models()
                        .list()
                        .find(thing.name)
                        .filter(ModelEntry::isListed)
                        .isPresent();
        };
    }

    private void remove(Computer machine, Kind kind) {
        LocalSwarmRecords before = book(machine).orElse(null);
        Thing thing = facts.keySet().stream()
                .filter(each -> before != null && each.kind == kind && facts.get(each).exists && has(before, each))
                .findFirst()
                .orElse(null);
        if (thing == null) {
            return;
        }
        Run command = switch (kind) {
            case PERSON -> run(machine, "people", "remove", thing.name);
            case GUEST -> run(machine, "remove", thing.name);
            case MODEL -> run(machine, "rm", thing.name);
        };
        if (command.awaitExit() == 0) {
            facts.put(thing, new Fact(false, book -> switch (kind) {
                case PERSON ->
                    book.people()
                            .all()
                            .removed()
                            .contains(before.people()
                                    .all()
                                    .named(thing.name)
                                    .getFirst()
                                    .id());
                case GUEST ->
                    book.roster()
                            .removed()
                            .contains(
                                    before.roster().named(thing.name).getFirst().serial());
                case MODEL -> book.models().list().find(thing.name).isPresent() && !has(book, thing);
            }));
        }
    }

    private void switchOff(Computer machine) {
        note(machine, "loses its power");
        machine.crash();
    }

    private void switchOn(Computer machine, boolean byOldInvitation) {
        Run start = machine == owner()
                ? run(machine, "up", "--background")
                : byOldInvitation || book(machine).isEmpty()
                        ? run(machine, "join", invitations.get(machine), "--background", "--name=" + machine.name)
                        : run(machine, "join", "--background");
        if (start.awaitExit() != 0) {
            machine.crash(); // On a full disk it runs unseen.
        }
    }

    private void plug(Computer machine, boolean in) {
        note(machine, in ? "is connected again" : "is cut off");
        machine.link(in ? Conditions.PERFECT : Conditions.CUT);
        if (in) {
            unplugged.remove(machine);
        } else {
            unplugged.add(machine);
        }
    }

    /** Its models come back with it. What it has signed alone ends with its office. */
    private void leave(Computer machine) {
        if (machine != owner()) {
            run(machine, "leave");
            machine.crash();
            doubtUnheard(machines, (thing, _) -> thing.kind != Kind.MODEL);
        }
    }

    private void backUpOrRestore(Computer machine) throws IOException {
        switchOff(machine);
        Path store = machine.home.resolve(".shoal");
        if (backups.remove(machine) instanceof Path backup) {
            note(machine, "is restored");
            CommandPeer.delete(store);
            Files.move(backup, store);
            doubtUnheard(machines, (_, _) -> true);
        } else {
            note(machine, "is backed up");
            backups.put(machine, machine.home.resolve("backup" + ++names));
            machine.launch(List.of(
                            "cp", "-a", store.toString(), backups.get(machine).toString()))
                    .awaitSuccess();
        }
        switchOn(machine, false);
    }

    /** The second machine is the only one that is ever appointed. A follower hands in no keys, and guests need new invitations. */
    private void loseTheAdministrators() throws IOException {
        Computer founder = machines.get(2);
        Computer follower = machines.get(3);
        if (!isMember(founder) || !isMember(follower)) {
            return;
        }
        machines.subList(0, 2).forEach(this::switchOff);
        machines.subList(0, 2).clear();
        backups.clear();
        facts.keySet().removeIf(thing -> thing.kind == Kind.GUEST);
        doubtUnheard(machines, (_, _) -> true);
        doubtUnheard(
                isOn(follower) && Collections.disjoint(unplugged, machines) ? machines : List.of(founder),
                (thing, fact) -> thing.kind == Kind.PERSON && fact.exists);
        succeed(founder, "up", "--successor", "--background");
        machines.forEach(each -> plug(each, true));
        follower.crash();
        if (book(follower)
                .orElseThrow()
                .roster()
                .member(book(founder).orElseThrow().machine())
                .isEmpty()) {
            succeed(follower, "leave"); // It has never heard of the founder, and join says so.
        }
        invite(follower);
        buyMachines();
    }

    private void doubtUnheard(List<Computer> living, BiPredicate<Thing, Fact> mayBeLost) {
        List<LocalSwarmRecords> books = living.stream()
                .filter(this::isMember)
                .flatMap(machine -> book(machine).stream())
                .toList();
        facts.entrySet()
                .removeIf(each -> mayBeLost.test(each.getKey(), each.getValue())
                        && books.stream().noneMatch(each.getValue().isHeard));
    }

    // ----------------------------------------------------------------------------------------------- the evening

    private void tidyUp() throws Exception {
        List.copyOf(unplugged).forEach(machine -> plug(machine, true));
        List<Computer> members = machines.stream().filter(this::isMember).toList();
        for (Computer machine : members) {
            if (!isOn(machine)) {
                switchOn(machine, false);
            }
        }
        Testbed.await(
                () -> members.stream()
                                .filter(this::isMember)
                                .map(machine -> book(machine)
                                        .map(book -> List.of(
                                                book.roster(), book.people().all())))
                                .distinct()
                                .count()
                        == 1,
                () -> "the records stay apart");
        for (Computer machine : machines) {
            if (!isMember(machine)) {
                machine.crash();
                run(owner(), "remove", machine.name);
                invite(machine);
            }
        }
        bringGuestsBack();
        for (Computer machine : machines) {
            Testbed.await(() -> wrongAt(machine).isEmpty(), () -> machine.name + " is wrong about " + wrongAt(machine));
            checked += facts.size();
        }
        // The model's last copy may have gone, which a request must be told.
        String said = owner().request("POST", "/v1/completions", "{\"prompt\":\"Once\",\"max_tokens\":3}")
                .body();
        assertTrue(said.contains("\"choices\"") || said.contains("Pull it again"), said);
    }

    private List<String> wrongAt(Computer machine) {
        String listed = machine.get("/api/tags") + " "
                + machine.get("/v1/shoal/members").required("members");
        return facts.keySet().stream()
                .filter(thing -> facts.get(thing).exists
                        != (thing.kind == Kind.PERSON
                                ? machine.request("GET", "/v1/shoal/me", "", "X-Api-Key", thing.secret)
                                                .statusCode()
                                        == 200
                                : listed.contains(thing.name)))
                .map(Thing::name)
                .toList();
    }

    /** A store from a backup may have a membership that has ended since. */
    private boolean isMember(Computer machine) {
        return book(machine)
                .filter(own -> own.right() != Right.GUEST)
                .map(own -> own.roster().member(own.machine()).orElseThrow().serial())
                .filter(serial -> machines.stream()
                        .flatMap(each -> book(each).stream())
                        .noneMatch(other -> other.roster().removed().contains(serial)))
                .isPresent();
    }

    private static Path store(Computer machine) {
        return machine.home.resolve(machine.name.startsWith("desk") ? ".shoal/up" : ".shoal/join");
    }

    private static boolean isOn(Computer machine) throws IOException {
        return AdminClient.isRunning(store(machine));
    }

    private static Optional<LocalSwarmRecords> book(Computer machine) {
        return assertDoesNotThrow(() -> LocalSwarmRecords.open(store(machine)));
    }

    private Run run(Computer machine, String... words) {
        note(machine, "$ shoal " + String.join(" ", words).replaceAll("sh1-\\S+", "CODE"));
        Run command = machine.attempt(words);
        assertFalse(command.said().matches("(?s).*(\\tat |Exception).*"), command::said);
        if (command.awaitExit() != 0) {
            note(machine, "refuses: " + command.said().strip());
        }
        return command;
    }

    private String succeed(Computer machine, String... words) {
        return run(machine, words).awaitSuccess().out();
    }

    private void note(Computer machine, String what) {
        diary.add("%tT %-9s %s".formatted(LocalTime.now(), machine.name, what));
    }

    /** All that was done, and what each machine has logged last. */
    String story() {
        return Stream.concat(
                        diary.stream(),
                        machines.stream()
                                .map(machine -> "The log of " + machine.name + ":\n"
                                        + machine.attempt("logs", "-n", "12").out()))
                .collect(Collectors.joining("\n"));
    }
}
