package shoal.codec.internal.serving;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.internal.prefix.KvDirectory;
import shoal.codec.internal.prefix.KvMessage;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;

/** The open questions about KV pages. Each is answered once: by its node, or by a refusal when the node is lost or makes no progress. */
final class KvQuestions {
    /** A stage copies pages only between its micro-batches, which may be long. */
    private static final Duration WITHOUT_PROGRESS = Duration.ofMinutes(2);

    /** An older node reports no progress, and ends its loans after this time. */
    private static final Duration AT_OLDER_NODE = Duration.ofMinutes(15);

    private static final long RENEWAL_NANOS = Duration.ofMinutes(1).toNanos();

    /** One question, which its asker may refine before the engine's next input. */
    final class Question {
        private final NodeId node;
        private final Consumer<Frame> answered;
        private IntConsumer progressed = _ -> {};
        private List<PrefixMessage.Loan> loans = List.of();
        private Duration patience;
        private long heardNanos = clock.getAsLong();
        private long renewedNanos = heardNanos;

        private Question(NodeId node, Consumer<Frame> answered) {
            this.node = node;
            this.answered = answered;
            patience = network.isRecent(node) ? WITHOUT_PROGRESS : AT_OLDER_NODE;
        }

        void within(Duration time) {
            patience = time;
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
            loans.forEach(KvQuestions.this::giveBack);
            loans = List.of();
        }

        private long deadlineNanos() {
            return heardNanos + patience.toNanos();
        }
    }

    private final KvNetwork network;
    private final KvDirectory directory;
    private final LongSupplier clock;
    private final Map<Long, Question> open = new LinkedHashMap<>();

    KvQuestions(KvNetwork network, KvDirectory directory, LongSupplier clock) {
        this.network = network;
        this.directory = directory;
        this.clock = clock;
    }

    Question ask(NodeId node, String scope, Frame.Prefix frame, Consumer<Frame> answered) {
        var question = new Question(node, answered);
        open.put(
                network.ask(node, network.isRecent(node) ? new KvMessage.Scoped(scope, frame).toFrame() : frame),
                question);
        return question;
    }

    /** Asks what a node's disk has, and notes that in the directory. @param done takes whether the node has answered */
    Question find(NodeId node, String scope, KvDirectory.Query query, Consumer<Boolean> done) {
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
        return frame instanceof Frame.Refused refusal ? refusal.message() : "a node has not given what was asked";
    }

    void advance() {
        while (network.replies().poll() instanceof KvNetwork.Reply(long number, Frame frame)) {
            if (!(KvMessage.isIn(frame) && read(frame, KvMessage::of) instanceof KvMessage.Working word)) {
                end(number, frame);
            } else if (open.get(number) instanceof Question question) {
                progressed(question, word.secondsLeft());
            }
        }
        if (deadlineNanos() <= clock.getAsLong()) {
            giveUp(question -> question.deadlineNanos() <= clock.getAsLong(), "a node makes no progress");
        }
    }

    private void progressed(Question question, int secondsLeft) {
        question.heardNanos = clock.getAsLong();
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
                network.cancel(number);
                question.recallLoans();
                end(number, new Frame.Refused(ErrorCode.LOST, why));
            }
        }
    }

    private void end(long number, Frame answer) {
        if (open.remove(number) instanceof Question question) {
            question.returnLoans();
            question.answered.accept(answer);
        }
    }

    long deadlineNanos() {
        long deadline = network.replies().isEmpty() ? Long.MAX_VALUE : clock.getAsLong();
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
