package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;

/**
 * The pulls of one machine. Of several members that begin the same pull, one goes on. A pull ends when the list has its result or a later
 * change to its name, and then whatever it wrote that no model has is deleted.
 */
public final class Pulls implements StateMachine<Pulls.Input, Pulls.Effect> {
    /** Ollama's word for the first step. */
    public static final String BEGINNING = "pulling manifest";

    /** A rival settles within a survey or two. One that is queued behind a cancelled run must not hold a pull up for ever. */
    private static final long RIVAL_PATIENCE_NANOS = Duration.ofSeconds(10).toNanos();

    /** A run is one attempt at a pull, numbered by the driver. */
    public sealed interface Input {
        /** @param isResumed whether an earlier attempt has left files */
        record Begin(long run, String name, long stamp, boolean isResumed) implements Input {}

        record Surveyed(long run, DiskSurvey survey) implements Input {}

        record Stepped(long run, String status, long completed, long total) implements Input {}

        /** Other pulls must not count on that much room. */
        record Promised(long run, long bytes) implements Input {}

        /** @param failure empty if its model is listed now */
        record Ended(long run, String failure, boolean hasFiles) implements Input {}

        record Discarded(long run) implements Input {}

        record Listed(ModelList list) implements Input {}
    }

    public sealed interface Effect {
        long run();

        /** Ask the members what they pull. The survey must have reports that they made after this question. */
        record Ask(long run) implements Effect {}

        /** Get the files, and list the model. */
        record Acquire(long run) implements Effect {}

        record Cancel(long run) implements Effect {}

        /** Delete what it wrote, unless a model has that or another pull may use it. It is repeated until {@link Input.Discarded} comes. */
        record Discard(long run) implements Effect {}

        /** The next start is not to go on with it. */
        record Forget(long run) implements Effect {}

        /** @param failure empty unless it has failed */
        record Over(long run, String failure) implements Effect {}
    }

    private enum Phase {
        /** An overtaken run of its name still writes. */
        QUEUED,
        RUNNING,
        CANCELLED,
        ENDED
    }

    private static final class Run {
        final Input.Begin begin;
        DiskReport.Pull report;
        Phase phase = Phase.QUEUED;
        long promisedBytes;
        long waitsUntilNanos = Long.MAX_VALUE;
        boolean hasFiles;
        boolean hasYielded;
        boolean keepsFailure;

        Run(Input.Begin begin) {
            this.begin = begin;
            report = new DiskReport.Pull(begin.name, begin.stamp, BEGINNING, 0, 0, false);
            hasFiles = begin.isResumed;
        }

        boolean isOf(String name) {
            return ModelName.areSame(begin.name, name);
        }
    }

    private final NodeId self;
    private final Map<Long, Run> runs = new LinkedHashMap<>();
    private final List<Effect> effects = new ArrayList<>();
    private ModelList list = ModelList.EMPTY;

    public Pulls(NodeId self) {
        this.self = self;
    }

    /** The run that a client of this name can follow, in place of beginning another. */
    public Optional<Long> running(String name) {
        return open().filter(run -> run.isOf(name) && !run.report.isOver(list))
                .map(run -> run.begin.run)
                .findFirst();
    }

    public Optional<DiskReport.Pull> report(long run) {
        return Optional.ofNullable(runs.get(run)).map(each -> each.report);
    }

    public List<DiskReport.Pull> reports() {
        return runs.values().stream()
                .filter(run -> !run.hasYielded)
                .map(run -> run.report)
                .toList();
    }

    /** As {@link ModelName#plain} gives them. */
    public Set<String> runningNames() {
        return open().map(run -> ModelName.plain(run.begin.name)).collect(Collectors.toSet());
    }

    /** No client follows this run, so its failure is to stay in the reports, however early it comes. Call it before the run ends. */
    public void keepFailure(long run) {
        run(run).keepsFailure = true;
    }

    public long promisedBytes() {
        return open().mapToLong(run -> run.promisedBytes).sum();
    }

    public boolean isOpen(long run) {
        return runs.get(run) instanceof Run known && known.phase != Phase.ENDED;
    }

