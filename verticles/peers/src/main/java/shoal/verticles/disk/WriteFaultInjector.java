package shoal.verticles.disk;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Lets a test fill a disk, or cut its power, at any step of {@link AtomicFile} below one folder. */
public final class WriteFaultInjector implements AutoCloseable {
    private static final Set<WriteFaultInjector> PLANTED = ConcurrentHashMap.newKeySet();

    private final Path folder;
    private final AtomicInteger left;

    /** So many steps succeed, and all further ones fail until it is closed. */
    public WriteFaultInjector(Path folder, int steps) {
        this.folder = folder.toAbsolutePath();
        left = new AtomicInteger(steps);
        PLANTED.add(this);
    }

    static void check(Path file) throws IOException {
        for (WriteFaultInjector each : PLANTED) {
            if (file.toAbsolutePath().startsWith(each.folder) && each.left.decrementAndGet() < 0) {
                throw AtomicFile.unwritable(file, new IOException("No space left on device"));
            }
        }
    }

    public boolean hasStruck() {
        return left.get() < 0;
    }

    @Override
    public void close() {
        PLANTED.remove(this);
    }
}
