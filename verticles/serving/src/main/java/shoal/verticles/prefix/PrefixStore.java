package shoal.verticles.prefix;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.prefix.DamagedPrefixException;
import shoal.bridge.prefix.PrefixFile;
import shoal.bridge.prefix.PrefixView;
import shoal.bridge.prefix.PrefixWriter;
import shoal.bridge.prefix.SharedStage;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PrefixChain;
import shoal.codec.prefix.PrefixChoice;
import shoal.codec.prefix.PrefixHeader;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.prefix.StateKind;
import shoal.verticles.store.FileWriter;
import shoal.verticles.store.StoredFile;

/**
 * The prefix files of one machine: those that a user has made or added, and those that a node keeps by itself under a quota. The
 * directories are the only record, so other processes may add and delete files. Blocking; safe for several threads.
 */
public final class PrefixStore {
    /** The directory of made prefixes in the default store. */
    public static final String MADE_DIRECTORY = "prefixes";

    /** The directory of automatic ones in a node's store. */
    public static final String KEPT_DIRECTORY = "kept";

    public static final String MADE = ".prefix";
    private static final String KEPT = ".kept";

    private static final int MOST_FILES = 1024;

    /** A shorter common beginning is written again, so that it does not keep an unrelated file alive. */
    private static final int LEAST_CONTINUED = 512;

    /** A prefix never takes the last of a disk. */
    private static final long SPARE_BYTES = 64 << 20;

    private final Path made;
    private final @Nullable Path kept;
    private final long quotaBytes;
    private final Consumer<String> warn;
    private Map<Path, Entry> known = Map.of();

    /** @param used for a kept file its last use, and for a made one when it was written */
    public record Entry(Path path, PrefixHeader header, long size, FileTime used) {
        public boolean isMade() {
            return path.toString().endsWith(MADE);
        }
    }

    /** Fills a file whose header is given. */
    public interface Content {
        void writeTo(PrefixWriter writer) throws IOException;
    }

    /**
     * @param kept null on a machine that keeps none by itself
     * @param warn gets one line for each file that is dropped
     */
    public PrefixStore(Path made, @Nullable Path kept, long quotaBytes, Consumer<String> warn) {
        this.made = made;
        this.kept = kept;
        this.quotaBytes = quotaBytes;
        this.warn = warn;
    }

    /** All files with a sound header and size. Damaged ones are dropped on the way. */
    public synchronized List<Entry> entries() throws IOException {
        var now = new LinkedHashMap<Path, Entry>();
        for (Path path : Stream.concat(list(made, MADE).stream(), list(kept, KEPT).stream())
                .toList()) {
            try {
                now.put(path, entry(path));
            } catch (DamagedPrefixException damaged) {
                drop(damaged);
            } catch (NoSuchFileException | AccessDeniedException goneOrForeign) {
                now.remove(path);
            }
        }
        known = now;
        return List.copyOf(now.values());
    }

    private Entry entry(Path path) throws IOException {
        FileTime used = Files.getLastModifiedTime(path);
        Entry before = known.get(path);
        if (before != null && before.used().equals(used) && before.size() == Files.size(path)) {
            return before;
        }
        try (PrefixFile file = PrefixFile.open(path)) {
            return new Entry(path, file.header(), file.sizeBytes(), used);
        }
    }

    private static List<Path> list(@Nullable Path directory, String ending) throws IOException {
        if (directory == null || !Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(path -> path.toString().endsWith(ending) && Files.isRegularFile(path))
                    .sorted()
                    .toList();
        }
    }

    private void drop(DamagedPrefixException damaged) throws IOException {
        if (Files.deleteIfExists(damaged.file())) {
            warn.accept(damaged.getMessage() + ". It is dropped, and its prompt is read anew.");
        }
    }

