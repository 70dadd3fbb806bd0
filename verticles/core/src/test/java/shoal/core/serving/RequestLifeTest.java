package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.PictureSpan;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;

/** What a client hears of its request. */
class RequestLifeTest extends ScriptedNodes {
    private String embed(int id) {
        return feed(new EngineInput.Submit(Request.embedding(id, "", List.of(new int[] {1}))));
    }

    @Test
    void aRequestIsToldOfEachStepAndOfEachMove() {
        assertEquals("9 Failed(NOT_READY, the swarm has no stages for this request. Ask again.)", submit(9, 3, 2));
        place(0);
        assertEquals("1 Queued; 1 Started; read 0-3; 1 Accepted", submit(1, 3, 2));
        assertEquals(0, engine.load().queued());
        assertEquals("2 Queued; 2 Started; read 0-3; 2 Accepted", submit(2, 3, 1));
        assertEquals("3 Queued; 3 Accepted", submit(3, 3, 1));
        assertEquals(new Engine.Load(1, pages, 0, engine.load().scheduler()), engine.load());
        back();
        assertEquals("", feed(new EngineInput.Disconnected(id(1), "it is gone")));
        assertEquals(
                "Trouble(epoch 1, it is gone); 1 Interrupted; 2 Interrupted; 3 Interrupted",
                feed(new EngineInput.Disconnected(id(0), "it is gone")));
        order = "gpu";
        assertEquals(
                "stages took over that add or round numbers in another way; tokens may differ from here on; 3 Started; read 0-3; close a; 1 Resumed; 2 Resumed; 3 Resumed",
                place(1));
        assertEquals(1, engine.load().failovers());
        assertTrue(engine.hasRunOn(id(0)) && !engine.hasRunOn(id(2)));
        assertEquals("release [1]; read 0-3; 1 Token; 1 Finished LENGTH inexact", backUntil("1 Finished"));
    }

    @Test
    void aRequestThatHadNotBegunIsExactOnOtherKernels() {
        place(0);
        move(1);
        submit(1, 3, 1);
        order = "gpu";
        join();
        assertEquals("release [1]; 1 Token; 1 Finished LENGTH", back());
    }

    @Test
    void aPictureThatAGpuHasEncodedMakesAnAnswerInexactOnCpusToo() {
        place(0);
        feed(new EngineInput.Submit(new Request(
                1,
                "",
                Request.Audience.STREAM,
                Set.of(),
                List.of(3, 3, 3),
                1,
                Sampling.GREEDY,
                List.of(new PictureSpan(1, 1, Hash256.ZERO, false)),
                Progress.NONE,
                null,
                List.of())));
        feed(new EngineInput.ImagesEncoded(1, new ImageRows() {
            @Override
            public void rows(int from, int to, Sink sink) {}

            @Override
            public boolean isExact() {
                return false;
            }
        }));
        assertEquals("1 Finished LENGTH inexact", back().replaceFirst(".*; ", ""));
        submit(2, 3, 1);
        assertEquals("2 Finished LENGTH", back().replaceFirst(".*; ", ""));
    }

    @Test
    void anAnswerThatHasAllItsTokensOnlyEnds() {
        place(0);
        assertEquals("1 Accepted; 1 Finished LENGTH", resume(1, 3, 2, 2));
    }

    @Test
    void stagesHaveHalfAMinuteFromTheirLastWordToTakeTheirTasks() {
        move(0);
        after(20);
        feed(new EngineInput.Heard(id(0), new BatchFrame.Computing(NUMBER, epoch)));
        after(20);
        feed(new EngineInput.Heard(id(0), new BatchFrame.Computing(NUMBER, Epoch.FIRST)));
        assertEquals(10, secondsLeft());
        assertEquals("Trouble(epoch 1, a stage has not taken its task within 30 s)", after(10));
        move(0);
        assertEquals(
                "Trouble(epoch 2, no)",
                feed(new EngineInput.Heard(
                        id(0), new BatchFrame.StageFailed(NUMBER, epoch, 0, List.of(), ErrorCode.INTERNAL, "no"))));
        outrankedBy = 3;
        assertEquals(
                "Outranked(3); Trouble(epoch 3, another coordinator works for this model, under term 3)", place(0));
    }

