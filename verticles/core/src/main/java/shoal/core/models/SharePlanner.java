package shoal.core.models;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToLongFunction;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** Divides a model among disks in runs of whole layers, so that each machine can compute what it keeps. */
public final class SharePlanner {
    private static final int BISECTIONS = 20;

    private final int layers;
    private final ToLongFunction<List<LayerRange>> bytes;
    private final boolean isPrivate;

    public record Disk(NodeId machine, long roomBytes, long memoryBytes) {}

    /**
     * @param bytes what some layers take on a disk, with the header and the tensors that they share with others
     * @param isPrivate whether the first machine must have the first layer and the last
     */
    public SharePlanner(int layers, ToLongFunction<List<LayerRange>> bytes, boolean isPrivate) {
        this.layers = layers;
        this.bytes = bytes;
        this.isPrivate = isPrivate;
    }

    /** Empty if the disks cannot hold it. Memory bounds the shares too, unless only the disks are enough, as for paged experts. */
    public List<ModelFiles.Share> plan(List<Disk> disks) {
        List<ModelFiles.Share> inMemory = plan(disks, disk -> Math.min(disk.roomBytes, disk.memoryBytes));
        return inMemory.isEmpty() ? plan(disks, Disk::roomBytes) : inMemory;
    }

    /** Takes the fewest machines, since all of them must be on, and fills them evenly, which leaves each room for a context. */
    private List<ModelFiles.Share> plan(List<Disk> disks, ToLongFunction<Disk> room) {
        var largest = new ArrayList<>(disks);
        largest.subList(isPrivate ? 1 : 0, largest.size())
                .sort(Comparator.comparingLong(room).reversed());
        int count = 1;
        while (count <= largest.size()
                && fill(largest.subList(0, count), room, 1).isEmpty()) {
            count++;
        }
        if (count > largest.size()) {
            return List.of();
        }
        double tooLittle = 0;
        double enough = 1;
        for (int step = 0; step < BISECTIONS; step++) {
            double middle = (tooLittle + enough) / 2;
            if (fill(largest.subList(0, count), room, middle).isEmpty()) {
                tooLittle = middle;
            } else {
                enough = middle;
            }
        }
        return fill(largest.subList(0, count), room, enough);
    }

    private List<ModelFiles.Share> fill(List<Disk> disks, ToLongFunction<Disk> room, double fraction) {
        var shares = new ArrayList<ModelFiles.Share>();
        var last = new LayerRange(layers - 1, layers - 1);
        int end = isPrivate && disks.size() > 1 ? layers - 1 : layers;
        int next = 0;
        for (Disk disk : disks) {
            int first = next;
            boolean hasLast = first == 0 && end < layers;
            while (next < end) {
                var run = new LayerRange(first, next);
                if (bytes.applyAsLong(hasLast ? List.of(run, last) : List.of(run))
                        > fraction * room.applyAsLong(disk)) {
                    break;
                }
                next++;
            }
            if (next == 0) {
                return List.of();
            }
            if (next > first) {
                shares.add(new ModelFiles.Share(disk.machine, new LayerRange(first, next - 1)));
            }
        }
        if (end < layers) {
            shares.add(new ModelFiles.Share(disks.getFirst().machine, last));
        }
        return next == end ? shares : List.of();
    }
}
