package shoal.verticles.cli.files;

import java.util.Map;
import picocli.CommandLine.Option;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.store.TorrentMetadataCache;

/** Which of a file's three torrents a command writes or prints. */
final class VersionOptions {
    @Option(
            names = "--v1",
            description =
                    "A version 1 torrent instead of a hybrid, for older programs such as aria2 1.36 and Transmission 3.")
    private boolean v1;

    @Option(names = "--v2", description = "A torrent of version 2 alone, which only Shoal and libtorrent take.")
    private boolean v2;

    /** A v2 torrent needs no SHA-1 hashes, and so no second pass over the file. @throws MalformedException if both options are given */
    boolean isV2() {
        if (v1 && v2) {
            throw new MalformedException(
                    "--v1 and --v2 exclude each other. Without both, the torrent is a hybrid of the two.");
        }
        return v2;
    }

    TorrentLink of(TorrentMetadataCache.Variants variants) {
        return isV2() ? variants.v2() : v1 ? variants.v1() : variants.hybrid();
    }

    /** The fields of JSON that name a torrent. The file's own info-hash, which profiles use, is the caller's to add. */
    static void describe(TorrentLink link, Map<String, Object> line) {
        Hash160 v1Hash = link.v1Hash();
        InfoHash v2Hash = link.v2Hash();
        if (v1Hash != null) {
            line.put("v1_info_hash", v1Hash.toHex());
        }
        if (v1Hash != null && v2Hash != null) {
            line.put("hybrid_info_hash", v2Hash.toHex());
        }
        line.put("magnet", link.toMagnet());
    }
}