    @Test
    void answersAndEmbeddingsWaitAsLongAsStagesComputeOrLoad() {
        place(0);
        embed(1);
        after(50);
        double left = secondsLeft();
        feed(new EngineInput.Heard(id(0), new BatchFrame.Computing(NUMBER, epoch)));
        assertEquals(left + 50, secondsLeft());
        submit(2, 3, 1);
        after(50);
        feed(new EngineInput.Heard(id(0), new BatchFrame.Computing(NUMBER, epoch)));
        assertEquals(60, secondsLeft());
        feed(new EngineInput.Suspend("gone"));
        after(50);
        feed(new EngineInput.Advanced());
        assertEquals("", after(59));
        after(1);
        assertEquals(0, engine.size());
    }

    @Test
    void anEmbeddingEndsWithItsVectorsItsFailureOrItsClient() {
        place(0, 1);
        assertEquals("1 Accepted", embed(1));
        assertEquals(
                "1 Embedded",
                feed(new EngineInput.Heard(
                        id(1), new EmbeddingFrame.Embedded(NUMBER, epoch, 0, ByteBuffer.allocate(4)))));
        embed(2);
        assertEquals(
                "2 Failed(CONTEXT, too long)",
                feed(new EngineInput.Heard(
                        id(0), new EmbeddingFrame.EmbedFailed(NUMBER, epoch, 1, ErrorCode.CONTEXT, "too long"))));
        for (int id = 3; id < 9; id++) {
            assertEquals(id + " Accepted", embed(id));
            feed(new EngineInput.Abort(id, ErrorCode.CANCELLED, "its client has gone"));
        }
    }

    @Test
    void aMicroBatchThatCannotBeSentEndsItsRequest() {
        place(0);
        submit(1, 3, 1);
        assertEquals(
                "release [1]; 1 Failed(INTERNAL, it threw)",
                feed(new EngineInput.Unsent(NUMBER, last(BatchFrame.TokenBatch.class), "it threw")));
    }

    @Test
    void anImageThatCannotBeSentEndsOnlyItsOwnRequestAndIsNotQuoted() {
        place(0);
        submit(1, 3, 9);
        assertEquals(
                "2 Accepted",
                feed(new EngineInput.Submit(new Request(
                        2,
                        "",
                        Request.Audience.STREAM,
                        Set.of(),
                        List.of(3, 3, 3),
                        1,
                        Sampling.GREEDY,
                        List.of(new PictureSpan(1, 1, Hash256.ZERO, false)),
                        Progress.NONE,
                        null,
                        List.of()))));
        feed(new EngineInput.ImagesEncoded(2, (_, _, _) -> {
            throw new IllegalStateException("a secret");
        }));
        back();
        assertEquals(
                "the coordinator failed with IllegalStateException. Its log has the details. Ask again.",
                last(RequestEvent.Failed.class).message());
        feed(new EngineInput.Unsent(
                NUMBER, new EmbeddingFrame.PictureRows(NUMBER, epoch, 0, 0, 1, ByteBuffer.allocate(4)), "it threw"));
        assertEquals(1, engine.size());
    }

    @Test
    void aPromptSaysWhatSlowsItAndGoesOnWhenItsExpertsHaveCome() {
        place(0);
        submit(1, 30, 1);
        assertEquals("", engine.prompts().getFirst().hindrance());
        feed(new EngineInput.Heard(
                id(0), new BatchFrame.StageFailed(NUMBER, epoch, 0, List.of(1L), ErrorCode.WAITING, "")));
        assertEquals(
                "read 0-30",
                feed(new EngineInput.Heard(
                        id(0),
                        new ExpertFrame.ExpertReport(NUMBER, epoch, 0, ExpertCounts.NONE, List.of(1L), 0, List.of()))));
        assertEquals(
                "the disk, since not all experts fit in memory",
                engine.prompts().getFirst().hindrance());
        place(3);
        assertEquals(
                "another program on node d",
                Brief.of(engine.prompts().getFirst().hindrance()));
    }

    @Override
    public boolean isInUse(NodeId node) {
        return node.equals(id(3));
    }
}
