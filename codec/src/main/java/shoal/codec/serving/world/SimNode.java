package shoal.codec.serving.world;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.UpkeepInput;
import shoal.codec.serving.EngineInput;
import shoal.codec.serving.Leases;
import shoal.codec.serving.Terms;
import shoal.codec.serving.world.SimStreams.End;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;

/** A node: it loads layers, answers heartbeats with the real {@link Leases}, and runs stages under the real {@link Terms}. */
final class SimNode {
    private static final int PAGES = 256;
    private static final int LOG_BYTES = 1 << 16;
    private static final int MICROS_PER_LAYER = 8_000;

    private record Place(long pipeline, int stage) {}

    private record Replica(
            long pipeline, LayerRange layers, @Nullable NodeId sender) {}

    private static final class Running {
        final StageModel model;
        final Command.ExecuteTask task;
        final End coordinator;

        @Nullable End next;

        @Nullable End spare;

        Running(StageModel model, Command.ExecuteTask task, End coordinator) {
            this.model = model;
            this.task = task;
            this.coordinator = coordinator;
        }
    }

    final Set<LayerRange> loaded = new TreeSet<>();
    final Leases leases = new Leases();

    /** The newest that a coordinator has named. */
    Epoch epoch = new Epoch(0);

    private final SimHost host;
    private final Cluster cluster;
    private final Terms terms = new Terms();
    private final Map<Place, Running> stages = new LinkedHashMap<>();
    private final Map<Replica, Map<Long, List<Long>>> replicas = new HashMap<>();
    private final ArrayDeque<Runnable> queued = new ArrayDeque<>();
    private long busyUntilNanos;

    SimNode(SimHost host) {
        this.host = host;
        cluster = host.cluster;
    }

    Member describe() {
        Set<LayerRange> onDisk = host.stored.stream()
                .mapToObj(layer -> new LayerRange(layer, layer))
                .collect(Collectors.toSet());
        return new Member(host.id, host.spec.layers() * SimPlanner.LAYER_BYTES, null, loaded, onDisk, "");
    }

    void load(long ticket, LayerRange layers, Consumer<UpkeepInput> reply) {
        Violation.unless(cluster.parts.allows(host.id, layers), "a stranger is given private layers");
        boolean isStored = host.stored.nextClearBit(layers.first()) > layers.last();
        host.process().after(loaded.contains(layers) ? 0 : cluster.random.nextInt(50, isStored ? 150 : 900), () -> {
            int besides = loaded.stream()
                    .filter(other -> other.last() < layers.first() || other.first() > layers.last())
                    .mapToInt(LayerRange::count)
                    .sum();
            if (!isStored && host.fullDisks > 0) {
                reply.accept(new UpkeepInput.NotLoaded(ticket, host + "'s disk is full", ErrorCode.INTERNAL));
            } else if (!loaded.contains(layers) && besides + layers.count() > host.spec.layers()) {
                reply.accept(new UpkeepInput.NotLoaded(ticket, host + "'s memory is full", ErrorCode.MEMORY));
            } else {
                loaded.add(layers);
                host.stored.set(layers.first(), layers.last() + 1);
                reply.accept(new UpkeepInput.Loaded(ticket));
            }
        });
    }

    void unload(LayerRange layers) {
        loaded.remove(layers);
        replicas.keySet().removeIf(replica -> replica.layers().equals(layers));
        drop(stage -> stage.task.layers().equals(layers), host + " has dropped layers " + layers);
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
        if (isOutdated || !loaded.contains(task.layers())) {
            return null;
        }
        coordinator.onClose(() -> drop(stage -> stage.coordinator == coordinator, null));
        drop(stage -> stage == before, null);
        boolean fresh = before == null || !before.task.layers().equals(task.layers());
        StageModel model =
                before == null || fresh ? new StageModel(task.layers(), task.next() == null, LOG_BYTES) : before.model;
        var stage = new Running(model, task, coordinator);
        stages.put(place, stage);
        model.isRepeatable = cluster.scenario.isExact() && !cluster.hasLiar();
        model.join(task.epoch());
        if (task.next() instanceof Contact next) {
            stage.next = cluster.streams
                    .open(host, cluster.host(next.id()))
                    .onClose(() -> lost(stage, "the next stage is gone"));
        }
        var held = new HashMap<Long, Integer>();
        if (fresh) {
            NodeId sender = Objects.requireNonNull(task.senders()).copied();
            model.shelf = replicas.getOrDefault(new Replica(task.pipeline(), task.layers(), sender), Map.of());
            model.shelf.forEach((session, cache) -> held.put(session, cache.size()));
        }
        return new Result.TaskAccepted(
                task.pipeline(),
                task.stage(),
                true,
                PAGES,
                fresh,
                host.spec.order(),
                0,
                new Result.HeldCopies(held, 1),
                0,
                0,
                false,
                !host.spec.older());
    }

