package shoal.testkit.cluster;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.placement.Member;
import shoal.core.placement.MemoryAccount;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Leases;
import shoal.core.serving.Terms;
import shoal.testkit.cluster.SimStreams.End;

/** A node: it loads layers, answers heartbeats with the real {@link Leases}, and runs stages under the real {@link Terms}. */
final class SimNode {
    private static final int TOY_POSITIONS = 4096;
    private static final int LOG_BYTES = 1 << 16;
    private static final int WORD_MILLIS = 1000;

    private record Place(long pipeline, int stage) {}

    private static final class Running {
        final StageModel model;
        final Command.ExecuteTask task;
        final End coordinator;

        @Nullable End next;

        final ArrayDeque<Frame> unsent = new ArrayDeque<>();
        long sendsUntilNanos;
        int unfinished;
        boolean reports;

        Running(StageModel model, Command.ExecuteTask task, End coordinator) {
            this.model = model;
            this.task = task;
            this.coordinator = coordinator;
        }
    }

    final Set<LayerRange> loaded = new TreeSet<>();

    /** Counts the unloads of each range, since one also ends a load that still runs, as on a real node. */
    private final Map<LayerRange, Integer> unloads = new HashMap<>();

    final Leases leases = new Leases();

    /** The newest that a coordinator has named. */
    Epoch epoch = new Epoch(0);

    final SimHost host;
    final SimKvNode kv;
    final SimBackups backups;
    private final SimModel model;
    private final SimDimensions sizes;

    /** The layers that their first step has to read from the disk. */
    private final Set<LayerRange> cold = new HashSet<>();

    private final Cluster cluster;
    private final Terms terms = new Terms();
    private final Map<Place, Running> stages = new LinkedHashMap<>();

    private final ArrayDeque<Runnable> queued = new ArrayDeque<>();
    private long busyUntilNanos;

    SimNode(SimHost host, SimModel model) {
        this.model = model;
        this.host = host;
        cluster = host.cluster;
        sizes = model.sizes;
        backups = new SimBackups(host, model);
        kv = new SimKvNode(this, model);
    }

    long weightsBytes() {
        return loaded.stream()
                        .flatMapToInt(range -> IntStream.rangeClosed(range.first(), range.last()))
                        .distinct()
                        .count()
                * sizes.layerBytes();
    }

    Member describe() {
        Set<LayerRange> onDisk = model.stored(host).stream()
                .mapToObj(layer -> new LayerRange(layer, layer))
                .collect(Collectors.toSet());
        return new Member(host.id, model.memoryBytes(host), null, loaded, onDisk, "");
    }

    void load(PlacementEffect.Load wish, Consumer<Command.ShardProgress> progress, Consumer<PlacementInput> reply) {
        LayerRange layers = wish.layers();
        if (cluster.models.files.isFaulty(model.file)) {
            return;
        }
        long ticket = wish.ticket();
        Violation.unless(model.parts.allows(host.id, layers), "a stranger is given private layers");
        boolean isStored = model.stored(host).nextClearBit(layers.first()) > layers.last();
        int unloadsBefore = unloads.getOrDefault(layers, 0);
        Runnable open = () -> {
            if (unloads.getOrDefault(layers, 0) != unloadsBefore) {
                reply.accept(new PlacementInput.NotLoaded(ticket, "it was cancelled", ErrorCode.CANCELLED));
            } else if (!isStored && host.fullDisks > 0) {
                reply.accept(new PlacementInput.NotLoaded(ticket, host + "'s disk is full", ErrorCode.INTERNAL));
            } else if (!loaded.contains(layers)
                    && account(layers).longestContext(ContextLengths.LEAST) < ContextLengths.LEAST) {
                reply.accept(new PlacementInput.NotLoaded(ticket, host + "'s memory is full", ErrorCode.MEMORY));
            } else {
                loaded.add(layers);
                model.stored(host).set(layers.first(), layers.last() + 1);
                reply.accept(new PlacementInput.Loaded(ticket));
            }
        };
        long size = sizes.stage(layers).weightsBytes();
        if (loaded.contains(layers) || cluster.isPrepared) {
            host.process().after(0, open);
        } else if (!sizes.isReal()) {
            host.process().after(model.random.nextInt(50, isStored ? 150 : 900), open);
        } else if (!isStored && host.fullDisks == 0) {
            cluster.transfers.fetch(
                    host,
                    layers,
                    (bytes, seconds) ->
                            progress.accept(new Command.ShardProgress(wish.shard(), bytes, size, seconds, null)),
                    isWhole -> {
                        if (isWhole) {
                            open.run();
                        } else {
                            reply.accept(new PlacementInput.NotLoaded(ticket, "it was cancelled", ErrorCode.CANCELLED));
                        }
                    });
        } else if (host.number == 0 || !isStored) {
            cold.add(layers); // The user's own file is mapped unread.
            host.process().after(100, open);
        } else {
            busyFor(readNanos(layers), open); // A file of the store is checked first.
        }
    }

