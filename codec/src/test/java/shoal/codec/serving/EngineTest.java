package shoal.codec.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.ModelManifest;
import shoal.codec.pipeline.EmbeddingQueue;
import shoal.codec.pipeline.Journal;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.Way;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;

/** What the cluster simulation does not do to an engine: frames from the wrong node, damaged weights, and faults of its own driver. */
class EngineTest implements Surroundings {
    private static final long NUMBER = 7;

    private final Engine engine = new Engine(
            NUMBER,
            new EngineSettings(
                    "model",
                    Hash256.ZERO,
                    4096,
                    Set.of(),
                    new Scheduler.Settings(1, 4, 4, 4, Duration.ofMinutes(1)),
                    new EmbeddingQueue.Settings(2, false, 4, Duration.ofMinutes(1)),
                    false,
                    0,
                    new EngineSettings.Auditing(false, 8, false)),
            this,
            new Journal(),
            () -> 1,
            0);
    private final List<EngineEffect> effects = new ArrayList<>();
    private boolean isHelped;
    private int epochs;

    private static Contact node(int number) {
        return new Contact(
                new NodeId(Hash256.sha256(new byte[] {(byte) number})), List.of(new Endpoint("127.0.0.1", 9)));
    }

    private void feed(EngineInput input) {
        effects.addAll(engine.handle(input, 0));
    }

    private <T> List<T> all(Class<T> kind) {
        return effects.stream()
                .map(effect -> effect instanceof EngineEffect.Tell tell
                        ? tell.event()
                        : effect instanceof EngineEffect.Send send ? send.frame() : effect)
                .filter(kind::isInstance)
                .map(kind::cast)
                .toList();
    }

    private Epoch move(int... nodes) {
        var epoch = new Epoch(++epochs);
        List<Pipeline.Hop> hops = IntStream.range(0, nodes.length)
                .mapToObj(stage -> new Pipeline.Hop(
                        new ModelManifest.Shard(
                                stage,
                                "shard.gguf",
                                new LayerRange(stage, stage),
                                Hash256.ZERO,
                                new InfoHash(Hash256.ZERO),
                                1),
                        node(nodes[stage]),
                        "native",
                        ActivationType.BASELINE))
                .toList();
        feed(new EngineInput.Move(new Pipeline(epoch, hops), true));
        return epoch;
    }

    private void place(int... nodes) {
        Epoch epoch = move(nodes);
        feed(new EngineInput.Joined(
                NUMBER,
                epoch,
                IntStream.range(0, nodes.length)
                        .mapToObj(stage -> new Result.TaskAccepted(
                                NUMBER, stage, true, 256, true, "cpu", 0, Result.HeldCopies.NONE, 0, 0, false, true))
                        .toList()));
    }

    private void submit(long id, int promptTokens) {
        feed(new EngineInput.Submit(Request.generation(
                id, "", Request.Audience.STREAM, Set.of(), Collections.nCopies(promptTokens, 3), 1, Sampling.GREEDY)));
    }

    private void sample(int node, int microBatch) {
        BatchHead head = all(Frame.TokenBatch.class).get(microBatch).head();
        List<Frame.SampledToken> tokens = head.slices().stream()
                .filter(Slice::sample)
                .map(slice ->
                        new Frame.SampledToken(slice.session(), slice.end(), 5, 0, List.of(), SamplingState.START))
                .toList();
        feed(new EngineInput.Heard(
                node(node).id(),
                new Frame.TokensSampled(
                        NUMBER, head.epoch(), head.number(), Collections.nCopies(head.lastStage() + 1, 1), tokens)));
    }

    private List<ErrorCode> failures() {
        return all(RequestEvent.Failed.class).stream()
                .map(RequestEvent.Failed::code)
                .toList();
    }

    @Test
    void tokensAreTakenOnlyFromTheLastStage() {
        place(1, 2);
        submit(1, 3);
        sample(1, 0);
        sample(3, 0);
        assertEquals(List.of(), all(RequestEvent.Token.class));
        sample(2, 0);
        assertEquals(1, all(RequestEvent.Token.class).size());
    }

