package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SamplingState;

/** What the cluster simulation's coordinators never do: tell other tokens than the client has, as older ones can. */
final class AnswerOwnerTest {
    private static final long MILLI = 1_000_000;

    private final AnswerOwner<String> owner = new AnswerOwner<>();
    private long now;

    private List<AnswerOwner.Effect<String>> feed(AnswerOwner.Input<String> input) {
        return List.copyOf(owner.handle(input, now));
    }

    private List<AnswerOwner.Effect<String>> token(int attempt, int index, int id) {
        var token = new ChosenToken(id, 0, List.of(), SamplingState.START);
        return feed(new AnswerOwner.Input.Token<>(attempt, index, token, Provenance.NONE, "token " + id));
    }

    private List<AnswerOwner.Effect<String>> tick() {
        now = owner.deadlineNanos();
        return feed(new AnswerOwner.Input.Tick<>());
    }

    /** Coordinator 1 has told token 10, and coordinator 2 has taken over. */
    private void move() {
        feed(new AnswerOwner.Input.Begin<>(id(1)));
        feed(new AnswerOwner.Input.Known<>(List.of(id(2))));
        token(1, 0, 10);
        feed(new AnswerOwner.Input.Broken<>(1, "its process has ended."));
        tick();
        feed(new AnswerOwner.Input.Replied<>(id(1), null, ""));
        feed(new AnswerOwner.Input.Replied<>(id(2), CoordinatorState.SERVING, ""));
        assertTrue(owner.isCurrent(2));
    }

    @Test
    void tokensThatAreRepeatedAreDeliveredOnce() {
        move();
        assertEquals(List.of(), token(2, 0, 10));
        assertEquals(List.of(), token(1, 1, 99));
        assertEquals(List.of(new AnswerOwner.Effect.Deliver<>("token 11")), token(2, 1, 11));
        assertEquals(List.of(new AnswerOwner.Effect.End<>("end")), feed(new AnswerOwner.Input.Ended<>(2, 2, "end")));
        assertEquals(Long.MAX_VALUE, owner.deadlineNanos());
    }

    @ParameterizedTest
    @ValueSource(strings = {"another token", "a gap", "an early end"})
    void aSuccessorThatTellsAnotherAnswerIsNotAskedAgain(String fault) {
        move();
        assertEquals(
                List.of(new AnswerOwner.Effect.Stop<>(2)),
                switch (fault) {
                    case "another token" -> token(2, 0, 99);
                    case "a gap" -> token(2, 2, 12);
                    default -> feed(new AnswerOwner.Input.Ended<>(2, 0, "end"));
                });
        feed(new AnswerOwner.Input.Known<>(List.of(id(2))));
        var effects = new ArrayList<AnswerOwner.Effect<String>>();
        while (owner.deadlineNanos() != Long.MAX_VALUE) {
            effects.addAll(tick());
        }
        assertFalse(effects.contains(new AnswerOwner.Effect.Ask<String>(id(2))));
        assertEquals(
                new AnswerOwner.Effect.Fail<>("the coordinator that took over tells another answer. Ask again."),
                effects.getLast());
        assertEquals(3000 * MILLI, now);
    }

    @Test
    void afterAMinuteWithoutASuccessorTheClientLearnsWhatThatLacks() {
        move();
        feed(new AnswerOwner.Input.Broken<>(2, "it has left. Ask again."));
        List<AnswerOwner.Effect<String>> last = List.of();
        while (owner.deadlineNanos() != Long.MAX_VALUE) {
            last = tick();
            feed(new AnswerOwner.Input.Replied<>(id(1), CoordinatorState.NOT_READY, "it lacks a node"));
        }
        assertEquals(
                List.of(new AnswerOwner.Effect.Fail<>(
                        "it has left, and no other coordinator took over within 60 s: it lacks a node")),
                last);
        assertEquals(60_000 * MILLI, now);
    }

    @Test
    void aSuccessorIsNotAskedHowItIsBeforeItHasHadTimeForAToken() {
        move();

        assertEquals(now + 400 * MILLI, owner.deadlineNanos());
    }

    @Test
    void aSilentCoordinatorIsAskedFirstAndLeftOnlyIfItsReplyIsLate() {
        now = 5000 * MILLI;
        assertEquals(
                List.of(new AnswerOwner.Effect.Start<>(1, id(1), Progress.NONE)),
                feed(new AnswerOwner.Input.Begin<>(id(1))));
        feed(new AnswerOwner.Input.Known<>(List.of(id(2))));
        assertEquals("[Ask(b)]", Brief.of(tick()));
        feed(new AnswerOwner.Input.Replied<>(id(1), CoordinatorState.SERVING, ""));
        assertEquals(now + 400 * MILLI, owner.deadlineNanos());
        assertEquals(
                "[[Ask(b)], [], [], [Discover(), Ask(c)]]",
                Brief.of(Stream.generate(this::tick).limit(4).toList()));
        assertEquals(
                List.of(
                        new AnswerOwner.Effect.Stop<>(1),
                        new AnswerOwner.Effect.Start<>(2, id(2), new Progress(List.of(), Provenance.NONE, 1))),
                feed(new AnswerOwner.Input.Replied<>(id(2), CoordinatorState.RECOVERING, "")));
        tick();
        token(2, 0, 10);
        assertEquals(now + 400 * MILLI, owner.deadlineNanos());
        assertEquals("[Stop(2)]", Brief.of(feed(new AnswerOwner.Input.Cancel<>())));
    }

    @Test
    void aSuccessorThatIsTakingOverIsWaitedFor() {
        move();
        feed(new AnswerOwner.Input.Broken<>(2, "it has left"));
        assertEquals(now + 100 * MILLI, owner.deadlineNanos());
        while (now < 120_000 * MILLI) {
            tick();
            feed(new AnswerOwner.Input.Replied<>(id(1), CoordinatorState.TAKING_OVER, ""));
        }
        assertEquals("[Discover(), Ask(b)]", Brief.of(tick()));
    }
}
