package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PrefixMessage;
import shoal.core.scheduling.KvConnector;

/** Restores one waiting sequence: it asks the nodes what they have, plans, and has the stages fetch and load that. */
final class KvRestoreJob {
    /** This and the next two count from a lookup's last progress. */
    private static final Duration STAGE_FINDS = Duration.ofSeconds(10);

    /** A node that computes nothing may be asleep, and every long prompt waits for this. */
    private static final Duration OTHER_FINDS = Duration.ofSeconds(1);

    /** A node that is known to have more than the stages is worth a longer wait. */
    private static final Duration HOLDER_FINDS = Duration.ofSeconds(3);

    private final KvTransferScheduler transfers;
    private final PendingKvRequests questions;
    private final KvMover.Listener listener;
    private final KvMover.Prefix prefix;
    private final KvConnector.Wait awaited;
    private final KvTransferPlanner.Need need;
    private final Set<NodeId> unanswered = new LinkedHashSet<>();
    private final List<NodeId> lenders = new ArrayList<>();
    private final List<PendingKvRequests.Question> loads = new ArrayList<>();
    private final Map<Integer, Integer> backups = new TreeMap<>();
    private KvTransferPlanner.@Nullable Fill fill;
    private Runnable leaveQueue = () -> {};
    private long patienceNanos;
    private long advancedNanos;
    private boolean isOver;

    KvRestoreJob(KvTransferScheduler transfers, KvMover.Restore wish, KvTransferPlanner.Need need) {
        this.transfers = transfers;
        this.need = need;
        questions = transfers.questions;
        listener = wish.listener();
        prefix = wish.prefix();
        awaited = wish.awaited();
    }

    void lookUp(Runnable done) {
        if (!enter(done)) {
            return;
        }
        List<NodeId> trusted = transfers.lenders(prefix.pipeline());
        unanswered.addAll(KvTransferScheduler.nodes(prefix));
        // An answer waits in mid-sentence after a failover, and its copies are in the directory.
        trusted.stream()
                .filter(node -> awaited.refilled().isEmpty() || isKnownHolder(node))
                .forEach(unanswered::add);
        long mostNanos = KvTransferPlanner.patienceNanos((awaited.most() - need.held()) * need.nanosPerPosition());
        for (NodeId node : unanswered) {
            Duration patience =
                    prefix.pipeline().runsOn(node) ? STAGE_FINDS : isKnownHolder(node) ? HOLDER_FINDS : OTHER_FINDS;
            var failed = new ArrayList<KvCacheDirectory.Query>();
            Runnable answered = PendingKvRequests.afterAll(
                    need.queries().size(), () -> answered(node, failed.isEmpty(), trusted.contains(node)));
            for (KvCacheDirectory.Query query : need.queries()) {
                questions
                        .find(node, prefix.scope(), query, isFound -> {
                            // The oldest nodes know no made prefixes, and still keep others.
                            if (!isFound && !query.onlyMade()) {
                                failed.add(query);
                            }
                            answered.run();
                        })
                        .within(patience, mostNanos);
            }
        }
    }

    private boolean enter(Runnable done) {
        leaveQueue = done;
        if (isOver) {
            leave();
        }
        return !isOver;
    }

    private void leave() {
        leaveQueue.run();
        leaveQueue = () -> {};
    }

    private boolean isKnownHolder(NodeId node) {
        return need.queries().stream()
                .flatMap(query -> transfers.directory.find(node, query).stream())
                .anyMatch(source -> source.coverage().positions() >= need.held() + KvTransferPlanner.LEAST_GAIN);
    }

    private void answered(NodeId node, boolean isFound, boolean isTrusted) {
        unanswered.remove(node);
        if (isOver || fill != null) {
            return;
        }
        if (isFound && isTrusted) {
            lenders.add(node);
        }
        if (!isFound && prefix.pipeline().runsOn(node)) {
            end();
        } else if (unanswered.stream().noneMatch(prefix.pipeline()::runsOn)) {
            plan();
        }
    }

    private void plan() {
        Arithmetic own = Arithmetic.parse(prefix.order());
        KvCacheDirectory.Query first = need.queries().getFirst();
        Arithmetic wanted = Arithmetic.parse(first.subject().order(), own.cache());
        lenders.removeIf(node -> !prefix.pipeline().runsOn(node) && !transfers.directory.offers(node, first, wanted));
        KvTransferPlanner.Fill best = transfers.planner.fill(need, lenders);
        if (!unanswered.isEmpty()
                && (best == null || best.positions() + KvTransferPlanner.LEAST_GAIN <= awaited.most())) {
            return;
        }
        if (best == null || !listener.reserve(!best.subject().order().equals(own.textInLookups()))) {
            end();
            return;
        }
        leave();
        fill = best;
        patienceNanos = KvTransferPlanner.patienceNanos((best.positions() - need.held()) * need.nanosPerPosition());
        advancedNanos = transfers.clock.getAsLong();
        transfers.queue.add(KvTransferQueue.Kind.RESTORE, awaited.request().user(), done -> {
            if (enter(done)) {
                advancedNanos = transfers.clock.getAsLong();
                need.stages().forEach(stage -> borrow(best, stage));
            }
        });
    }

