package shoal.verticles.disk;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import shoal.codec.base.Hash256;

/**
 * Decides whether a model's file may be deleted, in a store and in the caches: only if Shoal wrote this very file, and nothing needs it.
 * A file that nothing is known about is its user's. All methods block.
 *
 * <p>A mark is an empty file, named after the file's name and version. So a file that its user renames or changes is that user's from
 * then on.
 */
public final class FileOwnership {
    private final Path marks;

    /**
     * What is known about one file.
     *
     * @param version tells its bytes from those of a namesake
     * @param isInOwnPlace whether only Shoal writes files there, so that it needs no mark
     * @param isNeeded whether it is pinned, in use, or claimed by a store
     */
    public record Candidate(Path file, String version, boolean isInOwnPlace, boolean isNeeded) {}

    public FileOwnership(Path marks) {
        this.marks = marks;
    }

    public void mark(Path file, String version) throws IOException {
        Files.createDirectories(marks);
        Files.writeString(markOf(file, version), "");
    }

    private Path markOf(Path file, String version) {
        byte[] identity = (file.getFileName() + " " + version).getBytes(StandardCharsets.UTF_8);
        return marks.resolve(Hash256.sha256(identity).toHex().substring(0, 16));
    }

    public boolean isMarked(Path file, String version) {
        return Files.exists(markOf(file, version));
    }

    public boolean isWritten(Candidate candidate) {
        return Files.isRegularFile(candidate.file, LinkOption.NOFOLLOW_LINKS)
                && (candidate.isInOwnPlace || isMarked(candidate.file, candidate.version));
    }

    public boolean mayDelete(Candidate candidate) {
        return !candidate.isNeeded && isWritten(candidate);
    }

    /** Returns false, and leaves the file alone, unless it {@link #mayDelete}. */
    public boolean delete(Candidate candidate) throws IOException {
        boolean may = mayDelete(candidate);
        if (may) {
            BusyFiles.delete(candidate.file);
        }
        if (!Files.exists(candidate.file)) {
            Files.deleteIfExists(markOf(candidate.file, candidate.version));
        }
        return may;
    }
}
