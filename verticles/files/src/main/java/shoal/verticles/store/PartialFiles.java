package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.core.swarm.Bitfield;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.disk.BusyFiles;

/**
 * Sparse files of which some pieces are here, each as four files named by the pieces root: {@code data}, {@code map}
 * and {@code log} (see {@link PieceResumeData}), and {@code meta}, without which the others are useless.
 */
final class PartialFiles {
    private final Path directory;
    private final FileHasher hasher;

    PartialFiles(Path directory, FileHasher hasher) {
        this.directory = directory;
        this.hasher = hasher;
    }

    Path directory() {
        return directory;
    }

    private Path file(Hash256 piecesRoot, String kind) {
        return directory.resolve(piecesRoot.toHex() + "." + kind);
    }

    /** Creates an empty partial file. */
    StoreEntry create(Metainfo metainfo) throws IOException {
        AtomicFile.write(
                file(metainfo.piecesRoot(), "meta"), ByteBuffer.wrap(metainfo.toTorrent()), AtomicFile.Option.DURABLE);
        return open(metainfo);
    }

    /**
     * Makes a complete file that has lost pieces a partial one again. It keeps its inode, so what is mapped stays valid. After a crash
     * in between, all its pieces are fetched again.
     */
    void reopen(StoreEntry entry) throws IOException {
        Hash256 root = entry.root();
        Path data = file(root, "data");
        delete(root);
        AtomicFile.write(file(root, "meta"), ByteBuffer.wrap(entry.metainfo.toTorrent()), AtomicFile.Option.DURABLE);
        FileChannel reading = entry.channel;
        StoreFileMover.moveInPlace(entry.path, data);
        entry.path = data;
        entry.fingerprint = null;
        entry.settling = false;
        entry.map = mapOf(entry.metainfo);
        entry.channel = FileChannel.open(data, StandardOpenOption.READ, StandardOpenOption.WRITE);
        reading.close();
        entry.map.prove(entry.pieces(), Bitfield.none(entry.metainfo.pieces().count()));
    }

    private PieceResumeData mapOf(Metainfo metainfo) throws IOException {
        Hash256 root = metainfo.piecesRoot();
        return new PieceResumeData(
                file(root, "data"),
                file(root, "map"),
                file(root, "log"),
                root,
                metainfo.pieces().count());
    }

    /** A name from outside becomes a file name: no separators and the like, not hidden. */
    static String requireName(String name) {
        Metainfo.checkName(name);
        if (name.startsWith(".")) {
            throw new MalformedException("'" + name + "' is no name for a shard; it begins with a dot");
        }
        return name;
    }

    /**
     * Recovers the partial files of an earlier process, except those that have become complete. Torn ones are deleted.
     */
    List<StoreEntry> recover(Predicate<Hash256> whole) throws IOException {
        var recovered = new ArrayList<StoreEntry>();
        for (Path meta : StoreFileMover.list(directory, "meta")) {
            Metainfo metainfo = readOrNull(meta);
            if (metainfo == null || !meta.equals(file(metainfo.piecesRoot(), "meta"))) {
                Files.deleteIfExists(meta);
            } else if (whole.test(metainfo.piecesRoot()) || !Files.exists(file(metainfo.piecesRoot(), "data"))) {
                delete(metainfo.piecesRoot()); // It was complete, or not yet begun, when the process died.
            } else {
                recovered.add(open(metainfo));
            }
        }
        return recovered;
    }

    private static @Nullable Metainfo readOrNull(Path meta) throws IOException {
        try {
            Metainfo metainfo = Metainfo.parseStored(Files.readAllBytes(meta));
            requireName(metainfo.name());
            return metainfo;
        } catch (MalformedException torn) {
            return null;
        }
    }

    void delete(Hash256 piecesRoot) throws IOException {
        for (String kind : List.of("data", "cut", "map", "log", "meta")) { // meta last
            BusyFiles.delete(file(piecesRoot, kind));
        }
    }

    /** Opens a partial file with its proven pieces, and those that pass a rehash. */
    StoreEntry open(Metainfo metainfo) throws IOException {
        Hash256 piecesRoot = metainfo.piecesRoot();
        Path data = file(piecesRoot, "data");
        boolean sized = Files.exists(data) && Files.size(data) == metainfo.length();
        var options = EnumSet.of(StandardOpenOption.READ, StandardOpenOption.WRITE);
        if (!sized) {
            // On Windows, SPARSE counts only beside CREATE_NEW. Without it the last byte would allocate all others.
            BusyFiles.delete(data);
            options.addAll(List.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.SPARSE));
        }
        FileChannel channel = FileChannel.open(data, options);
        try {
            if (!sized) {
                StoreFileMover.writeFully(channel, ByteBuffer.allocate(1), metainfo.length() - 1, data);
                Files.deleteIfExists(file(piecesRoot, "map"));
                Files.deleteIfExists(file(piecesRoot, "log"));
            }
            var entry = new StoreEntry(metainfo, data, channel);
            PieceResumeData map = mapOf(metainfo);
            entry.map = map;
            PieceResumeData.Found found = map.read();
            entry.verified.or(found.proven().toBitSet());
            ByteBuffer buffer = ByteBuffer.allocateDirect(metainfo.pieces().sizeOf(0));
            for (int piece = found.likely().nextSet(0);
                    piece >= 0;
                    piece = found.likely().nextSet(piece + 1)) {
                if (hasher.isRight(channel, data, metainfo, piece, buffer)) {
                    entry.verified.set(piece);
                    entry.checked.set(piece);
                    entry.unsyncedBytes += metainfo.pieces().sizeOf(piece);
                }
            }
            entry.sync();
            return entry;
        } catch (Throwable failure) {
            channel.close();
            throw failure;
        }
    }
}