    /** Another cut of the same layers takes no memory of its own. */
    private MemoryAccount account(LayerRange layers) {
        return new MemoryAccount(
                model.memoryBytes(host),
                Stream.concat(
                                Stream.of(layers),
                                loaded.stream()
                                        .filter(other ->
                                                other.last() < layers.first() || other.first() > layers.last()))
                        .map(sizes::stage)
                        .toList());
    }

    private long readNanos(LayerRange layers) {
        return (long)
                (1e9 * sizes.stage(layers).weightsBytes() / host.hardware().disk());
    }

    private void busyFor(long nanos, Runnable then) {
        long step = Math.min(nanos, 1_000_000_000);
        host.process().at(host.process().nowNanos() + step, () -> {
            cluster.worked();
            if (nanos > step) {
                busyFor(nanos - step, then);
            } else {
                then.run();
            }
        });
    }

    void unload(LayerRange layers) {
        loaded.remove(layers);
        unloads.merge(layers, 1, Integer::sum);
        cluster.transfers.cancel(host, layers);
        backups.unload(layers);
        drop(
                stage -> stage.task.section()
                        ? layers.contains(stage.task.layers())
                        : stage.task.layers().equals(layers),
                host + " has dropped layers " + layers);
    }

    /** Returns null if the task is refused. */
    Result.@Nullable TaskAccepted execute(Command.ExecuteTask task, End coordinator) {
        // A coordinator's new connection ends its old one.
        drop(stage -> stage.task.coordinator().equals(task.coordinator()) && stage.coordinator != coordinator, null);
        var place = new Place(task.pipeline(), task.stage());
        Running before = stages.get(place);
        boolean isOutdated = before != null && before.task.epoch().compareTo(task.epoch()) > 0;
        if (task.close()) {
            drop(stage -> stage == before && !isOutdated, null);
            return null;
        }
        int outrankedBy = terms.outranks(task);
        if (outrankedBy != 0) {
            return Result.TaskAccepted.outranked(task.pipeline(), task.stage(), outrankedBy);
        }
        drop(stage -> Terms.isReplaced(stage.task, task), "another coordinator works for the model now");
        if (isOutdated
                || !(task.section()
                        ? loaded.stream().anyMatch(range -> range.contains(task.layers()))
                        : loaded.contains(task.layers()))) {
            return null;
        }
        coordinator.onClose(() -> drop(stage -> stage.coordinator == coordinator, null));

        boolean fresh =
                before == null || task.section() || !before.task.layers().equals(task.layers());
        StageModel layers =
                before == null || fresh ? new StageModel(task.layers(), task.next() == null, LOG_BYTES) : before.model;
        var stage = new Running(layers, task, coordinator);
        stages.put(place, stage);
        if (before != null) {
            disconnect(before, fresh);
        }
        layers.isSection = task.section();
        layers.onCopied = slice -> backups.takeUp(layers, slice);
        layers.onComputed = slice -> {
            backups.grown(layers, slice.session(), slice.parent());
            if (model.isMain()) {
                cluster.kv.computed(layers, task.layers(), slice);
            }
        };
        layers.isRepeatable = cluster.scenario.isExact() && !cluster.hasLiar();
        layers.join(task.epoch());
        if (task.next() instanceof Contact next) {
            stage.next = model.open(host, cluster.host(next.id())).onClose(() -> lost(stage, "the next stage is gone"));
        }
        Map<Long, Integer> held = fresh ? backups.join(layers, task) : Map.of();
        // A toy's positions take no memory and its plans name no context, so nothing would mend a smaller offer.
        int positions = sizes.isReal()
                ? Math.max(ContextLengths.LEAST, account(task.layers()).longestContext(Integer.MAX_VALUE / 2))
                : TOY_POSITIONS;
        return new Result.TaskAccepted(
                task.pipeline(),
                task.stage(),
                true,
                Math.ceilDiv(positions, PageHashes.PAGE_POSITIONS),
                fresh,
                host.spec.order(),
                0,
                new Result.HeldCopies(held, 1),
                Math.min(positions, task.contextLength()),
                0,
                false);
    }

