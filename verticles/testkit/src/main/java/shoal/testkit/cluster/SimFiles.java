package shoal.testkit.cluster;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.core.lifecycle.ClusterState;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.Supply;
import shoal.core.swarm.Bitfield;

/** A fault of the small model's file. Its loads then look for a source without an end, as real ones do, and only the disks' reports tell why. */
final class SimFiles {
    private static final ModelFiles FILES = new ModelFiles(
            new FileEntry(Hash256.ZERO, Hash256.ZERO, "small.gguf", 2),
            null,
            new ModelFiles.Facts("hash", "", 2, 1, 1, "", List.of()),
            List.of(),
            List.of());

    enum Fault {
        DELETED,
        DAMAGED,
        ONLY_COPY_OFF
    }

    private @Nullable Fault fault;
    private @Nullable SimHost keeper;

    /** @param whole the one machine that has had all of the file */
    void strike(Fault kind, SimHost whole) {
        fault = kind;
        keeper = whole;
    }

    boolean isFaulty(String file) {
        return fault != null && file.equals(SimModels.SMALL);
    }

    DiskReport.Held heldBy(SimHost host) {
        Bitfield pieces = fault == null || fault == Fault.ONLY_COPY_OFF && host == keeper
                ? Bitfield.all(2)
                : fault == Fault.DELETED ? Bitfield.none(1) : Bitfield.none(2).with(0);
        return new DiskReport.Held(FILES.root(), pieces, pieces.count(), 0, 0, 0, "");
    }

    Supply supply(ClusterState swarm) {
        return swarm.survey(ModelList.EMPTY).supply(FILES, Bitfield.none(1), () -> "");
    }
}
