package shoal.codec.pipeline;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;

/** One sequence, as the {@link Scheduler} sees it: the token ids, which are the truth, and how far the stages are with them. */
final class Sequence {
    /** An answer that went back to a snapshot computes up to so many tokens in one decode step. */
    static final int MOST_CATCH_UP = 32;

    final Scheduler.Request request;
    final List<PagePool.Page> pages = new ArrayList<>();
    final PromptScores scores;
    final PartSizing sizing = new PartSizing();
    final StepTime step = new StepTime();
    final SnapshotPlan snapshots = new SnapshotPlan();
    final Guesses ahead = new Guesses();

    /** The live state and the snapshots that the pool counts for it. */
    int states;

    /** The snapshots that its last slice told the stages to hold. */
    int listedSnapshots;

    /** What the draft block expects after the last token. */
    List<Integer> guesses = List.of();

    /** How many guesses the step before asked for. */
    int askedGuesses;

    private boolean catchesUp;

    private int[] tokens;
    private int size;
    SamplingState samplingState;

    /** Positions that all stages hold, and positions that are there or on their way. */
    int computed;

    int dispatched;

    /** First positions that came from another sequence's pages. */
    int cached;

    /** Micro-batches under way that it is in. */
    int inFlight;

    /** Stages that took over and are to be filled up to what is computed, group after group. */
    List<Group> refill = List.of();

    int refilled;
    int refillDispatched;

    /** Positions that a stage which took over can have from copies that it was sent. */
    private final Map<Integer, Integer> copied = new HashMap<>();

    /** The stages whose copy ends in a snapshot. */
    private final Set<Integer> copiedStates = new HashSet<>();

    /** Whom it begins as a copy of, until that has happened. */
    @Nullable Sequence parent;

    /** Who begin as a copy of it and have not yet. */
    int children;

    boolean active;

    /** As {@link Scheduler.Input.SubmitTranscribed}. */
    boolean transcribed;
    /** Nothing more is computed: it waits for what is under way, then its pages go. */
    boolean over;
    /** Its pages are wanted by others. */
    boolean putBack;
    /** Whether the last stage knows how to sample. */
    boolean told;
    /** It ended without a failure, so what was computed may serve others. */
    boolean whole;

    /** When it was last in a micro-batch, counted. */
    long turn;

    /** Where the parts of its prompt begin and end, while it has the stages for itself; and how long it was when that was said. */
    private int[] cuts = {0};

    private int cutSize;

    /** Share of drafted tokens that were right, of late. */
    private double guessed = 0.6;

    private int undrafted;
    int recoveries;

    /** A stage has set it aside until its experts have come. It goes on at this time at the latest; 0 while it is not set aside. */
    long asideUntilNanos;

    /** A micro-batch with it was given up for a slow expert, so those that are under way behind it will lack positions. */
    boolean setBack;

    Sequence(Scheduler.Request request) {
        this.request = request;
        this.tokens = request.tokens().stream().mapToInt(Integer::intValue).toArray();
        this.size = tokens.length;
        this.samplingState = request.state();
        this.scores = new PromptScores(request);
    }

    long id() {
        return request.session();
    }

    int size() {
        return size;
    }

    /** After the known tokens come the draft model's guesses. */
    int token(int position) {
        return position < size ? tokens[position] : ahead.tokens.get(position - size);
    }

    /** The last token that may be generated is never computed, so it is not guessed. */
    int mostGuesses() {
        return request.maxTokens() - generated() - 1;
    }

    /** Whether its next step need not wait: nothing is on its way but guesses that were rejected. */
    boolean isFree() {
        return inFlight == 0 || inFlight == ahead.dropped && dispatched == computed;
    }

    void add(int token) {
        if (size == tokens.length) {
            tokens = Arrays.copyOf(tokens, 2 * size);
        }
        tokens[size++] = token;
        guesses = List.of();
        catchesUp = false;
        if (ahead.areRejectedBy(token)) {
            dispatched = computed;
            snapshots.keepBetween(0, computed);
        }
    }

    List<Integer> tokens(int from, int to) {
        var part = new ArrayList<Integer>(to - from);
        for (int i = from; i < to; i++) {
            part.add(token(i));
        }
        return part;
    }

    /** How many first tokens are the same in both. */
    int commonPrefix(Sequence other) {
        int differs = Arrays.mismatch(tokens, 0, size, other.tokens, 0, other.size);
        return Math.min(
                differs < 0 ? size : differs, PictureSpan.commonPrefix(request.pictures(), other.request.pictures()));
    }

