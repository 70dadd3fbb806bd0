package shoal.engine.make;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Locale;
import java.util.regex.Pattern;
import shoal.bridge.library.LargePages;
import shoal.engine.model.ModelFile;

/**
 * A file that appears whole or not at all: written from front to back under a temporary name beside the target, 2 MiB at a time, so
 * that systems keep it in {@linkplain LargePages large pages}.
 */
final class NewFile implements AutoCloseable {
    /** A restart loses one such part of a file at most. */
    private static final int STRIDES = 64;

    private final Path target;
    private final Path temporary;
    private final FileChannel channel;
    private final ByteBuffer step = ByteBuffer.allocateDirect(LargePages.BYTES);
    /** So many bytes are forced to disk at a time, if a later process may take the file up; else 0. */
    private final long strideBytes;
    /** What an earlier process has left. */
    private final long keptBytes;

    private long written;
    private boolean finished;

    private NewFile(Path target, Path temporary, FileChannel channel, long strideBytes, long keptBytes) {
        this.target = target;
        this.temporary = temporary;
        this.channel = channel;
        this.strideBytes = strideBytes;
        this.keptBytes = keptBytes;
    }

    /**
     * Goes on with what an earlier call for the same bytes has left in {@code partial}, and leaves that there unless it is finished. The
     * caller keeps other writers away.
     */
    static NewFile resume(Path target, long size, Path partial) throws IOException {
        long stride = Math.ceilDiv(size, (long) STRIDES * LargePages.BYTES) * LargePages.BYTES;
        long length = partial.toFile().length();
        requireRoom(target, size - length);
        // A byte behind a stride proves that the stride was forced. Later bytes may be lost to a power cut, whatever
        // the length says.
        long kept = length > size ? 0 : Math.max(0, length - 1) / stride * stride;
        FileChannel channel = FileChannel.open(partial, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        channel.truncate(kept == 0 ? 0 : kept + 1).position(kept);
        return new NewFile(target, partial, channel, stride, kept);
    }

    /** @throws IOException in one line if the folder is missing, or its disk has not size bytes free */
    static NewFile create(Path target, long size) throws IOException {
        Path temporary = requireRoom(target, size)
                .resolve("." + target.getFileName() + "."
                        + ProcessHandle.current().pid() + ".tmp");
        temporary.toFile().deleteOnExit(); // An interrupted program never calls close.
        FileChannel channel = FileChannel.open(
                temporary, StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING);
        tryLock(channel);
        return new NewFile(target, temporary, channel, 0, 0);
    }

    /** Returns the target's folder. */
    private static Path requireRoom(Path target, long size) throws IOException {
        Path folder = target.toAbsolutePath().getParent();
        Path name = target.getFileName();
        if (folder == null || name == null || Files.isDirectory(target)) {
            throw new IOException(target + " is a folder; name a file in it.");
        }
        if (ModelFile.isDeviceOrPipe(target)) {
            throw new IOException(target + " is a device or a pipe, which a file would replace; name another one.");
        }
        if (!Files.isDirectory(folder)) {
            throw new IOException(folder + " does not exist; make that folder, or name another one.");
        }
        removeAbandoned(folder, name.toString());
        long free = folder.toFile().getUsableSpace();
        if (free < size) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "%s needs %,d bytes, and %,d are free in %s. Make room there, or name another folder.",
                    target,
                    size,
                    free,
                    folder));
        }
        return folder;
    }

    /**
     * Deletes what killed processes left of this file. A live writer locks its file before the first byte; its process id would
     * prove nothing in a folder that containers share.
     */
    private static void removeAbandoned(Path folder, String name) throws IOException {
        var others = Pattern.compile(Pattern.quote("." + name + ".") + "(?!"
                + ProcessHandle.current().pid() + "\\.)[0-9]+\\.tmp");
        try (DirectoryStream<Path> files = Files.newDirectoryStream(
                folder,
                file -> others.matcher(String.valueOf(file.getFileName())).matches() && Files.isRegularFile(file))) {
            for (Path file : files) {
                try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                    if (channel.size() > 0 && tryLock(channel)) {
                        Files.delete(file);
                    }
                } catch (NoSuchFileException | AccessDeniedException _) {
                    // Its writer has just finished, or the file is another user's.
                }
            }
        }
    }

    /** The lock lasts until the channel closes. Returns false also where the file system has no locks. */
    private static boolean tryLock(FileChannel channel) {
        try {
            return channel.tryLock() != null;
        } catch (IOException unsupported) {
            return false;
        }
    }

    /** Bytes taken so far. */
    long position() {
        return written + step.position();
    }

    /** Moves on by so many bytes, if an earlier process has left all of them. */
    boolean skip(long count) {
        boolean isKept = position() + count <= keptBytes;
        written += isKept ? count : 0;
        return isKept;
    }

    void write(ByteBuffer bytes) throws IOException {
        int kept = Math.clamp(keptBytes - position(), 0, bytes.remaining());
        bytes.position(bytes.position() + kept);
        written += kept;
        while (bytes.hasRemaining()) {
            int size = Math.min(bytes.remaining(), step.remaining());
            step.put(step.position(), bytes, bytes.position(), size).position(step.position() + size);
            bytes.position(bytes.position() + size);
            if (!step.hasRemaining()) {
                flush();
            }
        }
    }

    private void flush() throws IOException {
        step.flip();
        try {
            while (step.hasRemaining()) {
                written += channel.write(step);
            }
            step.clear();
            if (strideBytes > 0 && written % strideBytes == 0) {
                channel.force(true);
            }
        } catch (IOException failure) {
            throw new IOException(
                    target + " could not be written: " + failure.getMessage()
                            + String.format(Locale.ROOT, " after %,d bytes. Make room there.", written),
                    failure);
        }
    }

    /** Zero bytes up to a position. */
    void padTo(long end) throws IOException {
        if (end > position()) {
            write(ByteBuffer.allocate(Math.toIntExact(end - position())));
        }
    }

    /** Gives the complete file its name, replacing any other file of that name. */
    void finish() throws IOException {
        flush();
        channel.force(true);
        Files.move(temporary, target, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        finished = true;
    }

    @Override
    public void close() throws IOException {
        channel.close();
        if (!finished && strideBytes == 0) {
            Files.deleteIfExists(temporary);
        }
    }
}
