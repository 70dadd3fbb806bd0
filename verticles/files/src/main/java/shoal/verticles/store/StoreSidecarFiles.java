package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.disk.FileOwnership;

/**
 * Small files beside a store's content, named by pieces root, which another process can read. They record which files
 * Shoal wrote ({@code written}), which must stay ({@code pins}), which are in use and by what ({@code uses}), and when each was last used (the time of its
 * note under {@code used}). This class is thread-safe.
 */
final class StoreSidecarFiles {
    private static final long TOUCH_NANOS = 30_000_000_000L;

    private final Path pins;
    private final Path uses;
    private final Path used;
    private final Path fetched;
    private final Path marks;
    private final FileOwnership written;
    private final boolean hadNoMarks;
    private final Map<Hash256, List<String>> users = new HashMap<>();
    private final Map<Hash256, Long> touched = new HashMap<>();
    private boolean closed;

    StoreSidecarFiles(Path root) {
        pins = root.resolve("pins");
        uses = root.resolve("uses");
        used = root.resolve("used");
        fetched = root.resolve("fetched");
        marks = root.resolve("written");
        written = new FileOwnership(marks);
        hadNoMarks = !Files.exists(marks) && !Files.exists(fetched);
    }

    /** Creates the directories, and clears the uses that an earlier process left. */
    void open() throws IOException {
        for (Path directory : List.of(pins, uses, used, marks)) {
            Files.createDirectories(directory);
        }
        try (Stream<Path> files = Files.list(uses)) {
            for (Path file : files.toList()) {
                Files.deleteIfExists(file);
            }
        }
    }

    /** Workers may outlast the store, and must write nothing into a folder that another process may have by then. */
    synchronized void close() {
        closed = true;
    }

    void pin(Hash256 piecesRoot, boolean pinned) throws IOException {
        Files.createDirectories(pins);
        if (pinned) {
            Files.writeString(pins.resolve(piecesRoot.toHex()), "");
        } else {
            Files.deleteIfExists(pins.resolve(piecesRoot.toHex()));
        }
    }

    /** Shoal has put the file there, as opposed to a person who copied it. */
    void markWritten(Path file, Hash256 piecesRoot) throws IOException {
        written.mark(file, piecesRoot.toHex());
    }

    /** Version 0.3 marked a pieces root, whatever file had it. @param whole the files that lie in the store itself */
    void takeOverMarks(List<StoreEntry> whole) throws IOException {
        for (StoreEntry entry : whole) {
            if (Files.exists(fetched.resolve(entry.root().toHex()))) {
                markWritten(entry.path, entry.root());
            }
        }
        if (Files.isDirectory(fetched)) { // A command keeps a store of its own there.
            try (Stream<Path> all = Files.list(fetched)) {
                for (Path mark : all.filter(
                                each -> String.valueOf(each.getFileName()).matches("\\p{XDigit}{64}"))
                        .toList()) {
                    Files.delete(mark);
                }
            }
        }
    }

    /** Whether no version that marks files had opened this store before. */
    boolean hadNoMarks() {
        return hadNoMarks;
    }

    /** The same bytes may come back under the same name, as a user's own copy. */
    void unmarkIfGone(Path file, Hash256 piecesRoot) throws IOException {
        written.delete(candidate(file, piecesRoot, true));
    }

    boolean isWritten(Path file, Hash256 piecesRoot) {
        return written.isWritten(candidate(file, piecesRoot, false));
    }

    /** Whether the store may delete a whole file to make room, or to use its name. */
    boolean mayEvict(Path file, Hash256 piecesRoot) {
        return written.mayDelete(candidate(file, piecesRoot, isNeeded(piecesRoot)));
    }

    /** Returns false if the whole file stays, because it is pinned or its user's. What still maps it is not disturbed. */
    boolean delete(Path file, Hash256 piecesRoot) throws IOException {
        return written.delete(candidate(file, piecesRoot, isPinned(piecesRoot)));
    }

    private static FileOwnership.Candidate candidate(Path file, Hash256 piecesRoot, boolean isNeeded) {
        return new FileOwnership.Candidate(
                file, piecesRoot.toHex(), StoredFile.isLoan(String.valueOf(file.getFileName())), isNeeded);
    }

    boolean isPinned(Hash256 piecesRoot) {
        return Files.exists(pins.resolve(piecesRoot.toHex()));
    }

    /** Returns whether the file is held or pinned, and so must stay. */
    boolean isNeeded(Hash256 piecesRoot) {
        return isPinned(piecesRoot) || !users(piecesRoot).isEmpty();
    }

    synchronized void hold(Hash256 piecesRoot, String user) throws IOException {
        users.computeIfAbsent(piecesRoot, _ -> new ArrayList<>()).add(user);
        writeUsers(piecesRoot);
        touched.remove(piecesRoot);
        touch(piecesRoot);
    }

    synchronized void release(Hash256 piecesRoot, String user) throws IOException {
        List<String> all = users.get(piecesRoot);
        if (all != null) {
            all.remove(user);
            if (all.isEmpty()) {
                users.remove(piecesRoot);
            }
            writeUsers(piecesRoot);
        }
    }

    /** Returns the file's users in this process. */
    synchronized List<String> users(Hash256 piecesRoot) {
        return List.copyOf(users.getOrDefault(piecesRoot, List.of()));
    }

    /** Returns the users that the store's owning process last wrote down. */
    List<String> writtenUsers(Hash256 piecesRoot) throws IOException {
        try {
            return Files.readAllLines(uses.resolve(piecesRoot.toHex()), StandardCharsets.UTF_8);
        } catch (NoSuchFileException nobody) {
            return List.of();
        }
    }

    /** Writes the users atomically, because another process that finds none may delete the file. */
    private void writeUsers(Hash256 piecesRoot) throws IOException {
        if (closed) {
            return;
        }
        List<String> all = users.getOrDefault(piecesRoot, List.of());
        Path file = uses.resolve(piecesRoot.toHex());
        if (all.isEmpty()) {
            Files.deleteIfExists(file);
        } else {
            byte[] lines = String.join("\n", all).getBytes(StandardCharsets.UTF_8);
            AtomicFile.write(file, ByteBuffer.wrap(lines));
        }
    }

    /** Marks the file as used now. The time is written at most twice a minute. */
    synchronized void touch(Hash256 piecesRoot) throws IOException {
        long now = System.nanoTime();
        Long before = touched.get(piecesRoot);
        if (closed || before != null && now - before < TOUCH_NANOS) {
            return;
        }
        touched.put(piecesRoot, now);
        Path file = used.resolve(piecesRoot.toHex());
        if (!Files.exists(file)) {
            Files.writeString(file, "");
        }
        Files.setLastModifiedTime(file, FileTime.from(Instant.now()));
    }

    /** When it was last used; the epoch if never. */
    Instant lastUse(Hash256 piecesRoot) {
        try {
            return Files.getLastModifiedTime(used.resolve(piecesRoot.toHex())).toInstant();
        } catch (IOException never) {
            return Instant.EPOCH;
        }
    }

    synchronized void forget(Hash256 piecesRoot) throws IOException {
        touched.remove(piecesRoot);
        Files.deleteIfExists(used.resolve(piecesRoot.toHex()));
        Files.deleteIfExists(pins.resolve(piecesRoot.toHex()));
    }
}
