package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.base.SeedSource;
import shoal.core.placement.PlacementWorld.Node;

/** Machines die, freeze, leave and are removed in virtual time, and {@link PlacementReconciler} keeps the answers going. */
@Tag("serving-seeds")
final class SelfHealingTest {
    private static final int NODES = 10;
    private static final int SHARDS = 4;
    private static final int COPIES = 2;
    private static final long NODE_MEMORY = 250;
    private static final Duration RECOVERY = Duration.ofSeconds(5);

    private static PlacementWorld swarm(long seed, int nodes, int shards) {
        var world = new PlacementWorld(
                seed, shards, true, new PlacementReconciler.Settings(nodes, true, PlacementPlanner.MANY), Privacy.NONE);
        IntStream.range(0, nodes).forEach(_ -> world.join(NODE_MEMORY));
        world.run(10);
        assertTrue(world.serves(), "seed " + seed);
        world.answers(1);
        return world;
    }

    private static Node any(PlacementWorld world, Predicate<Node> wanted) {
        List<Node> all = world.nodes.stream()
                .filter(node -> node.alive && wanted.test(node))
                .toList();
        return all.get(world.random.nextInt(all.size()));
    }

    /** Whether the answers go on, and each shard is loaded often enough on nodes that are really alive. */
    private static boolean isWell(PlacementWorld world) {
        return world.serves()
                && IntStream.range(0, SHARDS)
                        .allMatch(shard -> world.nodes.stream()
                                        .filter(node -> node.has(shard))
                                        .count()
                                >= COPIES);
    }

    @ParameterizedTest
    @SeedSource(value = 30, quick = 4)
    @Tag("deep")
    void everyShardKeepsItsCopiesThoughMachinesDie(long seed) {
        PlacementWorld world = swarm(seed, NODES, SHARDS);
        assertTrue(isWell(world), "seed " + seed);
        while (world.simulation.nowNanos() < Duration.ofSeconds(310).toNanos()) {
            Node node = any(world, _ -> true);
            if (node.computes() && world.random.nextBoolean()) {
                node.freeze();
            } else {
                node.die();
            }
            world.later(500, 3000, () -> world.join(NODE_MEMORY));
            long next = world.simulation.nowNanos() + 1_000_000L * world.random.nextInt(3000, 6000);
            world.simulation.runUntil(() -> isWell(world), RECOVERY);
            world.simulation.runFor(Duration.ofNanos(Math.max(0, next - world.simulation.nowNanos())));
        }
        assertTrue(world.nodes.size() > NODES + 40, "machines were dropped, seed " + seed);
        assertTrue(world.failovers > 10, "some of them computed, seed " + seed);
    }

    /** With three nodes a spare takes over; with two the other one loads the layers first. */
    @ParameterizedTest
    @SeedSource(value = 100, quick = 20)
    void anAnswerGoesOnWhenAMemberIsRemovedInTheMiddleOfIt(long seed) {
        int nodes = 2 + Math.floorMod(seed, 2);
        PlacementWorld world = swarm(seed, nodes, 2);
        Node removed = any(world, Node::computes);
        removed.remove();
        assertNotNull(world.upkeep.accepting(), "requests are refused");
        world.simulation.runUntil(world::serves, Duration.ofMillis(nodes == 3 ? 1200 : 3000));
        world.run(60);
        assertTrue(world.serves() && !removed.computes());
    }

    @ParameterizedTest
    @SeedSource(value = 100, quick = 20)
    void aNodeThatLeavesServesUntilAnotherHasItsLayers(long seed) {
        PlacementWorld world = swarm(seed, 2 + Math.floorMod(seed, 2), 2);
        Node leaving = any(world, Node::computes);
        leaving.leave();
        world.simulation.runUntil(() -> leaving.relieved || !world.serves(), RECOVERY);
        assertTrue(leaving.relieved && world.serves());
    }

    @Test
    void theLastNodeFinishesItsAnswersAndTakesNoNewOnes() {
        PlacementWorld world = swarm(1, 1, 2);
        Node last = world.nodes.getFirst();
        last.leave();
        world.run(20);
        assertTrue(world.upkeep.accepting() == null && world.answers() == 1 && !last.relieved);
        world.answers(0);
        world.run(1);
        assertTrue(last.relieved);
        world.join(NODE_MEMORY);
        world.simulation.runUntil(world::serves, RECOVERY);
    }

    @ParameterizedTest
    @SeedSource(value = 50, quick = 10)
    void nodesThatDoNotReachEachOtherAreNotLeftSideBySide(long seed) {
        PlacementWorld world = swarm(seed, 3, 2);
        PipelineRoute before = world.used.getLast();
        world.parted.add(Set.copyOf(before.nodes()));
        world.feed(new PlacementInput.Faulty(before.epoch()));
        world.simulation.runUntil(world::serves, Duration.ofSeconds(6));
        assertNotEquals(before.nodes(), world.used.getLast().nodes());
    }