    @Test
    void eachStageIsToldItsPreviousStageAndWhoseReplicasCount() {
        place(1, 2);
        feed(new EngineInput.Spares(Arrays.asList(null, node(3))));
        move(1, 3);
        assertEquals(
                List.of(new Command.Senders(null, null), new Command.Senders(node(1).id(), node(2).id())),
                all(EngineEffect.Join.class).getLast().tasks().stream()
                        .map(Command.ExecuteTask::senders)
                        .toList());
    }

    @Test
    void closingDuringAMoveClosesEveryStageThatWasGivenATask() {
        place(1, 2);
        submit(1, 3);
        move(1, 3);
        feed(new EngineInput.Close(ErrorCode.NOT_READY, "it steps down"));
        assertEquals(
                Set.of(node(1).id(), node(2).id(), node(3).id()),
                all(EngineEffect.CloseStage.class).stream()
                        .map(EngineEffect.CloseStage::node)
                        .collect(Collectors.toSet()));
        assertEquals(List.of(ErrorCode.NOT_READY), failures());
    }

    @Test
    void damagedWeightsEndEveryAnswerAndKeepNothing() {
        place(1, 2);
        submit(1, 3);
        submit(2, 3);
        feed(new EngineInput.Heard(
                node(1).id(), new Frame.StageFailed(NUMBER, new Epoch(1), 0, List.of(), ErrorCode.DAMAGED, "a bit")));
        assertEquals(List.of(ErrorCode.DAMAGED, ErrorCode.DAMAGED), failures());
        assertEquals(1, all(EngineEffect.PurgePrefixes.class).size());
        assertEquals(0, engine.load().scheduler().kept());
    }

    @Test
    void workThatCannotBeSentEndsOnlyItsRequest() {
        place(1, 2);
        submit(1, 3);
        submit(2, 3);
        feed(new EngineInput.Unsent(NUMBER, all(Frame.OpenSequence.class).getFirst(), "it threw"));
        assertEquals(List.of(ErrorCode.INTERNAL), failures());
        assertEquals(1, engine.size());
        feed(new EngineInput.Submit(Request.embedding(3, List.of(new int[] {1}))));
        feed(new EngineInput.Unsent(NUMBER, all(Frame.Embed.class).getFirst(), "it threw"));
        assertEquals(List.of(ErrorCode.INTERNAL, ErrorCode.INTERNAL), failures());
        assertEquals(1, engine.size());
    }

    @Test
    void answersAreExactAndPrefixesKeptAgainOnceNothingInexactRuns() {
        place(1);
        int answered = 0;
        for (int id = 1; id <= 2; id++) {
            isHelped = id == 1;
            submit(id, 300);
            all(EngineEffect.RestorePrefix.class)
                    .forEach(wish ->
                            feed(new EngineInput.Restored(NUMBER, wish.prefix().session(), 0)));
            while (engine.size() > 0) {
                sample(1, answered++);
            }
            assertEquals(
                    !isHelped,
                    all(RequestEvent.Finished.class).getLast().provenance().exact());
            assertEquals(isHelped ? 0 : 1, all(EngineEffect.KeepPrefix.class).size());
        }
    }

    @Override
    public Contact self() {
        return node(0);
    }

    @Override
    public long nextId() {
        return 100 + effects.size();
    }

    @Override
    public boolean trusts(NodeId node) {
        return true;
    }

    @Override
    public boolean mayHaveInexactHelpers(Set<NodeId> nodes) {
        return isHelped;
    }

    @Override
    public Pipeline pipeline(Way route) {
        return null;
    }

    @Override
    public ActivationType activations(int layer) {
        return ActivationType.F32;
    }

    @Override
    public int rowWidth(int layer) {
        return 2;
    }

    @Override
    public int[] draft(int[] tokens, int most) {
        return new int[0];
    }

    @Override
    public String text(List<Integer> tokens) {
        return "";
    }
}
