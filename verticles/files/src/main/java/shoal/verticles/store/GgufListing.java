package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import shoal.codec.gguf.RawPart;

/**
 * The GGUF files of a directory, and the reason for each entry that was left out. Symbolic links are followed, and no
 * folder is read twice. All methods block.
 */
public final class GgufListing {
    private static final int MAX_ENTRIES = 100_000;
    private static final int NAMED_PER_REASON = 8;

    private final Map<Path, BasicFileAttributes> files = new TreeMap<>();
    private final Map<Path, String> skipped = new TreeMap<>();
    private final Map<Path, Object> otherFiles = new HashMap<>();
    private final Set<Object> visited = new HashSet<>();
    private final Deque<Path> folders = new ArrayDeque<>();
    private int entries;

    private GgufListing() {}

    /** Lists the directory alone. */
    public static GgufListing flat(Path directory) {
        var listing = new GgufListing();
        listing.read(directory);
        return listing;
    }

    /** Lists the directory and its subfolders, breadth first, so that the limit on entries cuts off the deepest ones. */
    public static GgufListing recursive(Path directory) {
        GgufListing listing = flat(directory);
        while (!listing.folders.isEmpty()) {
            listing.read(listing.folders.remove());
        }
        return listing;
    }

    /** Whether the name ends in {@code .gguf}, in any letter case. */
    public static boolean isGgufName(String name) {
        return name.toLowerCase(Locale.ROOT).endsWith(".gguf");
    }

    /** Sorted by path. Empty files are included. */
    public Map<Path, BasicFileAttributes> files() {
        return files;
    }

    /** The reason for each path. A file that is listed through a link, like a blob of the hub's cache, is not among them. */
    public Map<Path, String> skipped() {
        var all = new TreeMap<>(skipped);
        otherFiles.forEach((path, key) -> {
            if (!visited.contains(key)) {
                RawPart part = RawPart.of(String.valueOf(path.getFileName()));
                all.put(
                        path,
                        part == null
                                ? "the name does not end in .gguf"
                                : "parts that were cut by bytes must be joined first (" + part.joinCommand() + ")");
            }
        });
        return all;
    }

    /** One line for each reason, with the first few paths. */
    public static List<String> summary(Map<Path, String> skipped) {
        var byReason = new TreeMap<String, List<String>>();
        skipped.forEach((path, reason) ->
                byReason.computeIfAbsent(reason, _ -> new ArrayList<>()).add(path.toString()));
        var lines = new ArrayList<String>();
        byReason.forEach((reason, paths) -> {
            int named = Math.min(paths.size(), NAMED_PER_REASON);
            lines.add("not seeded, because " + reason + ": " + String.join(", ", paths.subList(0, named))
                    + (named < paths.size() ? " and " + (paths.size() - named) + " more" : ""));
        });
        return lines;
    }

    private void read(Path folder) {
        var children = new TreeSet<Path>();
        try (DirectoryStream<Path> stream = Files.newDirectoryStream(folder)) {
            if (!visited.add(folder.toRealPath())) {
                return;
            }
            for (Path child : stream) {
                if (++entries > MAX_ENTRIES) {
                    skipped.put(folder, "the search ends after " + MAX_ENTRIES + " entries (name a smaller directory)");
                    break;
                }
                children.add(child);
            }
        } catch (NoSuchFileException | NotDirectoryException missing) {
            skipped.put(folder, "there is no such folder");
        } catch (IOException | DirectoryIteratorException unreadable) {
            skipped.put(folder, "this user cannot read it");
        }
        children.forEach(this::classify);
    }

    private void classify(Path path) {
        String name = String.valueOf(path.getFileName());
        if (name.startsWith(".")) {
            skipped.put(path, "the name begins with a dot");
            return;
        }
        try {
            BasicFileAttributes attributes = Files.readAttributes(path, BasicFileAttributes.class);
            Object key = Objects.requireNonNullElse(attributes.fileKey(), path);
            if (attributes.isDirectory()) {
                folders.add(path);
            } else if (!attributes.isRegularFile()) {
                skipped.put(path, "it is no regular file");
            } else if (isGgufName(name)) {
                files.put(path, attributes);
                visited.add(key);
            } else {
                otherFiles.put(path, key);
            }
        } catch (AccessDeniedException denied) {
            skipped.put(path, "this user cannot read it");
        } catch (IOException gone) {
            if (Files.isSymbolicLink(path)) {
                skipped.put(path, "the link leads nowhere");
            }
        }
    }
}
