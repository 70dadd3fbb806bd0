package shoal.core.serving;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongFunction;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Slice;
import shoal.core.scheduling.CopiedPages;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.scheduling.StageTraits;

/**
 * The pipeline that an engine has in use, the tasks that make nodes its stages, and who may send what. The stages of earlier
 * pipelines keep their KV caches until a token has passed the present one, since a failover may come back to them.
 */
final class ActivePipeline {
    private final long number;
    private final EngineSettings settings;
    private final Surroundings world;
    private final IntSupplier term;
    private final Consumer<EngineEffect> out;
    private final List<Pipeline> older = new ArrayList<>();
    private final Set<NodeId> everUsed = new HashSet<>();

    /** The node that was last told to replicate these layers. A stage that takes over believes no other's KV backups. */
    private final Map<LayerRange, NodeId> replicators = new HashMap<>();

    private List<@Nullable Contact> spares = List.of();
    private @Nullable Pipeline pipeline;

    /** Null until the stages of the pipeline have taken their tasks. */
    private @Nullable StageFrameRouter route;

    private Arithmetic arithmetic = Arithmetic.parse("");
    private boolean areSections;
    private int layout;
    private int pages;
    private int contextLength = Integer.MAX_VALUE;

    ActivePipeline(
            long number, EngineSettings settings, Surroundings world, IntSupplier term, Consumer<EngineEffect> out) {
        this.number = number;
        this.settings = settings;
        this.world = world;
        this.term = term;
        this.out = out;
    }

    /** A second hold on the nodes, whose stages are sections of the layers that they have loaded. */
    ActivePipeline sections(long otherNumber) {
        var other = new ActivePipeline(otherNumber, settings, world, term, out);
        other.areSections = true;
        return other;
    }

    /** For each stage the node that should hold a copy of its kept prefixes: its spare, or else another stage. Null for none. */
    List<@Nullable NodeId> mirrors(Predicate<NodeId> keepsAnyLayers) {
        var mirrors = new ArrayList<@Nullable NodeId>();
        int count = pipeline().hops().size();
        for (int stage = 0; stage < count; stage++) {
            NodeId own = pipeline().node(stage);
            mirrors.add(Stream.concat(
                            Stream.ofNullable(stage < spares.size() ? spares.get(stage) : null)
                                    .map(Contact::id),
                            IntStream.range(stage + 1, stage + count)
                                    .mapToObj(later -> pipeline().node(later % count))
                                    .filter(keepsAnyLayers))
                    .filter(other -> world.trusts(other) && !other.equals(own))
                    .findFirst()
                    .orElse(null));
        }
        return mirrors;
    }

    /** A number above 0 that changes with the stages and their spares. */
    int layout() {
        return layout;
    }

    /** Whether stages have ever taken their tasks. */
    boolean isPlaced() {
        return !everUsed.isEmpty();
    }

    boolean areJoined() {
        return route != null;
    }

    Pipeline pipeline() {
        return Objects.requireNonNull(pipeline, "no pipeline was given yet");
    }

    boolean isAt(Epoch epoch) {
        return pipeline != null && pipeline.epoch().equals(epoch);
    }

    boolean runOn(NodeId node) {
        return pipeline != null && pipeline.runsOn(node);
    }

    boolean haveRunOn(NodeId node) {
        return everUsed.contains(node);
    }

    /** Of the stages that have joined last. */
    Arithmetic arithmetic() {
        return arithmetic;
    }

    /** Of what these stages compute from the start. */
    Provenance provenance() {
        return Provenance.of(arithmetic.text());
    }

    int pages() {
        return pages;
    }

    /** The longest sequence that every stage takes. */
    int contextLength() {
        return contextLength;
    }

    void move(Pipeline to) {
        if (pipeline != null) {
            older.add(pipeline); // Also where a join failed, some stages may have taken their tasks.
        }
        pipeline = to;
        route = null;
        out.accept(new EngineEffect.Join(
                number,
                to,
                IntStream.range(0, to.hops().size())
                        .mapToObj(stage -> task(to, stage, false))
                        .toList()));
    }

    /** Returns what the scheduler must know of the stages. */
    SchedulerInput.Ready joined(List<Result.TaskAccepted> accepted, boolean tried) {
        Pipeline now = pipeline();
        var routed = new StageFrameRouter(number, now, world::trusts, this::send);
        route = routed;
        everUsed.addAll(now.nodes());
        arithmetic = now.arithmetic(
                accepted.stream().map(stage -> Arithmetic.parse(stage.order())).toList(), world::activations);
        pages = accepted.stream().mapToInt(Result.TaskAccepted::pages).min().orElseThrow();
        contextLength = accepted.stream()
                .mapToInt(Result.TaskAccepted::contextLength)
                .min()
                .orElseThrow();
        var fresh = new HashMap<Integer, CopiedPages>();
        for (Result.TaskAccepted stage : accepted) {
            if (stage.fresh()) {
                fresh.put(
                        stage.stage(),
                        new CopiedPages(
                                stage.copies().positions(), stage.copies().nanosPerPosition()));
            }
        }
        tellSpares();
        return new SchedulerInput.Ready(
                now.epoch(),
                accepted.size(),
                pages,
                fresh.keySet(),
                fresh,
                tried,
                traits(accepted, routed.hasStrangers()));
    }

