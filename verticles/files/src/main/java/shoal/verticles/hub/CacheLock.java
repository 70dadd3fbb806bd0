package shoal.verticles.hub;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;

/** Lets one thread of one process make a file in a cache. The system releases the lock when its holder dies. */
final class CacheLock {
    /** File locks belong to a whole process, so its threads need a lock of their own. */
    private static final Map<Path, Object> MONITORS = new ConcurrentHashMap<>();

    private CacheLock() {}

    interface Work {
        void run() throws IOException;
    }

    /** @param onWait runs if another process has the lock */
    static void holding(Path file, Runnable onWait, Work work) throws IOException {
        Path folder = Files.createDirectories(Objects.requireNonNull(file.getParent()))
                .toRealPath();
        synchronized (MONITORS.computeIfAbsent(folder.resolve(file.getFileName()), _ -> new Object())) {
            try (FileChannel channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                if (isTaken(channel)) {
                    onWait.run();
                    channel.lock();
                }
                work.run();
            }
        }
    }

    /** Some network shares have no locks. Two processes may then write one file at once, which its hash finds out. */
    private static boolean isTaken(FileChannel channel) {
        try {
            return channel.tryLock() == null;
        } catch (IOException noLocks) {
            return false;
        }
    }
}
