package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvCacheDirectory;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PrefixMessage;

/** Offloads the KV pages of a closing pipeline's sequences to the disks, where any other pipeline finds them. */
final class KvEvacuation {
    /** An answer waits in mid-sentence, and a node that works on a question says so each second. */
    private static final Duration SILENCE = Duration.ofSeconds(3);
    /** A node says that also while its stage hangs, so a write may take only about as long as a slow disk needs. */
    private static final double NANOS_PER_BYTE = 25;

    /** One stage's part of one sequence. @param bytes that its disk lacks */
    private record Part(
            KvMover.Prefix prefix,
            PrefixMessage.Subject subject,
            KvTransferPlanner.Stage stage,
            @Nullable NodeId spare,
            double bytes,
            Runnable done) {}

    private final KvTransferScheduler transfers;
    /** A node passes over writes while it has many, so it gets one at a time. */
    private final Map<NodeId, ArrayDeque<Part>> queues = new HashMap<>();

    private final Set<Part> cancelled = Collections.newSetFromMap(new IdentityHashMap<>());

    KvEvacuation(KvTransferScheduler transfers) {
        this.transfers = transfers;
    }

    /**
     * Each stage writes its part, or else its spare does so from the KV backup. A backup's snapshot cannot go into a file.
     *
     * @param positionBytes of one position in one layer
     * @param done runs when a lookup finds those files, or waits for them
     */
    void add(
            KvMover.Prefix prefix,
            PrefixMessage.Subject subject,
            List<@Nullable NodeId> spares,
            boolean hasStates,
            double positionBytes,
            Runnable done) {
        Runnable rescued = PendingKvRequests.afterAll(spares.size(), done);
        for (KvTransferPlanner.Stage stage : KvTransferScheduler.stages(prefix)) {
            ArrayDeque<Part> queue = queues.computeIfAbsent(stage.node(), _ -> new ArrayDeque<>());
            int stored = transfers.directory.longest(
                    stage.node(), new KvCacheDirectory.Query(subject, false), stage.layers());
            double bytes =
                    positionBytes * stage.layers().count() * (subject.pages().positions() - stored);
            queue.add(new Part(prefix, subject, stage, hasStates ? null : spares.get(stage.index()), bytes, rescued));
            if (queue.size() == 1) {
                next(queue, transfers.isLost(stage.node()));
            }
        }
    }

    /** Nothing more is written for these scopes. */
    void cancel(Predicate<String> scopes) {
        queues.values().stream()
                .flatMap(ArrayDeque::stream)
                .filter(part -> scopes.test(part.prefix.scope()))
                .forEach(cancelled::add);
    }

    private void next(ArrayDeque<Part> queue, boolean hasFailed) {
        while (!queue.isEmpty() && (hasFailed || cancelled.contains(queue.element()))) {
            fromBackup(queue.remove());
        }
        if (queue.peek() instanceof Part part) {
            var place = new PrefixMessage.Place(part.prefix.engine(), part.stage.index(), part.prefix.session());
            await(part, part.stage.node(), new PrefixMessage.Keep(part.subject, place).toFrame(), frame -> {
                if (!(frame instanceof ConnectionFrame.Refused)) {
                    cancelled.remove(queue.remove());
                    part.done.run();
                }
                next(queue, frame instanceof ConnectionFrame.Refused);
            });
        }
    }

    private void fromBackup(Part part) {
        if (cancelled.remove(part) || !(part.spare instanceof NodeId spare) || transfers.isLost(spare)) {
            part.done.run();
            return;
        }
        // The write may wait for pages that never come, so the answer to a second question tells that it has begun.
        transfers.questions.ask(spare, part.prefix.scope(), mirror(part, true), _ -> {});
        await(part, spare, mirror(part, false), _ -> part.done.run());
    }

    private static KvCacheFrame.Prefix mirror(Part part, boolean writes) {
        var source = new KvBackupSource(part.prefix.engine(), part.stage.layers(), part.stage.node());
        return new KvMessage.MirrorBackup(part.subject, source, part.prefix.session(), writes).toFrame();
    }

    private void await(Part part, NodeId node, KvCacheFrame.Prefix question, Consumer<Frame> answered) {
        long mostNanos = KvTransferPlanner.patienceNanos(NANOS_PER_BYTE * part.bytes);
        transfers.questions.ask(node, part.prefix.scope(), question, answered).within(SILENCE, mostNanos);
    }
}
