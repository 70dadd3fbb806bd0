package shoal.verticles.web;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import shoal.codec.base.ByteRange;
import shoal.verticles.disk.BusyFiles;

/**
 * Replaces a damaged file by a sound one, in one rename. A file that was mended in place could be hashed halfway by another process,
 * and be taken for a new model. All methods block.
 */
public final class FileRepair {
    /** Ends the name of the new file while it is written. */
    public static final String UNFINISHED = ".repair";

    private final Path file;
    private final Check check;

    /** Knows what the file must hold. */
    public interface Check {
        /** The ranges in which this copy differs, none larger than a few megabytes. */
        List<ByteRange> wrongRanges(Path copy) throws IOException;
    }

    /** Writes the file anew. */
    public interface Maker {
        void make(Path copy) throws IOException;
    }

    public FileRepair(Path file, Check check) {
        this.file = file;
        this.check = check;
    }

    public Path file() {
        return file;
    }

    /** Downloads only the ranges that are wrong. */
    public void from(HttpRangeReader origin, Duration timeout) throws IOException {
        by(copy -> {
            Files.copy(file, copy);
            try (FileChannel out = FileChannel.open(copy, StandardOpenOption.WRITE)) {
                for (ByteRange range : check.wrongRanges(copy)) {
                    ByteBuffer bytes = download(origin, range, timeout);
                    while (bytes.hasRemaining()) {
                        out.write(bytes, range.offset() + bytes.position());
                    }
                }
            }
        });
    }

    private static ByteBuffer download(HttpRangeReader origin, ByteRange range, Duration timeout) throws IOException {
        try (HttpDownloadResponse response =
                origin.get(Map.of("Range", "bytes=" + range.offset() + "-" + (range.end() - 1)), timeout)) {
            if (response.status() != 206) {
                response.body().skipNBytes(range.offset());
            }
            return ByteBuffer.wrap(response.body().readNBytes(Math.toIntExact(range.size())));
        }
    }

    /** @throws IOException if the new file is wrong too; the old one stays then */
    public void by(Maker maker) throws IOException {
        Path copy = file.resolveSibling("." + file.getFileName() + UNFINISHED);
        try {
            Files.deleteIfExists(copy);
            maker.make(copy);
            if (!check.wrongRanges(copy).isEmpty()) {
                throw new IOException(
                        "its origin now gives other bytes than it did. Delete it, and name the model again.");
            }
            try (FileChannel written = FileChannel.open(copy, StandardOpenOption.WRITE)) {
                written.force(true);
            }
            BusyFiles.replace(copy, file);
        } finally {
            Files.deleteIfExists(copy);
        }
    }
}
