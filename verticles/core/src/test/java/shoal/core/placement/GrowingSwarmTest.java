package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.PlacementWorld.Node;

/** One machine serves an unsplit model with the shipped settings, and others join it. */
final class GrowingSwarmTest {
    private static final int LAYERS = 12;
    private static final long MODEL = LAYERS * PlacementWorld.LAYER_BYTES;
    private static final long FAR_NANOS = 65_000_000;
    private static final Privacy FIRST_NODE_ALONE = new Privacy(Set.of(PlacementWorld.id(0)), Set.of(0, LAYERS - 1));

    private static PlacementWorld alone(long memory, Privacy privacy) {
        var world = new PlacementWorld(1, LAYERS, false, new PlacementReconciler.Settings(1, true, null), privacy);
        world.join(memory);
        world.run(5);
        world.answers(1);
        return world;
    }

    private static List<NodeId> nodes(PlacementWorld world) {
        assertTrue(world.serves(), world.upkeep::whyNotReady);
        return world.used.getLast().nodes();
    }

    @Test
    void aModelThatDoesNotFitIsServedOnceTheMembersHoldItTogether() {
        PlacementWorld world = alone(MODEL / 3, Privacy.NONE);
        world.join(MODEL / 3);
        world.run(5);
        assertTrue(world.upkeep.whyNotReady().contains("too little memory"), world.upkeep.whyNotReady());
        assertTrue(world.upkeep.waitsForNodes());
        world.join(MODEL / 3).distanceNanos = FAR_NANOS;
        world.run(2);
        assertEquals(3, nodes(world).size());
        assertFalse(world.upkeep.waitsForNodes());
    }

    @Test
    void answersGoOnWhileANewcomerFetchesTheLayersOfALongerContext() {
        var world = new PlacementWorld(
                1,
                LAYERS,
                false,
                new PlacementReconciler.Settings(1, false, null),
                Privacy.NONE,
                layers -> CutCosts.even(layers, 1, 1024));
        Node first = world.join(2400);
        Node second = world.join(2400);
        world.dictated = ticket -> new PlacementInput.Planned(
                ticket, List.of(new LayerRange(0, 5), new LayerRange(6, 11)), List.of(first.id, second.id), 0, 256);
        world.run(5);
        world.answers(1);
        assertEquals(List.of(first.id, second.id), nodes(world));

        // The first node has no room for its old and its new layers at once.
        Node third = world.join(10_000);
        List<NodeId> wider = List.of(third.id, first.id, second.id);
        world.dictated = ticket -> new PlacementInput.Planned(
                ticket, List.of(new LayerRange(0, 7), new LayerRange(8, 9), new LayerRange(10, 11)), wider, 0, 1024);
        world.simulation.runUntil(() -> !world.serves(), Duration.ofMinutes(1));
        assertFalse(world.serves(), "this move has a hand-over");
        assertTrue(third.has(0), "answers wait for a download");
        world.run(10);
        assertEquals(wider, nodes(world));
    }

    @ParameterizedTest
    @ValueSource(ints = {1024, 512})
    void aContextThatOldLayersHaveShortenedComesBackWhileAnswersRun(int setting) {
        var world = new PlacementWorld(
                1,
                LAYERS,
                false,
                new PlacementReconciler.Settings(2, false, null),
                Privacy.NONE,
                layers -> CutCosts.even(layers, 1, 1024));
        Node first = world.join(100_000);
        Node second = world.join(100_000);
        var offers = new ArrayList<Integer>();
        world.offer = () -> {
            offers.add(first.loaded.size() > 1 ? 256 : setting);
            return offers.getLast();
        };
        List<NodeId> both = List.of(first.id, second.id);
        var cuts = new ArrayDeque<>(List.of(List.of(new LayerRange(0, 5), new LayerRange(6, 11))));
        world.dictated = ticket -> cuts.isEmpty()
                ? new PlacementInput.NotPlanned(ticket, "nothing is better", false)
                : new PlacementInput.Planned(ticket, cuts.remove(), both, 0, 1024);
        world.run(5);
        world.answers(1);
        cuts.add(List.of(new LayerRange(0, 7), new LayerRange(8, 11)));
        world.run(120);
        assertTrue(offers.contains(256), offers::toString);
        assertEquals(setting, offers.getLast());
        assertEquals(3, world.used.size(), "the stages are asked once more, and no more often");
    }

