package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.group.Deal;
import shoal.codec.group.GroupCodec;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage;

class UncodedFailuresTest {
    @Test
    void onlyAnOldHelpersRefusalIsReadByItsText() {
        String fetches = "node 0a1b2c3d at 192.0.2.1:1: it still fetches its rows";
        assertEquals(ErrorCode.WAITING, UncodedFailures.ofInvitation(ErrorCode.NOT_FOUND, fetches));
        assertEquals(
                ErrorCode.NOT_READY,
                UncodedFailures.ofInvitation(ErrorCode.NOT_FOUND, "node 0a1b2c3d: it has no such orders yet"));
        assertEquals(ErrorCode.NOT_FOUND, UncodedFailures.ofInvitation(ErrorCode.NOT_FOUND, "it was not invited"));
        assertEquals(ErrorCode.INTERNAL, UncodedFailures.ofInvitation(ErrorCode.INTERNAL, fetches));
    }

    @Test
    void anOldLeadersReportOfAFetchingHelperIsUnderstood() {
        var figures = new GroupFigures(List.of(Deal.WHOLE, 0), List.of(0L, 0L), 0, 0, 0, 0);
        var old = new GroupMessage.Standing("", 0, figures, List.of("node 0a1b2c3d: it still fetches its rows"));
        var read = (GroupMessage.Report)
                GroupCodec.read(GroupCodec.write(new GroupMessage.Report(true, true, true, 1, List.of(old))));
        assertTrue(GroupMessage.Standing.isFetching(read.groups().getFirst().troubleWith(1)));
    }
}
