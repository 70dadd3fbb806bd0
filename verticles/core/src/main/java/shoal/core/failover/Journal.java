package shoal.core.failover;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.JournalFrame;

/**
 * The running and recently finished answers, token by token, which a standby coordinator needs to continue them. The
 * primary and its followers keep identical journals.
 *
 * <p>The invariant is that a successor computes the same bits as the original coordinator, which may still be streaming
 * the answer somewhere. So only answers that stay in one summation order are inherited ({@link Answer#mayGoOn}). When
 * the order changes, the primary sends clients nothing until all followers know ({@link #heard}), and ends the answers
 * that an uninformed follower could inherit ({@link #write}, {@link #left}).
 */
public final class Journal {
    /** The most finished answers that are kept. The oldest goes first. */
    static final int MAX_WHOLE = 256;

    /** The most answers at once. Further ones are not journalled. */
    static final int MAX_ANSWERS = 16_384;

    /** The most token ids of all answers. An answer that would exceed it is not journalled. */
    static final long MAX_TOKENS = 16 << 20;

    private final Map<String, Answer> answers = new LinkedHashMap<>();
    private final Map<NodeId, Long> heardBy = new HashMap<>();
    private JournalFrame.@Nullable JournalPlaced placed;
    private long tokens;
    private long written;
    private long changed;

    /** One answer. */
    public static final class Answer {
        private final JournalFrame.JournalBegun begun;
        private final List<JournalFrame.JournalToken> tokens = new ArrayList<>();
        private JournalFrame.@Nullable JournalEnded ended;
        private boolean mixed;
        /** Whether a coordinator that no longer follows this journal may stream the answer, or may have done so. */
        private boolean forsaken;

        private Answer(JournalFrame.JournalBegun begun) {
            this.begun = begun;
        }

        public JournalFrame.JournalBegun begun() {
            return begun;
        }

        public List<JournalFrame.JournalToken> tokens() {
            return List.copyOf(tokens);
        }

        /** Null while it is under way. */
        public JournalFrame.@Nullable JournalEnded ended() {
            return ended;
        }

        /** Whether all of it was computed in one order of sums. */
        public boolean isExact() {
            return !mixed;
        }

        /**
         * Returns whether a successor may continue the answer.
         *
         * @param sameOrder whether the journal's last summation order applies from now on
         */
        public boolean mayGoOn(boolean sameOrder) {
            return ended != null || (sameOrder && !mixed);
        }

        private int size() {
            return begun.prompt().size() + tokens.size();
        }
    }

    /**
     * Records a local event, or one that the primary has sent.
     *
     * @return the ids of answers that must now end with an error
     * @throws MalformedException if the frame exceeds the limits, or is not a journal frame
     */
    public List<String> write(Frame frame) {
        List<String> over = List.of();
        switch (frame) {
            case JournalFrame.JournalPlaced now -> over = place(now);
            case JournalFrame.JournalBegun begun -> {
                forget(begun.id());
                if (answers.size() >= MAX_ANSWERS || tokens + begun.prompt().size() + begun.maxTokens() > MAX_TOKENS) {
                    throw new MalformedException("a journal has " + answers.size() + " answers with " + tokens
                            + " tokens, allowed are " + MAX_ANSWERS + " and " + MAX_TOKENS);
                }
                answers.put(begun.id(), new Answer(begun));
                tokens += begun.prompt().size();
            }
            case JournalFrame.JournalToken token -> {
                Answer answer = answers.get(token.id());
                if (answer != null && answer.ended == null) {
                    if (answer.tokens.size() >= answer.begun.maxTokens()) {
                        throw new MalformedException("answer " + token.id() + " has more than "
                                + answer.begun.maxTokens() + " tokens in the journal");
                    }
                    answer.tokens.add(token);
                    tokens++;
                }
            }
            case JournalFrame.JournalEnded ended -> end(ended);
            default -> throw new MalformedException(frame.type() + " is nothing for a journal");
        }
        written++;
        return over;
    }

    /** Whether an answer with so many tokens can still be journalled. */
    public boolean hasRoom(int promptTokens, int maxTokens) {
        return answers.size() < MAX_ANSWERS && tokens + promptTokens + maxTokens <= MAX_TOKENS;
    }