    /** The files that have the beginning of a prompt, those that reach farthest first. */
    public List<PrefixChoice.Source<List<PrefixChain.Link<Path>>>> sources(StateKind kind, PageHashes prompt)
            throws IOException {
        return chains(kind, prompt).reversed().stream()
                .filter(chain -> chain.coverage() != null)
                .limit(PrefixMessage.MAX_COVERAGES)
                .map(chain -> new PrefixChoice.Source<>(chain.links(), Objects.requireNonNull(chain.coverage())))
                .toList();
    }

    private List<PrefixChain<Path>> chains(StateKind kind, PageHashes prompt) throws IOException {
        var files = new LinkedHashMap<Path, PrefixHeader>();
        entries().stream()
                .filter(entry -> entry.header().kind().equals(kind))
                .forEach(entry -> files.put(entry.path(), entry.header()));
        return PrefixChain.of(files, prompt);
    }

    /** From where on a further file must have these layers' pages. The files that it will continue count as used. */
    int continuation(StateKind kind, PageHashes prompt, LayerRange layers) throws IOException {
        PrefixChain<Path> longest = chains(kind, prompt).stream()
                .filter(chain -> chain.layers().contains(layers) && chain.positions() >= LEAST_CONTINUED)
                .max(Comparator.comparingInt(PrefixChain::positions))
                .orElse(null);
        if (longest == null) {
            return 0;
        }
        use(longest.links());
        return longest.positions();
    }

    /** A file is of no use without those before it, so the first counts as used last. */
    private static void use(List<PrefixChain.Link<Path>> links) throws IOException {
        for (PrefixChain.Link<Path> link : links.reversed()) {
            if (link.file().toString().endsWith(KEPT)) { // A seeder would hash a made file again after each use.
                Files.setLastModifiedTime(link.file(), FileTime.from(Instant.now()));
            }
        }
    }

    private PrefixView view(StateKind kind, PageHashes pages, LayerRange layers) throws IOException {
        var shares = PrefixChoice.shares(sources(kind, pages), layers, pages.positions(), _ -> true);
        if (shares.isEmpty()) {
            throw new IOException("no file here has layers " + layers + " of these " + pages.positions() + " tokens");
        }
        for (var share : shares) {
            use(share.holder());
        }
        return new PrefixView(pages.positions(), shares);
    }

    /** A sequence with all these pages, which the caller closes. A file that turns out damaged is dropped. */
    public SequenceMemory load(StateKind kind, PageHashes pages, SharedStage stage) throws IOException {
        try (PrefixView view = view(kind, pages, stage.stage().range())) {
            return view.load(stage);
        } catch (DamagedPrefixException damaged) {
            drop(damaged);
            throw damaged;
        }
    }

    /** Writes a file for another node with these layers and pages and nothing else. The caller deletes it. */
    Path cut(StateKind kind, PageHashes pages, LayerRange layers, int from) throws IOException {
        var random = new SecureRandom();
        var salt = new byte[Hash256.SIZE_BYTES];
        random.nextBytes(salt);
        try (PrefixView view = view(kind, pages, layers)) {
            var header = new PrefixHeader(
                            kind, layers, pages, view.snapshots(), view.parts(), List.of(), Hash256.of(salt))
                    .from(from);
            return write(
                    keptDirectory().resolve(Long.toHexString(random.nextLong()) + StoredFile.LOAN),
                    header,
                    view::copyTo);
        } catch (DamagedPrefixException damaged) {
            drop(damaged);
            throw damaged;
        }
    }

    /** Writes a prefix that stays until its user removes it. */
    public Path make(PrefixHeader header, Content content) throws IOException {
        return write(placeOfMade(header), header, content);
    }

    public Path placeOfMade(PrefixHeader header) throws IOException {
        return Files.createDirectories(made).resolve(header.name() + MADE);
    }

    /** Writes an automatic prefix. @throws IOException if the quota or the disk has no room; nothing is left of it then */
    public Path keep(PrefixHeader header, Content content) throws IOException {
        makeRoom(PrefixWriter.sizeBytes(header));
        Path path = write(placeOfKept(header), header, content);
        added(path, header);
        return path;
    }

