package shoal.verticles.machine;

import java.util.Objects;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.TorrentLink;

/**
 * A model of which the owner's node has the header, and not yet all the rest.
 *
 * @param name under which the swarm serves it
 * @param link has the file's pieces root
 */
public record DownloadingModel(String name, long size, TorrentLink link) {
    public Hash256 root() {
        return Objects.requireNonNull(link.shoalHash());
    }
}
