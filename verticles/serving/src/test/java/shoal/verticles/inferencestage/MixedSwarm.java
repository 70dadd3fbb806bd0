package shoal.verticles.inferencestage;

import static java.lang.foreign.ValueLayout.JAVA_SHORT_UNALIGNED;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.SplitKernels;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.gguf.GgmlType;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.core.draft.Proposal;
import shoal.core.failover.Journal;
import shoal.core.placement.PipelineRoute;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Corrections;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.testkit.cluster.SimSurroundings;

/** One answer by the real engine and real stages, on one thread, over machines that may differ in all that decides the bits. */
final class MixedSwarm extends SimSurroundings implements AutoCloseable {
    static final int LAYERS = 8;
    static final int TOKENS = 48;

    /** The first Mistral's correction, at a size that a short story reaches. */
    private static final Corrections WINDOW = new Corrections(false, 0, 16, 0, 0, 0, false);

    /**
     * @param deviceLayers of each of its stages; the CPU computes the rest
     */
    record Machine(CacheType cache, int context, int deviceLayers) {

        Machine withDeviceLayers(int layers) {
            return new Machine(cache, context, layers);
        }
    }

    /** Stands for a GPU: its results are repeatable, and differ from the CPU's in the last bits of each weight's scale. */
    private record Device(Kernels cpu) implements Kernels {
        @Override
        public String name() {
            return "gpu:0";
        }

        @Override
        public Set<GgmlType> supportedTypes() {
            return cpu.supportedTypes();
        }

        @Override
        public boolean keepsSumOrder() {
            return false;
        }

        @Override
        public PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped) {
            MemorySegment own = Arena.ofAuto().allocate(mapped.byteSize(), 64).copyFrom(mapped);
            for (long at = 0; type == GgmlType.Q8_0 && at < own.byteSize(); at += type.blockBytes()) {
                own.set(JAVA_SHORT_UNALIGNED, at, (short) (own.get(JAVA_SHORT_UNALIGNED, at) & ~3));
            }
            return cpu.prepare(type, rows, columns, own);
        }

        @Override
        public CompiledStage compile(StageProgram program) {
            return cpu.compile(program);
        }