    /** @param why for the stages' coordinators; null to tell them nothing */
    private void drop(Predicate<Running> which, @Nullable String why) {
        for (Running stage : stages.values().stream().filter(which).toList()) {
            if (why != null) {
                lost(stage, why);
            }
            stages.values().remove(stage);
            Stream.of(stage.next, stage.spare).filter(Objects::nonNull).forEach(End::close);
        }
    }

    private void lost(Running stage, String why) {
        tell(
                stage,
                new Frame.StageFailed(stage.task.pipeline(), stage.task.epoch(), 0, List.of(), ErrorCode.LOST, why));
    }

    private void tell(Running stage, Frame frame) {
        SimHost to = cluster.host(stage.task.coordinator().id());
        stage.coordinator.send(_ -> to.coordinator().feed(new EngineInput.Heard(host.id, (FromStage) frame)));
    }

    void take(Frame frame) {
        switch (frame) {
            case Frame.TokenBatch batch -> compute(batch.head(), secret(frame));
            case Frame.Activation rows -> compute(rows.head(), frame);
            case Frame.Replay(BatchHead head) -> compute(head, frame);
            case Frame.OpenSequence open -> compute(open.pipeline(), open.epoch(), open.stage(), 0, secret(frame));
            case Frame.SequenceTokens told -> compute(told.pipeline(), told.epoch(), told.stage(), 0, secret(frame));
            case Frame.PictureRows rows -> compute(rows.pipeline(), rows.epoch(), 0, 0, secret(frame));
            case Frame.Release release ->
                List.copyOf(stages.values()).stream()
                        .filter(stage -> stage.task.pipeline() == release.pipeline())
                        .forEach(stage -> inTurn(0, () -> stage.model.take(release, 0, _ -> {}, _ -> {})));
            case Frame.Barrier barrier ->
                with(barrier.pipeline(), barrier.epoch(), barrier.stage(), stage -> tell(stage, barrier));
            case Frame.CopyTo wish ->
                with(wish.pipeline(), wish.epoch(), wish.stage(), stage -> replicate(stage, wish.to()));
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
            int micros = tokens == 0 ? 0 : stage.task.layers().count() * (MICROS_PER_LAYER + 50 * tokens);
            inTurn(micros, () -> {
                stage.model.error = host.spec.lies() || cluster.isHelped(host)
                        ? 1
                        : host.spec.order().equals(Scenario.Host.USUAL_ORDER) ? 0 : 2;
                stage.model.take(frame, micros, out -> pass(stage, out), out -> tell(stage, out));
                if (tokens > 0 && cluster.scenario.has(Scenario.Trait.EXPERTS)) {
                    tell(
                            stage,
                            new Frame.ExpertReport(pipeline, of, number, ExpertCounts.NONE, List.of(), 0, List.of()));
                }
            });
        });
    }

    /** One thread computes, in the order of arrival. */
    private void inTurn(int micros, Runnable work) {
        busyUntilNanos = Math.max(busyUntilNanos, host.process().nowNanos()) + 1000L * micros;
        queued.add(work);
        host.process().at(busyUntilNanos, () -> queued.remove().run());
    }

    private void pass(Running stage, Frame frame) {
        SimHost to = cluster.host(Objects.requireNonNull(stage.task.next()).id());
        Objects.requireNonNull(stage.next).send(_ -> to.node().take(frame));
    }

    private void replicate(Running stage, @Nullable Contact spare) {
        if (stage.spare != null) {
            stage.spare.close();
        }
        SimHost to = spare == null ? host : cluster.host(spare.id());
        if (to != host && to.spec.order().equals(host.spec.order())) {
            stage.spare = cluster.streams.open(host, to);
            replicate(stage, to, stage.spare);
        }
    }

    private void replicate(Running stage, SimHost to, End stream) {
        var replica = new Replica(stage.task.pipeline(), stage.task.layers(), host.id);
        Map<Long, List<Long>> copy = stage.model.copy();
        stream.send(_ -> to.node().replicas.put(replica, copy));
        host.process().after(1500, () -> {
            if (!stream.isClosed()) {
                replicate(stage, to, stream);
            }
        });
    }

    /** Null if this node does not run that stage. */
    @Nullable StageModel stage(long pipeline, int number) {
        Running stage = stages.get(new Place(pipeline, number));
        return stage == null ? null : stage.model;
    }

    /** Names its stages that are not of this pipeline and epoch, or that hold more sequences. */
    List<String> beyond(long pipeline, Epoch present, int sequences) {
        var found = new ArrayList<String>();
        for (Running stage : stages.values()) {
            long held = stage.model.sessions().stream()
                    .filter(session -> session != 0)
                    .count();
            if (stage.task.pipeline() != pipeline || !stage.task.epoch().equals(present) || held > sequences) {
                found.add((stage.task.pipeline() == pipeline ? "a" : "another pipeline's") + " stage "
                        + stage.task.stage() + " of epoch " + stage.task.epoch().number() + " at " + host + " with "
                        + held + " sequences, of which " + sequences + " are cached");
            }
        }
        return found;
    }
}
