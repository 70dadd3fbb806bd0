package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Testbed;

/** Careless {@link Residents} and a careless {@link Family}: everyday commands and requests in an order that a seed draws, between kills and cut links. */
class HouseholdStoryTest {
    private static final long SEED = Long.getLong("shoal.seed", 1);
    private static final boolean IS_DEEP = Boolean.getBoolean("shoal.deep");
    private static final int DAYS = Integer.getInteger("shoal.household.days", IS_DEEP ? 6 : 2);

    /** A home mostly waits for the machines' timeouts, so several live side by side, each with the next seed. */
    private static final int HOMES = Integer.getInteger("shoal.household.homes", IS_DEEP ? 1 : 2);

    private static final int STEPS_A_DAY = 14;
    private static final int MOST_MODELS = 5;

    @Test
    @Tag("household")
    void nothingHangsAndNothingIsLost(@TempDir Path directory) throws Exception {
        try (Testbed street = testbed(directory);
                var threads = Executors.newCachedThreadPool()) {
            long begun = System.nanoTime();
            List<Callable<Residents>> homes = IntStream.range(0, HOMES)
                    .<Callable<Residents>>mapToObj(home ->
                            () -> live(new Residents(machine -> street.on(machine + home)), SEED + home))
                    .toList();
            for (var home : threads.invokeAll(homes)) {
                System.out.println(home.get().diary() + "\n" + home.get().tally());
            }
            System.out.println(Duration.ofMinutes(HOMES).toNanos() * DAYS * STEPS_A_DAY / (System.nanoTime() - begun)
                    + " steps a minute");
        }
    }

    @Test
    @Tag("removals")
    void aRemovalStaysAndNothingThatWasMadeVanishes(@TempDir Path directory) throws Exception {
        try (Testbed street = Testbed.inJvm(directory);
                var threads = Executors.newCachedThreadPool()) {
            List<Callable<String>> homes = IntStream.range(0, HOMES)
                    .<Callable<String>>mapToObj(home -> () -> {
                        var family = new Family(machine -> street.on(machine + home), SEED + home);
                        try {
                            family.live(DAYS, STEPS_A_DAY);
                            return "";
                        } catch (Exception | AssertionError failure) {
                            return family.story() + "\n-Dshoal.seed=" + (SEED + home) + " fails: " + failure + "\n";
                        }
                    })
                    .toList();
            assertEquals(
                    "",
                    threads.invokeAll(homes).stream()
                            .map(home -> home.resultNow())
                            .collect(Collectors.joining()));
        }
    }

    /** The quick tests have two or three machines, and the deep group up to eight. The property takes up to 33. */
    @Test
    @Tag("copies")
    void smallDisksLoseNoModel(@TempDir Path directory) throws Exception {
        int machines = Integer.getInteger("shoal.household.machines", 2 + Math.floorMod(SEED, IS_DEEP ? 7 : 2));
        try (Testbed home = Testbed.inJvm(directory).withOptions("--set=coordinator.warmUpSeconds=0")) {
            var people = new SmallDisks(home::on, machines, SEED);
            try {
                people.live(DAYS * STEPS_A_DAY);
                System.out.println(people.story());
            } catch (Exception | AssertionError failure) {
                throw new AssertionError(people.story() + "\n-Dshoal.seed=" + SEED + " fails: " + failure, failure);
            }
        }
    }

    private static Residents live(Residents people, long seed) throws IOException, InterruptedException {
        var random = new Random(seed);
        try {
            people.moveIn();
            if (seed % 2 == 0) {
                people.limitMemory();
            }
            for (int day = 0; day < DAYS; day++) {
                for (int step = 0; step < STEPS_A_DAY; step++) {
                    act(people, Residents.MACHINES.get(random.nextInt(Residents.MACHINES.size())), random);
                }
                people.tidyUp();
            }
            assertTrue(people.tally().containsKey("answers"));
            return people;
        } catch (AssertionError | RuntimeException failure) {
            throw new AssertionError(
                    people.story() + "\n-Dshoal.seed=" + seed + " fails: " + failure.getMessage(), failure);
        }
    }

    /** The deep group's residents have installed the package. */
    private static Testbed testbed(Path directory) throws IOException, InterruptedException {
        if (!IS_DEEP) {
            return Testbed.inJvm(directory);
        }
        Path packaged = Checkout.REPOSITORY.resolve("target/package/shoal/bin/shoal");
        assertTrue(Files.exists(packaged), "make the package first: ./shoal package");
        return Checkout.onSwitch(directory, List.of(packaged.toString())).withoutStalls();
    }

    /** Each step draws as many numbers whatever the machines say, so that a seed repeats its steps. */
    private static void act(Residents people, String machine, Random random) throws IOException, InterruptedException {
        int what = random.nextInt(22);
        int which = random.nextInt(1 << 20);
        String look = List.of("status", "ps", "list", "members").get(which % 4);
        if (what < 2) {
            people.pull(machine);
        } else if (what < 4) {
            people.look(machine, look);
        } else if (what < 6) {
            people.plug(machine, !people.isPlugged(machine));
        } else if (!people.isOn(machine)) {
            people.switchOn(machine);
        } else if (what < 8) {
            people.switchOff(machine, which % 3 == 0);
        } else {
            useModel(people, machine, what, which);
        }
    }

    private static void useModel(Residents people, String machine, int what, int which) throws InterruptedException {
        List<String> shown = people.list(machine);
        if (shown.isEmpty()) {
            people.pull(machine);
            return;
        }
        String model = shown.get(which % shown.size());
        switch (what) {
            case 8 -> people.show(machine, model);
            case 9 -> people.stop(machine, model);
            case 10 -> people.remove(machine, model);
            case 11, 12 -> {
                if (shown.size() < MOST_MODELS) {
                    people.copy(
                            machine,
                            model,
                            List.of("tutor", "Oma:v", "kids/night").get(which % 3));
                } else {
                    people.remove(machine, model);
                }
            }
            case 13, 14 -> people.chat(machine, model);
            case 15 -> {
                String victim = Residents.MACHINES.get((Residents.MACHINES.indexOf(machine) + 1 + which % 2) % 3);
                people.ask(machine, model);
                people.awaitFirstWord();
                if (people.isOn(victim)) {
                    people.switchOff(victim, false);
                }
            }
            case 18, 19 -> people.askAsCrowd(machine, model);
            case 20 -> {
                people.spoilFile(machine, which % 2 == 0);
                people.stop(machine, model);
                people.askAndWait(machine, model);
            }
            case 21 -> people.askAndWait(machine, model);
            default -> people.ask(machine, model);
        }
    }
}
