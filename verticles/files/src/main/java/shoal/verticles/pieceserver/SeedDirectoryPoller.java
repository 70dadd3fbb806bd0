package shoal.verticles.pieceserver;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.verticles.store.GgufListing;

/**
 * Polls the {@code .gguf} files of some directories, and some single files, and reports which have settled and which
 * are gone. Nothing marks a file that is still being copied, so it counts as complete once its size and time are
 * unchanged for some scans. All methods block, and the class is not thread-safe.
 */
final class SeedDirectoryPoller {
    /** The number of scans without a change after which a file counts as complete. */
    static final int STILL_LOOKS = 3;

    private static final Seen NEVER = new Seen(-1, FileTime.fromMillis(0), "", 0, false, false);

    private final List<Path> directories;
    private final List<Path> files;
    private final @Nullable Path tree;
    private final Consumer<String> notes;
    private final Map<Path, Seen> seen = new HashMap<>();
    private Map<Path, String> skipped = Map.of();

    /**
     * A file at the last scan.
     *
     * @param still the scans since it changed
     * @param told whether it was reported in its current state
     * @param known whether it was ever reported
     */
    private record Seen(long size, FileTime modified, String key, int still, boolean told, boolean known) {
        boolean isSame(BasicFileAttributes now) {
            return now.size() == size && now.lastModifiedTime().equals(modified) && key(now).equals(key);
        }

        /** Another file may have been moved there, with the time that it had. */
        static String key(BasicFileAttributes attributes) {
            return String.valueOf(attributes.fileKey());
        }
    }

    /**
     * The result of a scan.
     *
     * @param settled new or changed files that have just settled, sorted by name
     * @param gone files that were reported as settled and have vanished
     */
    record Change(List<Path> settled, List<Path> gone) {}

    /**
     * @param directories watched without their subfolders
     * @param files watched where they lie
     * @param tree the seed directory, watched with its subfolders
     * @param notes receives one note for each entry of the tree that is left out
     */
    SeedDirectoryPoller(List<Path> directories, List<Path> files, @Nullable Path tree, Consumer<String> notes) {
        this.tree = tree;
        this.notes = notes;
        this.directories = directories;
        this.files = files;
    }

    /** Does the first scan, in which every file counts as settled. */
    Change first() {
        return look(0);
    }

    Change look() {
        return look(STILL_LOOKS);
    }

    /** Forgets a file, so that it is reported as settled again. */
    void forget(Path file) {
        seen.remove(file);
    }

    private Change look(int timeout) {
        var settled = new ArrayList<Path>();
        Map<Path, BasicFileAttributes> now = list();
        now.forEach((file, attributes) -> {
            Seen before = seen.getOrDefault(file, NEVER);
            boolean same = before.isSame(attributes);
            int still = same ? Math.min(before.still + 1, STILL_LOOKS) : 0;
            boolean told = same && before.told;
            if (!told && still >= timeout) {
                settled.add(file);
                told = true;
            }
            boolean known = told || before.known;
            seen.put(
                    file,
                    new Seen(
                            attributes.size(),
                            attributes.lastModifiedTime(),
                            Seen.key(attributes),
                            still,
                            told,
                            known));
        });
        var gone = new ArrayList<Path>();
        seen.entrySet().removeIf(entry -> {
            boolean missing = !now.containsKey(entry.getKey());
            if (missing && entry.getValue().known) {
                gone.add(entry.getKey());
            }
            return missing;
        });
        return new Change(settled, gone);
    }

    /** Whether a file has changed, and is not reported yet. */
    boolean isSettling() {
        return seen.values().stream().anyMatch(file -> !file.told);
    }

    private Map<Path, BasicFileAttributes> list() {
        var found = new TreeMap<Path, BasicFileAttributes>();
        for (Path file : files) {
            look(file, found);
        }
        for (Path directory : directories) {
            found.putAll(GgufListing.flat(directory).files());
        }
        if (tree != null) {
            GgufListing listing = GgufListing.recursive(tree);
            found.putAll(listing.files());
            report(listing);
        }
        found.values().removeIf(attributes -> attributes.size() == 0);
        return found;
    }

    private void report(GgufListing listing) {
        Map<Path, String> now = listing.skipped();
        listing.files().forEach((file, attributes) -> {
            if (attributes.size() == 0) {
                now.put(file, "it is empty");
            }
        });
        var fresh = new TreeMap<>(now);
        skipped.forEach(fresh::remove);
        skipped = now;
        GgufListing.summary(fresh).forEach(notes);
    }

    private static void look(Path file, Map<Path, BasicFileAttributes> found) {
        try {
            BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
            if (attributes.isRegularFile()) {
                found.put(file, attributes);
            }
        } catch (IOException vanished) { // The file vanished, or is a dangling link.
            return; // it may come back
        }
    }
}
