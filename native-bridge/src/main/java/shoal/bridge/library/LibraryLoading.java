package shoal.bridge.library;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/**
 * Native libraries lie in the jar and are loaded from temporary files, which are gone afterwards. A program that is told to end meanwhile
 * waits until they are.
 */
public final class LibraryLoading {
    private static final ReadWriteLock ENDING = new ReentrantReadWriteLock();

    private static final Queue<Runnable> LAST = new ConcurrentLinkedQueue<>();

    /** Another process may be about to load a younger file. */
    private static final long STALE_MILLIS = 60_000;

    static {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            ENDING.writeLock().lock(); // for good
            LAST.forEach(Runnable::run);
        }));
    }

    private LibraryLoading() {}

    /** What loads a library. */
    public interface Loading<T, E extends Exception> {
        T load() throws E;
    }

    /** The folder for those files. Windows cannot delete a loaded library, so there each process deletes what earlier ones have left. */
    public static Path folder() {
        Path temporary = Path.of(System.getProperty("java.io.tmpdir"));
        if (!Windows.IS_HERE) {
            return folder(temporary, Path.of(System.getProperty("user.home")));
        }
        File own = temporary.resolve("shoal-native").toFile();
        own.mkdir();
        for (File left : Objects.requireNonNullElse(own.listFiles(), new File[0])) {
            if (left.getName().endsWith(".dll") && System.currentTimeMillis() - left.lastModified() > STALE_MILLIS) {
                left.delete(); // It stays if it is still loaded.
            }
        }
        return own.toPath();
    }

    /**
     * Where others can swap a file in the temporary folder, or none may be run from it, it is one in the user's home. A container may have neither, and no other
     * accounts, so the temporary folder is the last resort.
     */
    static Path folder(Path temporary, Path home) {
        if (!Files.isDirectory(temporary) || !home.isAbsolute() || isFit(temporary)) {
            return temporary;
        }
        Path own = home.resolve(".cache/shoal/native");
        if (Files.isDirectory(home)) {
            own.toFile().mkdirs();
        }
        return isFit(own) ? own : temporary;
    }

    private static boolean isFit(Path folder) {
        return ForeignWriters.ofNewFileIn(folder) == null && allowsPrograms(folder);
    }

    /** No file counts as executable where the file system is mounted with noexec. */
    private static boolean allowsPrograms(Path folder) {
        File probe =
                folder.resolve("shoal-" + Long.toHexString(System.nanoTime())).toFile();
        try {
            return probe.createNewFile() && probe.setExecutable(true) && probe.canExecute();
        } catch (IOException unwritable) {
            return false;
        } finally {
            probe.delete();
        }
    }

    /** Does this when the program ends, and nothing is loaded any more. */
    public static void atTheEnd(Runnable task) {
        LAST.add(task);
    }

    /** Loads it, unless the program is about to end. @throws IllegalStateException if it is */
    public static <T, E extends Exception> T toItsEnd(Loading<T, E> loading) throws E {
        if (!ENDING.readLock().tryLock()) {
            throw new IllegalStateException("this program is about to end");
        }
        try {
            return loading.load();
        } finally {
            ENDING.readLock().unlock();
        }
    }
}
