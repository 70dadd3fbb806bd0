package shoal.core.scheduling;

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
import shoal.codec.base.ContextLengths;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.SamplingState;
import shoal.core.draft.Draft;

/**
 * One sequence as the {@link Scheduler} sees it: its token ids, which are the source of truth, and the stages' progress
 * on them.
 */
final class Sequence {
    /** An answer that went back to a snapshot computes up to so many tokens in one decode step. */
    static final int MOST_CATCH_UP = 32;

    final SchedulerRequest request;

    /** Whose turns it takes. */
    String user;

    /** It shares a prefix only with sequences of the same scope. */
    String scope = "";

    final List<KvPagePool.Page> pages = new ArrayList<>();
    final PromptLogprobs scores;
    final PrefillChunkSizer sizing = new PrefillChunkSizer();
    final DecodeStepTime step = new DecodeStepTime();
    final SnapshotPlan snapshots = new SnapshotPlan();
    final DraftTokens ahead;

    /** The live state and the snapshots that the pool counts for it. */
    int states;

    /** The snapshots that its last slice told the stages to hold. */
    int listedSnapshots;

    private boolean catchesUp;

    private int[] tokens;
    private int size;
    SamplingState samplingState;

    /** The positions that all stages hold, and those that are held or in flight. */
    int computed;

    int dispatched;

    /** First positions that came from another sequence's pages. */
    int cached;

    /** The number of micro-batches in flight that contain it. */
    int inFlight;

    /** The new stages that must be refilled to the computed length, group by group. */
    List<FailedOverStageRange> refill = List.of();

    int refilled;
    int refillDispatched;

    /** The positions that each new stage can restore from its KV backup. */
    private final Map<Integer, Integer> copied = new HashMap<>();

    /** The stages whose KV backup ends in a snapshot. */
    private final Set<Integer> copiedStates = new HashSet<>();

    /** The sequence that it forks from, until the fork has happened. */
    @Nullable Sequence parent;

    /** The number of sequences that are about to fork from it. */
    int children;

    /** Null unless it waits for pages that another sequence is computing. */
    @Nullable InFlightPrefix leader;

    /** Null unless it waits for pages from the nodes' disks. */
    KvConnector.@Nullable Wait awaited;

    /** Whether a stage has lacked its pages once. Restoring them again could fail in the same way. */
    boolean wasRetried;

    /** Whether its user's cache was cleared while it ran. */
    boolean isForgotten;

    boolean active;

    /** As {@link SchedulerInput.SubmitTranscribed}. */
    boolean transcribed;
    /** Whether it was accepted for stages that may have had more room than the present ones. */
    boolean hadMoreRoom;

    /** Whether it has ended. Its pages are freed once nothing is in flight. */
    boolean over;
    /** Whether it is being preempted, because other sequences need its pages. */
    boolean putBack;
    /** Whether the last stage knows how to sample. */
    boolean told;
    /** Whether it ended without a failure, so that it may enter the prefix cache. */
    boolean whole;

    /** The counter value of its last micro-batch. */
    long turn;

    /** The chunk boundaries of its prompt while it has the stages to itself, and its length when they were planned. */
    private int[] cuts = {0};

    private int cutSize;

    int recoveries;

    PrefillProgress.@Nullable Chunk lastChunk;

    /** Whether its prompt has {@link FairSharePreemption}. */
    boolean precedes;

    /** Whether it pauses for such a prompt. */
    boolean yields;

    /** How often other users have taken its place while its own user had nothing else running. */
    int passedOver;

    /** The counter value of its last chunk. */
    long partTurn;

    /**
     * A stage has set it aside until its experts have come. It resumes at this time at the latest, which is 0 while it
     * is not set aside.
     */
    long asideUntilNanos;

    /**
     * Whether one of its micro-batches was abandoned for a slow expert, so that later ones in flight will find a gap.
     */
    boolean setBack;

    Sequence(SchedulerRequest request) {
        this.request = request;
        this.user = request.user();
        this.tokens = request.tokens().stream().mapToInt(Integer::intValue).toArray();
        this.size = tokens.length;
        this.samplingState = request.state();
        this.scores = new PromptLogprobs(request);
        this.ahead = new DraftTokens(new Draft(tokens, request.endTokens(), request.sampling()));
    }

    long id() {
        return request.session();
    }

    int size() {
        return size;
    }

    /** After the known tokens comes the draft. */
    int token(int position) {
        return position < size ? tokens[position] : ahead.draft.token(position - size);
    }

    /** The last token that may be generated is never computed, so it is not guessed. */
    int mostGuesses() {
        return request.maxTokens() - generated() - 1;
    }

    /** Returns whether its next step can go out, because only rejected drafts are in flight. */
    boolean isFree() {
        return inFlight == 0 || inFlight == ahead.dropped && dispatched == computed;
    }