    private StageTraits traits(List<Result.TaskAccepted> accepted, boolean hasStrangers) {
        int widest = pipeline().hops().stream()
                .skip(1)
                .mapToInt(hop -> world.rowWidth(hop.shard().layers().first()))
                .max()
                .orElse(1);
        return new StageTraits(
                accepted.stream()
                        .map(stage -> new StageTraits.Room(stage.pages(), stage.snapshotPages()))
                        .toList(),
                Math.min(BatchHead.MAX_TOKENS, BatchFrame.Activation.MAX_VALUES_BYTES / Float.BYTES / widest),
                accepted.getLast().draftBlock() && !hasStrangers,
                hasStrangers,
                Float.BYTES * widest,
                contextLength);
    }

    boolean haveSpares() {
        return spares.stream().anyMatch(Objects::nonNull);
    }

    boolean isSpare(NodeId node) {
        return spares.stream().anyMatch(spare -> spare != null && spare.id().equals(node));
    }

    void replicateTo(List<@Nullable Contact> now) {
        if (!now.equals(spares)) {
            spares = now;
            tellSpares();
        }
    }

    private void tellSpares() {
        layout++;
        for (int stage = 0;
                areJoined() && stage < Math.min(spares.size(), pipeline().hops().size());
                stage++) {
            Contact spare = spares.get(stage);
            if (spare != null && !spare.id().equals(pipeline().node(stage))) {
                replicators.put(
                        pipeline().hops().get(stage).shard().layers(),
                        pipeline().node(stage));
            }
            send(stage, new KvCacheFrame.CopyTo(number, pipeline().epoch(), stage, spare));
        }
    }

    /** The stages of earlier pipelines that are not in the present one may forget all. */
    void leaveOlder() {
        Pipeline now = pipeline();
        for (Pipeline before : older) {
            for (int stage = 0; stage < before.hops().size(); stage++) {
                if (stage >= now.hops().size() || !now.node(stage).equals(before.node(stage))) {
                    close(before, stage);
                }
            }
        }
        older.clear();
    }

    void close() {
        if (pipeline != null) {
            leaveOlder();
            IntStream.range(0, pipeline.hops().size()).forEach(stage -> close(pipeline(), stage));
        }
        route = null;
    }

    private void close(Pipeline through, int stage) {
        out.accept(new EngineEffect.CloseStage(through.node(stage), task(through, stage, true)));
    }

    private Command.ExecuteTask task(Pipeline through, int stage, boolean close) {
        List<Pipeline.Hop> hops = through.hops();
        ModelManifest.Shard shard = hops.get(stage).shard();
        return new Command.ExecuteTask(
                number,
                through.epoch(),
                stage,
                shard.index(),
                shard.layers(),
                shard.piecesRoot(),
                stage + 1 < hops.size() ? hops.get(stage + 1).node() : null,
                world.self(),
                through.sentBy(stage, world::activations),
                settings.contextLength(),
                close,
                new Command.Term(settings.root(), term.getAsInt()),
                new Command.Senders(stage == 0 ? null : through.node(stage - 1), replicators.get(shard.layers())),
                areSections,
                world.wantsInt8Cache());
    }

    /** A frame that fails this is dropped without a word, since its sender may have been a stage a moment ago. */
    boolean maySend(NodeId sender, FromStage frame) {
        Pipeline now = pipeline;
        if (now == null) {
            return false;
        }
        int last = now.hops().size() - 1;
        return switch (frame) {
            // A micro-batch that only refills stages ends at the last of those, and has no tokens.
            case BatchFrame.TokensSampled result ->
                result.tokens().isEmpty() && result.guesses().isEmpty()
                        ? now.runsOn(sender)
                        : now.node(last).equals(sender);
            case BatchFrame.Barrier _, EmbeddingFrame.Embedded _ ->
                now.node(last).equals(sender);
            case ExpertFrame.ExpertReport report ->
                report.stage() <= last && now.node(report.stage()).equals(sender);
            case BatchFrame.StageFailed _, EmbeddingFrame.EmbedFailed _, BatchFrame.Computing _ -> now.runsOn(sender);
        };
    }

    void passed(BatchFrame.Barrier barrier) {
        if (route != null) {
            route.passed(barrier);
        }
    }

    /** Sends what the scheduler addresses to the first stage. */
    void sendWork(Frame frame) {
        if (route != null) {
            route.send(frame);
        }
    }

    /** Sends the vectors that go ahead of a micro-batch. */
    void sendImages(BatchHead head, LongFunction<@Nullable ImageRows> imagesOfSession) {
        int row = 0;
        for (Slice slice : head.slices()) {
            ImageRows images = imagesOfSession.apply(slice.session());
            int offset = row - slice.firstPosition();
            if (images != null) {
                images.rows(
                        slice.firstPosition(),
                        slice.end(),
                        (position, width, rows) -> sendWork(new EmbeddingFrame.PictureRows(
                                number,
                                head.epoch(),
                                head.number(),
                                position + offset,
                                width,
                                Frame.floats(rows, 0, rows.length))));
            }
            row += slice.tokenCount();
        }
    }

    /** Also to the stages of earlier pipelines, to which a failover may come back. */
    void sendToAll(Frame frame) {
        var told = new HashSet<NodeId>();
        for (Pipeline each :
                Stream.concat(Stream.of(pipeline()), older.stream()).toList()) {
            for (Pipeline.Hop hop : each.hops()) {
                if (told.add(hop.node().id())) {
                    out.accept(new EngineEffect.Send(
                            number, each.epoch(), hop.node().id(), frame));
                }
            }
        }
    }

    void send(int stage, Frame frame) {
        out.accept(new EngineEffect.Send(number, pipeline().epoch(), pipeline().node(stage), frame));
    }

    List<@Nullable NodeId> mirrors() {
        return mirrors(world::keepsAnyLayers);
    }
}
