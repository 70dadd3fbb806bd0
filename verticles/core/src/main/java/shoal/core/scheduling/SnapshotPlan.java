package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Chooses the lengths at which one sequence keeps snapshots of the state that cannot be truncated (ADR 37), and
 * remembers which exist. The scheduler and the local generator both follow it. All lengths are multiples of a page,
 * except those between drafted tokens.
 */
public final class SnapshotPlan {
    /** A running sequence always has room for so many: its recovery point and the end of its prompt. */
    public static final int RESERVED = 2;

    /** The copies of the state that a sequence needs to run: the live one and the reserved snapshots. */
    public static final int LEAST_STATES = 1 + RESERVED;

    /** A sequence never has more, apart from those between drafted tokens. */
    public static final int MOST = 8;

    /** Each drafted token takes a snapshot, so drafts are shorter than for other models. */
    public static final int MOST_DRAFTED = 4;

    /** Only snapshots at multiples of this go to spares, so that neighbouring stages copy the same ones. */
    public static final int CHECKPOINT = 256;

    private static final int PAGE = KvPagePool.PAGE_POSITIONS;

    /** Chat templates end a prompt with a few tokens that the next turn does not repeat, such as an opened thought. */
    private static final int TEMPLATE_TAIL = 8;

    /** Snapshots lie 1/32, 1/8 and 1/2 of a prompt before its end, so an edit replays a small multiple of what follows it. */
    private static final int[] LADDER = {32, 8, 2};

    private static final int LEAST_RUNG = 64;

    /** More would displace the checkpoints. */
    private static final int MOST_AWAITED = 3;

    private final TreeSet<Integer> held = new TreeSet<>();
    private final List<Integer> landmarks = new ArrayList<>();

    /** Where other sequences wait to fork, the latest wish first. */
    private final List<Integer> awaited = new ArrayList<>();

    private int promptEnd;

    /**
     * Finds the places where later prompts are likely to diverge from this one.
     *
     * @param endTokens end a message; the first of them in a chat ends the system prompt
     * @param from the first position that will be computed; before it only inherited snapshots are available
     * @param common the longest prefix that an earlier sequence shares with it
     */
    public void aim(int[] tokens, int promptSize, Set<Integer> endTokens, int from, int common) {
        keepBetween(0, from);
        promptEnd = reachable(promptSize - TEMPLATE_TAIL, from);
        landmarks.clear();
        IntStream.range(PAGE, promptSize)
                .filter(position -> endTokens.contains(tokens[position]))
                .findFirst()
                .ifPresent(position -> landmarks.add(floor(position, PAGE)));
        landmarks.add(floor(common, PAGE));
        for (int share : LADDER) {
            landmarks.add(reachable(promptSize - Math.max(LEAST_RUNG, promptSize / share), from));
        }
    }

    /** The start of a position's page if that is still to be computed, and otherwise the nearest snapshot. */
    private int reachable(int position, int from) {
        int start = floor(Math.max(0, position), PAGE);
        if (start >= from) {
            return start;
        }
        int below = resumePoint(start);
        Integer above = held.ceiling(start);
        return above != null && above - start < start - below ? above : below;
    }

    /**
     * The snapshots that are worth having after a slice, the most useful first.
     *
     * @param end of the slice, without drafted tokens
     * @param confirmed positions that every stage is known to have computed, at most first
     * @param size of the sequence, as far as its tokens are known
     */
    public List<Integer> wanted(int first, int end, int confirmed, int size) {
        var wishes = new ArrayList<Integer>();
        // A stage that never gets this slice still stands at its start, so the old recovery point can go at once.
        wishes.add(first == confirmed && first % PAGE == 0 ? first : resumePoint(confirmed));
        wishes.add(promptEnd);
        wishes.addAll(awaited);
        wishes.add(nextCheckpoint(first, confirmed));
        wishes.add(floor(size, CHECKPOINT));
        wishes.add(latest(confirmed, CHECKPOINT));
        wishes.addAll(landmarks);
        return wishes.stream()
                .filter(length -> length > 0 && length <= end && (length >= first || held.contains(length)))
                .distinct()
                .limit(MOST)
                .toList();
    }

    /**
     * Several chunks of a prompt are in flight at once, but only one of their checkpoints is kept until it is
     * confirmed.
     */
    private int nextCheckpoint(int first, int confirmed) {
        int next = floor(confirmed, CHECKPOINT) + CHECKPOINT;
        while (next < first && !held.contains(next)) {
            next += CHECKPOINT;
        }
        return next;
    }

    /** The stages are told to hold these and no others. */
    public void hold(Collection<Integer> lengths) {
        held.clear();
        held.addAll(lengths);
    }

    /** The snapshots up to a length, ascending. */
    public List<Integer> upTo(int length) {
        return List.copyOf(held.headSet(length, true));
    }

    /** The lengths that {@link #aim} has found, the most useful first. */
    List<Integer> landmarks() {
        return Stream.of(List.of(promptEnd), awaited, landmarks)
                .flatMap(List::stream)
                .toList();
    }

    /** Another sequence waits to fork at this length. */
    void await(int length) {
        if (!awaited.contains(length)) {
            awaited.addFirst(length);
        }
        if (awaited.size() > MOST_AWAITED) {
            awaited.removeLast();
        }
    }

    boolean has(int length) {
        return held.contains(length);
    }

    /** The last snapshot up to a length that is at the start of a page, or 0. */
    int resumePoint(int length) {
        return latest(length, PAGE);
    }

    /** A stage that takes over would take them too, and nothing goes back to them. */
    void dropThoseOfDrafts() {
        held.removeIf(length -> length % PAGE != 0);
    }

    void keepBetween(int least, int most) {
        held.removeIf(length -> length < least || length > most);
    }

    private int latest(int length, int multiple) {
        for (int snapshot : held.headSet(length, true).descendingSet()) {
            if (snapshot % multiple == 0) {
                return snapshot;
            }
        }
        return 0;
    }

    private static int floor(int length, int multiple) {
        return length / multiple * multiple;
    }
}
