package shoal.verticles.disk;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HexFormat;
import java.util.List;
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
        WriteFaultInjector.check(target);
        List<Option> chosen = List.of(options);
        Path temporary = target.resolveSibling(target.getFileName() + "."
                + HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt()) + ".tmp");
        try {
            create(temporary, chosen.contains(Option.OWNER_ONLY));
            var content = new byte[bytes.remaining()];
            bytes.get(content);
            var mode = chosen.contains(Option.DURABLE) ? StandardOpenOption.SYNC : StandardOpenOption.WRITE;
            // Unlike a channel, a stream is not closed by the interrupt that workers get when a process ends.
            try (OutputStream out = Files.newOutputStream(temporary, mode)) {
                out.write(content);
            } catch (IOException failure) {
                throw unwritable(target, failure);
            }
            BusyFiles.replace(temporary, target);
            if (chosen.contains(Option.DURABLE)) {
                syncName(target);
            }
        } catch (IOException failure) {
            Files.deleteIfExists(temporary);
            throw failure;
        }
    }

    /** Replaces the target by a file of the same disk, and waits until that is on the disk. */
    public static void move(Path source, Path target) throws IOException {
        WriteFaultInjector.check(target);
        BusyFiles.replace(source, target);
        syncName(target);
    }

    /** A power cut can undo a rename until its folder is synced. */
    private static void syncName(Path file) {
        try (FileChannel folder = FileChannel.open(file.toAbsolutePath().resolveSibling("."))) {
            folder.force(true);
        } catch (IOException unsupported) {
            // Windows and some network disks cannot open a folder.
        }
    }

    private static void create(Path file, boolean ownerOnly) throws IOException {
        if (ownerOnly && file.getFileSystem().supportedFileAttributeViews().contains("posix")) {
            Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        } else {
            Files.createFile(file);
        }
    }

    /** @throws IOException if a device or a pipe has that name: the new file would take its place */
    public static void requireReplaceable(Path target) throws IOException {
        if (Files.exists(target) && !Files.isRegularFile(target) && !Files.isDirectory(target)) {
            throw new IOException(target + " is a device or a pipe, which a file would replace; name another one.");
        }
    }

    /** @throws IOException if the target is the input, under any name */
    public static void requireOtherThan(Path input, Path target) throws IOException {
        if (Files.exists(input) && Files.exists(target) && Files.isSameFile(input, target)) {
            throw new IOException(target + " is what this command reads, and stays. Choose another --out.");
        }
    }

    /** One line that names the file, for a disk that is full or broken. */
    public static IOException unwritable(Path file, IOException failure) {
        return new IOException(
                file + " cannot be written: " + failure.getMessage() + ". Make room there, or check the disk", failure);
    }
}
