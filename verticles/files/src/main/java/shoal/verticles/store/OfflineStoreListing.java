package shoal.verticles.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;

/**
 * Lists a store on disk without opening it, so it also works while another process has the store open. It hashes only
 * the complete files of a store that was moved, copied or restored. All methods block.
 */
public final class OfflineStoreListing {
    /** Matches a prefix of a hash. */
    private static final String DIGITS = "[0-9a-f]{6,64}";

    private final Path root;
    private final Path shards;
    private final StoreSidecarFiles notes;
    private final String openIn;

    /**
     * One file.
     *
     * @param heldBytes verified bytes, or those that are claimed for a partial file
     * @param elsewhere whether it lies outside of the store and is only known here
     * @param users what uses it in the process that has the store open
     * @param lastUse the epoch if never
     */
    public record Item(
            Path path,
            Metainfo metainfo,
            long heldBytes,
            boolean elsewhere,
            boolean pinned,
            List<String> users,
            Instant lastUse) {
        /** Whether this is its name, or the first digits of its info-hash or pieces root. */
        public boolean isCalled(String what) {
            String digits = what.toLowerCase(Locale.ROOT);
            return metainfo.name().equals(what)
                    || digits.matches(DIGITS)
                            && (metainfo.piecesRoot().toHex().startsWith(digits)
                                    || metainfo.infoHash().toHex().startsWith(digits));
        }

        public boolean isWhole() {
            return heldBytes == metainfo.length() && !metainfo.isProvisional();
        }
    }

    private OfflineStoreListing(Path root, Path shards, String openIn) {
        this.root = root;
        this.shards = shards;
        this.openIn = openIn;
        notes = new StoreSidecarFiles(root);
    }

    /** @throws IOException in one line if there is no such directory */
    public static OfflineStoreListing open(Path root, Path shards) throws IOException {
        if (!Files.isDirectory(root)) {
            throw new IOException(root + " is no directory. Name the store with --store, or a profile with --config.");
        }
        Path directory = root.toRealPath();
        return new OfflineStoreListing(
                directory,
                Files.isDirectory(shards) ? shards.toRealPath() : shards.toAbsolutePath(),
                StoreLock.holder(directory));
    }

    /** A store that has not been made yet, and so holds nothing. */
    public static OfflineStoreListing absent(Path root) {
        return new OfflineStoreListing(root.toAbsolutePath(), root.resolve("shards"), "");
    }

    public Path root() {
        return root;
    }

    /** The process that has it open, as text; empty if none has. */
    public String openIn() {
        return openIn;
    }

    /** All files that are as they were when they were hashed, by name. */
    public List<Item> items() throws IOException {
        var items = new ArrayList<Item>();
        var whole = new FileHashCache(root.resolve("known"), shards, () -> new FileHasher(BlockHashers.best()));
        for (CachedFileHashes known : whole.current(openIn.isEmpty())) {
            items.add(item(
                    known.path(),
                    known.metainfo(),
                    known.metainfo().length(),
                    !StoreFileMover.liesIn(shards, known.path())));
        }
        for (Path file : files("partial", "meta")) {
            Item partial = partial(file);
            if (partial != null) {
                items.add(partial);
            }
        }
        items.sort(Comparator.comparing((Item item) -> item.metainfo().name())
                .thenComparing(item -> item.metainfo().piecesRoot()));
        return items;
    }

    /** Lists the unfinished downloads by URL, whose hashes are not known yet. */
    public List<PartialHttpDownload.Left> fromWeb() throws IOException {
        return PartialHttpDownload.list(root);
    }

    /** Directories in this one that are stores of their own, such as those of several nodes on one machine. */
    public List<Path> storesBelow() throws IOException {
        try (Stream<Path> all = Files.isDirectory(root) ? Files.list(root) : Stream.empty()) {
            return all.filter(path -> Files.isDirectory(path.resolve("known"))
                            || Files.isDirectory(path.resolve(PartialHttpDownload.FOLDER)))
                    .sorted()
                    .toList();
        }
    }

    private @Nullable Item partial(Path meta) {
        try {
            Metainfo metainfo = Metainfo.parseStored(Files.readAllBytes(meta));
            String name = metainfo.piecesRoot().toHex();
            Path data = meta.resolveSibling(name + ".data");
            if (!Files.exists(data)) {
                return null;
            }
            var claimed = PieceResumeData.claimed(
                    meta.resolveSibling(name + ".map"),
                    meta.resolveSibling(name + ".log"),
                    metainfo.piecesRoot(),
                    metainfo.pieces().count());
            return item(data, metainfo, new StoredFile(data, metainfo, claimed).heldBytes(), false);
        } catch (IOException | MalformedException goneOrTorn) {
            return null;
        }
    }

