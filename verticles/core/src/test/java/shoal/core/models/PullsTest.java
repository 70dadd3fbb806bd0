package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.Member;

/** The desk and the laptop pull one model. The desk's stamp is older, so it goes first unless the laptop has got further. */
class PullsTest {
    private static final Member DESK = member(0, "desk");
    private static final Member LAPTOP = member(1, "laptop");
    private static final List<Pulls.Effect> ASKS = List.of(new Pulls.Effect.Ask(1));
    private static final List<Pulls.Effect> DOWNLOADS = List.of(new Pulls.Effect.Acquire(1));
    private static final List<Pulls.Effect> YIELDS = List.of(new Pulls.Effect.Over(1, ""), new Pulls.Effect.Discard(1));

    private final Pulls desk = new Pulls(DESK.id());

    private static Member member(int serial, String name) {
        var id = new NodeId(Hash256.sha256(new byte[] {(byte) serial}));
        return new Member(serial, id, name, Right.COMPUTE, false, false, List.of());
    }

    private static DiskReport laptopAt(String status) {
        return new DiskReport(0, 0, List.of(), List.of(new DiskReport.Pull("tales", 200, status, 0, 0, false)));
    }

    private DiskSurvey survey(DiskReport ofLaptop) {
        return new DiskSurvey(
                ModelList.EMPTY,
                List.of(
                        new DiskSurvey.Seen(DESK, true, new DiskReport(0, 0, List.of(), desk.reports())),
                        new DiskSurvey.Seen(LAPTOP, true, ofLaptop)));
    }

    private List<Pulls.Effect> after(DiskSurvey survey, int seconds) {
        return desk.handle(
                new Pulls.Input.Surveyed(1, survey), Duration.ofSeconds(seconds).toNanos());
    }

    @BeforeEach
    void begin() {
        assertEquals(ASKS, desk.handle(new Pulls.Input.Begin(1, "tales", 100, false), 0));
    }

    @Test
    void theFirstDownloadsOnceItsRivalHasYielded() {
        assertEquals(ASKS, after(survey(laptopAt(Pulls.BEGINNING)), 0));
        assertEquals(DOWNLOADS, after(survey(DiskReport.NONE), 1));
    }

    @Test
    void theFirstYieldsToARivalThatHasNotSeenIt() {
        assertEquals(ASKS, after(survey(laptopAt(Pulls.BEGINNING)), 0));
        assertEquals(YIELDS, after(survey(laptopAt("looking up tales")), 1));
    }

    @Test
    void aRivalThatNeverDecidesHoldsNobodyUp() {
        assertEquals(ASKS, after(survey(laptopAt(Pulls.BEGINNING)), 0));
        assertEquals(ASKS, after(survey(laptopAt(Pulls.BEGINNING)), 9));
        assertEquals(DOWNLOADS, after(survey(laptopAt(Pulls.BEGINNING)), 10));
    }

    @Test
    void aLateReportDoesNotHideAReply() {
        DiskSurvey survey = survey(DiskReport.NONE).withReplies(Map.of(LAPTOP.id(), laptopAt("looking up tales")));
        assertEquals(YIELDS, after(survey, 0));
    }
}
