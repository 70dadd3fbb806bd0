package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Method;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.SeedSource;

@Tag("cluster-seeds")
class CrowdSimTest {
    private static final StepCounter COUNTED = new StepCounter();
    private static final int CROWD = 4000;

    /** What any input may take. One that tells each request something, as a failover does, has an effect for each. */
    private static final long MOST_STEPS = 30_000;

    private static final long STEPS_PER_EFFECT = 500;

    /** The two runs differ in how many models and machines an input meets. */
    private static final double VARIATION = 1.5;

    @ParameterizedTest
    @SeedSource(
            value = 40,
            quick = 4,
            failed = {1111, 7871807551846428994L})
    void everyPromiseHoldsForACrowd(long seed) {
        assertNull(Cluster.runWithCrowd(seed, 300).violation());
    }

    /** In turn: a draft model, and a machine dies; audits, models that evict each other, and the leader sleeps. */
    @ParameterizedTest
    @ValueSource(longs = {39, 51})
    void anInputTakesNoMoreStepsInACrowd(long seed) throws ReflectiveOperationException {
        Map<String, LongSummaryStatistics> few = steps(seed, CROWD / 20);
        Map<String, LongSummaryStatistics> many = steps(seed, CROWD);

        assertTrue(many.get("Coordinator.Submit").getCount() > CROWD / 2, "the crowd has not reached a coordinator");
        few.forEach((kind, usual) -> {
            if (usual.getCount() >= 50 && many.get(kind) instanceof LongSummaryStatistics crowded) {
                // A walk through the crowd takes at least a step for each client.
                double mean = VARIATION * usual.getAverage() + CROWD / 4.0;
                double most = VARIATION * usual.getMax() + CROWD / 2.0;
                boolean mayInheritJournal = kind.equals("Coordinator.Election");
                assertTrue(
                        crowded.getAverage() < mean && (crowded.getMax() < most || mayInheritJournal),
                        kind + ": " + crowded + ", not " + usual);
            }
        });
    }

    /** By the machine and the kind of input. */
    private static Map<String, LongSummaryStatistics> steps(long seed, int clients)
            throws ReflectiveOperationException {
        var all = new TreeMap<String, LongSummaryStatistics>();
        StepCounter.listener = (machine, input, steps, effects) -> {
            String kind =
                    machine.getClass().getSimpleName() + "." + input.getClass().getSimpleName();
            assertTrue(
                    steps <= MOST_STEPS + STEPS_PER_EFFECT * effects.size(), () -> kind + " takes " + steps + " steps");
            if (effects.size() < 50) {
                all.computeIfAbsent(kind, _ -> new LongSummaryStatistics()).accept(steps);
            }
        };
        Method run =
                COUNTED.loadClass(Cluster.class.getName()).getDeclaredMethod("runWithCrowd", long.class, int.class);
        run.setAccessible(true);
        Object outcome = run.invoke(null, seed, clients);
        assertNull(outcome.getClass().getMethod("violation").invoke(outcome));
        return all;
    }
}
