package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AtomicMoveNotSupportedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Stream;
import shoal.codec.base.ByteSize;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.disk.BusyFiles;

/** Moves files into their place in the store, and checks the space that they need. */
public final class StoreFileMover {
    private StoreFileMover() {}

    /** Makes renames and new files in a directory survive a power cut, where the system supports that. */
    static void syncDirectory(Path directory) {
        try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
            channel.force(true);
        } catch (IOException notPossibleHere) {
            // Windows cannot open directories, but journals the rename itself.
        }
    }

    /**
     * Waits until all data written to a file is on disk. It uses its own channel, because an interrupted thread closes
     * the channel that it shares with others, and workers are interrupted whenever a process ends.
     *
     * @param withTimes whether the file's times must be durable too
     */
    static void force(Path file, boolean withTimes) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.force(withTimes);
        }
    }

    static Path directoryOf(Path file) {
        return Objects.requireNonNull(file.toAbsolutePath().getParent(), "a file lies in a directory");
    }

    /** Whether a file's bytes lie directly in a directory; those of a link lie elsewhere. */
    static boolean liesIn(Path directory, Path file) {
        return directory.equals(file.getParent()) && !Files.isSymbolicLink(file);
    }

    static void moveInPlace(Path from, Path to) throws IOException {
        try {
            BusyFiles.replace(from, to);
        } catch (AtomicMoveNotSupportedException otherDisk) {
            throw new IOException(
                    "cannot rename " + from + " to " + to + ": they lie on different file systems", otherDisk);
        }
    }

    /** Moves a file; to another file system by a copy beside the target, so that it appears there whole. */
    static void moveOrCopy(Path from, Path to) throws IOException {
        try {
            BusyFiles.replace(from, to);
        } catch (AtomicMoveNotSupportedException otherDisk) {
            Path temporary = to.resolveSibling("." + to.getFileName() + ".tmp");
            try {
                requireSpace(directoryOf(to), Files.size(from), String.valueOf(to.getFileName()));
                Files.copy(from, temporary, StandardCopyOption.REPLACE_EXISTING);
                force(temporary, true);
                moveInPlace(temporary, to);
            } finally {
                Files.deleteIfExists(temporary);
            }
            BusyFiles.delete(from);
        }
    }

    /** @throws IOException in one line that names the file if the disk is full or broken */
    static void writeFully(FileChannel channel, ByteBuffer bytes, long offset, Path file) throws IOException {
        long at = offset;
        try {
            while (bytes.hasRemaining()) {
                at += channel.write(bytes, at);
            }
        } catch (IOException failure) {
            throw AtomicFile.unwritable(file, failure);
        }
    }

    /** Reads until the buffer is full. @throws IOException if the file ends before */
    static void readFully(FileChannel channel, ByteBuffer target, long offset, Path file) throws IOException {
        long at = offset;
        while (target.hasRemaining()) {
            int count = channel.read(target, at);
            if (count < 0) {
                throw new IOException(file + " ends at byte " + String.format(Locale.ROOT, "%,d", at)
                        + ", more was expected there." + " It has changed; start again.");
            }
            at += count;
        }
    }

    /** Files whose names end with a dot and this, by name. */
    static List<Path> list(Path directory, String ending) throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(file -> file.toString().endsWith("." + ending))
                    .sorted()
                    .toList();
        }
    }

    /** @throws IOException in one line if the directory's disk has fewer than the needed bytes free */
    public static void requireSpace(Path directory, long needed, String what) throws IOException {
        requireSpace(directory, needed, 0, 0, what);
    }

    /** What a machine leaves free by default on this directory's disk: a twentieth, and 5 GiB at most. */
    public static long reserveBytes(Path directory) {
        return Math.min(directory.toFile().getTotalSpace() / 20, 5L << 30);
    }

    /**
     * Checks the free space, less what other downloads have reserved.
     *
     * @param promised the bytes that they will still write
     * @param reserved the bytes that stay free for other programs
     */
    static void requireSpace(Path directory, long needed, long promised, long reserved, String what)
            throws IOException {
        // Files.getFileStore would fail in a chroot, where no mount point lies above the directory.
        long found = directory.toRealPath().toFile().getUsableSpace();
        if (needed > Math.max(reserved == 0 ? Long.MIN_VALUE : 0, found - promised - reserved)) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "%s needs %s in %s, which has %s free%s%s. Make room there or choose another directory.",
                    what,
                    ByteSize.text(needed),
                    directory,
                    ByteSize.text(found),
                    promised == 0 ? "" : ", and " + ByteSize.text(promised) + " of that is for files that are coming",
                    reserved == 0
                            ? ""
                            : "; " + ByteSize.text(reserved)
                                    + " stay free unless shoal config set disk says how much it may take"));
        }
    }
}