    private Stream<Run> open() {
        return runs.values().stream().filter(run -> run.phase != Phase.ENDED);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        effects.clear();
        switch (input) {
            case Input.Begin begin -> runs.put(begin.run, new Run(begin));
            case Input.Surveyed(long run, DiskSurvey survey) -> elect(run(run), survey, nowNanos);
            case Input.Stepped(long run, String status, long completed, long total) ->
                step(run(run), status, completed, total, false);
            case Input.Promised(long run, long bytes) -> run(run).promisedBytes = bytes;
            case Input.Ended end -> end(run(end.run), end);
            case Input.Discarded(long run) -> forget(run);
            case Input.Listed(ModelList now) -> list = now;
        }
        List.copyOf(runs.values()).forEach(run -> review(run, input));
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return Long.MAX_VALUE;
    }

    private Run run(long number) {
        return Objects.requireNonNull(runs.get(number), "no such run");
    }

    private static void step(Run run, String status, long completed, long total, boolean failed) {
        run.report =
                new DiskReport.Pull(run.begin.name, run.begin.stamp, status, completed, Math.max(0, total), failed);
    }

    /**
     * Two members may have begun at the same moment. One that has got further goes first, and else the older. The first also waits until
     * its rivals have yielded, since their surveys may be from before it began (Lamport's one-bit algorithm for mutual exclusion).
     */
    private void elect(Run run, DiskSurvey survey, long nowNanos) {
        List<DiskSurvey.Running> contenders = survey.pullsOf(run.begin.name).stream()
                .filter(each -> each.machine().isOn() && !each.pull().failed())
                .toList();
        boolean isFirst = contenders.stream()
                .min(Comparator.comparing(each -> each.pull().status().equals(BEGINNING)))
                .filter(first -> first.machine().member().id().equals(self))
                .isPresent();
        boolean hasRival = contenders.stream()
                .anyMatch(each -> !each.machine().member().id().equals(self));
        if (!isFirst || run.phase != Phase.RUNNING) {
            run.hasYielded = true;
            end(run, new Input.Ended(run.begin.run, "", run.hasFiles));
        } else if (hasRival && nowNanos < run.waitsUntilNanos) {
            run.waitsUntilNanos = Math.min(run.waitsUntilNanos, nowNanos + RIVAL_PATIENCE_NANOS);
            effects.add(new Effect.Ask(run.begin.run));
        } else {
            step(run, "looking up " + run.begin.name, 0, 0, false);
            effects.add(new Effect.Acquire(run.begin.run));
        }
    }

    private void end(Run run, Input.Ended end) {
        run.phase = Phase.ENDED;
        run.hasFiles = end.hasFiles;
        boolean hasFailed = !end.failure.isEmpty() && !run.report.isOver(list);
        if (hasFailed) {
            step(run, end.failure, run.report.completed(), run.report.total(), true);
            // One that was refused, as for a misspelt name, has at most a checkpoint's small files, and leaves no
            // trace.
            if (!run.begin.isResumed && run.promisedBytes == 0 || !run.hasFiles) {
                effects.add(new Effect.Forget(end.run));
                if (!run.keepsFailure) {
                    runs.remove(end.run);
                }
            }
        }
        effects.add(new Effect.Over(end.run, hasFailed ? end.failure : ""));
    }

    private void forget(long run) {
        runs.remove(run);
        effects.add(new Effect.Forget(run));
    }

    private void review(Run run, Input cause) {
        long number = run.begin.run;
        boolean isOver = run.report.isOver(list);
        if (run.phase == Phase.QUEUED
                && open().filter(other -> other.isOf(run.begin.name))
                                .findFirst()
                                .orElseThrow()
                        == run) {
            run.phase = Phase.RUNNING;
            runs.values()
                    .removeIf(other ->
                            other.phase == Phase.ENDED && other.isOf(run.begin.name)); // It takes over their files.
            effects.add(new Effect.Ask(number));
        } else if (run.phase == Phase.RUNNING && isOver) {
            run.phase = Phase.CANCELLED;
            effects.add(new Effect.Cancel(number));
        } else if (run.phase == Phase.ENDED
                && (isOver || run.hasYielded)
                && !(cause instanceof Input.Discarded)
                && open().noneMatch(other -> other.isOf(run.begin.name))) {
            effects.add(new Effect.Discard(number));
        }
    }
}
