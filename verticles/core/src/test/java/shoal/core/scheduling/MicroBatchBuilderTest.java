package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.scheduling.ScriptedStages.request;

import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MicroBatchBuilderTest {
    private final ScriptedStages stages = new ScriptedStages(8, 8, Drafting.NONE);
    private final Scheduler scheduler = stages.scheduler;

    @Test
    void aPromptBesideAnAnswerGrowsItsChunksUpToTwoThirdsOfAStep() {
        stages.ready(1, 1000);
        stages.warmUp();
        stages.submit(1, 4, 99);
        stages.back();
        stages.submit(2, 500, 9);
        assertEquals(
                "1 1 1+1 1+2 1+4 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1+7 1 1+7 1+7 1+7 1+7 1+7",
                stages.lengths(24));
    }

    @Test
    void aShortPromptIsNotCutBesideAnAnswer() {
        stages.ready(1, 1000);
        stages.submit(1, 4, 99);
        stages.back();
        stages.submit(2, 16, 9);
        assertEquals("1 1+16 1+1", stages.lengths(3));
    }

    @Test
    void onlyALonePromptTriesLongerChunksAndLeavesEachStageTwo() {
        scheduler.growingChunks(() -> true);
        stages.ready(2, 1000);
        stages.warmUp();
        stages.submit(1, 3000, 1);
        assertEquals("256 256 256 512 512 512 256 256 184", stages.finish());
        stages.submit(2, 2000, 1);
        assertEquals("224 224 224 224 208 224 224 224 224", stages.finish());
        stages.submit(3, 3000, 1);
        stages.submit(4, 3000, 1);
        assertEquals("256 256 256 256 256 256 256 256 256 256", stages.lengths(10));
    }

    @Test
    void aLonePromptOnAGpuHasChunksOf512FromTheFirstOn() {
        scheduler.onDevices(() -> true);
        stages.ready(1, 1000);
        stages.submit(1, 400, 1);
        assertEquals("400", stages.finish());
        stages.submit(2, 1000, 1);
        assertEquals("512 488", stages.finish());
    }

    @ParameterizedTest
    @CsvSource({"10, 2048 2048 1904", "20, 4096 1904"})
    void aFastGpuGetsChunksOfAQuarterOfASecond(int tokensPerMilli, String chunks) {
        scheduler.onDevices(() -> true);
        stages.tokensPerMilli = tokensPerMilli;
        stages.ready(1, 1000);
        stages.warmUp();
        stages.submit(1, 6000, 1);
        assertEquals(chunks, stages.finish());
    }

    @ParameterizedTest
    @CsvSource({"true, true", "false, false"})
    void aGpuHearsOfANewcomerWhileItsStepIsUnderWay(boolean isOnDevices, boolean hears) {
        scheduler.onDevices(() -> isOnDevices);
        stages.ready(1, 1000);
        stages.submit(1, 4, 99);
        stages.back();
        stages.submit(2, 16, 9);
        assertEquals(hears, stages.opened.contains(2L));
    }

    @ParameterizedTest
    @CsvSource({"0, 1", "5, 2"})
    void oneStageGetsASecondChunkOnlyBehindASlowLink(int linkMillis, int underWay) {
        stages.linkMillis = linkMillis;
        stages.ready(1, 1000);
        stages.warmUp();
        stages.submit(1, 2000, 1);
        stages.back();
        assertEquals(underWay, stages.underWay.size());
    }

    @Test
    void usersTakeTurnsWithTheirPromptsHoweverManyEachHas() {
        stages.ready(1, 1000);
        stages.submit(1, 900, 1);
        stages.submit(2, 900, 1);
        stages.feed(new SchedulerInput.Submit(request(3, 900, 1, "ann")));
        assertEquals(
                "[, 3:0-64, 2:0-64, 3:64-128, 1:128-192]",
                Stream.generate(stages::back).limit(5).toList().toString());
    }

    @Test
    void aUserWithManyRequestsPausesForAnothersPromptButOnlyHalfOfTheTime() {
        stages.ready(1, 1000);
        IntStream.rangeClosed(1, 5).forEach(session -> stages.submit(session, 2, 99));
        stages.lengths(9);
        stages.feed(new SchedulerInput.Submit(request(6, 50, 1, "ann")));
        assertEquals("1+1+1+1+1 50 1+1+1+1+1", stages.lengths(3));
        stages.feed(new SchedulerInput.Submit(request(7, 50, 1, "ann")));
        assertEquals("1+1+1+1+1 1+1+1+1+1+3 1+1+1+1+1+6 1+1+1+1+1+9 32 1+1+1+1+1 1+1+1+1+1", stages.lengths(7));
    }
}
