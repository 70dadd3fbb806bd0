package shoal.core.serving;

import java.time.Duration;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.core.placement.StageLoad;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PrefixChoice;
import shoal.core.scheduling.KvConnector;
import shoal.core.scheduling.PrefillProgress;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerRequest;
import shoal.core.serving.RequestState.Status;

/** A pipeline's KV cache beyond its stages' memory, on disks and spares. It joins the scheduler's {@link KvConnector} to the {@link KvMover}. */
final class ExternalKvCache {
    /** A prompt goes to the disks at this interval, so that the loss of its stage and coordinator costs only the rest. */
    private static final long KEEP_NANOS = Duration.ofSeconds(20).toNanos();

    /** A spare's memory fills within seconds, and its backup then waits for the next write. Files with snapshots are too large for this pace. */
    private static final long KEEP_FOR_SPARES_NANOS = Duration.ofSeconds(3).toNanos();

    /** Until a stage is measured, it counts as a CPU with a large model. */
    private static final double ASSUMED_NANOS_PER_POSITION = 50e6;

    /** Fewer tokens tell little about a stage's speed in prompts. */
    private static final int LEAST_MEASURED = 128;

    /** What the pipeline knows and does. */
    interface Host {
        /** The arithmetic under which the stages' pages are kept now; null if they must stay in memory. */
        @Nullable Arithmetic keptAs();

        /** Whether pages of other kernels may enter the stages. */
        boolean mayMix();

        /** Pages of other kernels are about to enter the stages. */
        void mixed();

        /** A prompt goes on from this position. */
        void begins(SchedulerRequest request, int position);

        /** Has the scheduler act on what its connector was told. */
        void schedule();
    }

    private final long number;
    private final ActivePipeline stages;
    private final Scheduler scheduler;
    private final KvConnector connector;
    private final KvMover mover;
    private final Map<Long, RequestState> bySession;
    private final LongSupplier clock;
    private final Host host;
    private boolean hasNews;
    private boolean isClosed;
    private @Nullable Arithmetic lastKeptAs;

    /** @param bySession the pipeline's table, which this class only reads */
    ExternalKvCache(
            long number,
            ActivePipeline stages,
            Scheduler scheduler,
            KvMover mover,
            Map<Long, RequestState> bySession,
            LongSupplier clock,
            Host host) {
        this.number = number;
        this.stages = stages;
        this.scheduler = scheduler;
        this.mover = mover;
        this.bySession = bySession;
        this.clock = clock;
        this.host = host;
        connector = scheduler.connector();
        connector.match(session -> bySession.get(session) instanceof RequestState row && mayRestore(row));
    }

    /** The KV backup of a request with images may continue a file with the text before them. */
    private static boolean mayRestore(RequestState row) {
        return row.has(RequestFeature.DISK_PREFIXES)
                || row.status == Status.RUNNING
                        && row.has(RequestFeature.IMAGES)
                        && !row.has(RequestFeature.PROMPT_SCORES);
    }

    /** Does what is due. Call it after each of the engine's inputs. */
    void advance(EngineInput input) {
        if (lastKeptAs != null && outdatesCopies(lastKeptAs, host.keptAs())) {
            mover.cancelCopies(_ -> true);
        }
        lastKeptAs = stages.isPlaced() ? host.keptAs() : null;
        mover.advance(input);
        while (beginRestores() || hasNews) {
            if (hasNews) {
                hasNews = false;
                host.schedule();
            }
            mover.advance(new EngineInput.Tick());
        }
    }

    /** A mirror finds its pages by their session, which may be computed again with the new arithmetic. The copy's name must fit them then. */
    static boolean outdatesCopies(Arithmetic begun, @Nullable Arithmetic now) {
        return now == null || !begun.equals(now) && !begun.equals(now.onAnyKernels());
    }

    long deadlineNanos() {
        return hasNews ? clock.getAsLong() : mover.deadlineNanos();
    }

    private boolean beginRestores() {
        boolean begins = false;
        for (KvConnector.Wait wait : connector.waiting()) {
            if (bySession.get(wait.session()) instanceof RequestState row && row.awaited != wait) {
                row.awaited = wait;
                row.status = row.status == Status.QUEUED ? Status.RESTORING_PREFIX : row.status;
                // An answer that is exact so far is rather computed again than made inexact.
                boolean hasBegun = row.status == Status.RUNNING || row.started && row.provenance.exact();
                boolean mayBeForeign =
                        host.mayMix() && (!hasBegun || !stages.arithmetic().equals(host.keptAs()));
                mover.restore(new KvMover.Restore(
                        prefix(wait.request(), stages.arithmetic()),
                        wait,
                        mayBeForeign,
                        nanosPerPosition(),
                        new Restoring(row, wait)));
                begins = true;
            }
        }
        return begins;
    }

