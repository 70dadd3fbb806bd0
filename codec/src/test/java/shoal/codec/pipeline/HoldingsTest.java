package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.serving.PlainSurroundings.id;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.LayerRange;

/** Two shards of two layers, each layer of 10 bytes. Nodes 1 and 2 compute them. */
final class HoldingsTest {
    private static final LayerRange FRONT = new LayerRange(0, 1);
    private static final LayerRange BACK = new LayerRange(2, 3);

    private final Holdings holdings = new Holdings(
            new ModelParts(
                    IntStream.range(0, 4)
                            .mapToObj(layer -> new LayerRange(layer, layer))
                            .toList(),
                    Collections.nCopies(4, 10L),
                    CutCosts.NONE,
                    Privacy.NONE),
            List.of(FRONT, BACK));

    HoldingsTest() {
        holdings.add(holding(1, FRONT));
        holdings.add(holding(2, BACK));
    }

    private static Holdings.Holding holding(int node, LayerRange layers) {
        return new Holdings.Holding(id(node), layers);
    }

    private static Member member(int node, long memoryBytes, LayerRange... onDisk) {
        return new Member(id(node), memoryBytes, null, Set.of(), Set.of(onDisk), "");
    }

    @ParameterizedTest
    @CsvSource({"1, 0, 1, false", "1, 0, 2, true", "1, 3, 5, true", "1, 4, 5, false", "2, 2, 3, false"})
    void holdingsOverlapInALayerOnOneNode(int node, int first, int last, boolean overlaps) {
        assertEquals(overlaps, holding(1, BACK).overlaps(holding(node, new LayerRange(first, last))));
    }

    @Test
    void aSpareTakesTheShardWithFewestCopiesAndThenTheOneOnItsDisk() {
        assertEquals(List.of(holding(3, BACK)), holdings.nextSpares(List.of(member(3, 20, BACK)), Integer.MAX_VALUE));
        assertEquals(List.of(holding(4, FRONT)), holdings.nextSpares(List.of(member(4, 20, BACK)), Integer.MAX_VALUE));
    }

    @Test
    void whatALostNodeWasLoadingIsNoLongerCountedOn() {
        holdings.nextSpares(List.of(member(3, 20), member(4, 20)), Integer.MAX_VALUE);
        holdings.without(id(3));
        assertFalse(holdings.planned().holdsAny(id(3)));
        assertTrue(holdings.planned().holdsAny(id(4)));
    }

    @Test
    void nodesTooSmallForAShardHoldDifferentLayers() {
        assertEquals(
                List.of(holding(3, new LayerRange(0, 0)), holding(4, new LayerRange(1, 1))),
                holdings.nextSpares(List.of(member(3, 19), member(4, 10), member(5, 9)), Integer.MAX_VALUE));
    }

    @Test
    void aLoadThatFailedIsTriedAgainOnlyOnceItIsForgiven() {
        List<Member> small = List.of(member(3, 10));
        List<Holdings.Holding> reserve = holdings.nextSpares(small, Integer.MAX_VALUE);
        holdings.made(reserve.getFirst(), false);
        assertEquals(List.of(), holdings.nextSpares(small, Integer.MAX_VALUE));
        holdings.forgiveFailures();
        assertEquals(reserve, holdings.nextSpares(small, Integer.MAX_VALUE));
    }
}
