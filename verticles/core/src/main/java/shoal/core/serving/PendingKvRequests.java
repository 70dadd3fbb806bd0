package shoal.core.serving;

import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PrefixMessage;

/**
 * The requests about KV pages that the nodes have not answered yet. Each is answered once: by its node, or by a refusal when the
 * node is lost or makes no progress.
 */
final class PendingKvRequests {
    /** A stage copies pages only between its micro-batches, which may be long. */
    private static final Duration WITHOUT_PROGRESS = Duration.ofMinutes(2);

    private static final long RENEWAL_NANOS = Duration.ofMinutes(1).toNanos();

    /** A node that has said that it works says so again each second. */
    private static final Duration BETWEEN_WORDS = Duration.ofSeconds(3);

    /** A poor Wi-Fi's megabyte a second. Lookups that share a link all arrive near the end, so no answer shows their progress. */
    private static final long NANOS_PER_BYTE = 1000;

    /** One question, which its asker may refine before the engine's next input. */
    final class Question {
        private final NodeId node;
        private final Consumer<Frame> answered;
        private IntConsumer progressed = _ -> {};
        private List<PrefixMessage.Loan> loans = List.of();
        private Duration patience = WITHOUT_PROGRESS;
        private final int bytes;
        private final long askedNanos = clock.getAsLong();
        private long heardNanos = askedNanos;
        private long renewedNanos = heardNanos;

        private long latestNanos = Long.MAX_VALUE;

        /** Of the open lookups at other nodes that this lookup {@link #isBehind}. */
        private long bytesAhead;

        private Question(NodeId node, int bytes, Consumer<Frame> answered) {
            this.bytes = bytes;
            this.node = node;
            this.answered = answered;
        }

        /**
         * Makes it a lookup, for which a prompt waits. The answers of the lookups ahead of it count as its progress too.
         *
         * @param silence how long it may make no progress
         * @param mostNanos how long it may take at all
         */
        void within(Duration silence, long mostNanos) {
            patience = silence;
            latestNanos = askedNanos + mostNanos;
            for (Question other : lookups) {
                if (!other.node.equals(node)) {
                    bytesAhead += other.bytes;
                    other.bytesAhead += other.isBehind(this) ? bytes : 0;
                }
            }
            lookups.add(this);
        }

        /** Later lookups do not count, or a stream of prompts would keep the first one waiting for a sleeping node. */
        private boolean isBehind(Question other) {
            return other.askedNanos <= askedNanos;
        }

        /** @param listener takes the seconds that are left, or 0 */
        void onProgress(IntConsumer listener) {
            progressed = listener;
        }

        /** The loans are renewed while the node makes progress, and returned with its answer. */
        void borrows(List<PrefixMessage.Loan> lent) {
            loans = lent;
        }

        /** Ends the loans before the answer. Their borrower is told too, or it would look for other sources. */
        void recallLoans() {
            loans.forEach(loan -> giveBack(loan.from(node)));
            returnLoans();
        }

        private void returnLoans() {
            loans.forEach(PendingKvRequests.this::giveBack);
            loans = List.of();
        }

        private long deadlineNanos() {
            return Math.min(latestNanos, heardNanos + patience.toNanos() + bytesAhead * NANOS_PER_BYTE);
        }
    }

    private final long engine;
    private final Consumer<EngineEffect> out;
    private final KvCacheDirectory directory;
    private final LongSupplier clock;
    private final Map<Long, Question> open = new LinkedHashMap<>();
    private final Set<Question> lookups = new LinkedHashSet<>();
    private long asked;

    PendingKvRequests(long engine, Consumer<EngineEffect> out, KvCacheDirectory directory, LongSupplier clock) {
        this.engine = engine;
        this.out = out;
        this.directory = directory;
        this.clock = clock;
    }

    Question ask(NodeId node, String scope, KvCacheFrame.Prefix frame, Consumer<Frame> answered) {
        var question = new Question(node, frame.message().remaining(), answered);
        open.put(++asked, question);
        out.accept(new EngineEffect.AskKv(engine, asked, node, new KvMessage.Scoped(scope, frame).toFrame()));
        return question;
    }

