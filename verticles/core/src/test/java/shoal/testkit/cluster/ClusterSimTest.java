package shoal.testkit.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.SeedSource;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.models.Pulls;
import shoal.core.serving.CoordinatorEffect;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.KvMover;
import shoal.core.serving.RequestEvent;

@Tag("cluster-seeds")
class ClusterSimTest {
    /** The coordinator carries these out itself, and of the last the event counts instead. */
    private static final Set<Class<?>> UNSEEN = Set.of(
            EngineEffect.Proven.class,
            EngineEffect.Trouble.class,
            EngineEffect.Outranked.class,
            EngineEffect.Tell.class);

    /** No seed draws embeddings, damaged weights, or a machine that slows down. Unit tests have them. */
    private static final Set<Class<?>> NOT_DRAWN =
            Set.of(RequestEvent.Embedded.class, EngineEffect.PurgePrefixes.class, EngineEffect.Slow.class);

    /** Only a driver without a KV network gets these. */
    private static final Set<Class<?>> WITHOUT_KV_NETWORK =
            Set.of(KvMover.Restore.class, KvMover.KeepPrefix.class, KvMover.CopyPages.class);

    @Test
    void aSeedTellsOneStory() {
        for (long seed = 1; seed <= 10; seed++) {
            assertEquals(Cluster.run(seed).story(), Cluster.run(seed).story());
        }
    }

    @ParameterizedTest
    @SeedSource(
            value = 1000,
            quick = 100,
            failed = {
                6625383418563472181L,
                -5476943322626626716L,
                -6701894284060066360L,
                -2706216937232035928L,
                -1619467149698609253L,
                -8681142988514508941L,
                -3064412249626456378L
            })
    void everyPromiseHolds(long seed) {
        assertHolds(seed);
    }

    /**
     * In turn: a stage comes back with released sequences; a dead leader's node is lost before it; two leaders count different nodes; a
     * liar regenerates audited tokens; an older node serves a rival; a stage is lost while the others join; a resumed answer meets new prompts; two leaders step down for each other; a client leaves while its tokens wait for a standby;
     * the answer that waits for two slow standbys ends when the first is dropped.
     */
    @ParameterizedTest
    @ValueSource(longs = {215, 2177, 2010, 14034, 38366, 56248, 20636, 98222, 315, 1798740369})
    void rareSeedsHold(long seed) {
        assertHolds(seed);
    }

    @ParameterizedTest
    @SeedSource(
            value = 30,
            quick = 3,
            failed = {
                5495113678840556850L,
                1827221182305651670L,
                1484299928686104189L,
                -3979368979132864313L,
                -4258464103019787600L,
                12,
                1013,
                910076,
                910702,
                911586,
                7001763,
                7001850,
                270106584
            })
    @Tag("deep")
    void everyPromiseHoldsAtRealSize(long seed) {
        assertHolds(Cluster.runAtRealSize(seed), " --real-size");
    }

    /** A promise holds trivially for what never happens. */
    @Test
    @Tag("deep")
    void everyFaultFeatureStatusAndEffectIsReached() throws ClassNotFoundException {
        var unreached = new HashSet<Object>();
        Stream.of(Scenario.Kind.class, Scenario.Trait.class, Class.forName("shoal.core.serving.RequestState$Status"))
                .forEach(kind -> unreached.addAll(List.of(kind.getEnumConstants())));
        Stream.of(CoordinatorEffect.class, RequestEvent.class, LifecycleEffect.class, Pulls.Effect.class)
                .flatMap(ClusterSimTest::records)
                .forEach(unreached::add);
        unreached.removeAll(UNSEEN);
        unreached.removeAll(NOT_DRAWN);
        // A toy's prompts are too short to be prefilled together.
        assertTrue(LongStream.rangeClosed(1, 100)
                .anyMatch(seed -> Cluster.runAtRealSize(seed).reached().contains(KvCounts.Event.PREFILLED_TOGETHER)));
        unreached.removeAll(WITHOUT_KV_NETWORK);
        unreached.removeIf(each -> each.toString().equals("DONE")); // Such a request has left the engine's table.
        for (long seed = 1; seed <= 300 && !unreached.isEmpty(); seed++) {
            unreached.removeAll(Cluster.run(seed).reached());
        }
        assertEquals(Set.of(), unreached);
    }

    private static Stream<Class<?>> records(Class<?> family) {
        return family.isSealed()
                ? Stream.of(family.getPermittedSubclasses()).flatMap(ClusterSimTest::records)
                : Stream.of(family);
    }

    private static void assertHolds(long seed) {
        assertHolds(Cluster.run(seed), "");
    }

    private static void assertHolds(Cluster.Outcome outcome, String option) {
        assertNull(
                outcome.violation(),
                () -> String.join("\n", outcome.story()) + "\n./shoal bench cluster --seeds 1 --seed " + outcome.seed()
                        + option);
    }
}
