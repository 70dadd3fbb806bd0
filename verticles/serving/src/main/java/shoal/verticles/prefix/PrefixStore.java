package shoal.verticles.prefix;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.KvDiskEviction.Relation;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixChain;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.PrefixMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.prefix.DamagedPrefixException;
import shoal.engine.prefix.PrefixFile;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.PrefixView;
import shoal.engine.prefix.PrefixWriter;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.config.Profile;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.store.StoreFileMover;
import shoal.verticles.store.StoredFile;

/**
 * The prefix files of one machine: those that a user has made or added, and the conversations that a node keeps by itself
 * ({@link KvDiskCache}). The directories are the only record. Blocking; safe for several threads.
 */
public final class PrefixStore {
    /** The directory of made prefixes in the default store. */
    public static final String MADE_DIRECTORY = "prefixes";

    public static final String MADE = ".prefix";

    /** A prefix never takes the last of a disk. */
    private static final long SPARE_BYTES = 64 << 20;

    private final PrefixFolder made;
    final KvDiskCache kept;

    /** @param used for a kept file its last use, and for a made one when it was written */
    public record Entry(Path path, PrefixHeader header, long size, FileTime used) {
        public boolean isMade() {
            return path.toString().endsWith(MADE);
        }

        KvCacheFileName label() {
            return KvCacheFileName.of(String.valueOf(path.getFileName()));
        }
    }

    /** Fills a file whose header is given. */
    public interface Content {
        void writeTo(PrefixWriter writer) throws IOException;
    }

    /** A temporary file for another node. Its holder deletes it, and closes its room. */
    record Cut(Path path, KvDiskCache.Reservation room) {}

    /** For a command, which keeps nothing by itself. @param warn gets one line for each file that is dropped */
    public PrefixStore(Path made, Consumer<String> warn) {
        this(made, made, new Profile.Prefix(0L, 0, 0, null), new KvRetentionPolicy() {}, warn);
    }

    PrefixStore(Path made, Path kept, Profile.Prefix settings, KvRetentionPolicy rules, Consumer<String> warn) {
        this.made = new PrefixFolder(made, MADE, warn);
        this.kept = new KvDiskCache(new PrefixFolder(kept, KvCacheFolder.KEPT, warn), settings, rules);
    }

    /** The files in a node's {@link KvCacheFolder}. */
    public static List<Entry> keptIn(Path folder, Consumer<String> warn) throws IOException {
        return new PrefixFolder(folder, KvCacheFolder.KEPT, warn).entries();
    }

    /** Deletes the files there that may be of any swarm, since an earlier version has written them. */
    public static void deleteUnowned(Path folder) throws IOException {
        KvCacheFolder.deleteKept(folder, name -> KvCacheFileName.of(name).isUnowned());
    }

    /** Deletes the files there of the clients without a person's key. */
    public static void deleteCommon(Path folder) throws IOException {
        KvCacheFolder.deleteKept(
                folder, name -> KvCacheFileName.of(name).owner().id().equals(CacheOwners.COMMON));
    }

    /** All files with a sound header and size. Damaged ones are dropped on the way. */
    public List<Entry> entries() throws IOException {
        return Stream.concat(made.entries().stream(), kept.entries().stream()).toList();
    }

    /**
     * The files that keep their model's KV cache at F16, where auto would mean int8: made prefixes, and conversations that an earlier
     * version has kept. Later conversations do not count, or a model could never leave F16.
     */
    public List<PrefixHeader> inF16() throws IOException {
        return entries().stream()
                .filter(entry -> entry.isMade() || entry.label().isUnowned())
                .map(Entry::header)
                .filter(header -> header.kind().cache().equals(CacheType.F16.label()))
                .toList();
    }

    /** The models of {@link #inF16}. */
    public List<Hash256> modelsInF16() throws IOException {
        return inF16().stream().map(header -> header.kind().model()).distinct().toList();
    }

    /** Take it when the work on a cache begins, so that a clearing in between declines the file. It does not block. */
    public KvCacheOwner owner(String scope) {
        return kept.owner(scope);
    }

    /** Whether this machine keeps files of these layers at all. It does not block. */
    public boolean admits(Hash256 model, LayerRange layers) {
        return kept.admits(model, layers);
    }

    /** The files that have the beginning of a prompt, those that reach farthest first. */
    public List<PrefixChoice.Source<List<PrefixChain.Link<Path>>>> sources(StateKind kind, PageHashes prompt)
            throws IOException {
        return match(kind, prompt).sources();
    }

    private Match match(StateKind kind, PageHashes prompt) throws IOException {
        var files = new HashMap<Path, Entry>();
        var headers = new LinkedHashMap<Path, PrefixHeader>();
        for (Entry entry : entries()) {
            if (entry.header().kind().equals(kind)) {
                files.put(entry.path(), entry);
                headers.put(entry.path(), entry.header());
            }
        }
        return new Match(files, PrefixChain.of(headers, prompt));
    }

