package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.LayerRange;

/** Two shards of two layers, each layer of 10 bytes. Nodes 1 and 2 compute them. Node 9 gives other bits than the rest. */
final class LayerInventoryTest {
    private static final LayerRange FRONT = new LayerRange(0, 1);
    private static final LayerRange BACK = new LayerRange(2, 3);

    private final LayerInventory inventory = new LayerInventory(
            new ModelParts(
                    IntStream.range(0, 4)
                            .mapToObj(layer -> new LayerRange(layer, layer))
                            .toList(),
                    Collections.nCopies(4, 10L),
                    CutCosts.NONE,
                    Privacy.NONE),
            List.of(FRONT, BACK),
            (one, other) -> one.equals(id(9)) == other.equals(id(9)));

    LayerInventoryTest() {
        inventory.add(holding(1, FRONT));
        inventory.add(holding(2, BACK));
    }

    private static Holding holding(int node, LayerRange layers) {
        return new Holding(id(node), layers);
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
    void aSpareThatKeepsTheBitsIsLoadedAndTakesOverFirst() {
        inventory.computedBy(List.of(id(1), id(2)));
        assertEquals(
                List.of(holding(3, FRONT), holding(4, BACK)),
                nextSpares(List.of(member(9, 20), member(3, 20), member(4, 20)), 2));
        inventory.add(holding(9, FRONT));
        inventory.add(holding(3, FRONT));
        assertEquals(
                List.of(id(1), id(3), id(9)), inventory.standing().holders().getFirst());
        inventory.without(id(1));
        assertEquals(
                List.of(List.of(id(3), id(2)), List.of(id(9), id(2))),
                inventory.standing().ways());

        inventory.computedBy(List.of(id(9), id(2)));
        assertEquals(List.of(id(9), id(2)), inventory.standing().computing());
    }

    @Test
    void aSpareTakesTheShardWithFewestCopiesAndThenTheOneOnItsDisk() {
        assertEquals(List.of(holding(3, BACK)), nextSpares(List.of(member(3, 20, BACK)), Integer.MAX_VALUE));
        assertEquals(List.of(holding(4, FRONT)), nextSpares(List.of(member(4, 20, BACK)), Integer.MAX_VALUE));
    }

    @Test
    void whatALostNodeWasLoadingIsNoLongerCountedOn() {
        nextSpares(List.of(member(3, 20), member(4, 20)), Integer.MAX_VALUE);
        inventory.without(id(3));
        assertFalse(inventory.planned().holdsAny(id(3)));
        assertTrue(inventory.planned().holdsAny(id(4)));
    }

    @Test
    void nodesTooSmallForAShardHoldDifferentLayers() {
        assertEquals(
                List.of(holding(3, new LayerRange(0, 0)), holding(4, new LayerRange(1, 1))),
                nextSpares(List.of(member(3, 19), member(4, 10), member(5, 9)), Integer.MAX_VALUE));
    }

    @Test
    void aLoadThatFailedIsTriedAgainOnlyOnceItIsForgiven() {
        List<Member> small = List.of(member(3, 10));
        List<Holding> reserve = nextSpares(small, Integer.MAX_VALUE);
        inventory.made(reserve.getFirst(), false);
        assertEquals(List.of(), nextSpares(small, Integer.MAX_VALUE));
        inventory.forgiveFailures();
        assertEquals(reserve, nextSpares(small, Integer.MAX_VALUE));
    }

    /** What a large swarm of one kind loads for so many copies, or a small one for all that it can have. */
    private List<Holding> nextSpares(List<Member> free, int copies) {
        List<SparePolicy.Node> nodes = free.stream()
                .map(node -> new SparePolicy.Node(node, SparePolicy.Role.IDLE, 1, ""))
                .toList();
        List<Holding> next = new SparePolicy(Layout.LONE, inventory, nodes, copies < Integer.MAX_VALUE, copies)
                .missingSpares(_ -> true, false);
        inventory.beginSpares(next);
        return next;
    }
}
