package shoal.verticles.prefix;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import shoal.engine.prefix.DamagedPrefixException;
import shoal.engine.prefix.PrefixFile;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.prefix.PrefixStore.Entry;

/** One directory of prefix files, whose headers are read once. Other processes may add and delete files. Blocking; safe for several threads. */
final class PrefixFolder {
    private final Path directory;
    private final String ending;
    private final Consumer<String> warn;
    private Map<Path, Entry> known = new HashMap<>();

    PrefixFolder(Path directory, String ending, Consumer<String> warn) {
        this.directory = directory;
        this.ending = ending;
        this.warn = warn;
    }

    Path directory() {
        return directory;
    }

    /** All files with a sound header and size. Damaged ones are dropped on the way. */
    synchronized List<Entry> entries() throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        var now = new TreeMap<Path, Entry>();
        try (DirectoryStream<Path> all =
                Files.newDirectoryStream(directory, path -> path.toString().endsWith(ending))) {
            for (Path path : all) {
                try {
                    BasicFileAttributes look = Files.readAttributes(path, BasicFileAttributes.class);
                    if (look.isRegularFile()) {
                        now.put(path, entry(path, look));
                    }
                } catch (DamagedPrefixException damaged) {
                    drop(damaged);
                } catch (NoSuchFileException | AccessDeniedException goneOrForeign) {
                    now.remove(path);
                }
            }
        }
        known = now;
        return List.copyOf(now.values());
    }

    private Entry entry(Path path, BasicFileAttributes look) throws IOException {
        Entry before = known.get(path);
        if (before != null && before.used().equals(look.lastModifiedTime()) && before.size() == look.size()) {
            return before;
        }
        try (PrefixFile file = PrefixFile.open(path)) {
            return new Entry(path, file.header(), file.sizeBytes(), look.lastModifiedTime());
        }
    }

    void drop(DamagedPrefixException damaged) throws IOException {
        if (Files.deleteIfExists(damaged.file())) {
            warn.accept(damaged.getMessage() + ". It is dropped, and its prompt is read anew.");
        }
    }

    /** Gives a file a label and a time of use. */
    synchronized Path mark(Entry entry, KvCacheFileName label, Instant used) throws IOException {
        Path place = directory.resolve(label.fileName(entry.header()));
        if (!place.equals(entry.path())) {
            BusyFiles.replace(entry.path(), place);
        }
        Files.setLastModifiedTime(place, FileTime.from(used));
        known.put(place, new Entry(place, entry.header(), entry.size(), FileTime.from(used)));
        return place;
    }
}
