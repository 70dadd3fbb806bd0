package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The lock on a directory, such as a store's: one process has it, and in that process one owner. */
final class StoreLock implements AutoCloseable {
    /**
     * The directories that this process has locked. Opening a lock file again would release its lock (POSIX, fcntl).
     */
    private static final Set<Path> OPEN = ConcurrentHashMap.newKeySet();

    /** Windows lets nobody else read a locked range, so the locked byte lies beyond the owner's id.  */
    private static final long LOCKED_BYTE = 1024;

    private final Path directory;
    private final FileChannel file;

    private StoreLock(Path directory, FileChannel file) {
        this.directory = directory;
        this.file = file;
    }

    /**
     * @param directory a real path
     * @param taken the message if it is already locked, such as "… is in use"
     * @throws IOException in one line if it is already locked
     */
    static StoreLock take(Path directory, String taken) throws IOException {
        if (!OPEN.add(directory)) {
            throw new IOException(taken + " in this process already. Choose another directory.");
        }
        try {
            return new StoreLock(directory, lock(directory, taken));
        } catch (Throwable failure) {
            OPEN.remove(directory);
            throw failure;
        }
    }

    private static FileChannel lock(Path directory, String taken) throws IOException {
        FileChannel lockFile = FileChannel.open(
                directory.resolve(".lock"),
                StandardOpenOption.CREATE,
                StandardOpenOption.READ,
                StandardOpenOption.WRITE);
        try {
            if (lockFile.tryLock(LOCKED_BYTE, 1, false) == null) {
                throw new IOException(
                        taken + " by another Shoal" + owner(lockFile) + ". Stop it, or choose another directory.");
            }
            lockFile.truncate(0);
            byte[] owner = Long.toString(ProcessHandle.current().pid()).getBytes(StandardCharsets.US_ASCII);
            StoreFileMover.writeFully(lockFile, ByteBuffer.wrap(owner), 0, directory);
            return lockFile;
        } catch (Throwable failure) {
            lockFile.close();
            throw failure;
        }
    }

    private static String owner(FileChannel lockFile) throws IOException {
        ByteBuffer text = ByteBuffer.allocate(20);
        lockFile.read(text, 0);
        String pid = new String(text.array(), 0, text.position(), StandardCharsets.US_ASCII);
        return pid.matches("[0-9]+") ? " (process " + pid + ")" : "";
    }

    /** Describes the process that has locked a directory, or is empty if none has. It does not take the lock. */
    static String holder(Path directory) throws IOException {
        Path real = directory.toRealPath();
        if (OPEN.contains(real)) {
            return "process " + ProcessHandle.current().pid();
        }
        Path file = real.resolve(".lock");
        if (!Files.exists(file)) {
            return "";
        }
        try (FileChannel lockFile = FileChannel.open(file, StandardOpenOption.READ);
                FileLock lock = lockFile.tryLock(LOCKED_BYTE, 1, true)) {
            return lock != null ? "" : "another Shoal" + owner(lockFile);
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
        OPEN.remove(directory);
    }
}
