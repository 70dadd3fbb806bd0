package shoal.core.models;

import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.swarm.Bitfield;

/** Members and models for the tests of this package. */
final class Disks {
    static final int PIECES = 4;

    private Disks() {}

    static Hash256 hash(String text) {
        return Hash256.sha256(text.getBytes(StandardCharsets.UTF_8));
    }

    /** Number 0 is the owner. */
    static Member member(int number, Right right) {
        return new Member(
                number,
                new NodeId(hash("machine " + number)),
                "m" + number,
                right,
                number > 0 && right == Right.COORDINATE,
                false,
                List.of());
    }

    static ModelEntry model(String name, long stamp, long size, NodeId source, boolean isOnHub) {
        var files = new ModelFiles(
                new FileEntry(hash(name), hash(name), name + ".gguf", size),
                null,
                new ModelFiles.Facts("hash", "", 1, 1, 1, "", List.of()),
                isOnHub
                        ? List.of(new ModelFiles.Origin(URI.create("https://hub.example/" + name), size, ""))
                        : List.of(),
                List.of(new ModelFiles.Share(source, new LayerRange(0, 0))));
        return ModelEntry.of(name, stamp, name, ModelPreset.NONE, files);
    }

    /** As a machine tells it: a whole file has one piece. */
    static DiskReport.Held held(Hash256 root, Bitfield pieces) {
        return new DiskReport.Held(
                root, pieces.isFull() ? Bitfield.all(1) : pieces.isEmpty() ? Bitfield.none(1) : pieces, 0, 0, 0, 0, "");
    }
}
