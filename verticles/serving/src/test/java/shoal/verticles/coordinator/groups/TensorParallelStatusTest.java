package shoal.verticles.coordinator.groups;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.verticles.coordinator.groups.TensorParallelTrustTest.group;
import static shoal.verticles.coordinator.groups.TensorParallelTrustTest.id;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage.Standing;
import shoal.verticles.bus.StatusMessage;

class TensorParallelStatusTest {
    private static final Standing WELL = new Standing("", 0);

    @Test
    void eachHelperHasTheStateThatItAndItsLeaderReport() {
        var figures = new GroupFigures(List.of(768, 256, 0, 0, 0, 0), Collections.nCopies(6, 0L), 0, 0, 0, 0);
        var unlinked = List.of("", "", "it is not linked yet", "other steps; update it", "timeout");
        var formed = new TensorParallelController.Formed(
                group(id(0), id(1), id(2), id(3), id(4), id(5)),
                Map.of(
                        id(0),
                        new Standing("", 0, figures, unlinked),
                        id(1),
                        WELL,
                        id(2),
                        WELL,
                        id(3),
                        new Standing(Standing.FETCHING, 0),
                        id(4),
                        WELL));
        assertEquals(
                List.of(
                        "leading 0.75 ",
                        "helping 0.25 ",
                        "waiting 0.0 ",
                        "fetching 0.0 " + Standing.FETCHING,
                        "unlinked 0.0 other steps; update it",
                        "unlinked 0.0 it does not answer"),
                words(formed));
    }

    @Test
    void aSilentLeaderHasNoLinkedHelper() {
        assertEquals(
                List.of("leading 1.0 ", "unlinked 0.0 at the leader, it does not answer"),
                words(new TensorParallelController.Formed(group(id(0), id(1)), Map.of(id(1), WELL))));
    }

    private static List<String> words(TensorParallelController.Formed formed) {
        StatusMessage.GroupState state = TensorParallelStatus.of(formed);
        return state.members().stream()
                .map(member -> member.part().text() + " " + member.share() + " " + member.trouble())
                .toList();
    }
}
