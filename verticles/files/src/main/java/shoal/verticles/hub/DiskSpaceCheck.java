package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import shoal.verticles.disk.MissingDisk;

/** The bytes that a job will write, added up for each file system. */
public final class DiskSpaceCheck {
    private final Map<Object, Need> needs = new LinkedHashMap<>();

    private record Need(Path folder, long bytes) {}

    /** @param folder need not exist yet */
    DiskSpaceCheck add(Path folder, long bytes) throws IOException {
        Path existing = writableAncestor(folder);
        needs.merge(fileSystem(existing), new Need(existing, bytes), (a, b) -> new Need(a.folder, a.bytes + b.bytes));
        return this;
    }

    private static Object fileSystem(Path folder) {
        try {
            return Files.getFileStore(folder);
        } catch (IOException inChroot) {
            return "the root";
        }
    }

    /** The nearest folder on the way to this one that exists. It throws if nothing can be made there. */
    static Path writableAncestor(Path folder) throws IOException {
        if (MissingDisk.behind(folder) instanceof String why) {
            throw new IOException(why);
        }
        Path existing = folder.toAbsolutePath();
        while (!Files.exists(existing)) {
            existing = Objects.requireNonNull(existing.getParent());
        }
        if (!Files.isDirectory(existing) || !Files.isWritable(existing)) {
            throw new IOException(
                    existing + " is no folder that this user may write to. Use another one; HF_HOME moves the cache.");
        }
        return existing;
    }

    void require(String model) throws IOException {
        for (Need need : needs.values()) {
            long free = need.folder.toFile().getUsableSpace();
            if (free < need.bytes) {
                throw new IOException(
                        model + " needs " + format(need.bytes) + " on the disk of " + need.folder + ", which has "
                                + format(free) + " free. Make room, or use another disk; HF_HOME moves the cache.");
            }
        }
    }

    public static String format(long bytes) {
        return bytes < 1e6
                ? Math.ceilDiv(bytes, 1000) + " kB"
                : bytes < 1e9
                        ? String.format(Locale.ROOT, "%.1f MB", bytes / 1e6)
                        : String.format(Locale.ROOT, "%,.2f GB", bytes / 1e9);
    }
}