    /** The chains of one prompt. Their paths hold only within the monitor of {@link #kept}. */
    private record Match(Map<Path, Entry> files, List<PrefixChain<Path>> chains) {
        /** Each range of layers has its longest chain among them, however many files the others have. */
        List<PrefixChoice.Source<List<PrefixChain.Link<Path>>>> sources() {
            var counts = new HashMap<LayerRange, Integer>();
            var byRank = new TreeMap<Integer, List<PrefixChain<Path>>>();
            chains.reversed().stream()
                    .filter(chain -> chain.coverage() != null)
                    .sorted(Comparator.comparingInt(
                            chain -> -Objects.requireNonNull(chain.coverage()).positions()))
                    .forEachOrdered(chain -> byRank.computeIfAbsent(
                                    counts.merge(chain.layers(), 1, Integer::sum), _ -> new ArrayList<>())
                            .add(chain));
            return byRank.values().stream()
                    .flatMap(List::stream)
                    .limit(PrefixMessage.MAX_COVERAGES)
                    .map(chain -> new PrefixChoice.Source<>(chain.links(), Objects.requireNonNull(chain.coverage())))
                    .toList();
        }

        Optional<PrefixChain<Path>> longest(LayerRange layers, int least) {
            return chains.stream()
                    .filter(chain -> chain.layers().contains(layers) && chain.positions() >= least)
                    .max(Comparator.comparingInt(PrefixChain::positions));
        }

        /** The files that one from this position on continues. */
        List<Entry> before(LayerRange layers, int first) throws IOException {
            return first == 0
                    ? List.of()
                    : entries(longest(layers, first)
                            .orElseThrow(() -> new IOException("the file that it continues is gone"))
                            .links()
                            .stream()
                            .filter(link -> link.first() < first));
        }

        List<Entry> entries(Stream<PrefixChain.Link<Path>> links) {
            return links.map(PrefixChain.Link::file)
                    .distinct()
                    .map(path -> Objects.requireNonNull(files.get(path)))
                    .toList();
        }
    }

    /** From where on a further file must have these layers' pages. */
    public int continuation(StateKind kind, PageHashes prompt, LayerRange layers) throws IOException {
        return match(kind, prompt)
                .longest(layers, KvTransferPlanner.LEAST_CONTINUED)
                .map(PrefixChain::positions)
                .orElse(0);
    }

    /** @param restores whether a stage here goes on from the files, which makes them first copies */
    private PrefixView view(StateKind kind, PageHashes pages, LayerRange layers, boolean restores) throws IOException {
        synchronized (kept) {
            Match match = match(kind, pages);
            if (restores) {
                kept.use(
                        match.entries(shares(match, pages, layers).stream().flatMap(share -> share.holder().stream())),
                        label -> new KvCacheFileName(label.owner(), false, label.first()));
                match = match(kind, pages);
            }
            return new PrefixView(pages.positions(), shares(match, pages, layers));
        }
    }

    private static List<PrefixChoice.Share<List<PrefixChain.Link<Path>>>> shares(
            Match match, PageHashes pages, LayerRange layers) throws IOException {
        var shares = PrefixChoice.shares(match.sources(), layers, pages.positions(), _ -> true);
        if (shares.isEmpty()) {
            throw new IOException("no file here has layers " + layers + " of these " + pages.positions() + " tokens");
        }
        return shares;
    }

    /** A sequence with all these pages, which the caller closes. A file that turns out damaged is dropped. */
    public SequenceMemory load(StateKind kind, PageHashes pages, SharedStage stage) throws IOException {
        return load(kind, pages, stage, _ -> {});
    }

    /** @param progress takes each position that is reached */
    SequenceMemory load(StateKind kind, PageHashes pages, SharedStage stage, IntConsumer progress) throws IOException {
        try (PrefixView view = view(kind, pages, stage.stage().range(), true)) {
            return view.load(stage, progress);
        } catch (DamagedPrefixException damaged) {
            made.drop(damaged);
            throw damaged;
        }
    }

    /** Fills in the first of these pages, as far as the files reach. It needs no snapshot. Returns the position after them. */
    int read(StateKind kind, PageHashes prompt, LayerRange layers, KeyValuePages pages) throws IOException {
        int end = pages.first();
        try {
            PrefixView view;
            synchronized (kept) {
                if (!(match(kind, prompt).longest(layers, end + 1).orElse(null) instanceof PrefixChain<Path> chain)) {
                    return end;
                }
                end = Math.min(chain.positions(), end + pages.positions());
                view = new PrefixView(end, List.of(new PrefixChoice.Share<>(chain.links(), layers)));
            }
            try (view) {
                if (!view.parts().equals(PrefixStates.parts(layers, pages.shape()))) {
                    return pages.first();
                }
                view.read(pages);
                return end;
            }
        } catch (DamagedPrefixException damaged) {
            made.drop(damaged);
            throw damaged;
        }
    }