    private List<String> place(JournalFrame.JournalPlaced now) {
        JournalFrame.JournalPlaced before = placed;
        placed = now;
        if (before == null || before.order().equals(now.order())) {
            return List.of();
        }
        changed = written + 1;
        var over = new ArrayList<String>();
        answers.values().stream().filter(answer -> answer.ended == null).forEach(answer -> {
            answer.mixed = true;
            if (answer.forsaken) {
                over.add(answer.begun.id());
            }
        });
        return over;
    }

    private void end(JournalFrame.JournalEnded ended) {
        Answer answer = answers.get(ended.id());
        if (answer == null) {
            return;
        }
        if (!ended.whole()) {
            forget(ended.id());
            return;
        }
        answer.ended = ended;
        List<String> whole = answers.values().stream()
                .filter(each -> each.ended != null)
                .map(each -> each.begun.id())
                .toList();
        whole.stream().limit(Math.max(0, whole.size() - MAX_WHOLE)).forEach(this::forget);
    }

    /** Marks the running answers as inherited. The previous coordinator may still be running them too. */
    public void inherit() {
        answers.values().stream().filter(answer -> answer.ended == null).forEach(answer -> answer.forsaken = true);
    }

    /** Drops an answer that no client will ask for any more. */
    public void forget(String id) {
        Answer gone = answers.remove(id);
        if (gone != null) {
            tokens -= gone.size();
        }
    }

    public void clear() {
        answers.clear();
        heardBy.clear();
        placed = null;
        tokens = 0;
    }

    public List<Answer> answers() {
        return List.copyOf(answers.values());
    }

    /** Returns the answer if a client may fetch it here, else null. */
    public @Nullable Answer resumable(String id) {
        Answer answer = answers.get(id);
        return answer != null && answer.mayGoOn(true) ? answer : null;
    }

    public boolean has(String id) {
        return answers.containsKey(id);
    }

    /** Returns the placement and its summation order, or null before they are known. */
    public JournalFrame.@Nullable JournalPlaced placed() {
        return placed;
    }

    // --------------------------------------------------------------------------------- at the one that works

    /**
     * Adds a follower.
     *
     * @return the frames that bring it up to date
     */
    public List<Frame> followedBy(NodeId follower) {
        var told = new ArrayList<Frame>();
        if (placed != null) {
            told.add(placed);
        }
        for (Answer answer : answers.values()) {
            if (answer.mixed && answer.ended == null) {
                continue; // A follower that missed the change would take this answer for exact.
            }
            told.add(answer.begun);
            told.addAll(answer.tokens);
            if (answer.ended != null) {
                told.add(answer.ended);
            }
        }
        heardBy.put(follower, written - told.size());
        return told;
    }

    public boolean isFollowedBy(NodeId follower) {
        return heardBy.containsKey(follower);
    }

    /** Returns the followers that have not acknowledged everything up to a frame. */
    public List<NodeId> behind(long number) {
        return heardBy.entrySet().stream()
                .filter(follower -> follower.getValue() < number)
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Notes that a follower has acknowledged this many more frames. */
    public void heard(NodeId follower, long frames) {
        heardBy.computeIfPresent(follower, (_, before) -> Math.min(written, before + frames));
    }

    /** Returns the number of frames written. */
    public long written() {
        return written;
    }

    /** Returns how many frames all followers have. Only their tokens may go to clients. */
    public long heard() {
        return heardBy.values().stream().mapToLong(Long::longValue).min().orElse(written);
    }

    /**
     * Removes a follower that is gone or presumed gone. It may still take over with what it has.
     *
     * @return the ids of answers that must now end with an error, because they could diverge from its continuation
     */
    public List<String> left(NodeId follower) {
        Long had = heardBy.remove(follower);
        if (had == null) {
            return List.of();
        }
        var over = new ArrayList<String>();
        for (Answer answer : answers.values()) {
            answer.forsaken |= answer.ended == null;
            if (answer.mixed && had < changed) {
                // This includes a finished answer, whose last tokens may not have been sent yet.
                over.add(answer.begun.id());
            }
        }
        return over;
    }
}
