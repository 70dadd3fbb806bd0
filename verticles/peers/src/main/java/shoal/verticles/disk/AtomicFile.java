package shoal.verticles.disk;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Replaces a small file so that a reader finds the old content or the new, and never a part. Each write has a temporary file of its own
 * beside the target, since other threads and processes may write the same file. Blocking.
 */
public final class AtomicFile {
    private AtomicFile() {}

    public enum Option {
        /** Waits until the content is on disk. */
        DURABLE,
        /** No other user can read it at any time, where the file system has POSIX permissions. */
        OWNER_ONLY
    }

    public static void write(Path target, String text, Option... options) throws IOException {
        write(target, StandardCharsets.UTF_8.encode(text), options);
    }

    public static void write(Path target, ByteBuffer bytes, Option... options) throws IOException {
        requireReplaceable(target);
        List<Option> chosen = List.of(options);
        Path temporary = target.resolveSibling(target.getFileName() + "."
                + HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt()) + ".tmp");
        try {
            try (FileChannel channel = create(temporary, chosen.contains(Option.OWNER_ONLY))) {
                writeFully(channel, bytes, 0, target);
                if (chosen.contains(Option.DURABLE)) {
                    channel.force(true);
                }
            }
            Files.move(temporary, target, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException failure) {
            Files.deleteIfExists(temporary);
            throw failure;
        }
    }

    private static FileChannel create(Path file, boolean ownerOnly) throws IOException {
        boolean restricts =
                ownerOnly && file.getFileSystem().supportedFileAttributeViews().contains("posix");
        FileAttribute<?>[] attributes = restricts
                ? new FileAttribute<?>[] {
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"))
                }
                : new FileAttribute<?>[0];
        return FileChannel.open(file, Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE), attributes);
    }

    /** @throws IOException if a device or a pipe has that name: the new file would take its place */
    public static void requireReplaceable(Path target) throws IOException {
        if (Files.exists(target) && !Files.isRegularFile(target) && !Files.isDirectory(target)) {
            throw new IOException(target + " is a device or a pipe, which a file would replace; name another one.");
        }
    }

    /** @throws IOException in one line that names the file if the disk is full or broken */
    public static void writeFully(FileChannel channel, ByteBuffer bytes, long offset, Path file) throws IOException {
        long at = offset;
        try {
            while (bytes.hasRemaining()) {
                at += channel.write(bytes, at);
            }
        } catch (IOException failure) {
            throw new IOException(
                    file + " cannot be written: " + failure.getMessage()
                            + ". Make room there, or check the disk, and start again",
                    failure);
        }
    }
}
