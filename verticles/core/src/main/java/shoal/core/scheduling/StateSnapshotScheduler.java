package shoal.core.scheduling;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Slice;

/** Schedules snapshots of recurrent state: each slice gets those that its sequence's {@link SnapshotPlan} wants and the stages have room for. */
final class StateSnapshotScheduler {
    private final AdmittedSequences admitted;

    StateSnapshotScheduler(AdmittedSequences admitted) {
        this.admitted = admitted;
    }

    /** The slice as it goes out. Its draft is shortened if there is no room for a snapshot before each drafted token. */
    Slice forWork(Sequence sequence, Slice slice) {
        return Objects.requireNonNull(listed(sequence, slice, 0));
    }

    /** The same for a slice that runs ahead. Every guess that is on its way keeps its snapshot; null if there is no room for that. */
    @Nullable Slice forGuesses(Sequence sequence, Slice slice) {
        return listed(sequence, slice, slice.firstPosition() + 1 - sequence.size());
    }

    /** @param pending guesses up to the slice's first token */
    private @Nullable Slice listed(Sequence sequence, Slice slice, int pending) {
        if (!admitted.pool.hasStates()) {
            return slice;
        }
        SnapshotPlan plan = sequence.snapshots;
        int end = slice.end() - slice.drafted().size();
        var lasting = new LinkedHashSet<Integer>();
        if (sequence.children > 0) { // They count on these until they have forked.
            int forked = admitted.active().stream()
                    .filter(child -> child.parent == sequence)
                    .mapToInt(child -> child.cached)
                    .max()
                    .orElse(0);
            plan.upTo(Math.min(forked, sequence.computed)).stream()
                    .filter(length -> length % KvPagePool.PAGE_POSITIONS == 0)
                    .limit(SnapshotPlan.MOST)
                    .forEach(lasting::add);
        }
        int pinned = lasting.size();
        lasting.addAll(plan.wanted(slice.firstPosition(), end, sequence.computed, sequence.size()));

        int wanted = Math.min(lasting.size(), SnapshotPlan.MOST);
        int drafted = Math.min(slice.drafted().size(), SnapshotPlan.MOST_DRAFTED);
        int room = Math.max(
                pinned, admitted.roomForSnapshots(sequence, Math.min(Slice.MAX_SNAPSHOTS, wanted + pending + drafted)));
        if (pending > 0 && room < wanted + pending) {
            return null;
        }
        drafted = Math.clamp(room - wanted - pending, 0, drafted);
        List<Integer> lengths = Stream.concat(
                        lasting.stream().limit(Math.min(wanted, room)),
                        IntStream.range(end - pending, end + drafted).boxed())
                .distinct()
                .sorted()
                .toList();

        plan.hold(lengths);
        sequence.listedSnapshots = lengths.size();
        admitted.pool.charge(sequence, 1 + Math.max(SnapshotPlan.RESERVED, lengths.size()));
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
