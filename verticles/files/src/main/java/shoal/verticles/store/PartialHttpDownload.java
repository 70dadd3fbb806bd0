package shoal.verticles.store;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.WebAddress;
import shoal.verticles.disk.AtomicFile;

/**
 * A partial download of which only the URL is known. It is a directory named by the URL's hash, with the bytes so far
 * and a note on their version. One process at a time can lock it. All methods block.
 */
public final class PartialHttpDownload implements AutoCloseable {
    /** In a store. */
    static final String FOLDER = "web";

    private static final String BYTES = "part";
    private static final String NOTE = "note";

    private final Path directory;
    private final StoreLock lock;

    /**
     * A partial download, as {@code shoal ls} shows it.
     *
     * @param hash the hash of the URL
     * @param address the URL without its secret parts
     * @param size the whole file's size in bytes, or -1 if the server does not state it
     * @param mark the server's validator for this version; empty if it has none
     */
    public record Left(
            Path directory, String hash, String address, long size, long heldBytes, String mark, String name) {
        public Path path() {
            return directory.resolve(BYTES);
        }
    }

    private PartialHttpDownload(Path directory, StoreLock lock) {
        this.directory = directory;
        this.lock = lock;
    }

    /**
     * Opens and locks a URL's partial download, which may be empty.
     *
     * @param store the directory of a store, which need not be open
     * @param place the file's destination, for the message
     * @throws IOException in one line if another process is already fetching it
     */
    public static PartialHttpDownload take(Path store, URI address, Path place) throws IOException {
        String hash = Hash256.sha256(address.toString().getBytes(StandardCharsets.UTF_8))
                .toHex();
        Path directory =
                Files.createDirectories(store.resolve(FOLDER).resolve(hash)).toRealPath();
        return new PartialHttpDownload(directory, StoreLock.take(directory, place + " is being fetched"));
    }

    /** Where the bytes lie. */
    public Path path() {
        return directory.resolve(BYTES);
    }

    /** What is here, or null if nothing is. */
    public @Nullable Left left() throws IOException {
        return read(directory);
    }

    /**
     * Takes over a partial download of the same file under an earlier signature. Its URL must differ only in query or
     * login, and its entity tag, size and name must match.
     *
     * @throws IOException in one line if another process is still fetching it
     */
    public void takeOver(URI address, long size, String entityTag, String name) throws IOException {
        for (Path other : files(StoreFileMover.directoryOf(directory))) {
            Left left = other.equals(directory) ? null : read(other);
            if (left != null
                    && left.address.equals(WebAddress.shown(address))
                    && left.mark.equals(entityTag)
                    && left.size == size
                    && left.name.equals(name)) {
                try (var earlier = new PartialHttpDownload(other, StoreLock.take(other, name + " is being fetched"))) {
                    begin(address, size, entityTag, name);
                    Files.move(earlier.path(), path());
                }
                return;
            }
        }
    }

    /** Discards the bytes so far, and records the version that is now being fetched. */
    public void begin(URI address, long size, String mark, String name) throws IOException {
        Files.deleteIfExists(path());
        byte[] note = (WebAddress.shown(address) + "\n" + size + "\n" + mark + "\n" + name + "\n")
                .getBytes(StandardCharsets.UTF_8);
        AtomicFile.write(directory.resolve(NOTE), ByteBuffer.wrap(note));
    }

    /** Releases the lock. An empty download leaves nothing on disk. */
    @Override
    public void close() throws IOException {
        boolean empty = !Files.exists(path());
        if (empty) {
            for (Path file : files(directory)) {
                Files.deleteIfExists(file);
            }
        }
        lock.close();
        if (empty) {
            try {
                Files.deleteIfExists(directory);
            } catch (DirectoryNotEmptyException _) {
                // the next one has begun
            }
        }
    }

    /** Lists a store's partial downloads, whether abandoned or running. */
    static List<Left> list(Path store) throws IOException {
        var all = new ArrayList<Left>();
        for (Path directory : files(store.resolve(FOLDER))) {
            Left left = read(directory);
            if (left != null) {
                all.add(left);
            }
        }
        return all;
    }

    /** @throws IOException in one line if a process is fetching it */
    static void remove(Left left) throws IOException {
        String holder = StoreLock.holder(left.directory);
        if (!holder.isEmpty()) {
            throw new IOException(left.name() + " is being fetched by " + holder + ". Stop that process first.");
        }
        try (var part = new PartialHttpDownload(
                left.directory, StoreLock.take(left.directory, left.name() + " is being fetched"))) {
            Files.deleteIfExists(part.path());
        }
    }

    private static @Nullable Left read(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return null; // File managers leave files of their own in a store that they copy.
        }
        try {
            List<String> note = Files.readAllLines(directory.resolve(NOTE));
            long held = Files.size(directory.resolve(BYTES));
            return note.size() < 3
                    ? null
                    : new Left(
                            directory,
                            String.valueOf(directory.getFileName()),
                            note.get(0),
                            Long.parseLong(note.get(1)),
                            held,
                            note.get(2),
                            note.size() > 3
                                    ? note.get(3)
                                    : LinkText.decode(note.get(0)).replaceFirst(".*/", ""));
        } catch (NoSuchFileException | NumberFormatException nothing) {
            return null;
        }
    }

    private static List<Path> files(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> all = Files.list(directory)) {
            return all.sorted().toList();
        }
    }
}
