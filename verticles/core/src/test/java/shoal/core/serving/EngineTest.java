package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.audit.Checkpoints;
import shoal.core.audit.SignedClaim;
import shoal.core.failover.Journal;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.Scheduler;

/** What the cluster simulation does not do to an engine: frames from the wrong node, damaged weights, and faults of its own driver. */
class EngineTest extends PlainSurroundings {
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

    private void feed(EngineInput input) {
        effects.addAll(engine.handle(input, 0));
    }

    private <T> List<T> all(Class<T> kind) {
        return effects.stream()
                .map(effect -> effect instanceof EngineEffect.Tell tell
                        ? tell.event()
                        : effect instanceof EngineEffect.Send send ? send.frame() : meaning(effect))
                .filter(kind::isInstance)
                .map(kind::cast)
                .toList();
    }

    private Pipeline move(int... nodes) {
        Pipeline to = pipeline(new Epoch(++epochs), IntStream.of(nodes));
        feed(new EngineInput.Move(to, true));
        return to;
    }

    private void place(int... nodes) {
        feed(joined(NUMBER, move(nodes)));
    }

    private void submit(long id, int promptTokens) {
        feed(new EngineInput.Submit(Request.generation(
                id, "", Request.Audience.STREAM, Set.of(), Collections.nCopies(promptTokens, 3), 1, Sampling.GREEDY)));
    }

    private void sample(int node, int microBatch) {
        feed(sampled(id(node), all(BatchFrame.TokenBatch.class).get(microBatch).head(), _ -> 5));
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
    void aResumedAnswerIsPrefilledBeforeAPromptThatCameFirst() {
        place(1);
        submit(1, 250);
        var had = new Progress(List.of(new ChosenToken(5, 0, List.of(), SamplingState.START)), Provenance.NONE, 1);
        feed(new EngineInput.Submit(new Request(
                2,
                "",
                Request.Audience.STREAM,
                Set.of(),
                Collections.nCopies(250, 4),
                2,
                Sampling.GREEDY,
                List.of(),
                had,
                null,
                List.of())));
        for (int answered = 0; engine.size() > 0; answered++) {
            sample(1, answered);
        }
        assertEquals(
                List.of(1, 0),
                all(RequestEvent.Token.class).stream()
                        .map(RequestEvent.Token::index)
                        .toList());
    }

    @Test
    void eachStageIsToldItsPreviousStageAndWhoseReplicasCount() {
        place(1, 2);
        feed(new EngineInput.Spares(Arrays.asList(null, contact(id(3)))));
        move(1, 3);
        assertEquals(
                List.of(new Command.Senders(null, null), new Command.Senders(id(1), id(2))),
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
                Set.of(id(1), id(2), id(3)),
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
                id(1), new BatchFrame.StageFailed(NUMBER, new Epoch(1), 0, List.of(), ErrorCode.DAMAGED, "a bit")));
        assertEquals(List.of(ErrorCode.DAMAGED, ErrorCode.DAMAGED), failures());
        assertEquals(1, all(EngineEffect.PurgePrefixes.class).size());
        assertEquals(0, engine.load().scheduler().kept());
    }