        @Override
        public void close() {}
    }

    private record Place(NodeId node, LayerRange layers) {}

    final List<ChosenToken> tokens = new ArrayList<>();
    Provenance provenance = Provenance.NONE;

    private final TensorSource model;
    private final Tokenizer tokenizer;
    private final Kernels cpu;
    private final List<Machine> machines;
    private final ActivationType activations;
    private final Sampling sampling;
    private final Map<Place, PipelineStage> open = new HashMap<>();
    private final ArrayDeque<EngineInput> inputs = new ArrayDeque<>();
    private List<Command.ExecuteTask> tasks = List.of();
    private List<PipelineStage> stages = List.of();
    private List<NodeId> nodes = List.of();
    private long ids;
    private Engine engine = newEngine();
    private Epoch epoch = Epoch.FIRST;
    private boolean isAsked;
    private boolean isOver;
    private long nowNanos;

    MixedSwarm(
            TensorSource model,
            Tokenizer tokenizer,
            Kernels cpu,
            List<Machine> machines,
            ActivationType activations,
            Sampling sampling) {
        this.model = model;
        this.tokenizer = tokenizer;
        this.cpu = cpu;
        this.machines = machines;
        this.activations = activations;
        this.sampling = sampling;
    }

    private Engine newEngine() {
        var scheduling = new Scheduler.Settings(1, 4, 4, 4, Duration.ofMinutes(1));
        return new Engine(
                nextId(),
                new EngineSettings(
                        "stories",
                        Hash256.ZERO,
                        512,
                        Set.of(),
                        scheduling,
                        null,
                        false,
                        0,
                        new EngineSettings.Auditing(false, 4, false)),
                this,
                new Journal(),
                () -> 1,
                nowNanos);
    }

    private static NodeId id(int machine) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) machine}));
    }

    private static Contact contact(NodeId node) {
        return new Contact(node, List.of(new Endpoint("127.0.0.1", 9)));
    }

    @Override
    public Contact self() {
        return contact(id(-1));
    }

    @Override
    public long nextId() {
        return ++ids;
    }

    @Override
    public boolean trusts(NodeId node) {
        return true;
    }

    @Override
    public boolean mayHaveInexactHelpers(Set<NodeId> computing) {
        return false;
    }

    @Override
    public Pipeline pipeline(PipelineRoute route) {
        return new Pipeline(
                route.epoch(),
                pipeline(route, MixedSwarm::contact).hops().stream()
                        .map(hop -> new Pipeline.Hop(hop.shard(), hop.node(), ""))
                        .toList());
    }

    @Override
    public @Nullable Proposal lookUp(int[] text, int size) {
        return null;
    }

    @Override
    public boolean hasDraftModel() {
        return false;
    }

    @Override
    public ActivationType activations(int layer) {
        return activations;
    }

    @Override
    public int rowWidth(int layer) {
        return Architectures.layout(model.header()).rowWidth(layer);
    }

    /** Stages that stay where they are keep their KV caches. @param computing the machine of each stage */
    void place(List<LayerRange> cut, List<Integer> computing) {
        epoch = epoch.next();
        nodes = computing.stream().map(MixedSwarm::id).toList();
        inputs.add(new EngineInput.Move(pipeline(new PipelineRoute(epoch, cut, nodes)), false));
    }

    /** What is under way is lost with it. Call {@link #place} next. */
    void kill(int machine) {
        inputs.clear();
        inputs.add(new EngineInput.Suspend("a machine is gone"));
        List.copyOf(open.keySet()).stream()
                .filter(place -> place.node.equals(id(machine)))
                .forEach(this::drop);
    }

    /** The answer's owner hands it to another coordinator. Call {@link #place} next. */
    void loseCoordinator() {
        inputs.clear();
        close();
        engine = newEngine();
        isAsked = false;
    }

    /** Returns once the last placement has begun and the answer has so many tokens, or once that has ended. */
    void runUntil(int count) {
        while (!isOver && (tokens.size() < count || inputs.stream().anyMatch(EngineInput.Move.class::isInstance))) {
            nowNanos += 1000;
            List.copyOf(engine.handle(inputs.remove(), nowNanos)).forEach(this::carryOut);
        }
    }

    private void carryOut(EngineEffect effect) {
        switch (effect) {
            case EngineEffect.Join wish -> join(wish);
            case EngineEffect.Send(long _, Epoch of, NodeId node, Frame frame)
            when of.equals(epoch) -> send(node, frame);
            case EngineEffect.Proven _ when !isAsked -> ask();
            case EngineEffect.Tell(long _, RequestEvent.Token token) -> {
                tokens.add(token.token());
                provenance = token.provenance();
            }
            case EngineEffect.Tell(long _, RequestEvent.Finished end) -> {
                provenance = end.provenance();
                isOver = true;
            }
            case EngineEffect.Tell(long _, RequestEvent.Failed failed) -> throw new AssertionError(failed.message());
            case EngineEffect.Trouble trouble -> throw new AssertionError(trouble.why());
            default -> {}
        }
    }

    private void ask() {
        isAsked = true;
        inputs.add(new EngineInput.Submit(new Request(
                nextId(),
                "",
                Request.Audience.STREAM,
                Set.of(),
                IntStream.of(tokenizer.encode("Once upon a time", true, true))
                        .boxed()
                        .toList(),
                TOKENS,
                sampling,
                List.of(),
                new Progress(tokens, provenance, 0),
                null,
                List.of())));
    }

    private void join(EngineEffect.Join wish) {
        tasks = wish.tasks();
        List<Place> places = tasks.stream()
                .map(task -> new Place(nodes.get(task.stage()), task.layers()))
                .toList();
        List.copyOf(open.keySet()).stream()
                .filter(place -> !places.contains(place))
                .forEach(this::drop);
        stages = places.stream()
                .map(place -> open.computeIfAbsent(place, this::open))
                .toList();
        inputs.add(new EngineInput.Joined(
                wish.engine(), epoch, tasks.stream().map(this::accept).toList()));
    }

    private Machine machine(NodeId node) {
        return IntStream.range(0, machines.size())
                .filter(number -> id(number).equals(node))
                .mapToObj(machines::get)
                .findFirst()
                .orElseThrow();
    }

    private PipelineStage open(Place place) {
        Machine machine = machine(place.node);
        Kernels kernels = machine.deviceLayers == 0
                ? cpu
                : new SplitKernels(List.of(
                        new SplitKernels.Share(new Device(cpu), machine.deviceLayers), new SplitKernels.Share(cpu, 0)));
        Stage stage = Architectures.open(
                model, place.layers, new StageSettings(kernels, machine.context, machine.cache), WINDOW);
        return new PipelineStage(stage, () -> tokenizer, 1 << 20, new KvBackupStore(0), _ -> {});
    }

    private Result.TaskAccepted accept(Command.ExecuteTask task) {
        PipelineStage stage = stages.get(task.stage());
        NodeId node = nodes.get(task.stage());
        Machine machine = machine(node);
        var arithmetic = stage.stage().arithmetic();
        var accepted = new Result.TaskAccepted(
                task.pipeline(),
                task.stage(),
                true,
                1000,
                stage.join(epoch),
                arithmetic.text(),
                0,
                Result.HeldCopies.NONE,
                stage.stage().contextLength(),
                0,
                false);
        return accepted;
    }

    private void send(NodeId node, Frame frame) {
        for (Frame next = frame; next != null; ) {
            next = next instanceof BatchFrame.Release release ? release(node, release) : take(next);
        }
    }

    private @Nullable Frame release(NodeId node, BatchFrame.Release release) {
        open.forEach((place, stage) -> {
            if (place.node.equals(node)) {
                stage.release(release);
            }
        });
        return null;
    }

    /** Returns what goes on to the next stage. */
    private @Nullable Frame take(Frame frame) {
        return switch (frame) {
            case BatchFrame.TokenBatch batch -> made(0, stages.getFirst().run(tasks.getFirst(), batch));
            case BatchFrame.Activation batch -> {
                int stage = batch.head().stage();
                yield made(stage, stages.get(stage).run(tasks.get(stage), batch));
            }
            case BatchFrame.Replay(var head) ->
                made(head.stage(), stages.get(head.stage()).replay(tasks.get(head.stage()), head));
            case BatchFrame.OpenSequence sequence -> {
                stages.getLast().open(sequence);
                yield null;
            }
            case BatchFrame.SequenceTokens known -> {
                stages.getLast().learn(known);
                yield null;
            }
            default -> null;
        };
    }

    private @Nullable Frame made(int stage, @Nullable Frame frame) {
        if (frame instanceof FromStage result) {
            inputs.add(new EngineInput.Heard(nodes.get(stage), result));
            return null;
        }
        return frame;
    }

    private void drop(Place place) {
        PipelineStage stage = Objects.requireNonNull(open.remove(place));
        stage.close();
        stage.stage().close();
    }

    @Override
    public void close() {
        List.copyOf(open.keySet()).forEach(this::drop);
    }
}
