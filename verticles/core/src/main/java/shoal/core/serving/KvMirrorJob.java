package shoal.core.serving;

import java.util.Iterator;
import java.util.List;
import java.util.function.Predicate;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixMessage;

/**
 * Makes the second copy on disk, the mirror, of one stage's KV pages for a prompt. A spare writes it from its KV backup, and only
 * what that lacks travels as a loan.
 */
final class KvMirrorJob {
    private final KvTransferScheduler transfers;
    private final PendingKvRequests questions;
    private final KvMover.Prefix prefix;
    private final KvCacheDirectory.Query query;
    private final KvTransferPlanner.Stage stage;
    private final NodeId mirror;
    private final boolean hasStates;

    /** Counts the stage's own write, and the spare's. */
    private final Runnable prepared = PendingKvRequests.afterAll(2, this::plan);

    private Runnable done = () -> {};
    private boolean isCancelled;

    KvMirrorJob(
            KvTransferScheduler transfers,
            KvMover.Prefix prefix,
            KvCacheDirectory.Query query,
            KvTransferPlanner.Stage stage,
            NodeId mirror,
            boolean hasStates) {
        this.transfers = transfers;
        this.prefix = prefix;
        this.query = query;
        this.stage = stage;
        this.mirror = mirror;
        this.hasStates = hasStates;
        questions = transfers.questions;
    }

    boolean continues(KvMirrorJob other) {
        return prefix.session() == other.prefix.session() && stage.equals(other.stage) && mirror.equals(other.mirror);
    }

    boolean brings(long session, Pipeline target) {
        return prefix.session() == session && target.runsOn(mirror);
    }

    void cancelIf(Predicate<String> scopes) {
        isCancelled |= scopes.test(prefix.scope());
    }

    void introduce() {
        tellSpare(query.subject(), false, () -> {});
    }

    /** The spare need not wait for the stage's disk, unless only that can tell where the snapshots are. */
    void start(Runnable whenDone) {
        done = whenDone;
        tellSpare(
                query.subject(),
                !hasStates && transfers.planner.isWorthMirroring(query, stage.layers(), mirror),
                prepared);
    }

    /** The directory has what the stage has written. */
    void written() {
        prepared.run();
    }

    private void tellSpare(PrefixMessage.Subject subject, boolean writes, Runnable then) {
        if (isCancelled) {
            then.run();
            return;
        }
        var source = new KvBackupSource(prefix.engine(), stage.layers(), stage.node());
        questions.ask(
                mirror,
                prefix.scope(),
                new KvMessage.MirrorBackup(subject, source, prefix.session(), writes).toFrame(),
                _ -> then.run());
    }

    private void plan() {
        questions.find(mirror, prefix.scope(), query, isFound -> {
            List<Integer> lengths = transfers.planner.protect(query, stage, mirror);
            if (isFound
                    && !lengths.isEmpty()
                    && transfers.directory.offers(mirror, query, Arithmetic.parse(prefix.order()))) {
                extend(lengths.iterator());
            } else {
                done.run();
            }
        });
    }

    private void extend(Iterator<Integer> lengths) {
        if (!lengths.hasNext()) {
            introduce();
            questions.find(mirror, prefix.scope(), query, _ -> done.run());
            return;
        }
        int length = lengths.next();
        // A backup has other snapshots than the files, so the last page comes with its snapshot as a loan.
        int backedUp = Math.max(PageHashes.PAGE_POSITIONS, length - (hasStates ? PageHashes.PAGE_POSITIONS : 0));
        tellSpare(
                query.subject().upTo(backedUp),
                true,
                () -> transfers.queue.add(
                        KvTransferQueue.Kind.MIRROR_LOAN,
                        "",
                        left -> sendUnlessHeld(query.subject().upTo(length), () -> {
                            left.run();
                            extend(lengths);
                        })));
    }

    /** Another sequence's job may have brought the same snapshot while this one waited. */
    private void sendUnlessHeld(PrefixMessage.Subject subject, Runnable then) {
        questions.find(mirror, prefix.scope(), query, _ -> {
            int held = transfers.directory.longest(mirror, new KvCacheDirectory.Query(subject, false), stage.layers());
            if (held < subject.pages().positions()) {
                askLack(subject, then);
            } else {
                then.run();
            }
        });
    }

    private void askLack(PrefixMessage.Subject subject, Runnable then) {
        questions.ask(mirror, prefix.scope(), new PrefixMessage.Lacks(subject, stage.layers()).toFrame(), frame -> {
            int end = subject.pages().positions();
            // The mirror may have all pages from another prompt, and still lack this snapshot.
            int from = PendingKvRequests.read(frame, PrefixMessage::of) instanceof PrefixMessage.Held held
                    ? Math.min(held.positions(), end - (hasStates ? PageHashes.PAGE_POSITIONS : 0))
                    : end;
            long size = (long) stage.layers().count() * (end - from);
            if (!isCancelled && size > 0 && transfers.planner.mayTake(mirror, size)) {
                lend(subject, from, size, then);
            } else {
                then.run();
            }
        });
    }

    private void lend(PrefixMessage.Subject subject, int from, long size, Runnable then) {
        questions.ask(
                stage.node(),
                prefix.scope(),
                new PrefixMessage.LendRest(subject, stage.layers(), from).toFrame(),
                frame -> {
                    if (PendingKvRequests.read(frame, PrefixMessage::of) instanceof PrefixMessage.Lent lent) {
                        send(subject, lent.loan().from(stage.node()), size, then);
                    } else {
                        then.run();
                    }
                });
    }

    private void send(PrefixMessage.Subject subject, PrefixMessage.Loan loan, long size, Runnable then) {
        if (isCancelled) {
            questions.giveBack(loan);
            then.run();
            return;
        }
        questions
                .ask(
                        mirror,
                        prefix.scope(),
                        new PrefixMessage.Mirror(subject, stage.layers(), loan).toFrame(),
                        frame -> {
                            if (!isCancelled
                                    && frame instanceof ConnectionFrame.Refused refusal
                                    && refusal.code() == ErrorCode.NOT_FOUND) {
                                transfers.planner.declined(mirror, size);
                            }
                            then.run();
                        })
                .borrows(List.of(loan));
    }
}
