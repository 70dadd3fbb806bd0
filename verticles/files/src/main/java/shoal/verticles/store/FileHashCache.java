package shoal.verticles.store;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.disk.AtomicFile;

/** The cached hashes of complete files, one small file for each, so that an unchanged file is hashed only once. */
final class FileHashCache {
    private static final Logger LOG = LoggerFactory.getLogger(FileHashCache.class);

    /** A smaller file is hashed too quickly to need a message. */
    private static final long ANNOUNCED_BYTES = 256L << 20;

    private final Path directory;
    private final Path shards;
    private final Supplier<FileHasher> hasher;

    /** @param shards where the store's own files are now, as a real path */
    FileHashCache(Path directory, Path shards, Supplier<FileHasher> hasher) {
        this.directory = directory;
        this.shards = shards;
        this.hasher = hasher;
    }

    Path directory() {
        return directory;
    }

    private Path note(Hash256 piecesRoot) {
        return directory.resolve(piecesRoot.toHex() + ".known");
    }

    void remember(Metainfo metainfo, Path path, FileFingerprint fingerprint) throws IOException {
        AtomicFile.write(note(metainfo.piecesRoot()), new CachedFileHashes(path, fingerprint, metainfo).toBytes());
    }

    void forget(Hash256 piecesRoot) throws IOException {
        Files.deleteIfExists(note(piecesRoot));
    }

    /** Opens all {@link #current} files and forgets the others. */
    List<StoreEntry> recall() throws IOException {
        var recalled = new ArrayList<StoreEntry>();
        var stale = new HashSet<>(StoreFileMover.list(directory, "known"));
        for (CachedFileHashes file : current(true)) {
            FileChannel channel = FileChannel.open(file.path(), StandardOpenOption.READ);
            recalled.add(StoreEntry.whole(file.metainfo(), file.path(), channel, file.fingerprint()));
            stale.remove(note(file.metainfo().piecesRoot()));
        }
        for (Path note : stale) {
            Files.deleteIfExists(note);
        }
        return recalled;
    }

    /**
     * The files that still have their noted content.
     *
     * @param relocate whether to hash files of the shards directory that have another path, inode or time than their note, as all have
     *     after the store was moved, copied or restored
     */
    List<CachedFileHashes> current(boolean relocate) throws IOException {
        List<CachedFileHashes> noted = readAll();
        Set<Path> identified = noted.stream()
                .filter(CachedFileHashes::isUnchanged)
                .map(CachedFileHashes::path)
                .collect(Collectors.toCollection(HashSet::new));
        var current = new ArrayList<CachedFileHashes>();
        for (CachedFileHashes file : noted) {
            // A copied store must use its own file, even though the noted one is still there.
            Path own = shards.resolve(String.valueOf(file.path().getFileName()));
            CachedFileHashes moved = relocate && !identified.contains(own) ? verifyAt(own, file) : null;
            if (moved != null) {
                identified.add(own);
                current.add(moved);
                update(moved);
            } else if (file.isUnchanged()) {
                current.add(file);
            }
        }
        return current;
    }

    private List<CachedFileHashes> readAll() throws IOException {
        var all = new ArrayList<CachedFileHashes>();
        for (Path note : Files.isDirectory(directory) ? StoreFileMover.list(directory, "known") : List.<Path>of()) {
            try {
                CachedFileHashes file = CachedFileHashes.read(note);
                if (file != null) {
                    all.add(file);
                }
            } catch (NoSuchFileException deleted) {
                // The process that has the store open has just removed the file.
            }
        }
        return all;
    }

    /** Null unless the file at this path has the noted content. */
    private @Nullable CachedFileHashes verifyAt(Path path, CachedFileHashes noted) {
        if (!Files.isRegularFile(path)) {
            return null;
        }
        Metainfo metainfo = noted.metainfo();
        try {
            FileFingerprint now = FileFingerprint.of(path);
            if (now.size() == metainfo.length()) {
                if (now.size() >= ANNOUNCED_BYTES) {
                    LOG.info("hashing {}, which was moved, copied or written to", path);
                }
                if (hasher.get().hash(path, now).piecesRoot().equals(metainfo.piecesRoot())) {
                    return new CachedFileHashes(path, now, metainfo);
                }
            }
            LOG.warn(
                    "{} differs from the stored file of that name ({}) and does not count as it",
                    path,
                    metainfo.infoHash().hash().toShortHex());
        } catch (IOException unreadable) {
            LOG.warn("{} cannot be verified and is left out: {}", path, unreadable.toString());
        }
        return null;
    }

    private void update(CachedFileHashes file) {
        try {
            remember(file.metainfo(), file.path(), file.fingerprint());
        } catch (IOException readOnly) {
            // A read-only backup can still be listed; it is hashed each time.
        }
    }
}
