package shoal.core.courtesy;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** A machine in virtual time, whose scheduler shares the cores fairly among the threads that want them. */
class CourtesyTest {
    private static final long GB = 1L << 30;
    private static final long TOTAL = 16 * GB;

    private final Simulation simulation = Simulation.of(1);
    private final List<Courtesy.Effect> changes = new ArrayList<>();
    private SimMachine<Courtesy.Input, Courtesy.Effect> machine;
    private int cores;
    private double limit = Courtesy.NO_LIMIT;
    private boolean computes;
    private boolean othersHaveRoom = true;
    private long held;
    private double wantedCores;
    private long otherBytes = 3 * GB;
    private double gotSum;
    private int tenths;
    private int samples;

    private void start(int count) {
        cores = count;
        machine = simulation.drive(new Courtesy(count), new Courtesy.Input.Tick(), this::carryOut);
        hold(0);
    }

    private void hold(long bytes) {
        held = bytes;
        machine.feed(new Courtesy.Input.Holds(bytes));
    }

    private void serve() {
        hold(8 * GB);
        computes = true;
        machine.feed(new Courtesy.Input.Works());
    }

    private void carryOut(Courtesy.Effect effect) {
        switch (effect) {
            case Courtesy.Effect.Measure() ->
                simulation.after(Duration.ZERO, () -> {
                    samples++;
                    var sample = new Courtesy.Sample(
                            cores, gotSum / Math.max(1, tenths), TOTAL, TOTAL - otherBytes - held, otherBytes);
                    gotSum = 0;
                    tenths = 0;
                    machine.feed(new Courtesy.Input.Measured(sample, computes));
                });
            case Courtesy.Effect.Limit(double most) -> limit = most;
            case Courtesy.Effect.StandBack _ -> {
                changes.add(effect);
                if (othersHaveRoom) {
                    computes = false;
                    simulation.after(Duration.ofSeconds(1), () -> hold(0));
                }
            }
            case Courtesy.Effect.Return() -> {
                changes.add(effect);
                simulation.after(Duration.ofSeconds(1), this::serve);
            }
        }
    }

    /** The cores that the other programs get. */
    private double got() {
        double threads = computes ? Math.clamp(Math.floor(limit), 1, cores) : 0;
        double duty = Math.min(1, limit);
        return duty * wantedCores * Math.min(1, cores / (wantedCores + threads))
                + (1 - duty) * Math.min(wantedCores, cores);
    }

    private void run(int seconds, double wanted) {
        wantedCores = wanted;
        for (int tenth = 0; tenth < 10 * seconds; tenth++) {
            gotSum += wanted == 0 ? 0 : got();
            tenths++;
            simulation.runFor(Duration.ofMillis(100));
        }
    }

    @Test
    void everyProgramSoonKeepsNineTenthsOfItsSpeedAndTheAnswerGoesOn() {
        for (int count : new int[] {1, 2, 4, 8, 16}) {
            for (int wanted = 1; wanted <= 2 * count; wanted++) {
                var world = new CourtesyTest();
                world.othersHaveRoom = false;
                world.start(count);
                world.serve();
                world.run(5, 0);
                world.run(8, wanted);
                for (int second = 0; second < 30; second++) {
                    String story = wanted + " threads on " + count + " cores get " + world.got();
                    assertTrue(world.got() >= 0.9 * Math.min(wanted, count), story);
                    assertTrue(world.limit >= 0.04 * count, story);
                    world.run(1, wanted);
                }
                world.run(2, 0);
                assertEquals(Courtesy.NO_LIMIT, world.limit);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"1, 1, 8", "10, 10, 8", "600, 0, 1", "600, 0, 0.3"})
    void burstsAndSmallProgramsMoveNothing(int busySeconds, int quietSeconds, double wanted) {
        start(8);
        serve();
        for (int round = 0; round < 1200 / (busySeconds + quietSeconds); round++) {
            run(busySeconds, wanted);
            run(quietSeconds, 0);
        }
        assertEquals(List.of(), changes);
    }

    @Test
    void aBuildWithGapsMovesTheLayersAndEachReturnWaitsLonger() {
        start(8);
        serve();
        for (int calmSeconds : new int[] {60, 120, 240}) {
            for (int round = 0; round < 4; round++) {
                run(9, 8);
                run(1, 0);
            }
            run(calmSeconds - 20, 0);
            assertEquals(List.of(new Courtesy.Effect.StandBack(Courtesy.Need.PROCESSOR)), changes);
            run(40, 0);
            assertEquals(new Courtesy.Effect.Return(), changes.getLast());
            changes.clear();
        }
    }

    @Test
    void layersThatDoNotComputeStayBesideABusyProcessor() {
        start(8);
        hold(8 * GB);
        run(600, 8);
        assertEquals(List.of(), changes);
    }

    @Test
    void memoryMovesIdleLayersAndTheRoomThatTheyLeaveDoesNotBringThemBack() {
        start(8);
        hold(8 * GB);
        for (int round = 0; round < 50; round++) {
            otherBytes = 8 * GB;
            run(4, 0);
            otherBytes = 3 * GB;
            run(7, 0);
        }
        assertEquals(List.of(), changes);
        otherBytes = 8 * GB;
        run(16, 0);
        assertEquals(List.of(new Courtesy.Effect.StandBack(Courtesy.Need.MEMORY)), changes);
        run(1200, 0);
        assertEquals(1, changes.size());
        otherBytes = 3 * GB;
        run(80, 0);
        assertEquals(new Courtesy.Effect.Return(), changes.getLast());
    }

    @Test
    void aModelThatFillsTheMemoryByItselfStays() {
        start(8);
        otherBytes = GB;
        hold(15 * GB);
        run(600, 0);
        assertEquals(List.of(), changes);
    }

    @Test
    void aMachineWithoutLayersRests() {
        start(8);
        run(3600, 8);
        assertTrue(samples <= 30, () -> samples + " samples");
        assertFalse(changes.iterator().hasNext());
    }
}
