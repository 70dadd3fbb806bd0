package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Epoch;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;

@SuppressWarnings("deprecation")
class RestoredPrefixTest {
    private static final List<Integer> PROMPT = IntStream.range(0, 100).boxed().toList();
    private static final long RESTORED = 7;

    private final Scheduler scheduler =
            new Scheduler(1, new Scheduler.Settings(0, 4, 4, 4, Duration.ofSeconds(60)), Drafting.NONE);

    @BeforeEach
    void ready() {
        scheduler.handle(new Scheduler.Input.Ready(Epoch.FIRST.next(), 1, 8, Set.of(0), Map.of(), true), 0);
    }

    @Test
    void aRequestForksIt() {
        assertEquals(
                List.of(),
                scheduler.handle(new Scheduler.Input.Restored(Epoch.FIRST.next(), RESTORED, PROMPT.subList(0, 80)), 0));
        var request = new Scheduler.Request(9, PROMPT, 100, SamplingState.START, 1, Set.of(), Sampling.GREEDY, 0, "");
        assertEquals(80, scheduler.cachedFor(request));
        var sent = (Scheduler.Effect.Send)
                scheduler.handle(new Scheduler.Input.Submit(request), 0).getLast();
        var batch = (Frame.TokenBatch) sent.frame();
        assertEquals(PROMPT.subList(80, 100), batch.tokens());
        assertEquals(RESTORED, batch.head().slices().getFirst().parent());
        assertEquals(7, scheduler.pagesUsed());
    }

    @ParameterizedTest
    @CsvSource({"0, 80", "1, 0", "1, 144"})
    void stagesDropOneThatIsLateOrFailedOrTooLarge(int epoch, int tokens) {
        var stage = new StageLedger();
        stage.restored(RESTORED, 80);
        List<Scheduler.Effect> effects = scheduler.handle(
                new Scheduler.Input.Restored(new Epoch(epoch), RESTORED, Collections.nCopies(tokens, 1)), 0);
        assertEquals(List.of(RESTORED), stage.release(((Scheduler.Effect.Release) effects.getFirst()).release()));
        assertEquals(0, scheduler.pagesUsed());
    }
}
