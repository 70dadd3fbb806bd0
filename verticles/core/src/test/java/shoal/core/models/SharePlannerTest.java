package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.CutCosts;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.Privacy;

final class SharePlannerTest {
    private static final int LAYERS = 24;
    private static final long LAYER_BYTES = 100;
    private static final long HEADER_BYTES = 30;

    private static long bytes(List<LayerRange> share) {
        return HEADER_BYTES
                + LAYER_BYTES
                        * share.stream()
                                .mapToLong(run -> run.last() - run.first() + 1L)
                                .sum();
    }

    @Test
    void sharesFitTheirDisksAndArePlacedAsTheyLie() {
        for (long seed = 0; seed < 60; seed++) {
            var random = new Random(seed);
            boolean isPrivate = random.nextBoolean();
            int count = random.nextInt(2, 15);
            List<SharePlanner.Disk> disks = IntStream.range(0, count)
                    .mapToObj(i -> new SharePlanner.Disk(
                            new NodeId(Hash256.sha256(new byte[i])),
                            random.nextLong(230, 5_500 / count),
                            random.nextLong(5_000)))
                    .toList();
            List<ModelFiles.Share> shares = new SharePlanner(LAYERS, SharePlannerTest::bytes, isPrivate).plan(disks);
            assertEquals(
                    disks.stream()
                                    .mapToLong(disk -> (disk.roomBytes() - HEADER_BYTES) / LAYER_BYTES)
                                    .sum()
                            < LAYERS,
                    shares.isEmpty(),
                    "seed " + seed);
            if (shares.isEmpty()) {
                continue;
            }
            List<List<NodeId>> keepers = shares.stream()
                    .flatMap(share -> IntStream.rangeClosed(
                                    share.layers().first(), share.layers().last())
                            .mapToObj(_ -> List.of(share.machine())))
                    .toList();
            var barred = new HashMap<NodeId, Set<Integer>>();
            for (SharePlanner.Disk disk : disks) {
                assertTrue(
                        HEADER_BYTES + LAYER_BYTES * Collections.frequency(keepers, List.of(disk.machine()))
                                <= disk.roomBytes(),
                        "seed " + seed);
                barred.put(
                        disk.machine(),
                        IntStream.range(0, LAYERS)
                                .filter(layer -> !keepers.get(layer).contains(disk.machine()))
                                .boxed()
                                .collect(Collectors.toSet()));
            }
            NodeId owner = disks.getFirst().machine();
            var question = new PlacementPlanner.Question(
                    Collections.nCopies(LAYERS, LAYER_BYTES),
                    disks.stream()
                            .map(disk -> new PlacementPlanner.Candidate(disk.machine(), 1 << 20, Set.of(), null))
                            .toList(),
                    owner,
                    (_, _) -> 1,
                    1,
                    false,
                    CutCosts.NONE,
                    isPrivate
                            ? new Privacy(Set.of(owner), Set.of(0, LAYERS - 1), barred)
                            : new Privacy(Set.of(), Set.of(), barred));
            assertEquals(keepers, PlacementPlanner.place(question).placement().nodesByShard(), "seed " + seed);
        }
    }

    @Test
    void theFewestMachinesAreFilledEvenlyAndByTheirMemoryIfThatIsEnough() {
        assertEquals(List.of("1: 12", "2: 12"), plan(disk(0, 900, 900), disk(1, 2_000, 2_000), disk(2, 2_000, 2_000)));
        assertEquals(List.of("1: 16", "0: 8"), plan(disk(0, 9_000, 1_000), disk(1, 9_000, 2_000)));
        assertEquals(List.of("0: 24"), plan(disk(0, 9_000, 100), disk(1, 8_000, 100)));
    }

    private static SharePlanner.Disk disk(int number, long room, long memory) {
        return new SharePlanner.Disk(new NodeId(Hash256.sha256(new byte[number])), room, memory);
    }

    /** Each share's disk, and how many layers it has. */
    private static List<String> plan(SharePlanner.Disk... disks) {
        List<NodeId> machines = Stream.of(disks).map(SharePlanner.Disk::machine).toList();
        return new SharePlanner(LAYERS, SharePlannerTest::bytes, false)
                .plan(List.of(disks)).stream()
                        .map(share -> machines.indexOf(share.machine()) + ": "
                                + share.layers().count())
                        .toList();
    }
}
