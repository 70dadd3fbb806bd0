package shoal.verticles.store;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import java.util.Optional;
import shoal.codec.metainfo.Metainfo;

/** Turns a provisional file, whose pieces only SHA-1 vouches for, into a file with a v2 tree. All methods block. */
public final class V1TorrentUpgrade {
    private V1TorrentUpgrade() {}

    /**
     * Cuts the file out of its pieces, hashes it, and puts it among the store's whole files.
     *
     * @param fetched has all of its pieces
     * @throws IOException if it is not the file that the torrent's or the link's v2 hash names; the pieces are deleted then
     */
    public static StoredFile confirm(ModelFileStore store, StoredFile fetched) throws IOException {
        Metainfo standIn = fetched.metainfo();
        Metainfo.Provisional provisional = Objects.requireNonNull(standIn.provisional());
        Path bytes = provisional.length() == standIn.length() ? fetched.path() : cut(fetched, provisional);
        Metainfo file = store.hash(bytes, FileFingerprint.of(bytes)).named(standIn.name());
        if (!provisional.allows(file)) {
            store.remove(standIn.piecesRoot());
            throw new IOException(
                    file.name() + " matches the torrent's SHA-1 hashes, but its pieces root is " + file.piecesRoot()
                            + " and not the one that was asked for. It was deleted; get the link or the root from the model's publisher.");
        }

        store.torrents().rememberRoot(standIn, file.piecesRoot());
        return store.replace(standIn.piecesRoot(), file, bytes);
    }

    /** It is a copy, so a crash in the middle costs no piece. */
    private static Path cut(StoredFile fetched, Metainfo.Provisional provisional) throws IOException {
        Path copy = fetched.path().resolveSibling(fetched.piecesRoot() + ".cut");
        Files.deleteIfExists(copy);
        StoreFileMover.requireSpace(
                StoreFileMover.directoryOf(copy),
                provisional.length(),
                fetched.metainfo().name());
        try (FileChannel from = FileChannel.open(fetched.path(), StandardOpenOption.READ);
                FileChannel to = FileChannel.open(copy, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long done = 0; done < provisional.length(); ) {
                long copied = from.transferTo(provisional.offset() + done, provisional.length() - done, to);
                if (copied == 0) {
                    throw new IOException(fetched.path() + " was shortened by another program. Fetch it again.");
                }
                done += copied;
            }
        }
        return copy;
    }

    /** The whole file at this place, if it is the one that a provisional file would become. The store adopts it. */
    public static Optional<StoredFile> adoptIfSame(ModelFileStore store, Metainfo standIn, Path place)
            throws IOException {
        Metainfo.Provisional provisional = Objects.requireNonNull(standIn.provisional());
        if (!Files.isRegularFile(place) || Files.size(place) != provisional.length()) {
            return Optional.empty();
        }
        FileFingerprint before = FileFingerprint.of(place);
        Metainfo file = store.hash(place, before);
        boolean isSame = provisional.expected() != null
                ? provisional.allows(file)
                : store.torrents().rootOf(standIn).equals(Optional.of(file.piecesRoot()))
                        || provisional.length() == standIn.length()
                                && store.verify(place, standIn).isFull();
        return isSame
                ? Optional.of(store.adoption().adoptAs(file, place.toRealPath(), before, true))
                : Optional.empty();
    }
}
