package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.disk.AtomicFile;

/** Writes a .torrent file under a name that the user has not chosen. The publisher's torrent often lies there. */
final class TorrentOutput {
    private TorrentOutput() {}

    /** @throws IOException if another program has written the target */
    static void write(Path target, TorrentLink link) throws IOException {
        if (Files.isRegularFile(target) && !isOwn(Files.readAllBytes(target))) {
            throw new IOException(target + " was not written by Shoal, and stays. Choose another --out, or delete it.");
        }
        AtomicFile.write(target, ByteBuffer.wrap(link.toTorrent()));
    }

    /** Other programs add keys that Shoal never writes, such as their name and the date. */
    private static boolean isOwn(byte[] torrent) {
        try {
            return Arrays.equals(TorrentLink.parseTorrent(torrent).toTorrent(), torrent);
        } catch (MalformedException noTorrent) {
            return false;
        }
    }
}