    /** Moves a fetched file onto the shelf, if it is what was asked for. */
    void take(Path fetched, StateKind kind, PageHashes pages, LayerRange within) throws IOException {
        PrefixHeader header;
        try (PrefixFile file = PrefixFile.open(fetched)) {
            header = file.header();
        }
        if (!header.kind().equals(kind)
                || Collections.indexOfSubList(pages.hashes(), header.pages().hashes()) < 0
                || !within.contains(header.layers())) {
            throw new IOException("the lender sent another prefix than was asked for");
        }
        makeRoom(Files.size(fetched));
        added(Files.move(fetched, placeOfKept(header), StandardCopyOption.ATOMIC_MOVE), header);
    }

    private static Path write(Path target, PrefixHeader header, Content content) throws IOException {
        FileWriter.requireSpace(
                Objects.requireNonNull(target.getParent()),
                PrefixWriter.sizeBytes(header) + SPARE_BYTES,
                "a prefix of " + header.positions() + " tokens");
        try (var writer = new PrefixWriter(target, header)) {
            content.writeTo(writer);
            writer.finish();
        }
        return target;
    }

    private Path placeOfKept(PrefixHeader header) throws IOException {
        return keptDirectory().resolve(header.name() + "." + header.layers() + KEPT);
    }

    /** Only its owner may look into it, since the files reveal prompts. */
    private Path keptDirectory() throws IOException {
        Path directory = Objects.requireNonNull(kept);
        return directory.getFileSystem().supportedFileAttributeViews().contains("posix")
                ? Files.createDirectories(
                        directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")))
                : Files.createDirectories(directory);
    }

    /** @throws IOException if a file of this size could never be kept */
    void requireFits(long bytes) throws IOException {
        if (bytes > quotaBytes) {
            throw new IOException(String.format(
                    Locale.ROOT,
                    "it needs %,d bytes, and prefix.quotaBytes is %,d. Raise that to keep such prompts",
                    bytes,
                    quotaBytes));
        }
    }

    private synchronized void makeRoom(long bytes) throws IOException {
        requireFits(bytes);
        var oldestFirst = new ArrayDeque<>(entries().stream()
                .filter(entry -> !entry.isMade())
                .sorted(Comparator.comparing(Entry::used))
                .toList());
        long held = oldestFirst.stream().mapToLong(Entry::size).sum();
        while (held + bytes > quotaBytes || oldestFirst.size() >= MOST_FILES) {
            Entry oldest = oldestFirst.remove();
            Files.deleteIfExists(oldest.path());
            held -= oldest.size();
        }
    }

    /** Deletes the kept files that have nothing beyond the new one, and applies the quota to what was written meanwhile. */
    private synchronized void added(Path path, PrefixHeader header) throws IOException {
        Files.setLastModifiedTime(
                path, FileTime.from(Instant.now())); // The file system's own clock is coarser than that of uses.
        for (Entry entry : entries()) {
            PrefixHeader older = entry.header();
            if (!entry.isMade()
                    && !entry.path().equals(path)
                    && older.kind().equals(header.kind())
                    && header.layers().contains(older.layers())
                    && header.pages().common(older.pages()) == older.positions()
                    && header.snapshots().containsAll(older.snapshots())) {
                Files.deleteIfExists(entry.path());
            }
        }
        makeRoom(0);
    }

    /** Deletes the automatic prefixes of some models. */
    synchronized void purge(Predicate<Hash256> model) throws IOException {
        for (Entry entry : entries()) {
            if (!entry.isMade() && model.test(entry.header().kind().model())) {
                Files.deleteIfExists(entry.path());
            }
        }
    }

    /** Deletes what a node that was killed has left, and applies a quota that was lowered. */
    void tidy() throws IOException {
        for (String ending : List.of(PrefixWriter.UNFINISHED, StoredFile.LOAN)) {
            for (Path left : list(kept, ending)) {
                Files.deleteIfExists(left);
            }
        }
        makeRoom(0);
    }
}
