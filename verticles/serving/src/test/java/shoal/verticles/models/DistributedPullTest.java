package shoal.verticles.models;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.models.ModelFiles;
import shoal.core.models.SharePlanner;

final class DistributedPullTest {
    private static final List<LayerRange> UNITS = List.of(
            new LayerRange(0, 0),
            new LayerRange(1, 1),
            new LayerRange(2, 5),
            new LayerRange(6, 6),
            new LayerRange(7, 7));

    @Test
    void aLoopLiesOnOneDisk() {
        assertEquals(List.of(new LayerRange(0, 5), new LayerRange(6, 7)), divide(6, 6));
        assertEquals(List.of(), divide(3, 3, 3));
    }

    /** Each layer takes one byte. */
    private static List<LayerRange> divide(int... rooms) {
        List<SharePlanner.Disk> disks = IntStream.range(0, rooms.length)
                .mapToObj(i -> new SharePlanner.Disk(new NodeId(Hash256.sha256(new byte[i])), rooms[i], rooms[i]))
                .toList();
        return DistributedPull.divide(
                        UNITS,
                        runs -> runs.stream()
                                .mapToLong(run -> run.last() - run.first() + 1)
                                .sum(),
                        false,
                        disks)
                .stream()
                .map(ModelFiles.Share::layers)
                .toList();
    }
}