    /** Asks what a node's disk has, and notes that in the directory. @param done takes whether the node has answered */
    Question find(NodeId node, String scope, KvCacheDirectory.Query query, Consumer<Boolean> done) {
        return ask(node, scope, query.question().toFrame(), frame -> {
            if (read(frame, PrefixMessage::of) instanceof PrefixMessage.Found found) {
                directory.held(node, query, found);
                done.accept(true);
            } else {
                done.accept(false);
            }
        });
    }

    void giveBack(PrefixMessage.Loan loan) {
        ask(loan.lender(), "", new PrefixMessage.Return(loan.piecesRoot()).toFrame(), _ -> {});
    }

    /** Null for a refusal, and for anything else that is no message of this family. */
    static <M> @Nullable M read(Frame frame, Function<Frame, M> family) {
        try {
            return family.apply(frame);
        } catch (MalformedException other) {
            return null;
        }
    }

    static String whyNot(Frame frame) {
        return frame instanceof ConnectionFrame.Refused refusal
                ? refusal.message()
                : "a node has not given what was asked";
    }

    void hear(long number, Frame frame) {
        if (!(KvMessage.isIn(frame) && read(frame, KvMessage::of) instanceof KvMessage.Working word)) {
            end(number, frame);
        } else if (open.get(number) instanceof Question question) {
            progressed(question, word.secondsLeft());
        }
    }

    void advance() {
        if (deadlineNanos() <= clock.getAsLong()) {
            giveUp(question -> question.deadlineNanos() <= clock.getAsLong(), "a node makes no progress");
        }
    }

    private void progressed(Question question, int secondsLeft) {
        question.heardNanos = clock.getAsLong();
        question.patience = Collections.max(List.of(question.patience, BETWEEN_WORDS));
        if (question.heardNanos - question.renewedNanos >= RENEWAL_NANOS) {
            question.renewedNanos = question.heardNanos;
            question.loans.forEach(
                    loan -> ask(loan.lender(), "", new KvMessage.Renew(loan.piecesRoot()).toFrame(), _ -> {}));
        }
        question.progressed.accept(secondsLeft);
    }

    void lost(NodeId node) {
        giveUp(
                question -> question.node.equals(node)
                        || question.loans.stream()
                                .anyMatch(loan -> loan.lender().equals(node)),
                "a node is lost");
    }

    void returnAllLoans() {
        List.copyOf(open.values()).forEach(Question::recallLoans);
    }

    private void giveUp(Predicate<Question> which, String why) {
        for (long number : List.copyOf(open.keySet())) {
            if (open.get(number) instanceof Question question && which.test(question)) {
                out.accept(new EngineEffect.CancelKv(engine, number));
                question.recallLoans();
                end(number, new ConnectionFrame.Refused(ErrorCode.LOST, why));
            }
        }
    }

    private void end(long number, Frame answer) {
        if (open.remove(number) instanceof Question question) {
            if (lookups.remove(question)) {
                lookupEnded(question, !(answer instanceof ConnectionFrame.Refused));
            }
            question.returnLoans();
            question.answered.accept(answer);
        }
    }

    private void lookupEnded(Question ended, boolean isAnswered) {
        for (Question other : lookups) {
            if (other.isBehind(ended)) {
                other.bytesAhead -= other.node.equals(ended.node) ? 0 : ended.bytes;
                other.heardNanos = isAnswered ? clock.getAsLong() : other.heardNanos;
            }
        }
    }

    long deadlineNanos() {
        long deadline = Long.MAX_VALUE;
        for (Question question : open.values()) {
            deadline = Math.min(deadline, question.deadlineNanos());
        }
        return deadline;
    }

    /** Returns an action whose last of so many calls runs the given one. */
    static Runnable afterAll(int count, Runnable then) {
        int[] left = {count};
        if (count == 0) {
            then.run();
        }
        return () -> {
            if (--left[0] == 0) {
                then.run();
            }
        };
    }
}