    /** Writes a file with these layers and pages and nothing else. */
    Cut cut(StateKind kind, PageHashes pages, LayerRange layers, int from, KvCacheOwner owner) throws IOException {
        var salt = new byte[Hash256.SIZE_BYTES];
        new SecureRandom().nextBytes(salt);
        try (PrefixView view = view(kind, pages, layers, false)) {
            var header = new PrefixHeader(
                            kind, layers, pages, view.snapshots(), view.parts(), List.of(), Hash256.of(salt))
                    .from(from);
            KvDiskCache.Reservation room = reserve(
                    new KvDiskCache.Wish(kind, pages, layers, owner, KvDiskCache.Purpose.LOAN),
                    PrefixWriter.sizeBytes(header),
                    0);
            try {
                return new Cut(write(kept.temporary(StoredFile.LOAN), header, view::copyTo), room);
            } catch (IOException | RuntimeException failure) {
                room.close();
                throw failure;
            }
        } catch (DamagedPrefixException damaged) {
            made.drop(damaged);
            throw damaged;
        }
    }

    /** Writes a prefix that stays until its user removes it. */
    public Path make(PrefixHeader header, Content content) throws IOException {
        return write(placeOfMade(header), header, content);
    }

    public Path placeOfMade(PrefixHeader header) throws IOException {
        return Files.createDirectories(made.directory()).resolve(header.name() + MADE);
    }

    /**
     * Writes a part of a conversation.
     *
     * @param header of the file, which may continue others
     * @param prompt the conversation's pages from its start
     * @throws IOException if a rule or the room declines it, before or after the writing; nothing is left of it then
     */
    public Path keep(PrefixHeader header, PageHashes prompt, KvCacheOwner owner, boolean isMirror, Content content)
            throws IOException {
        var wish = new KvDiskCache.Wish(
                header.kind(),
                prompt,
                header.layers(),
                owner,
                isMirror ? KvDiskCache.Purpose.MIRROR : KvDiskCache.Purpose.FIRST_COPY);
        try (KvDiskCache.Reservation room =
                reserve(wish, PrefixWriter.sizeBytes(header), firstPosition(header, wish))) {
            Path written = write(kept.temporary(PrefixWriter.UNFINISHED), header, content);
            try {
                return take(written, room);
            } finally {
                Files.deleteIfExists(written);
            }
        }
    }

    /** Makes room for a file. @param first where it will begin, or 0 if that is unknown @throws IOException if it is declined */
    KvDiskCache.Reservation reserve(KvDiskCache.Wish wish, long bytes, int first) throws IOException {
        long diskBytes = kept.diskBytes();
        synchronized (kept) {
            Match match = match(wish.kind(), wish.prompt());
            var related = new HashMap<Path, Relation>();
            match.chains.stream()
                    .filter(chain -> chain.positions()
                            >= Math.min(
                                    KvTransferPlanner.LEAST_CONTINUED,
                                    wish.prompt().positions()))
                    .collect(Collectors.toMap(
                            PrefixChain::layers,
                            chain -> chain,
                            BinaryOperator.maxBy(Comparator.comparingInt(PrefixChain::positions))))
                    .forEach((_, chain) ->
                            chain.links().forEach(link -> related.put(link.file(), Relation.SAME_CONVERSATION)));
            match.before(wish.layers(), first).forEach(entry -> related.put(entry.path(), Relation.CONTINUED));
            return kept.reserve(wish, bytes, related, diskBytes);
        }
    }

    /** Moves a finished file into its room, if it is what that was made for. */
    Path take(Path finished, KvDiskCache.Reservation room) throws IOException {
        Entry entry;
        try (PrefixFile file = PrefixFile.open(finished)) {
            entry = new Entry(finished, file.header(), file.sizeBytes(), Files.getLastModifiedTime(finished));
        }
        int first = firstPosition(entry.header, room.wish);
        Path place;
        synchronized (kept) {
            place = kept.commit(
                    room,
                    entry,
                    first,
                    match(room.wish.kind(), room.wish.prompt()).before(entry.header.layers(), first));
        }
        kept.shrinkTo(kept.diskBytes()); // A model may have come meanwhile.
        return place;
    }

    private static int firstPosition(PrefixHeader header, KvDiskCache.Wish wish) throws IOException {
        int page = Collections.indexOfSubList(
                wish.prompt().hashes(), header.pages().hashes());
        if (page < 0 || !header.kind().equals(wish.kind()) || !wish.layers().contains(header.layers())) {
            throw new IOException("the file has another prefix than was asked for");
        }
        return page * PageHashes.PAGE_POSITIONS;
    }

    private static Path write(Path target, PrefixHeader header, Content content) throws IOException {
        StoreFileMover.requireSpace(
                Objects.requireNonNull(target.getParent()),
                PrefixWriter.sizeBytes(header) + SPARE_BYTES,
                "a prefix of " + header.positions() + " tokens");
        try (var writer = new PrefixWriter(target, header)) {
            content.writeTo(writer);
            writer.finish();
        }
        return target;
    }
}