    /** The canary fails before the death is known. Without one of the small nodes the weights fit, but not their contexts. */
    @ParameterizedTest
    @SeedSource(value = 50, quick = 10)
    void aSuspectIsNotLeftOutForEver(long seed) {
        var world = new PlacementWorld(seed, 8, false, new PlacementReconciler.Settings(4, false, null), Privacy.NONE);
        var memories = new ArrayList<>(List.of(300, 300, 500, 500));
        Collections.shuffle(memories, world.random);
        memories.forEach(memory -> world.join(memory).context = memory == 300 ? 100 : 0);
        world.run(10);
        any(world, Node::computes).remove();
        world.feed(new PlacementInput.NotPassed(world.upkeep.epoch(), "it does not answer"));
        world.simulation.runUntil(world::serves, Duration.ofSeconds(20));
    }

    @ParameterizedTest
    @SeedSource(value = 50, quick = 10)
    void aNodeThatCannotLoadDoesNotKeepTheOthersFromServing(long seed) {
        var world = new PlacementWorld(seed, 8, false, new PlacementReconciler.Settings(2, false, null), Privacy.NONE);
        world.join(800).diskIsFull = true;
        world.join(800).distanceNanos = 30_000_000;
        world.simulation.runUntil(world::serves, Duration.ofSeconds(10));
    }

    @ParameterizedTest
    @SeedSource(value = 50, quick = 10)
    void aSlowNodeIsReplacedOnce(long seed) {
        PlacementWorld world = swarm(seed, 3, 2);
        Node slow = any(world, Node::computes);
        slow.slowDown();
        world.run(120);
        assertTrue(world.serves() && !slow.computes());
        assertEquals(2, world.used.size());
    }

    @Test
    void requestsAreToldThatTheNodesLeftAreTooSmall() {
        PlacementWorld world = swarm(1, 2, SHARDS);
        world.nodes.getFirst().die();
        world.run(2);
        assertTrue(world.waiting.contains("cannot hold the model"), world.waiting);
        assertNotNull(world.upkeep.accepting());
        world.run(30);
        assertNull(world.upkeep.accepting());
        world.join(NODE_MEMORY);
        world.simulation.runUntil(world::serves, RECOVERY);
        assertEquals("", world.waiting);
    }

    @Test
    void aNodeThatIsTooOldIsNamed() {
        var world = new PlacementWorld(1, 2, true, new PlacementReconciler.Settings(1, true, null), Privacy.NONE);
        world.join(NODE_MEMORY).unfit = "Shoal on node 1 is too old";
        world.run(1);
        assertEquals("it waits for a node to join, and has 0; Shoal on node 1 is too old.", world.upkeep.whyNotReady());
        assertTrue(world.upkeep.waitsForNodes());
    }

    @Test
    void aCoordinatorThatRestsDecidesNothingAndLaterGoesOnAboveTheOthersEpochs() {
        PlacementWorld world = swarm(1, 3, 2);
        PipelineRoute before = world.used.getLast();
        world.feed(new PlacementInput.Rest());
        world.feed(new PlacementInput.HeardOf(new Epoch(40)));
        world.run(30);
        assertTrue(world.upkeep.accepting() == null && world.used.size() == 1);
        world.feed(new PlacementInput.Inherit(before.cut(), before.nodes()));
        world.feed(new PlacementInput.Work());
        world.run(1);
        assertEquals(new PipelineRoute(new Epoch(41), before.cut(), before.nodes()), world.upkeep.ready());
    }

    /** Everything at once, on unlike nodes and an unsplit model. The world checks each effect; nodes 0 to 2 are the private ones. */
    @ParameterizedTest
    @SeedSource(value = 400, quick = 20, failed = 1974737722848617620L)
    void whateverHappensTheSwarmServesAgainOnceItCan(long seed) {
        Set<NodeId> own = Set.of(PlacementWorld.id(0), PlacementWorld.id(1), PlacementWorld.id(2));
        Privacy privacy = seed % 2 == 0 ? new Privacy(own, Set.of(0, 7)) : Privacy.NONE;
        var world = new PlacementWorld(seed, 8, false, new PlacementReconciler.Settings(1, true, null), privacy);
        Node stays = world.join(250);
        for (int event = 0; event < 30; event++) {
            world.answers(world.random.nextInt(3) * world.random.nextInt(5));
            List<Node> others = world.nodes.stream()
                    .filter(node -> node != stays && node.alive && !node.leaving)
                    .toList();
            if (others.size() < 1 + world.random.nextInt(4)) {
                Node node = world.join(100 * world.random.nextInt(1, 10));
                node.layerNanos = 300_000L * world.random.nextInt(1, 8);
                node.distanceNanos = 30_000_000L * world.random.nextInt(2);
            } else {
                Node node = others.get(world.random.nextInt(others.size()));
                List.<Runnable>of(node::die, node::remove, node::leave, node::slowDown, () -> {
                            node.freeze();
                            world.later(100, 8000, () -> node.alive = true);
                        })
                        .get(world.random.nextInt(5))
                        .run();
            }
            world.simulation.runFor(Duration.ofMillis(world.random.nextInt(world.random.nextBoolean() ? 500 : 8000)));
        }
        world.join(300);
        world.join(300);
        world.run(90);
        assertTrue(world.serves(), () -> world.upkeep.whyNotReady());
        assertTrue(world.nodes.stream().noneMatch(node -> node.alive && node.leaving), "a node was never let go");
    }
}
