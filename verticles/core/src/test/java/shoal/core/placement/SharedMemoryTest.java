package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What {@link PlacementReconciler} does when other models come to its nodes. */
class SharedMemoryTest {
    private final PlacementWorld world =
            new PlacementWorld(1, 4, false, new PlacementReconciler.Settings(1, true, 1), Privacy.NONE);

    @BeforeEach
    void serveWithASpare() {
        world.join(1000);
        world.join(1000);
        world.run(60);
        assertEquals(2, holders());
    }

    private long holders() {
        return world.nodes.stream().filter(node -> !node.loaded.isEmpty()).count();
    }

    @Test
    void sparesMakeRoomAndComeBack() {
        world.feed(new PlacementInput.Room(true, false));
        world.run(60);
        assertEquals(1, holders());
        assertTrue(world.serves());
        world.feed(new PlacementInput.Room(false, false));
        world.run(60);
        assertEquals(2, holders());
    }

    @Test
    void aNodeInUseDropsItsSpareAndKeepsWhatItComputes() {
        world.answers(1);
        world.nodes.forEach(node -> node.use(true));
        world.run(5);
        assertEquals(1, holders());
        assertTrue(world.serves());
        world.nodes.forEach(node -> node.use(false));
        world.run(60);
        assertEquals(2, holders());
    }

    @Test
    void stagesOfferTheirRoomAnewOnceNoAnswerRuns() {
        int before = world.used.size();
        world.answers(1);
        world.feed(new PlacementInput.Room(false, true));
        world.run(20);
        assertEquals(before, world.used.size());
        world.answers(0);
        world.run(60);
        assertEquals(before + 1, world.used.size());
    }
}