    private Item item(Path path, Metainfo metainfo, long held, boolean elsewhere) throws IOException {
        Hash256 piecesRoot = metainfo.piecesRoot();
        return new Item(
                path,
                metainfo,
                held,
                elsewhere,
                notes.isPinned(piecesRoot),
                openIn.isEmpty() ? List.of() : notes.writtenUsers(piecesRoot),
                notes.lastUse(piecesRoot));
    }

    private List<Path> files(String directory, String ending) throws IOException {
        Path place = root.resolve(directory);
        return Files.isDirectory(place) ? StoreFileMover.list(place, ending) : List.of();
    }

    /**
     * The one file that a name, an info-hash, a pieces root, or the first digits of one means.
     *
     * @throws IOException in one line if there is none, or several
     */
    public Item find(String what) throws IOException {
        List<Item> found = items().stream().filter(item -> item.isCalled(what)).toList();
        if (found.size() == 1) {
            return found.getFirst();
        }
        throw new IOException(
                found.isEmpty()
                        ? "'" + what + "' is not in " + root + "; shoal ls shows what is."
                        : "'" + what + "' means " + found.size() + " files; name one by its hash: "
                                + found.stream()
                                        .map(item ->
                                                item.metainfo().piecesRoot().toHex())
                                        .toList()
                                + ".");
    }

    /**
     * The one of {@link #fromWeb} that a name, which no other file here has, or the first digits of its address' hash mean; null if
     * none does.
     *
     * @throws IOException in one line if several do
     */
    public PartialHttpDownload.@Nullable Left findFromWeb(String what) throws IOException {
        String digits = what.toLowerCase(Locale.ROOT);
        boolean isHash = digits.matches(DIGITS);
        List<PartialHttpDownload.Left> found = fromWeb().stream()
                .filter(left ->
                        left.name().equals(what) || isHash && left.hash().startsWith(digits))
                .toList();
        if (found.isEmpty()
                || items().stream().anyMatch(item -> item.metainfo().name().equals(what))) {
            return null;
        }
        if (found.size() > 1) {
            throw new IOException("'" + what + "' means " + found.size() + " files; name one by its hash: "
                    + found.stream().map(PartialHttpDownload.Left::hash).toList() + ".");
        }
        return found.getFirst();
    }

    /**
     * Deletes an unfinished download.
     *
     * @throws IOException in one line if a process is still fetching it
     */
    public void remove(PartialHttpDownload.Left left) throws IOException {
        PartialHttpDownload.remove(left);
    }

    /** Pins a file against eviction, or unpins it. This works while a process has the store open. */
    public void pin(Item item, boolean pinned) throws IOException {
        notes.pin(item.metainfo().piecesRoot(), pinned);
    }

    /** Whether {@link #remove} would delete it, and not only forget it. */
    public boolean isWritten(Item item) {
        return !item.elsewhere()
                && (!StoreFileMover.liesIn(shards, item.path())
                        || notes.isWritten(item.path(), item.metainfo().piecesRoot()));
    }

    /**
     * Deletes a file; one that Shoal did not write into this store is only forgotten. While a process has the store open, a complete file is
     * deleted anyway, and that process notices.
     *
     * @throws IOException in one line if it is in use or pinned, or still downloading
     */
    public void remove(Item item) throws IOException {
        String name = item.metainfo().name();
        if (item.pinned()) {
            throw new IOException(name + " is pinned. Unpin it first: shoal pin --off " + name);
        }
        if (!item.users().isEmpty()) {
            throw new IOException(name + " is in use by " + openIn + ": " + String.join(", ", item.users())
                    + ". Stop that, or unload the layers, first.");
        }
        if (openIn.isEmpty()) {
            try (ModelFileStore store = ModelFileStore.open(root, shards, BlockHasher.plain())) {
                store.remove(item.metainfo().piecesRoot());
            }
        } else if (!isWritten(item)) {
            throw new IOException(name + " lies at " + item.path() + " and is served by " + openIn
                    + ". Delete it there, or stop that process first.");
        } else if (item.isWhole()) {
            notes.delete(item.path(), item.metainfo().piecesRoot());
        } else {
            throw new IOException(name + " is partial and known to " + openIn + ". Stop that process first.");
        }
    }
}
