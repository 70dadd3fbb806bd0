package shoal.verticles.store;

import java.nio.file.Path;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.core.swarm.Bitfield;

/**
 * Stored pieces that no longer have their hashes, or cannot be read. The store has given them up.
 *
 * @param usedAs the pieces root under which the file is loaded: its own, or that of the split set of which it is a part
 * @param wasInUse whether this process may have computed with one of them
 */
public record CorruptPieces(Metainfo file, Path path, Bitfield pieces, Hash256 usedAs, boolean wasInUse) {
    /** A clause that names the file. */
    public String describe() {
        int count = pieces.count();
        String name = path.endsWith(file.name()) ? path.toString() : file.name() + " (" + path + ")";
        return name + " is damaged: at least " + count + " of its " + pieces.size() + " pieces "
                + (count == 1 ? "does not match its hash" : "do not match their hashes");
    }
}
