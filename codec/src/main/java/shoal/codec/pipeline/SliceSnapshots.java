package shoal.codec.pipeline;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.wire.Slice;

/** Writes into each slice the snapshots that its sequence's {@link SnapshotPlan} wants and the stages have room for. */
final class SliceSnapshots {
    private final Residents residents;

    SliceSnapshots(Residents residents) {
        this.residents = residents;
    }

    /** The slice as it goes out. Its draft is shortened if there is no room for a snapshot before each drafted token. */
    Slice forWork(Sequence sequence, Slice slice) {
        if (!residents.pool.hasStates()) {
            return slice;
        }
        SnapshotPlan plan = sequence.snapshots;
        int end = slice.end() - slice.drafted().size();
        var lasting = new LinkedHashSet<Integer>();
        if (sequence.children > 0) { // They count on these until they have forked.
            plan.upTo(sequence.computed).stream()
                    .filter(length -> length % PagePool.PAGE_POSITIONS == 0)
                    .limit(SnapshotPlan.MOST)
                    .forEach(lasting::add);
        }
        int pinned = lasting.size();
        lasting.addAll(plan.wanted(slice.firstPosition(), end, sequence.computed, sequence.size()));

        int wanted = Math.min(lasting.size(), SnapshotPlan.MOST);
        int drafted = Math.min(slice.drafted().size(), SnapshotPlan.MOST_DRAFTED);
        int room = Math.max(pinned, residents.roomForSnapshots(sequence, wanted + drafted));
        drafted = Math.clamp(room - wanted, 0, drafted);
        List<Integer> lengths = Stream.concat(
                        lasting.stream().limit(room - drafted),
                        IntStream.range(end, end + drafted).boxed())
                .distinct()
                .sorted()
                .toList();

        plan.hold(lengths);
        sequence.listedSnapshots = lengths.size();
        residents.pool.charge(sequence, 1 + Math.max(SnapshotPlan.RESERVED, lengths.size()));
        return slice.withDraft(slice.drafted().subList(0, drafted), slice.guesses())
                .withSnapshots(lengths);
    }

    /** A stage that took over takes the snapshots that the others have. Those before its copy cannot be had, so they are given up. */
    static Slice forRefill(Sequence sequence, Slice slice) {
        if (slice.copied()) {
            sequence.snapshots.keepBetween(slice.firstPosition(), sequence.computed);
        }
        return slice.withSnapshots(sequence.snapshots.upTo(slice.end()));
    }
}
