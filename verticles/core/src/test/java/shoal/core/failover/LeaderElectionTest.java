package shoal.core.failover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.LivenessFrame;
import shoal.core.failover.LeaderElection.Effect;
import shoal.core.failover.LeaderElection.Input;
import shoal.core.serving.Brief;

final class LeaderElectionTest {
    private static final NodeId LEADER = id('5');
    private static final NodeId ELDER = id('1');
    private static final NodeId YOUNGER = id('9');

    private static final NodeId SELF = id('3');

    private final LeaderElection succession = new LeaderElection(SELF);
    private long now;

    private static NodeId id(char digit) {
        return new NodeId(Hash256.parse(String.valueOf(digit).repeat(64)));
    }

    private List<Effect> feed(Input input) {
        return List.copyOf(succession.handle(input, now));
    }

    private void follow() {
        assertEquals(List.of(new Effect.Look()), feed(new Input.Begin(false)));
        assertEquals(List.of(new Effect.Follow(LEADER)), feed(new Input.Works(LEADER, 4)));
    }

    @Test
    void worksAtOnceWhereItIsToldTo() {
        assertEquals(List.of(new Effect.Work(1)), feed(new Input.Begin(true)));
    }

    @Test
    void looksForAWhileBeforeItWorks() {
        feed(new Input.Begin(false));
        now = LeaderElection.PATIENCE.toNanos() - 1;
        assertFalse(feed(new Input.Tick()).contains(new Effect.Work(1)));
        now++;
        assertTrue(feed(new Input.Tick()).contains(new Effect.Work(1)));
    }

    @Test
    void takesOverUnderTheNextTerm() {
        follow();
        feed(new Input.Broken());
        assertEquals(List.of(), feed(new Input.Lost(YOUNGER)));
        assertEquals(List.of(new Effect.Work(5)), feed(new Input.Lost(LEADER)));
    }

    @Test
    void leavesItToTheOneWithTheSmallestId() {
        follow();
        feed(new Input.StandsBy(YOUNGER));
        feed(new Input.StandsBy(ELDER));
        assertEquals(List.of(new Effect.Look()), feed(new Input.Lost(LEADER)));
        now += Duration.ofSeconds(1).toNanos();
        assertEquals(List.of(new Effect.Follow(ELDER)), feed(new Input.Works(ELDER, 5)));
    }

    @Test
    void looksAnewWhenTheOneThatItFollowsWorksNoMore() {
        follow();
        assertEquals(List.of(new Effect.Look()), feed(new Input.StandsBy(LEADER)));
    }

    @Test
    void worksWhenTheElderDoesNot() {
        follow();
        feed(new Input.StandsBy(ELDER));
        feed(new Input.Lost(LEADER));
        now += LeaderElection.PATIENCE.toNanos();
        assertTrue(feed(new Input.Tick()).contains(new Effect.Work(5)));
    }

    @Test
    void restsWhenItIsOutranked() {
        feed(new Input.Begin(true));
        assertEquals(List.of(new Effect.Rest(), new Effect.Look()), feed(new Input.Outranked(7)));
        now += LeaderElection.PATIENCE.toNanos();
        assertTrue(feed(new Input.Tick()).contains(new Effect.Work(8)), "whoever it was is gone");
    }

    @Test
    void ofTwoThatWorkUnderOneTermTheSmallerIdGoesOn() {
        feed(new Input.Begin(true));
        assertEquals(List.of(), feed(new Input.Works(YOUNGER, 1)));
        assertEquals(List.of(new Effect.Rest(), new Effect.Follow(ELDER)), feed(new Input.Works(ELDER, 1)));
    }

    /** Returns what it decides meanwhile, with the milliseconds from now. */
    private List<String> run(int millis) {
        long begun = now;
        var decided = new ArrayList<String>();
        while (succession.deadlineNanos() <= begun + millis * 1_000_000L) {
            now = succession.deadlineNanos();
            feed(new Input.Tick()).stream()
                    .filter(effect -> !(effect instanceof Effect.Look))
                    .forEach(effect -> decided.add((now - begun) / 1_000_000 + " " + Brief.of(effect)));
        }
        now = begun + millis * 1_000_000L;
        return decided;
    }

    private List<Effect> backs(char node, NodeId holder, int silenceMillis, int fence) {
        return feed(new Input.Reported(id(node), new LivenessFrame.Lease(holder, 1, true, silenceMillis, fence)));
    }