    void add(int token) {
        if (size == tokens.length) {
            tokens = Arrays.copyOf(tokens, 2 * size);
        }
        tokens[size++] = token;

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

    /** How many first tokens are the same in both. A hit of the cache shows, so another scope has none in common. */
    int commonPrefix(Sequence other) {
        if (!scope.equals(other.scope)) {
            return 0;
        }
        int differs = Arrays.mismatch(tokens, 0, size, other.tokens, 0, other.size);
        return Math.min(
                differs < 0 ? size : differs, PictureSpan.commonPrefix(request.pictures(), other.request.pictures()));
    }

    int[] toArray() {
        return Arrays.copyOf(tokens, size);
    }

    /** Whether its client has tokens from an earlier run, and has had none since. */
    boolean isResuming() {
        return generated() > 0 && size == request.tokens().size();
    }

    /** Whether this scheduler has given it a token. */
    boolean hasAnswered() {
        return size > request.tokens().size();
    }

    int generated() {
        return size - request.promptSize();
    }

    /**
     * Returns the size of the next chunk.
     *
     * @param parts gives the chunk sizes for a number of remaining tokens
     */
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

    /** Whether the sequence takes part in the decode steps now. */
    boolean awaitsToken() {
        return isRefilled() && decodes() && asideUntilNanos == 0 && !yields;
    }

    /** Goes back to the last snapshot that all stages have, because some of them may have computed further than others. */
    void rewind() {
        computed = snapshots.resumePoint(computed);
        snapshots.keepBetween(0, computed);
        snapshots.dropThoseOfDrafts();
        catchesUp = generated() > 0 && size - computed <= MOST_CATCH_UP;
    }

    /** Where a refill ends. It has at least one token, which proves that the KV backups before it are there. */
    int refillEnd() {
        int end = Math.max(computed, fromCopies() + 1);
        return PictureSpan.batchEnd(request.pictures(), end - 1, end);
    }

    /**
     * Returns how many tokens can go out as chunks now. The last token of a scored prompt goes as a decode step
     * instead.
     */
    int unsent() {
        return decodes() ? 0 : size - dispatched - (scores.areComplete() ? 0 : 1);
    }

    /** Returns whether its last chunk is in flight, and decode steps will follow. */
    boolean decodesSoon() {
        return unsent() == 0 && request.maxTokens() - generated() > 1;
    }

    boolean mayGoOut() {
        return asideUntilNanos == 0 && !setBack && !yields && !awaitsPages();
    }

    boolean awaitsPages() {
        return leader != null || awaited != null;
    }

    boolean isInPrefill() {
        return active && !putBack && isRefilled() && !hasAnswered() && !awaitsPages();
    }

    boolean isRefilled() {
        return refill.isEmpty();
    }

    /** Notes that a new stage can restore these first positions from its KV backup. */
    void copied(int stage, int positions, boolean withState) {
        if (withState) {
            copiedStates.add(stage);
        } else {
            copiedStates.remove(stage);
        }
        copied.put(stage, positions);
    }

    /** Forgets the KV backups, which the stages no longer have. */
    void withoutCopies() {
        copied.clear();
        refill(refill);
    }

    /** Sets the stages that lack the computed positions, apart from their KV backups. */
    void refill(List<FailedOverStageRange> groups) {
        refill = groups;
        refilled = fromCopies();
        refillDispatched = refilled;
    }

    /**
     * Returns the prefix length that all stages of the next refill have as KV backups. The last position is always
     * recomputed, which proves that the others are there.
     */
    int fromCopies() {
        if (refill.isEmpty() || computed == 0) {
            return 0;
        }
        if (states > 0) {
            return copiedSnapshot(refill.getFirst());
        }
        int least = (computed - 1) / KvPagePool.PAGE_POSITIONS * KvPagePool.PAGE_POSITIONS;
        for (int stage = refill.getFirst().first(); stage <= refill.getFirst().last(); stage++) {
            least = Math.min(least, copied.getOrDefault(stage, 0));
        }
        return least;
    }

    /** A copied state serves one length only, so all stages of the group that have a state must have copied the same. */
    private int copiedSnapshot(FailedOverStageRange group) {
        int length = IntStream.rangeClosed(group.first(), group.last())
                .map(stage -> copied.getOrDefault(stage, 0))
                .reduce(computed, Math::min);
        boolean agree = IntStream.rangeClosed(group.first(), group.last())
                .allMatch(stage -> !copiedStates.contains(stage) || copied.getOrDefault(stage, 0) == length);
        return agree ? length : 0;
    }

    /** Resets the sequence after the stages have dropped it. */
    void forget() {
        leader = null;
        awaited = null;
        lastChunk = null;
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

    /** The positions that were computed once, and must be computed again before the next token. */
    int lost() {
        return !isRefilled() ? computed - refilled : generated() > 0 ? size() - 1 - computed : 0;
    }

    /** The positions that it has, or will soon have. They do not change while it waits. */
    int neededContext() {
        return size() + Math.min(ContextLengths.USUAL / 4, request.maxTokens() - generated());
    }
}