    private void borrow(KvTransferPlanner.Fill plan, KvTransferPlanner.Stage stage) {
        List<KvTransferPlanner.Loan> wanted = plan.loans().stream()
                .filter(loan -> loan.borrower().equals(stage))
                .toList();
        var lent = new ArrayList<PrefixMessage.Loan>();
        Runnable answered = PendingKvRequests.afterAll(wanted.size(), () -> {
            if (isOver || !listener.isWaiting()) {
                lent.forEach(questions::giveBack);
            } else {
                load(plan, stage, lent);
            }
        });
        for (KvTransferPlanner.Loan loan : wanted) {
            PrefixMessage question = loan.from() > 0
                    ? new PrefixMessage.LendRest(plan.subject(), loan.layers(), loan.from())
                    : new PrefixMessage.Lend(plan.subject(), loan.layers());
            questions
                    .ask(loan.lender(), prefix.scope(), question.toFrame(), frame -> {
                        advancedNanos = transfers.clock.getAsLong();
                        if (PendingKvRequests.read(frame, PrefixMessage::of)
                                instanceof PrefixMessage.Lent(PrefixMessage.Loan file)) {
                            lent.add(file.from(loan.lender()));
                        } else {
                            fail(PendingKvRequests.whyNot(frame));
                        }
                        answered.run();
                    })
                    .onProgress(progress(plan, stage));
        }
    }

    private void load(KvTransferPlanner.Fill plan, KvTransferPlanner.Stage stage, List<PrefixMessage.Loan> lent) {
        var restore = new PrefixMessage.Restore(
                plan.subject(), new PrefixMessage.Place(prefix.engine(), stage.index(), prefix.session()), lent);
        PendingKvRequests.Question question =
                questions.ask(stage.node(), prefix.scope(), restore.toFrame(), frame -> loaded(stage, frame));
        question.borrows(lent);
        question.onProgress(progress(plan, stage));
        loads.add(question);
    }

    private IntConsumer progress(KvTransferPlanner.Fill plan, KvTransferPlanner.Stage stage) {
        long begunNanos = transfers.clock.getAsLong();
        return secondsLeft -> {
            advancedNanos = transfers.clock.getAsLong();
            long leftNanos = Duration.ofSeconds(secondsLeft).toNanos();
            if (!isOver
                    && leftNanos > patienceNanos
                    && advancedNanos - begunNanos >= KvTransferPlanner.LEAST_WAIT_NANOS) {
                transfers.planner.tooSlow(plan, stage, advancedNanos - begunNanos + leftNanos);
                fail("it needs another " + secondsLeft + " s, and computing is quicker");
            }
        };
    }

    private void loaded(KvTransferPlanner.Stage stage, Frame frame) {
        PrefixMessage answer = PendingKvRequests.read(frame, PrefixMessage::of);
        if (isOver || !listener.isWaiting()) {
            listener.cameLate();
        } else if (answer == null) {
            fail(PendingKvRequests.whyNot(frame));
        } else {
            backups.put(stage.index(), answer instanceof PrefixMessage.Held held ? held.positions() : 0);
            if (backups.size() == need.stages().size()) {
                end();
            }
        }
    }

    private void fail(String why) {
        if (!isOver) {
            transfers.out.accept(new EngineEffect.Note(false, "a kept prefix is not used: " + why));
            end();
        }
    }

    /** The questions stay open, since a stage that still loads the session must release it afterwards. */
    private void end() {
        isOver = true;
        leave();
        loads.forEach(PendingKvRequests.Question::recallLoans);
        listener.ended(fill == null ? 0 : fill.positions(), backups);
    }

    void review() {
        if (!isOver && !listener.isWaiting()) {
            end();
        } else if (transfers.clock.getAsLong() >= deadlineNanos()) {
            fail("it makes no progress");
        }
    }

    boolean isOver() {
        return isOver;
    }

    long deadlineNanos() {
        return isOver || fill == null ? Long.MAX_VALUE : advancedNanos + patienceNanos;
    }
}
