package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;

/** What is on its way first, and what is noted of the way. */
class SchedulerOrderTest {
    private static final long PIPELINE = 7;
    private static final long SESSION = 5;
    private static final List<Integer> PROMPT = List.of(11, 12, 13);

    private final Scheduler scheduler = new Scheduler(
            PIPELINE, new Scheduler.Settings(1, 4, 4, 0, Duration.ofSeconds(60)), (tokens, most) -> new int[0]);
    private long nowNanos;

    private List<SchedulerEffect> feed(SchedulerInput input, long micros) {
        nowNanos += micros * 1000;
        return List.copyOf(scheduler.handle(input, nowNanos));
    }

    private static int number(List<SchedulerEffect> effects) {
        return effects.stream()
                .filter(effect -> effect instanceof SchedulerEffect.Send(BatchFrame.TokenBatch _))
                .map(effect -> (BatchFrame.TokenBatch) ((SchedulerEffect.Send) effect).frame())
                .findFirst()
                .orElseThrow()
                .head()
                .number();
    }

    private List<SchedulerEffect> back(List<SchedulerEffect> sent, int position, long micros) {
        var token = new SessionToken(SESSION, position, 20, 0, List.of(), SamplingState.START);
        return feed(
                new SchedulerInput.Done(new BatchFrame.TokensSampled(
                        PIPELINE,
                        Epoch.FIRST,
                        number(sent),
                        List.of(100, 200),
                        position == 0 ? List.of() : List.of(token))),
                micros);
    }

    @Test
    void theNextStepGoesOutBeforeTheTokenIsTold() {
        feed(
                new SchedulerInput.Submit(new SchedulerRequest(
                        SESSION,
                        PROMPT,
                        PROMPT.size(),
                        SamplingState.START,
                        3,
                        Set.of(),
                        Sampling.GREEDY,
                        0,
                        "user",
                        false,
                        true,
                        List.of())),
                0);
        List<SchedulerEffect> canary =
                feed(new SchedulerInput.Ready(Epoch.FIRST, 2, 100, Set.of(0, 1), Map.of(), false), 0);
        List<SchedulerEffect> prompt = back(canary, 0, 50_000);
        List<SchedulerEffect> second = back(prompt, PROMPT.size(), 40_000);
        assertInstanceOf(SchedulerEffect.Send.class, second.getFirst());
        assertInstanceOf(SchedulerEffect.Emit.class, second.getLast());
        assertEquals(0, scheduler.hops().seen(), "neither the canary nor the prompt is a token of an answer");
        List<SchedulerEffect> third = back(second, PROMPT.size() + 1, 3_300);
        assertEquals(1, scheduler.hops().seen());
        assertEquals(1_000, scheduler.hops().micros(0.5), "3,300 less 300 of computing, over three ways");
        List<SchedulerEffect> last = back(third, PROMPT.size() + 2, 900);
        assertEquals(2, scheduler.hops().seen());
        assertEquals(200, scheduler.hops().micros(0.5));
        assertInstanceOf(SchedulerEffect.Finish.class, last.getLast());
    }
}