    /** @param why for the stages' coordinators; null to tell them nothing */
    private void drop(Predicate<Running> which, @Nullable String why) {
        for (Running stage : stages.values().stream().filter(which).toList()) {
            if (why != null) {
                lost(stage, why);
            }
            stages.values().remove(stage);
            disconnect(stage, true);
        }
    }

    private void disconnect(Running stage, boolean ends) {
        if (stage.next != null) {
            stage.next.close();
        }
        if (ends) {
            backups.leave(stage.model);
        }
    }

    private void lost(Running stage, String why) {
        tell(
                stage,
                new BatchFrame.StageFailed(
                        stage.task.pipeline(), stage.task.epoch(), 0, List.of(), ErrorCode.LOST, why));
    }

    private void tell(Running stage, Frame frame) {
        SimHost to = cluster.host(stage.task.coordinator().id());
        stage.coordinator.send(_ -> model.at(to, at -> at.feed(new EngineInput.Heard(host.id, (FromStage) frame))));
    }

    void take(Frame frame) {
        switch (frame) {
            case BatchFrame.TokenBatch batch -> compute(batch.head(), secret(frame));
            case BatchFrame.Activation rows -> compute(rows.head(), frame);
            case BatchFrame.Replay(BatchHead head) -> compute(head, frame);
            case BatchFrame.OpenSequence open -> compute(open.pipeline(), open.epoch(), open.stage(), 0, secret(frame));
            case BatchFrame.SequenceTokens told ->
                compute(told.pipeline(), told.epoch(), told.stage(), 0, secret(frame));
            case EmbeddingFrame.PictureRows rows -> compute(rows.pipeline(), rows.epoch(), 0, 0, secret(frame));
            case BatchFrame.Release release ->
                List.copyOf(stages.values()).stream()
                        .filter(stage -> stage.task.pipeline() == release.pipeline())
                        .forEach(stage -> inTurn(0, () -> {
                            stage.model.take(release, 0, _ -> {}, _ -> {});
                            backups.released(stage.model, release.sessions());
                        }));
            case BatchFrame.Barrier barrier ->
                with(barrier.pipeline(), barrier.epoch(), barrier.stage(), stage -> tell(stage, barrier));
            case KvCacheFrame.CopyTo wish ->
                with(
                        wish.pipeline(),
                        wish.epoch(),
                        wish.stage(),
                        stage -> backups.copyTo(
                                stage.model, wish.to() instanceof Contact spare ? cluster.host(spare.id()) : host));
            default -> throw new Violation("a stage got " + frame.type());
        }
    }

    private Frame secret(Frame frame) {
        Violation.unless(!host.spec.stranger(), "a stranger is sent what a client has written");
        return frame;
    }

    private void with(long pipeline, Epoch of, int number, Consumer<Running> action) {
        Running stage = stages.get(new Place(pipeline, number));
        if (stage != null && stage.task.epoch().equals(of)) {
            action.accept(stage);
        }
    }

    private void compute(BatchHead head, Frame frame) {
        compute(head.pipeline(), head.epoch(), head.stage(), head.tokenCount(), frame);
    }

