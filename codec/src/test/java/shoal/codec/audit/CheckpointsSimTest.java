package shoal.codec.audit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.audit.Checkpoints.Effect;
import shoal.codec.audit.Checkpoints.Input;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;

/** Answers in seeded worlds: a stage begins to lie at some token, checks come late or unclear, and the client may meet a stop text. */
class CheckpointsSimTest {
    private static final int LIE = -1;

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
        var inputs = new ArrayDeque<Input>(List.of(new Input.Token(1), new Input.Ended(Frame.StopReason.LENGTH)));
        var others = new ArrayList<Effect>();
        while (!inputs.isEmpty()) {
            for (Effect effect : machine.handle(inputs.remove(), 0)) {
                switch (effect) {
                    case Effect.Check check -> inputs.add(new Input.Unclear(check.ticket(), "it does not sign"));
                    case Effect.Redo _ ->
                        inputs.addAll(List.of(new Input.Token(1), new Input.Ended(Frame.StopReason.LENGTH)));
                    default -> others.add(effect);
                }
            }
        }
        assertEquals(List.of(new Effect.Fail("the answer could not be checked: it does not sign")), others);
    }

    private static final class World {
        final Random random;
        final int interval;
        final boolean holds;
        final int percent;
        final int length;
        final boolean endsItself;
        final int stopAt;
        final AuditDraw draw;
        final Checkpoints machine;
        final Frame.StageEntry stage = new Frame.StageEntry(new NodeId(Hash256.ZERO), new LayerRange(0, 0));
        final List<Integer> made = new ArrayList<>();
        final List<Integer> client = new ArrayList<>();
        int liesFrom;
        int unclear = 3;
        int good;
        boolean generates = true;
        boolean caught;
        Effect.@Nullable Check check;

        @Nullable String outcome;

        World(long seed) {
            random = new Random(seed);
            interval = 1 + random.nextInt(8);
            holds = random.nextBoolean();
            percent = holds ? 100 : 1 + random.nextInt(100);
            length = random.nextInt(120);
            endsItself = length == 0 || random.nextBoolean();
            stopAt = 1 + random.nextInt(300);
            liesFrom = random.nextInt(200);
            draw = new AuditDraw(percent, random);
            machine = new Checkpoints(
                    new Checkpoints.Settings(interval, holds ? 0 : 2 * interval, length + (endsItself ? 1 : 0)));
        }

        String run() {
            while (outcome == null) {
                assertTrue(generates || check != null, "it waits for nothing");
                if (generates && (check == null || random.nextInt(4) > 0)) {
                    generate();
                } else {
                    answer();
                }
            }
            return outcome;
        }

        void generate() {
            if (made.size() == length) {
                generates = false;
                feed(new Input.Ended(endsItself ? Frame.StopReason.EOS : Frame.StopReason.LENGTH));
            } else {
                made.add(made.size() >= liesFrom ? LIE : made.size());
                feed(new Input.Token(made.getLast()));
            }
        }

        void answer() {
            Effect.Check asked = check;
            check = null;
            assertTrue(asked.count() <= made.size());
            if (unclear > 0 && random.nextInt(10) == 0) {
                unclear--;
                feed(new Input.Unclear(asked.ticket(), "a stage is lost"));
            } else if (!draw.draw(stage)) {
                feed(new Input.Passed(asked.ticket(), good));
            } else if (made.subList(0, asked.count()).contains(LIE)) {
                liesFrom = Integer.MAX_VALUE;
                caught = true;
                feed(new Input.Spoiled("a node lied"));
            } else {
                draw.confirmed(stage);
                good = asked.count();
                feed(new Input.Passed(asked.ticket(), good));
            }
        }

        void feed(Input input) {
            boolean enough = false;
            for (Effect effect : List.copyOf(machine.handle(input, 0))) {
                switch (effect) {
                    case Effect.Check asked -> check = asked;
                    case Effect.Deliver(int index) -> {
                        if (client.size() < stopAt) {
                            assertEquals(client.size(), index);
                            client.add(made.get(index));
                            enough = client.size() == stopAt;
                            int bound = holds ? 0 : (AuditDraw.certainWithin(percent) + 1) * interval;
                            assertTrue(Collections.frequency(client, LIE) <= bound, client::toString);
                        }
                    }
                    case Effect.Redo(int count) -> {
                        assertFalse(made.subList(0, count).contains(LIE));
                        made.subList(count, made.size()).clear();
                        good = count;
                        generates = true;
                        check = null;
                    }
                    case Effect.Stop() -> generates = false;
                    case Effect.Finish(var _, int count) -> {
                        assertEquals(Math.min(length, stopAt), count);
                        assertEquals(count, client.size());
                        assertFalse(caught && client.contains(LIE));
                        outcome = client.contains(LIE) ? "missed" : caught ? "redone" : "right";
                    }
                    case Effect.Fail(String message) -> {
                        assertTrue(
                                message.contains("wrong from its token " + (client.indexOf(LIE) + 1) + " on"), message);
                        outcome = "told";
                    }
                }
            }
            if (enough) {
                feed(new Input.Enough(stopAt));
            } else if (machine.deadlineNanos() == 0) {
                feed(new Input.Tick());
            }
        }
    }
}
