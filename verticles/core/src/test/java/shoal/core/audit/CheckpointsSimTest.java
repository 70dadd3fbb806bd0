package shoal.core.audit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StageEntry;
import shoal.codec.wire.StopReason;
import shoal.core.audit.Checkpoints.Effect;
import shoal.core.audit.Checkpoints.Input;
import shoal.core.failover.Journal;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.CheckOutcome;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.Pipeline;
import shoal.core.serving.PlainSurroundings;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;

/** Answers of the real {@link Engine} in seeded worlds: a stage begins to lie at some token, checks come late or unclear, and the client may meet a stop text. */
class CheckpointsSimTest {
    private static final int LIE = 999;
    private static final int END = 1000;

    @Test
    void theClientGetsTheRightTextOrIsToldOfALieWithinTheBound() {
        var outcomes = new TreeSet<String>();
        for (long seed = 0; seed < 3000; seed++) {
            try {
                outcomes.add(new World(seed).run());
            } catch (AssertionError failure) {
                throw new AssertionError("seed " + seed, failure);
            }
        }
        assertEquals(Set.of("right", "redone", "told", "missed"), outcomes);
    }

    @Test
    void anAnswerThatCanNeverBeCheckedFails() {
        var machine = new Checkpoints(new Checkpoints.Settings(4, 0, 1));
        var inputs = new ArrayDeque<Input>(List.of(new Input.Token(1), new Input.Ended(StopReason.LENGTH)));
        var others = new ArrayList<Effect>();
        while (!inputs.isEmpty()) {
            for (Effect effect : machine.handle(inputs.remove(), 0)) {
                switch (effect) {
                    case Effect.Check check -> inputs.add(new Input.Unclear(check.ticket(), "it does not sign"));
                    case Effect.Redo _ ->
                        inputs.addAll(List.of(new Input.Token(1), new Input.Ended(StopReason.LENGTH)));
                    default -> others.add(effect);
                }
            }
        }
        assertEquals(List.of(new Effect.Fail("the answer could not be checked: it does not sign")), others);
    }

    /** The stage says the index of each token, until it lies. */
    private static final class World extends PlainSurroundings {
        final Random random;
        final int interval;
        final boolean holds;
        final int percent;
        final int length;
        final int stopAt;
        final AuditDraw draw;
        final Engine engine;
        final Pipeline pipeline = pipeline(Epoch.FIRST, IntStream.of(0));
        final List<Integer> client = new ArrayList<>();
        final ArrayDeque<EngineInput> inputs = new ArrayDeque<>();
        final ArrayDeque<BatchHead> batches = new ArrayDeque<>();
        final ArrayDeque<EngineEffect.Check> checks = new ArrayDeque<>();
        int liesFrom;
        int unclear = 3;
        int confirmed;
        boolean caught;

        @Nullable String outcome;

        World(long seed) {
            random = new Random(seed);
            interval = 1 + random.nextInt(8);
            holds = random.nextBoolean();
            percent = holds ? 100 : 1 + random.nextInt(100);
            length = random.nextInt(120);
            stopAt = 1 + random.nextInt(300);
            liesFrom = random.nextInt(200);
            draw = new AuditDraw(percent, random);
            var scheduling = new Scheduler.Settings(1, 1, 1, 0, Duration.ofMinutes(1));
            engine = new Engine(
                    7,
                    settings(Set.of(END), scheduling, new EngineSettings.Auditing(true, interval, holds)),
                    this,
                    new Journal(),
                    () -> 1,
                    0);
        }

        String run() {
            feed(new EngineInput.Move(pipeline, true));
            feed(joined(7, pipeline));
            int most = length + (length == 0 || random.nextBoolean() ? 1 : 0);
            feed(new EngineInput.Submit(
                    Request.generation(1, "", Request.Audience.STREAM, Set.of(), List.of(1), most, Sampling.GREEDY)));
            while (outcome == null) {
                assertFalse(batches.isEmpty() && checks.isEmpty(), "it waits for nothing");
                if (!batches.isEmpty() && (checks.isEmpty() || random.nextInt(4) > 0)) {
                    feed(sampled(
                            id(0),
                            batches.remove(),
                            position -> position > length ? END : position > liesFrom ? LIE : position - 1));
                } else {
                    EngineEffect.Check asked = checks.remove();
                    feed(new EngineInput.Checked(asked, answer(asked)));
                }
            }
            return outcome;
        }

        CheckOutcome answer(EngineEffect.Check asked) {
            StageEntry stage = pipeline.entries().getFirst();
            if (unclear > 0 && random.nextInt(10) == 0) {
                unclear--;
                return new CheckOutcome.Unclear("a stage is lost", List.of());
            }
            if (draw.draw(stage)) {
                if (asked.tokens().contains(LIE)) {
                    liesFrom = Integer.MAX_VALUE;
                    caught = true;
                    return new CheckOutcome.Spoiled("a node lied", List.of());
                }
                draw.confirmed(stage);
                confirmed = asked.tokens().size() - 1;
            }
            return new CheckOutcome.Passed(List.of(), List.of(), confirmed, END);
        }

        void feed(EngineInput input) {
            inputs.add(input);
            while (!inputs.isEmpty() || engine.deadlineNanos() == 0) {
                for (EngineEffect effect :
                        engine.handle(inputs.isEmpty() ? new EngineInput.Tick() : inputs.remove(), 0)) {
                    switch (effect) {
                        case EngineEffect.Send(long _, Epoch _, NodeId _, BatchFrame.TokenBatch batch) ->
                            batches.add(batch.head());
                        case EngineEffect.Check asked -> checks.add(asked);
                        case EngineEffect.BeginAudit wish -> {
                            checks.clear();
                            inputs.add(new EngineInput.AuditBegun(wish.session()));
                        }
                        case EngineEffect.Tell(long _, RequestEvent event) -> hear(event);
                        default -> {}
                    }
                }
            }
        }

        void hear(RequestEvent event) {
            switch (event) {
                case RequestEvent.Token token
                when client.size() < stopAt -> {
                    assertEquals(client.size(), token.index());
                    client.add(token.token().id());
                    int bound = holds ? 0 : (AuditDraw.certainWithin(percent) + 1) * interval;
                    assertTrue(Collections.frequency(client, LIE) <= bound, client::toString);
                    if (client.size() == stopAt) {
                        inputs.add(new EngineInput.Enough(1, stopAt));
                    }
                }
                case RequestEvent.Finished _ -> {
                    assertEquals(Math.min(length, stopAt), client.size());
                    assertFalse(caught && client.contains(LIE));
                    outcome = client.contains(LIE) ? "missed" : caught ? "redone" : "right";
                }
                case RequestEvent.Failed(ErrorCode _, String message) -> {
                    assertTrue(message.contains("wrong from its token " + (client.indexOf(LIE) + 1) + " on"), message);
                    outcome = "told";
                }
                default -> {}
            }
        }
    }
}