    @Test
    void takesOverOnlyOnceEveryNodeHasLostThePrimaryToo() {
        follow();
        backs('a', null, 0, 6);
        assertEquals(Set.of(), succession.awaited(now));
        feed(new Input.Lost(LEADER));
        assertEquals(Set.of(id('a')), succession.awaited(now));
        assertEquals(List.of(), backs('a', LEADER, 1999, 6));
        assertEquals(List.of(), feed(new Input.Works(YOUNGER, 9)), "no node backs that one");
        assertEquals(List.of(new Effect.Work(7)), backs('a', LEADER, 2000, 6));
        assertFalse(succession.mayUse(id('a')) || succession.isBacked() || succession.isConfirmed(now));
        backs('a', null, 0, 6);
        assertFalse(succession.isConfirmed(now + 1_999_999_999));
        assertTrue(succession.isConfirmed(now + 2_000_000_000));
        assertEquals(List.of(new Effect.Work(8)), backs('a', SELF, 0, 7));
        assertTrue(succession.mayUse(id('a')) && succession.isBacked() && succession.isConfirmed(now));
    }

    @Test
    void aPrimaryWhoseProcessHasEndedHasAShortLeaseAndIsNamedToTheNodes() {
        follow();
        backs('a', LEADER, 0, 0);
        feed(new Input.Ended(LEADER));
        assertEquals(List.of(new Effect.Work(5)), backs('a', LEADER, 300, 0));
        run(2899);
        assertEquals(LEADER, succession.claim(true, now).dead());
        run(1);
        assertNull(succession.claim(true, now).dead());
    }

    @Test
    void waitsItsTurnOnlyForEldersThatItHasSeenLately() {
        follow();
        feed(new Input.StandsBy(id('2')));
        run(1000);
        feed(new Input.StandsBy(ELDER));
        feed(new Input.StandsBy(YOUNGER));
        run(25_000);
        feed(new Input.Broken());
        assertEquals(now + 300_000_000, succession.deadlineNanos());
        feed(new Input.Lost(LEADER));
        assertEquals(List.of("300 Work(5)"), run(1000));
    }

    @Test
    void isUnsettledAfterItsStartAndAfterASleep() {
        feed(new Input.Begin(true));
        backs('a', SELF, 0, 0);
        for (int round = 0; round < 2; round++) {
            run(14_999);
            assertFalse(succession.claim(true, now).settled());
            run(1);
            assertTrue(succession.claim(true, now).settled());
            assertFalse(succession.claim(false, now).settled());
            now += Duration.ofSeconds(5).toNanos();
            assertFalse(succession.claim(true, now).settled());
            feed(new Input.Tick());
        }
    }

    @Test
    void ofTwoPrimariesTheOneWithMoreNodesStaysAndThenTheSettledOne() {
        feed(new Input.Begin(true));
        backs('a', SELF, 0, 0);
        var unsettled = new LivenessFrame.Lease(ELDER, 1, false, 0, 9);
        assertEquals(List.of(), feed(new Input.Reported(id('b'), unsettled)));
        assertEquals(List.of(new Effect.Work(2)), feed(new Input.Outranked(1)));
        assertTrue(feed(new Input.Reported(id('c'), unsettled)).contains(new Effect.Rest()));
        "abc".chars().forEach(node -> backs((char) node, SELF, 0, 0));
        feed(new Input.StandsBy(ELDER));
        assertEquals(List.of("300 Work(3)"), run(1000), "each has stepped down for the other");
    }

    @ParameterizedTest
    @CsvSource({"14, false", "15, true"})
    void aLaterTermDeposesOnlyAPrimaryThatIsNew(int seconds, boolean stays) {
        feed(new Input.Begin(true));
        backs('a', SELF, 0, 0);
        run(1000 * seconds);
        feed(new Input.Works(LEADER, 4));
        assertEquals(stays, succession.isWorking());
    }

    @ParameterizedTest
    @CsvSource({"1, true, 3", "9, true, 9", "9, false, 2"})
    void aRivalryThatTheNodesDoNotEndIsEndedByPipelineAndId(char rival, boolean hasPipeline, int looks) {
        feed(new Input.Begin(true));
        int seen = 0;
        for (; succession.isWorking() && seen < 9; seen++) {
            feed(new Input.Rival(id(rival), hasPipeline));
        }
        assertEquals(looks, seen);
    }
}
