package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;

/** A stage is lost, and its replacement takes ten minutes to fetch the layers. */
class SlowFailoverTest {
    private static final LayerRange ALL = new LayerRange(0, 1);
    private static final long SIZE = 1_800_000_000;

    private final NodeId first = new NodeId(Hash256.sha256(new byte[] {1}));
    private final NodeId second = new NodeId(Hash256.sha256(new byte[] {2}));
    private boolean readsLongPrompt;
    private final PlacementReconciler upkeep =
            new PlacementReconciler(new PlacementReconciler.Settings(1, false, 1), () -> 1, () -> readsLongPrompt);
    private final List<PlacementEffect> effects = new ArrayList<>();
    private long now;

    SlowFailoverTest() {
        List<LayerRange> layers = List.of(new LayerRange(0, 0), new LayerRange(1, 1));
        feed(new PlacementInput.Found(
                new ModelParts(layers, List.of(100L, 100L), CutCosts.NONE, Privacy.NONE), List.of(ALL)));
        come(first);
        come(second);
        feed(new PlacementInput.Work());
        plan(first);
        feed(new PlacementInput.Loaded(last(PlacementEffect.Load.class).ticket()));
        feed(new PlacementInput.Passed(upkeep.epoch()));
        feed(new PlacementInput.Went(first, "it sleeps"));
        plan(second);
    }

    private void feed(PlacementInput input) {
        effects.addAll(upkeep.handle(input, now));
    }

    private void come(NodeId node) {
        feed(new PlacementInput.Came(new Member(node, 1000, null, Set.of(), Set.of(), "")));
    }

    private void plan(NodeId node) {
        feed(new PlacementInput.Planned(last(PlacementEffect.Plan.class).ticket(), List.of(ALL), List.of(node), 0, 0));
    }

    private <T> T last(Class<T> kind) {
        return effects.stream()
                .filter(kind::isInstance)
                .map(kind::cast)
                .toList()
                .getLast();
    }

    private void secondPasses(long bytes, int secondsLeft) {
        now += Duration.ofSeconds(1).toNanos();
        feed(new PlacementInput.Fetching(second, new Command.ShardProgress(0, bytes, SIZE, secondsLeft, null)));
        feed(new PlacementInput.Tick());
    }

    @Test
    void requestsAreTakenWhileBytesComeAndAreToldHowLongThatTakes() {
        IntStream.range(0, 450).forEach(second -> secondPasses(SIZE * (second + 1) / 600, 599 - second));
        assertNotNull(upkeep.accepting());
        assertEquals(
                "node " + second.toShortHex() + " fetches layers 0-1, about 3 min left (75 % of 1.8 GB).",
                upkeep.whyNotReady());
    }

    @Test
    void aFetchThatStandsStillHoldsNoRequest() {
        IntStream.range(0, 32).forEach(second -> secondPasses(1000, 599));
        assertNull(upkeep.accepting());
    }

    @Test
    void aNodeThatComesBackTakesItsLayersAgainAndTheFetchEnds() {
        secondPasses(1000, 599);
        come(first);
        assertEquals(first, last(PlacementEffect.Load.class).node());
        assertEquals(second, last(PlacementEffect.Unload.class).node());
    }

    @Test
    void aMoveBackForSpeedWaitsForALongPrompt() {
        feed(new PlacementInput.Loaded(last(PlacementEffect.Load.class).ticket()));
        feed(new PlacementInput.Passed(upkeep.epoch()));
        come(first);
        for (boolean reads : List.of(true, true, false)) {
            readsLongPrompt = reads;
            feed(new PlacementInput.Planned(
                    last(PlacementEffect.Improve.class).ticket(), List.of(ALL), List.of(first), 0, 0));
            assertEquals(
                    reads ? second : first, last(PlacementEffect.Load.class).node());
            now += Duration.ofSeconds(10).toNanos();
            feed(new PlacementInput.Tick());
        }
    }

    @Test
    void aLateReportOfALoadThatWasGivenUpIsNotTakenForAFetchThatStandsStill() {
        secondPasses(1000, 599);
        now += Duration.ofSeconds(10).toNanos();
        feed(new PlacementInput.Tick());
        assertEquals("node " + second.toShortHex() + " opens layers 0-1.", upkeep.whyNotReady());
    }
}