    /** In the slowest stage. */
    private double nanosPerPosition() {
        StageLoad load = scheduler.load();
        return IntStream.range(0, load.stages())
                .mapToDouble(stage -> load.tokens(stage) < LEAST_MEASURED
                        ? ASSUMED_NANOS_PER_POSITION
                        : 1000.0 * load.busyMicros(stage) / load.tokens(stage))
                .max()
                .orElse(ASSUMED_NANOS_PER_POSITION);
    }

    private KvMover.Prefix prefix(RequestState row, Arithmetic keptAs) {
        return new KvMover.Prefix(
                number,
                stages.pipeline(),
                keptAs.text(),
                row.request.prompt(),
                row.session,
                Users.scope(row.request.user()));
    }

    private KvMover.Prefix prefix(SchedulerRequest sequence, Arithmetic keptAs) {
        return new KvMover.Prefix(
                number,
                stages.pipeline(),
                keptAs.text(),
                sequence.tokens(),
                sequence.session(),
                Users.scope(sequence.user()));
    }

    /** A sequence as these stages would keep it on their disks; null if its pages must stay in memory. */
    KvMover.@Nullable Prefix onDisk(RequestState row, SchedulerRequest sequence) {
        return row.mayBeWritten() && host.keptAs() instanceof Arithmetic keptAs ? prefix(sequence, keptAs) : null;
    }

    /** Ends the restores. */
    void close() {
        isClosed = true;
    }

    private final class Restoring implements KvMover.Listener {
        private final RequestState row;
        private final KvConnector.Wait wait;

        Restoring(RequestState row, KvConnector.Wait wait) {
            this.row = row;
            this.wait = wait;
        }

        @Override
        public boolean isWaiting() {
            return !isClosed && connector.waiting().stream().anyMatch(each -> each == wait);
        }

        @Override
        public boolean reserve(boolean areForeign) {
            hasNews = true;
            boolean hasRoom = !isClosed && connector.reserve(wait);
            row.wasRestored |= hasRoom;
            if (hasRoom && areForeign) {
                host.mixed();
            }
            return hasRoom;
        }

        @Override
        public void ended(int positions, Map<Integer, Integer> backups) {
            if (!isWaiting()) {
                return;
            }
            hasNews = true;
            row.status = row.status == Status.RESTORING_PREFIX ? Status.QUEUED : row.status;
            if (backups.isEmpty()) {
                connector.failed(wait);
            } else {
                connector.arrived(wait, positions, backups);
            }
            if (scheduler.prompt(wait.session()) instanceof PrefillProgress prompt) {
                host.begins(wait.request(), prompt.computed());
            }
        }

        @Override
        public void cameLate() {
            hasNews = true;
            connector.finished(wait.session());
        }
    }

    /** The stages have computed so much of a prompt. */
    void reached(RequestState row, int positions) {
        if (!row.keepsPrefix || !(host.keptAs() instanceof Arithmetic keptAs)) {
            return;
        }
        if (!(row.keep instanceof RequestState.Keep last)) {
            row.keep = new RequestState.Keep(positions, clock.getAsLong(), 0);
            if (positions >= KvTransferPlanner.LEAST_CONTINUED) {
                mover.introduce(prefix(row, keptAs), positions, stages.mirrors());
            }
        } else if (positions - last.positions() >= KvTransferPlanner.LEAST_GAIN
                && leavesEnough(row, positions)
                && clock.getAsLong() - last.nanos()
                        >= (stages.haveSpares() && !connector.hasStates() ? KEEP_FOR_SPARES_NANOS : KEEP_NANOS)) {
            keep(row, keptAs, positions, 0);
        }
    }

    /** A part that ends just before the prompt's end would leave a rest that is too short for a file. */
    private static boolean leavesEnough(RequestState row, int positions) {
        return PrefixChoice.isWorthKeeping(row.request.prompt().size() - KvTransferPlanner.LEAST_GAIN, positions, 0);
    }

    /** The stages have computed a whole prompt. It is kept once, and again when a stage or a spare has changed. */
    void answered(RequestState row) {
        if (row.keepsPrefix
                && (row.keep == null || row.keep.layout() != stages.layout())
                && host.keptAs() instanceof Arithmetic keptAs) {
            keep(row, keptAs, row.request.prompt().size(), stages.layout());
        }
    }

    private void keep(RequestState row, Arithmetic keptAs, int positions, int layout) {
        row.keep = new RequestState.Keep(positions, clock.getAsLong(), layout);
        mover.protect(new KvMover.KeepPrefix(prefix(row, keptAs), stages.mirrors()), positions, connector.hasStates());
    }

    /** The nodes delete the files of these scopes, so their running requests get none. */
    void forget(Predicate<String> scopes) {
        for (KvConnector.Wait wait : connector.waiting()) {
            if (scopes.test(Users.scope(wait.request().user()))
                    && bySession.get(wait.session()) instanceof RequestState row) {
                new Restoring(row, wait).ended(0, Map.of());
            }
        }
        mover.cancelCopies(scopes);
        hasNews = true;
    }
}
