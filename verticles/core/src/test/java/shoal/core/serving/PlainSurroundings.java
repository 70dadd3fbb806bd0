package shoal.core.serving;

import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntUnaryOperator;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.draft.Proposal;
import shoal.core.placement.PipelineRoute;
import shoal.core.scheduling.Scheduler;
import shoal.testkit.cluster.SimSurroundings;

/** What a test's engine or coordinator looks up, unless the test is about it. */
public class PlainSurroundings extends SimSurroundings {
    private final Map<Long, ScriptedKvMover> movers = new HashMap<>();

    private long ids = 1L << 40;

    public static NodeId id(int number) {
        return new NodeId(Hash256.sha256(("node " + number).getBytes(StandardCharsets.UTF_8)));
    }

    public static Contact contact(NodeId node) {
        return new Contact(node, List.of(new Endpoint("127.0.0.1", 9)));
    }

    /** It has no embeddings, and keeps every long prefix. */
    public static EngineSettings settings(
            Set<Integer> endTokens, Scheduler.Settings scheduling, EngineSettings.Auditing auditing) {
        return new EngineSettings("model", Hash256.ZERO, 1 << 20, endTokens, scheduling, null, true, 0, auditing);
    }

    /** Each of these nodes has one layer. */
    public Pipeline pipeline(Epoch epoch, IntStream numbers) {
        List<NodeId> nodes = numbers.mapToObj(PlainSurroundings::id).toList();
        return pipeline(new PipelineRoute(
                epoch,
                IntStream.range(0, nodes.size())
                        .mapToObj(layer -> new LayerRange(layer, layer))
                        .toList(),
                nodes));
    }

    /** All stages have taken their tasks, and hold nothing yet. */
    public static EngineInput joined(long engine, Pipeline pipeline) {
        return joined(engine, pipeline, 0);
    }

    /** @param context the longest sequence that the stages hold; 0 for any */
    public static EngineInput joined(long engine, Pipeline pipeline, int context) {
        return new EngineInput.Joined(
                engine,
                pipeline.epoch(),
                IntStream.range(0, pipeline.hops().size())
                        .mapToObj(stage -> new Result.TaskAccepted(
                                engine,
                                stage,
                                true,
                                1 << 20,
                                true,
                                "cpu",
                                0,
                                Result.HeldCopies.NONE,
                                context == 0 ? 1 << 24 : context,
                                0,
                                false))
                        .toList());
    }

    static List<SessionToken> tokensOf(BatchHead head, IntUnaryOperator token) {
        return head.slices().stream()
                .filter(Slice::sample)
                .map(slice -> new SessionToken(
                        slice.session(), slice.end(), token.applyAsInt(slice.end()), 0, List.of(), SamplingState.START))
                .toList();
    }

    /** @param token by its position */
    public static EngineInput sampled(NodeId sender, BatchHead head, IntUnaryOperator token) {
        return new EngineInput.Heard(
                sender,
                new BatchFrame.TokensSampled(
                        head.pipeline(),
                        head.epoch(),
                        head.number(),
                        Collections.nCopies(head.lastStage() + 1, 1),
                        tokensOf(head, token)));
    }

    @Override
    public Pipeline pipeline(PipelineRoute route) {
        return pipeline(route, PlainSurroundings::contact);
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
    public boolean mayHaveInexactHelpers(Set<NodeId> nodes) {
        return false;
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
    public KvMover kvMover(long engine, EngineSettings settings, Consumer<EngineEffect> out, LongSupplier clock) {
        return movers.compute(engine, (_, _) -> new ScriptedKvMover(engine, out, clock));
    }

    protected ScriptedKvMover mover(long engine) {
        return movers.get(engine);
    }

    /** The wish that a question about KV pages stands for, and any other effect as it is. */
    protected Object meaning(Object effect) {
        return effect instanceof EngineEffect.AskKv question
                ? mover(question.engine()).wishOf(question)
                : effect;
    }
}