    private void compute(long pipeline, Epoch of, int number, int tokens, Frame frame) {
        with(pipeline, of, number, stage -> {
            LayerRange layers = stage.task.layers();
            long nanos = tokens == 0
                    ? 0
                    : (long) (sizes.stepNanos(host.hardware(), layers.count(), tokens) / (1 - coordinating()))
                            + (cold.remove(layers) ? readNanos(layers) : 0);
            int micros = (int) Math.min(Integer.MAX_VALUE, nanos / 1000);
            stage.unfinished++;
            if (sizes.isReal() && !stage.reports) {
                reportWork(stage);
            }
            inTurn(nanos, () -> {
                stage.unfinished--;
                cluster.worked();
                stage.model.error = host.spec.lies() || cluster.isHelped(host) ? 1 : host.spec.error();
                stage.model.take(frame, micros, out -> pass(stage, out), out -> tell(stage, out));
                if (host.spec.isRole() || host.spec.stranger()) {
                    cluster.reach(host.spec.isRole() ? Scenario.Trait.ROLES : Scenario.Trait.PRIVATE_LAYERS);
                }
                if (tokens > 0 && cluster.scenario.has(Scenario.Trait.EXPERTS)) {
                    cluster.reach(Scenario.Trait.EXPERTS);
                    tell(
                            stage,
                            new ExpertFrame.ExpertReport(
                                    pipeline, of, number, ExpertCounts.NONE, List.of(), 0, List.of()));
                }
            });
        });
    }

    private double coordinating() {
        return cluster.coordinatorShare > 0 && host.leads() ? cluster.coordinatorShare : 0;
    }

    private void reportWork(Running stage) {
        stage.reports = true;
        host.process().after(WORD_MILLIS, () -> {
            stage.reports = false;
            if (stage.unfinished > 0) {
                cluster.worked();
                tell(stage, new BatchFrame.Computing(stage.task.pipeline(), stage.task.epoch()));
                reportWork(stage);
            }
        });
    }

    /** One thread computes, in the order of arrival. */
    void inTurn(long nanos, Runnable work) {
        busyUntilNanos = Math.max(busyUntilNanos, host.process().nowNanos()) + nanos;
        queued.add(work);
        host.process().at(busyUntilNanos, () -> queued.remove().run());
    }

    private void pass(Running stage, Frame frame) {
        SimHost to = cluster.host(Objects.requireNonNull(stage.task.next()).id());
        End next = Objects.requireNonNull(stage.next);
        if (!sizes.isReal()) {
            next.send(_ -> model.node(to).take(frame));
            return;
        }
        int tokens = frame instanceof BatchFrame.Activation rows ? rows.head().tokenCount() : 0;
        stage.sendsUntilNanos = Math.max(stage.sendsUntilNanos, host.process().nowNanos())
                + cluster.transfers.rowsNanos(host, to, tokens);
        stage.unsent.add(frame);
        host.process().at(stage.sendsUntilNanos, () -> {
            Frame first = stage.unsent.remove();
            cluster.worked();
            next.send(_ -> model.node(to).take(first));
        });
    }

    /** Null if this node does not run that stage. */
    @Nullable StageModel stage(long pipeline, int number) {
        Running stage = stages.get(new Place(pipeline, number));
        return stage == null ? null : stage.model;
    }

    /** Names its stages that are not this engine's present ones, or that hold more than their prefix cache. */
    List<String> beyond(Engine engine) {
        long pipeline = engine.number();
        Epoch present = Objects.requireNonNull(engine.pipeline()).epoch();
        var found = new ArrayList<String>();
        for (Running stage : stages.values()) {
            long held = stage.model.sessions().stream()
                    .filter(session -> session != 0)
                    .count();
            Scheduler own =
                    engine.schedulers().get(stage.task.section() ? ~stage.task.pipeline() : stage.task.pipeline());
            int sequences = own == null ? 0 : stage.task.section() ? 1 : own.kept();
            if (own == null
                    || held > sequences
                    || stage.task.pipeline() == pipeline && !stage.task.epoch().equals(present)) {
                found.add((stage.task.pipeline() == pipeline ? "a" : "another pipeline's") + " stage "
                        + stage.task.stage() + " of epoch " + stage.task.epoch().number() + " at " + host + " with "
                        + held + " sequences, of which " + sequences + " are cached");
            }
        }
        return found;
    }
}