    /** The newcomer is as fast, slower, or faster but far away. */
    @ParameterizedTest
    @CsvSource({"1000000, 0", "3000000, 0", "100000, 25000000"})
    void aNewcomerThatWouldNotSpeedAnAnswerUpStandsBy(long layerNanos, long distanceNanos) {
        PlacementWorld world = alone(MODEL, Privacy.NONE);
        Node second = world.join(MODEL);
        second.layerNanos = layerNanos;
        second.distanceNanos = distanceNanos;
        world.run(120);
        assertEquals(1, world.used.size());
        world.nodes.getFirst().die();
        world.simulation.runFor(Duration.ofMillis(150));
        assertEquals(List.of(second.id), nodes(world));
    }

    @ParameterizedTest
    @CsvSource({"1200, 12", "600, 6"})
    void aFasterNewcomerTakesAsManyLayersAsItHolds(long memory, int layers) {
        PlacementWorld world = alone(MODEL, Privacy.NONE);
        Node fast = world.join(memory);
        fast.layerNanos = 200_000;
        world.run(120);
        assertEquals(
                layers,
                world.used.getLast().cut().get(nodes(world).indexOf(fast.id)).count());
        assertEquals(2, world.used.size());
    }

    @Test
    void smallNewcomersStandByTogether() {
        PlacementWorld world = alone(MODEL, Privacy.NONE);
        world.join(700);
        world.join(700);
        world.run(60);
        assertEquals(1, world.used.size());
        world.nodes.getFirst().die();
        world.simulation.runFor(Duration.ofMillis(160)); // Fetching any layer takes longer.
        assertEquals(2, nodes(world).size());
    }

    @Test
    void layersSpreadUnderLastingLoadAndLeaveAFarNodeAfterIt() {
        PlacementWorld world = alone(MODEL, Privacy.NONE);
        world.join(MODEL).distanceNanos = FAR_NANOS;
        world.answers(64);
        world.run(20);
        assertEquals(1, nodes(world).size(), "a burst moves nothing");
        world.run(60);
        assertEquals(2, nodes(world).size());
        world.answers(1);
        world.run(80);
        assertEquals(List.of(PlacementWorld.id(0)), nodes(world));
    }

    @Test
    void onePrivateNodeBeginsAndEndsThePipelineAndIsWaitedFor() {
        PlacementWorld world = alone(MODEL / 3, FIRST_NODE_ALONE);
        Node own = world.nodes.getFirst();
        Node stranger = world.join(MODEL);
        world.run(30);
        assertEquals(List.of(own.id, stranger.id, own.id), nodes(world));
        own.freeze();
        world.run(20);
        assertNull(world.upkeep.ready());
        own.alive = true;
        world.run(5);
        assertEquals(List.of(own.id, stranger.id, own.id), nodes(world));
    }

    @Test
    void anInheritedPlacementThatIsNotPrivateIsNotUsed() {
        PlacementWorld world = alone(MODEL, FIRST_NODE_ALONE);
        Node stranger = world.join(MODEL);
        world.run(5);
        var whole = new LayerRange(0, LAYERS - 1);
        stranger.loaded.add(whole);
        world.feed(new PlacementInput.Rest());
        world.feed(new PlacementInput.Inherit(List.of(whole), List.of(stranger.id)));
        world.feed(new PlacementInput.Work());
        world.run(5);
        assertEquals(List.of(PlacementWorld.id(0)), nodes(world));
    }

    @Test
    void aNodeThatKeepsRefusingForItsMemoryMakesTheSwarmWaitForAnother() {
        var world = new PlacementWorld(1, 4, false, new PlacementReconciler.Settings(1, false, null), Privacy.NONE);
        world.join(MODEL).occupied = MODEL;
        world.run(30);
        assertTrue(world.upkeep.waitsForNodes(), world.upkeep::whyNotReady);
    }

    @Test
    void aSwarmAtRestBeatsSlowlyAndFailsOverAsQuicklyAsEverOnceItIsAsked() {
        PlacementWorld world = alone(MODEL, Privacy.NONE);
        Node second = world.join(MODEL);
        world.answers(0);
        world.run(150);
        world.heartbeats = 0;
        world.searches = 0;
        world.run(100);
        assertEquals(2 * 100, world.heartbeats, 2);
        assertEquals(0, world.searches);

        world.answers(1);
        world.nodes.getFirst().freeze();
        world.run(1);
        assertEquals(List.of(second.id), nodes(world));
    }

    @Test
    void aSpareThatAnotherCoordinatorHasUnloadedIsLoadedAgain() {
        PlacementWorld world = alone(2 * MODEL, Privacy.NONE);
        Node spare = world.join(2 * MODEL);
        world.run(15);
        assertTrue(spare.has(0) && !nodes(world).contains(spare.id));
        spare.loaded.clear();
        world.run(30);
        assertTrue(spare.has(0));
    }
}
