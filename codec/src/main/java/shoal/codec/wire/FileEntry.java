package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import shoal.codec.base.Hash256;

/** One seeded file. */
public record FileEntry(Hash256 infoHash, Hash256 piecesRoot, String name, long size) {
    public FileEntry {
        requireText("file name", name, 255);
        requireRange("size", size, 0, 1L << 60);
    }
}
