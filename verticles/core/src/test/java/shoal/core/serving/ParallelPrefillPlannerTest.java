package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineRoute;

/** Node a answers with 12 layers, of which each takes 100 µs for a token. */
class ParallelPrefillPlannerTest extends PlainSurroundings {
    private static final LayerRange ALL = new LayerRange(0, 11);

    private final Pipeline answering = pipeline(new PipelineRoute(Epoch.FIRST, List.of(ALL), List.of(id(0))));
    private final NodeSpeeds speeds = new NodeSpeeds();

    private ParallelPrefillPlanner planner(Set<Integer> bound, double... answerSpeeds) {
        List<LayerHolders.Holder> holders = IntStream.range(0, answerSpeeds.length)
                .mapToObj(node -> new LayerHolders.Holder(contact(id(node)), ALL, answerSpeeds[node]))
                .toList();
        holders.forEach(holder -> speeds.probed(holder.node().id(), holder.answerSpeed()));
        return new ParallelPrefillPlanner(
                answering,
                new LayerHolders(holders, 8192, 102_400, bound),
                speeds,
                100 / speeds.recent(id(0)).tokenNanos(),
                4000);
    }

    private static String told(List<ParallelPrefillPlanner.Section> cut) {
        return cut.stream()
                .map(section -> section.layers() + "@" + Brief.of(section.node().id()))
                .collect(Collectors.joining(" "));
    }

    @Test
    void layersAreDividedBySpeedButNotWhereTheyShareACache() {
        speeds.carried(id(1), 1000e6);
        assertEquals("0-7@b 8-11@a", told(planner(Set.of(), 2, 4).plan(0, 10_000)));
        assertEquals("0-6@b 7-11@a", told(planner(Set.of(8, 9, 10, 11), 2, 4).plan(0, 10_000)));
        assertEquals("", told(planner(Set.of(), 2, 4).plan(100_000, 101_000)), "the earlier pages would take longer");
    }

    @Test
    void anUnknownSpeedCountsAsEqual() {
        speeds.carried(id(1), 1000e6);
        assertEquals("0-5@b 6-11@a", told(planner(Set.of(), 2, 0).plan(0, 10_000)));
    }

    @Test
    void aCutPaysForItsLinksItsFirstChunkAndItsEarlierPages() {
        ParallelPrefillPlanner planner = planner(Set.of(), 1, 1);
        List<ParallelPrefillPlanner.Section> cut = planner.plan(0, 2000);
        assertEquals("0-5@b 6-11@a", told(cut));
        assertFalse(planner.isSlowedByLink(cut, 2000));
        speeds.carried(id(1), 50e6);
        double token = (4000 + 6 * (8192 + 100)) / 50.0 / 0.7;
        assertEquals(1024, planner.step());
        assertEquals(96, ParallelPrefillPlanner.chunk(cut, 2000));
        assertEquals(token, planner.tokenMicros(cut), 1e-6);
        assertEquals(
                token * (2000 + 96) + 6 * ((500 + 96) * 8192 + 2 * 102_400) / 50.0,
                planner.micros(cut, 500, 2000),
                1e-3);
        assertEquals(0.5, planner.doubledShare(cut, _ -> false));
        assertEquals(0, planner.doubledShare(cut, _ -> true));
        assertTrue(planner.isSlowedByLink(cut, 2000));
        assertEquals("0-2@b 3-11@a", told(planner.plan(0, 2000)));
    }
}