    int[] toArray() {
        return Arrays.copyOf(tokens, size);
    }

    /** Guesses that are mostly wrong cost more than they save; now and then they are tried again. */
    boolean isWorthDrafting() {
        return guessed > 0.25 || ++undrafted % 16 == 0;
    }

    void drafted(int count, int right) {
        guessed = 0.8 * guessed + 0.2 * right / count;
    }

    /** Takes what the draft block guessed after a slice. */
    void guessed(Slice slice, List<Frame.Guess> ofBatch) {
        askedGuesses = slice.guesses();
        for (Frame.Guess guess : ofBatch) {
            if (guess.session() == id()) {
                guesses = guess.tokens();
            }
        }
    }

    int generated() {
        return size - request.promptSize();
    }

    /** Tokens of the part that goes out next. @param parts tokens of each part, of so many as are left */
    int nextPart(IntFunction<int[]> parts) {
        if (cutSize != size || dispatched < cuts[0] || dispatched >= cuts[cuts.length - 1]) {
            cuts = IntStream.concat(IntStream.of(dispatched), Arrays.stream(parts.apply(size - dispatched)))
                    .toArray();
            Arrays.parallelPrefix(cuts, Integer::sum);
            cutSize = size;
        }
        int next = 1;
        while (cuts[next] <= dispatched) {
            next++;
        }
        return cuts[next] - dispatched;
    }

    /** Its next token is one step away. */
    boolean decodes() {
        return computed == size - 1 || catchesUp;
    }

    /** Goes back to the last snapshot that all stages have, because some of them may have computed further than others. */
    void rewind() {
        computed = snapshots.resumePoint(computed);
        snapshots.keepBetween(0, computed);
        catchesUp = generated() > 0 && size - computed <= MOST_CATCH_UP;
    }

    /** Where a refill ends. It has at least one token, which tells that the copies before it are there. */
    int refillEnd() {
        int end = Math.max(computed, fromCopies() + 1);
        return PictureSpan.batchEnd(request.pictures(), end - 1, end);
    }

    /** Tokens that can go out as parts now. The last token of a scored prompt is none of them: it goes as a decode step. */
    int unsent() {
        return decodes() ? 0 : size - dispatched - (scores.areComplete() ? 0 : 1);
    }

    /** Its last part is under way, and decode steps will follow. */
    boolean decodesSoon() {
        return unsent() == 0 && request.maxTokens() - generated() > 1;
    }

    boolean mayGoOut() {
        return asideUntilNanos == 0 && !setBack;
    }

    boolean isRefilled() {
        return refill.isEmpty();
    }

    /** A stage that took over can have these first positions from copies. */
    void copied(int stage, int positions, boolean withState) {
        if (withState) {
            copiedStates.add(stage);
        } else {
            copiedStates.remove(stage);
        }
        copied.put(stage, positions);
    }

    /** What was copied is not there any more. */
    void withoutCopies() {
        copied.clear();
        refill(refill);
    }

    /** These lack what is computed, but for what they have copies of. */
    void refill(List<Group> groups) {
        refill = groups;
        refilled = fromCopies();
        refillDispatched = refilled;
    }

    /**
     * First positions of which all stages that are to be filled up next have copies. The last position is always computed: it tells that
     * the others are there.
     */
    int fromCopies() {
        if (refill.isEmpty() || computed == 0) {
            return 0;
        }
        if (states > 0) {
            return copiedSnapshot(refill.getFirst());
        }
        int least = (computed - 1) / PagePool.PAGE_POSITIONS * PagePool.PAGE_POSITIONS;
        for (int stage = refill.getFirst().first(); stage <= refill.getFirst().last(); stage++) {
            least = Math.min(least, copied.getOrDefault(stage, 0));
        }
        return least;
    }

    /** A copied state serves one length only, so all stages of the group that have a state must have copied the same. */
    private int copiedSnapshot(Group group) {
        int length = IntStream.rangeClosed(group.first(), group.last())
                .map(stage -> copied.getOrDefault(stage, 0))
                .reduce(computed, Math::min);
        boolean agree = IntStream.rangeClosed(group.first(), group.last())
                .allMatch(stage -> !copiedStates.contains(stage) || copied.getOrDefault(stage, 0) == length);
        return agree ? length : 0;
    }

    /** The stages know nothing of it any more. */
    void forget() {
        ahead.drop();
        snapshots.hold(List.of());
        catchesUp = false;
        computed = 0;
        cached = 0;
        dispatched = 0;
        refill = List.of();
        refilled = 0;
        refillDispatched = 0;
        copied.clear();
        told = false;
    }
}
