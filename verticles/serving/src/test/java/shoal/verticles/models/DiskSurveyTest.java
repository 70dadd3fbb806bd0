package shoal.verticles.models;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.swarm.Bitfield;

class DiskSurveyTest {
    private static final ModelFiles FILES = new ModelFiles(
            new FileEntry(Hash256.ZERO, Hash256.ZERO, "m.gguf", 100),
            null,
            new ModelFiles.Facts("llama", "Q8_0", 8, 64, 512, "", List.of()),
            List.of(),
            List.of());

    private static String standing(String trouble, DiskReport.Wait... waits) {
        var attic = new Member(1, new NodeId(Hash256.ZERO), "attic", Right.COMPUTE, false, false, List.of());
        var held = new DiskReport.Held(FILES.root(), Bitfield.none(2), 0, 0, 0, 60, trouble);
        var report = new DiskReport(0, 0, List.of(held), List.of(), List.of(waits));
        DiskSurvey.Standing standing =
                new DiskSurvey(ModelList.EMPTY, List.of(new DiskSurvey.Seen(attic, true, report))).standing(FILES);
        return standing.state() + ": " + standing.reason();
    }

    @Test
    void aShareThatWaitsHasNotFailed() {
        assertEquals("PULLING: attic: waiting", standing("", new DiskReport.Wait(FILES.root(), "waiting")));
        assertEquals("FAILED: attic cannot get its share: waiting", standing("waiting"));
        assertEquals(
                "PULLING: pulling the machines' shares",
                standing("", new DiskReport.Wait(Hash256.sha256(new byte[1]), "waiting")));
    }
}
