package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.progress.Progress;

/** Takes files that are already on disk into a store, where they lie. Every method blocks on disk. */
public final class FileAdoption {
    private final ModelFileStore store;
    private final FileHasher hasher;

    FileAdoption(ModelFileStore store, FileHasher hasher) {
        this.store = store;
        this.hasher = hasher;
    }

    /**
     * Adopts all {@code .gguf} files directly in a directory. A missing directory has none.
     *
     * @param onProblem receives each file that cannot be adopted; the scan continues
     */
    public List<StoredFile> scan(Path directory, BiConsumer<Path, IOException> onProblem) throws IOException {
        List<StoredFile> found = new ArrayList<>();
        for (Path path : GgufListing.flat(directory).files().keySet()) {
            try {
                found.add(adopt(path));
            } catch (IOException problem) {
                onProblem.accept(path, problem);
            }
        }
        return found;
    }

    /**
     * Adopts a file in place. It is hashed in one pass, unless its size, time and inode are already known. A symbolic
     * link keeps its own path and name.
     *
     * @throws IOException if the file is unreadable, empty, a truncated model, or changes meanwhile
     */
    public StoredFile adopt(Path file) throws IOException {
        return adopt(file, _ -> {});
    }

    public StoredFile adopt(Path file, Consumer<Progress> progress) throws IOException {
        return adopt(StoreFileMover.directoryOf(file), file.toAbsolutePath(), progress);
    }

    /**
     * Adopts a file anywhere below a directory. Links to folders stay in its path, so the store forgets the file when
     * one of them is deleted.
     */
    public StoredFile adopt(Path directory, Path file) throws IOException {
        return adopt(directory, file, _ -> {});
    }

    private StoredFile adopt(Path directory, Path file, Consumer<Progress> progress) throws IOException {
        Path path = directory.toRealPath().resolve(directory.relativize(file));
        FileFingerprint before = FileFingerprint.of(path);
        if (store.recognise(path, file, before) instanceof StoredFile known) {
            return known;
        }
        if (store.integrity().isDamaged(before)) { // Hashed anew, it would pass for another model of the same name.
            throw new IOException(path + " is damaged. Replace it with a sound copy.");
        }
        GgufTruncationCheck.requireAll(path, before.size());
        for (StoreEntry entry : store.entries()) {
            // A second link to one file, as when up names a pulled model, would be hashed at every start.
            if (before.equals(entry.fingerprint)
                    && Files.isSymbolicLink(path)
                    && Metainfo.isName(String.valueOf(path.getFileName()))
                    && Files.exists(entry.path)
                    && Files.isSameFile(path, entry.path)
                    && entry.metainfo.pieces().equals(Pieces.of(before.size()))) {
                return store.registerWhole(
                        entry.metainfo.plain().named(String.valueOf(path.getFileName())), path, before, false);
            }
        }
        return store.registerWhole(hasher.hash(path, before, progress), path, before, true);
    }

    /**
     * Adopts the file that already lies at a download's destination, if any.
     *
     * @param hash the pieces root or info-hash of the download
     * @throws IOException if a different file lies there
     */
    public void adoptIfThere(Path place, Hash256 hash) throws IOException {
        if (!Files.exists(place)) {
            return;
        }
        Metainfo there = adopt(place).metainfo();
        if (!there.piecesRoot().equals(hash) && !there.infoHash().hash().equals(hash)) {
            throw new IOException(
                    place + " exists with other content. Move it aside, or choose another directory with --out.");
        }
    }

    /** Adopts a file only if it has this info-hash. Any other file there stays unknown, and so is not served. */
    public void adoptIfSame(Path file, InfoHash infoHash) throws IOException {
        if (store.find(infoHash).filter(StoredFile::isWhole).isPresent()
                || !Files.isRegularFile(file)
                || !Files.isReadable(file)
                || Files.size(file) == 0) {
            return;
        }
        Path path = StoreFileMover.directoryOf(file).toRealPath().resolve(String.valueOf(file.getFileName()));
        FileFingerprint before = FileFingerprint.of(path);
        Metainfo found = hasher.hash(path, before);
        if (found.infoHash().equals(infoHash)) {
            store.registerWhole(found, path, before, true);
        }
    }

    /**
     * Adopts a file in place whose pieces were all verified at this fingerprint.
     *
     * @param checked whether this process has done that
     * @throws IOException if it has changed since
     */
    StoredFile adoptAs(Metainfo metainfo, Path path, FileFingerprint verified, boolean checked) throws IOException {
        verified.requireStill(path);
        return store.registerWhole(metainfo, path, verified, checked);
    }
}