    @Test
    void workThatCannotBeSentEndsOnlyItsRequest() {
        place(1, 2);
        submit(1, 3);
        submit(2, 3);
        feed(new EngineInput.Unsent(NUMBER, all(BatchFrame.OpenSequence.class).getFirst(), "it threw"));
        assertEquals(List.of(ErrorCode.INTERNAL), failures());
        assertEquals(1, engine.size());
        feed(new EngineInput.Submit(Request.embedding(3, "", List.of(new int[] {1}))));
        feed(new EngineInput.Unsent(NUMBER, all(EmbeddingFrame.Embed.class).getFirst(), "it threw"));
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
            all(KvMover.Restore.class)
                    .forEach(wish -> feed(mover(NUMBER).restored(wish.prefix().session(), 0, false)));
            while (engine.size() > 0) {
                sample(1, answered++);
            }
            assertEquals(
                    !isHelped,
                    all(RequestEvent.Finished.class).getLast().provenance().exact());
            assertEquals(isHelped ? 0 : 1, all(KvMover.KeepPrefix.class).size());
        }
    }

    @Test
    void anEngineWithoutStagesHearsNobody() {
        feed(new EngineInput.Heard(
                id(1), new BatchFrame.StageFailed(NUMBER, Epoch.FIRST, 0, List.of(), ErrorCode.DAMAGED, "a bit")));
        assertEquals(List.of(), effects);
    }

    @Test
    void anAnswerCountsEachPipelineThatTookItOver() {
        place(1);
        submit(1, 3);
        place(2);
        sampleLast(2);
        assertEquals(1, all(RequestEvent.Finished.class).getLast().recoveries());
    }

    private void sampleLast(int node) {
        sample(node, all(BatchFrame.TokenBatch.class).size() - 1);
    }

    private void submitForReceipt(int maxTokens) {
        feed(new EngineInput.Submit(Request.generation(
                1,
                "",
                Request.Audience.STREAM,
                Set.of(RequestFeature.RECEIPT),
                List.of(3),
                maxTokens,
                Sampling.GREEDY)));
        beginSession();
    }

    private void beginSession() {
        feed(new EngineInput.AuditBegun(
                all(EngineEffect.BeginAudit.class).getLast().session()));
    }

    @Test
    void anAuditedAnswerIsRedoneOnlyForANodeThatComputedIt() {
        place(1);
        submitForReceipt(1);
        feed(new EngineInput.Invalidate(id(2), "it lied"));
        assertEquals(1, all(EngineEffect.BeginAudit.class).size());
        feed(new EngineInput.Invalidate(id(1), "it lied"));
        assertEquals(2, all(EngineEffect.BeginAudit.class).size());

        beginSession();
        for (int answered = 0; all(EngineEffect.Check.class).isEmpty(); answered++) {
            sample(1, answered);
        }
        List<SignedClaim> unsigned = Collections.singletonList(null);
        feed(new EngineInput.Checked(
                all(EngineEffect.Check.class).getLast(), new CheckOutcome.Passed(unsigned, unsigned, 1, 5)));
        feed(new EngineInput.Tick());
        assertEquals(1, all(RequestEvent.Finished.class).getLast().recoveries());
    }

    @Test
    void anAnswerThatIsSpoiledAgainAndAgainFails() {
        place(1);
        submitForReceipt(4);
        for (int redo = 0; redo <= Checkpoints.MAX_REDOS; redo++) {
            assertEquals(List.of(), failures());
            feed(new EngineInput.Invalidate(null, "the weights were damaged"));
        }
        assertEquals(List.of(ErrorCode.INTERNAL), failures());
    }

    @Test
    void nothingIsComputedForAnAuditedAnswerBehindItsStopText() {
        place(1);
        submitForReceipt(50);
        sampleLast(1);
        feed(new EngineInput.Enough(1, 1));
        sampleLast(1);
        assertEquals(2, all(BatchFrame.TokenBatch.class).size());
        assertEquals(1, all(EngineEffect.Check.class).size());
    }

    @Override
    public boolean mayHaveInexactHelpers(Set<NodeId> nodes) {
        return isHelped;
    }

    @Test
    void theDisksAreAskedOnlyForAPromptThatCouldGainByThem() {
        place(1);

        submit(1, KvTransferPlanner.LEAST_GAIN);
        assertEquals(List.of(), all(KvMover.Restore.class));
        feed(new EngineInput.Abort(1, ErrorCode.CANCELLED, "its client has gone"));
        submit(2, KvTransferPlanner.LEAST_GAIN + 1);
        assertEquals(1, all(KvMover.Restore.class).size());
    }

    @Test
    void stagesThatPageExpertsGetMoreTime() {
        var deadlines = new ArrayList<Long>();
        place(1);
        int answered = 0;
        for (int id = 1; id <= 12; id++) {
            if (id == 12) {
                feed(new EngineInput.Heard(
                        id(1),
                        new ExpertFrame.ExpertReport(
                                NUMBER, new Epoch(epochs), 0, ExpertCounts.NONE, List.of(), 0, List.of())));
            }
            submit(id, 1);
            deadlines.add(engine.deadlineNanos());
            sample(1, answered++);
        }

        assertTrue(
                deadlines.get(11) - deadlines.get(10) > Duration.ofSeconds(15).toNanos(), deadlines::toString);
    }
}
