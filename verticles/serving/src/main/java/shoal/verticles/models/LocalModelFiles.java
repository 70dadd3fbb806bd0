package shoal.verticles.models;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.ModelPreset;
import shoal.core.models.DiskKeeper;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelFiles;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.disk.BusyFiles;
import shoal.verticles.disk.FileLink;
import shoal.verticles.hub.DownloadOwnership;
import shoal.verticles.hub.MovedFiles;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.GgufListing;
import shoal.verticles.store.GgufTruncationCheck;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.SplitGgufView;
import shoal.verticles.store.StoredFile;

/** The files of the swarm's models on this machine, in the store and outside it. It is thread-safe, and all methods block. */
final class LocalModelFiles {
    private final ModelFileStore store;
    private final CommandBus bus;
    private final ModelListRecord book;
    private final DownloadOwnership cache;
    private final PersistentJsonList<Claim> claims;
    private final PersistentJsonList<Pulled> pulled;
    private final PersistentJsonList<PulledSource> sources;
    private final Path claimsFile;
    private final Path links;
    private final Path downloads;
    private final Map<String, String> variables;
    private final Set<Hash256> unrestored = ConcurrentHashMap.newKeySet();

    /**
     * @param paths the real paths of the file or its parts
     * @param caches as {@link DownloadOwnership#places} gave them, if Shoal wrote the file. A later start may have other variables
     * @param looks the size and time of each part of a set when it was hashed. The store keeps track of a single file
     */
    record Claim(
            String hash,
            String name,
            List<String> paths,
            @Nullable Map<String, String> caches,
            @Nullable String looks) implements DiskKeeper.Claim {
        Claim named(String other) {
            return new Claim(hash, other, paths, caches, looks);
        }

        @Override
        public Hash256 root() {
            return Hash256.parse(hash);
        }

        List<Path> files() {
            return paths.stream().map(Path::of).toList();
        }
    }

    /**
     * Where a name's file was last pulled from. Its claim and its link go as soon as that file changes.
     *
     * @param wasDeleted whether the swarm has been told that the file is gone. A later file at this path is then not saved over it
     */
    record Pulled(String name, String hash, String path, boolean wasDeleted) {}

    LocalModelFiles(ModelFileStore store, CommandBus bus, ModelListRecord book, Map<String, String> variables)
            throws IOException {
        this.store = store;
        this.bus = bus;
        this.book = book;
        this.variables = variables;
        claimsFile = new SwarmSwitch(
                        Objects.requireNonNull(book.folder().toAbsolutePath().getParent()))
                .claimsFile();
        claims = new PersistentJsonList<>(claimsFile, Claim[].class);
        pulled = new PersistentJsonList<>(book.folder().resolve("pulled.json"), Pulled[].class);
        sources = new PersistentJsonList<>(book.folder().resolve("sources.json"), PulledSource[].class);
        links = Files.createDirectories(book.pulledLinks());
        downloads = Files.createDirectories(book.folder().resolve("downloads")).toRealPath();
        cache = new DownloadOwnership(variables, downloads);
        followMoves(new MovedFiles(
                variables, Objects.requireNonNull(book.folder().toAbsolutePath().getParent())));
        for (Claim claim : claims.all()) {
            register(claim); // An earlier version has not, or the note was cleared away.
        }
    }

    private void followMoves(MovedFiles moved) throws IOException {
        for (Claim claim : claims.all()) {
            var paths = new ArrayList<String>();
            for (Path file : claim.files()) {
                paths.add(moved.now(file).toString());
            }
            if (!paths.equals(claim.paths)) {
                claims.replace(
                        claim::equals,
                        new Claim(claim.hash, claim.name, paths, claim.caches == null ? null : cache.places(), null));
            }
        }
        moved.relink(links);
        moved.relink(store.shardsDirectory());
    }

    /** Refuses a download to a place that the store could not serve it from. */
    void requireLinks(Path place) throws IOException {
        FileLink.requirePossible(links, existing(place));
    }

    /** The folder that is missing, where a file has gone with its folder, as with a disk, and no piece has come again; else null. */
    @Nullable Path missingFolder(Hash256 root) {
        return hasOriginal(root)
                        || store.find(root)
                                .filter(file -> Files.exists(file.path()))
                                .isPresent()
                ? null
                : claimsOf(root).stream()
                        .flatMap(claim -> claim.files().stream().limit(1))
                        .flatMap(file -> Stream.iterate(
                                file.getParent(), folder -> folder != null && !Files.exists(folder), Path::getParent)
                                .reduce((_, above) -> above)
                                .stream())
                        .findFirst()
                        .orElse(null);
    }

    /** Notes the user's path of a pull, and returns the note of the last one under this name. */
    synchronized Optional<Pulled> notePull(String name, Hash256 root, String path) {
        Optional<Pulled> last = pulled.all().stream()
                .filter(earlier -> earlier.name.equals(name))
                .findFirst();
        pulled.replace(earlier -> earlier.name.equals(name), new Pulled(name, root.toHex(), path, false));
        return last;
    }

    void noteSource(PulledSource source) {
        sources.replace(
                earlier -> ModelName.areSame(earlier.name(), source.name())
                        || book.list()
                                .find(earlier.name())
                                .filter(entry -> !entry.isListed())
                                .isPresent(),
                source);
    }

    /** Empty if another machine has pulled these weights, or an earlier version. */
    Optional<PulledSource> sourceOf(ModelEntry entry) {
        return sources.all().stream()
                .filter(source -> ModelName.areSame(source.name(), entry.name())
                        && entry.files() instanceof ModelFiles files
                        && files.root().toHex().equals(source.hash()))
                .findFirst();
    }

    private void noteIfDeleted(Hash256 root) {
        for (Pulled note : pulled.all()) {
            if (!note.wasDeleted && root.toHex().equals(note.hash) && Files.notExists(Path.of(note.path))) {
                pulled.replace(note::equals, new Pulled(note.name, note.hash, note.path, true));
            }
        }
    }

    /** The folder for what is downloaded past the hub's cache. */
    Path downloads() {
        return downloads;
    }

    boolean isOnHub(URI address) {
        return cache.isOnHub(address);
    }

    List<Claim> claims() {
        return claims.all();
    }

    /** The same bytes may lie in several places, each with a claim of its own. */
    private List<Claim> claimsOf(Hash256 root) {
        return claims().stream().filter(claim -> claim.root().equals(root)).toList();
    }

    /** Notes that the list has a file under this name. */
    synchronized void claim(Hash256 root, String name) {
        List<Claim> earlier = claimsOf(root);
        if (earlier.isEmpty()) {
            put(new Claim(root.toHex(), name, List.of(), null, null));
        }
        earlier.forEach(claim -> put(claim.named(name)));
    }

    private void put(Claim claim) {
        claims.replace(
                other -> other.hash.equals(claim.hash) && (other.paths.isEmpty() || other.paths.equals(claim.paths)),
                claim);
    }

    static List<Path> partsOf(Path file) {
        return SplitSet.fileNames(String.valueOf(file.getFileName())).stream()
                .map(file::resolveSibling)
                .toList();
    }

    /** Serves a file or a set where it lies, as {@code file}. */
    FileEntry serve(String name, String file, List<Path> parts) throws IOException {
        return serve(name, file, parts, _ -> {});
    }

    FileEntry serve(String name, String file, List<Path> parts, Consumer<Progress> progress) throws IOException {
        // Sets are joined only in the folders that the piece server watches.
        List<Path> places = partsOf(
                parts.size() == 1
                        ? Files.createDirectories(links).resolve(file)
                        : store.shardsDirectory()
                                .resolve(file.replaceFirst("\\.gguf$", "")
                                        + String.format(Locale.ROOT, "-00001-of-%05d.gguf", parts.size())));
        for (int part = 0; part < parts.size(); part++) {
            FileLink.make(places.get(part), parts.get(part).toRealPath());
        }
        return adopt(name, file, places, parts, progress);
    }

    /** Describes a file that {@code up} has linked; empty until the piece server has hashed it. */
    Optional<FileEntry> named(String name, String file) throws IOException {
        List<Path> parts = partsOf(book.namedLinks().resolve(file));
        List<String> whole = store.list().stream()
                .filter(StoredFile::isWhole)
                .map(stored -> stored.metainfo().name())
                .toList();
        return parts.stream().allMatch(Files::exists) && whole.containsAll(SplitSet.fileNames(file))
                ? Optional.of(
                        adopt(name, Objects.requireNonNullElse(SplitSet.joinedName(file), file), parts, parts, _ -> {}))
                : Optional.empty();
    }

    private FileEntry adopt(String name, String file, List<Path> places, List<Path> parts, Consumer<Progress> progress)
            throws IOException {
        var hashed = new ArrayList<Metainfo>();
        var paths = new ArrayList<String>();
        for (int part = 0; part < parts.size(); part++) {
            hashed.add(store.adoption().adopt(places.get(part), progress).metainfo());
            paths.add(parts.get(part).toRealPath().toString());
        }
        Metainfo whole = parts.size() == 1
                ? hashed.getFirst()
                : new SplitGgufView(
                                store, hashed.stream().map(Metainfo::piecesRoot).toList())
                        .metainfo(file, progress);
        Map<String, String> caches = claims().stream()
                .filter(earlier -> earlier.paths.equals(paths))
                .flatMap(earlier -> Stream.ofNullable(earlier.caches))
                .findFirst()
                .orElse(null);
        if (caches == null && cache.isOwn(Path.of(paths.getFirst()))) {
            caches = cache.places();
        }
        var claim =
                new Claim(whole.piecesRoot().toHex(), name, paths, caches, parts.size() > 1 ? looksOf(parts) : null);
        put(claim);
        register(claim);
        bus.tell(
                BusAddresses.FILE_STORED,
                new TransferMessage.FileStored(
                        whole.piecesRoot(), whole.infoHash().hash(), whole.name(), whole.length()));
        return entryOf(whole);
    }

    static FileEntry entryOf(Metainfo file) {
        return new FileEntry(file.infoHash().hash(), file.piecesRoot(), file.name(), file.length());
    }

    /** Serves a file again that the store has forgotten, as when {@code up} no longer links the original of a copy. */
    void restore(Hash256 root, String file) throws IOException {
        try {
            for (Claim claim : claimsOf(root)) {
                boolean isServed = claim.paths.size() == 1
                        ? store.find(root).filter(StoredFile::isWhole).isPresent()
                        : !linksTo(claim.files()).isEmpty() && isUnchanged(claim);
                if (!isServed
                        && isHere(claim)
                        && !serve(claim.name, file, claim.files()).piecesRoot().equals(root)) {
                    forget(claim); // Its user has changed it.
                }
            }
        } finally {
            if (hasWhole(root) || !hasOriginal(root)) { // One that is away may come back with its disk.
                unrestored.remove(root);
            } else {
                unrestored.add(root);
            }
        }
    }

    /** Whether {@link #restore} has yet to find out, by hashing, that a file which lies here is still the model's. */
    boolean mayBeRestored(Hash256 root) {
        return !unrestored.contains(root) && !hasWhole(root) && hasOriginal(root);
    }

    /** The size of the changed file behind the link of {@code up}, until it is hashed and listed in place of these weights; 0 if it is cut short. */
    long unhashedBytes(FileEntry weights) {
        Path link = book.namedLinks().resolve(weights.name());
        try {
            // A repair may have begun a partial file of the old weights, which says nothing about the link.
            if (hasWhole(weights.piecesRoot()) || store.integrity().isDamaged(link)) {
                return 0;
            }
            GgufTruncationCheck.requireAll(link, Files.size(link));
            return Files.size(link);
        } catch (IOException notWhole) {
            return 0;
        }
    }

    private static String looksOf(List<Path> parts) {
        return parts.stream()
                .map(Path::toFile)
                .map(part -> part.length() + "@" + part.lastModified())
                .collect(Collectors.joining(" "));
    }

    private static boolean isUnchanged(Claim set) {
        return set.looks == null || set.looks.equals(looksOf(set.files()));
    }

    private static boolean isHere(Claim claim) {
        return !claim.paths.isEmpty() && claim.files().stream().allMatch(Files::exists);
    }

    /** Whether the file that this machine has served under this hash still lies in its place. */
    boolean hasOriginal(Hash256 root) {
        return claimsOf(root).stream().anyMatch(LocalModelFiles::isHere);
    }

    boolean hasWhole(Hash256 root) {
        return store.find(root)
                        .filter(file -> file.isWhole() && Files.exists(file.path()))
                        .isPresent()
                || claimsOf(root).stream()
                        .anyMatch(claim -> claim.paths.size() > 1 && isHere(claim) && isUnchanged(claim));
    }

    synchronized DiskReport.Held held(Hash256 root, long owedBytes, String trouble) throws IOException {
        noteIfDeleted(root);
        long written = store.isUsersOwn(root) ? 0 : store.ownBytes(root);
        long linked = 0;
        var paths = new HashSet<Path>();
        claimsOf(root).forEach(claim -> paths.addAll(claim.files()));
        Optional<StoredFile> stored = store.find(root).filter(file -> Files.exists(file.path()));
        if (written > 0) {
            stored.ifPresent(file -> paths.remove(file.path()));
        } else if (paths.isEmpty()) {
            linked = stored.map(StoredFile::heldBytes).orElse(0L);
        }
        Set<Path> own = written(claimsOf(root));
        for (Path path : paths) {
            if (own.contains(path)) {
                written += path.toFile().length();
            } else {
                linked += path.toFile().length();
            }
        }
        return new DiskReport.Held(
                root,
                hasWhole(root)
                        ? Bitfield.all(1)
                        : stored.map(StoredFile::verified).orElse(Bitfield.none(1)),
                written,
                bytes(sources(claimsOf(root))),
                linked,
                owedBytes,
                trouble);
    }

    /** How much more the store may take. */
    long room() throws IOException {
        return roomAt(store.root(), 0);
    }

    /**
     * How much a pull may write to a place, which need not exist yet. What Shoal keeps in the hub's cache counts against the quota.
     *
     * @param begunBytes what the pull has written there before
     */
    synchronized long roomAt(Path place, long begunBytes) throws IOException {
        return begunBytes + store.quota().roomIn(existing(place), begunBytes + bytes(written(claims())));
    }

    /** Has KV caches give way to what a pull will write to a place, until {@link #release}. */
    void setAside(PullHandle pull, Path place, long bytes) throws IOException {
        store.caches().setAside(pull, existing(place), bytes);
    }

    void release(PullHandle pull) throws IOException {
        try {
            countAgainstCaches();
        } finally {
            store.caches().release(pull);
        }
    }

    synchronized void countAgainstCaches() throws IOException {
        store.caches().countOutside(bytes(written(claims())));
    }

    private static Path existing(Path place) {
        Path folder = place.toAbsolutePath();
        while (!Files.exists(folder)) {
            folder = Objects.requireNonNull(folder.getParent());
        }
        return folder;
    }

    static long bytes(Collection<Path> files) {
        return files.stream().mapToLong(file -> file.toFile().length()).sum();
    }

    /** Tells other stores and commands to look at this store's claims before they delete. None looks into its own downloads. */
    private void register(Claim claim) throws IOException {
        if (!claim.paths.isEmpty()
                && !claim.files().getFirst().startsWith(downloads)
                && cacheOf(claim).isOwn(claim.files().getFirst())) {
            cacheOf(claim).addUser(claimsFile);
        }
    }

    private DownloadOwnership cacheOf(Claim claim) {
        var then = new HashMap<>(variables);
        then.putAll(Objects.requireNonNullElse(claim.caches, Map.of()));
        return new DownloadOwnership(then, downloads);
    }

    private Set<Path> sources(List<Claim> some) throws IOException {
        var sources = new HashSet<Path>();
        for (Claim claim : some) {
            for (Path file : claim.files()) {
                sources.addAll(cacheOf(claim).sourcesOf(file));
            }
        }
        return sources;
    }

    private Set<Path> written(List<Claim> some) throws IOException {
        Set<Path> written = sources(some);
        for (Claim claim : some) {
            for (Path file : claim.files()) {
                if (cacheOf(claim).isOwn(file)) {
                    written.add(file);
                }
            }
        }
        return written;
    }

    /** It does so once: a later conversion of another type may download them again. */
    synchronized void freeSources(Hash256 root) throws IOException {
        for (Claim claim : claimsOf(root)) {
            for (Path file : claim.files()) {
                cacheOf(claim).deleteSources(file);
            }
        }
    }

    /** Stops serving a file, and deletes what Shoal wrote of it. */
    synchronized void free(Claim claim) throws IOException {
        if (store.isPinned(claim.root())) {
            put(claim.named("")); // No list will speak of it again, and other stores still see the claim.
            return;
        }
        List<Claim> others =
                claims().stream().filter(other -> !other.equals(claim)).toList();
        var own = new ArrayList<>(claim.files());
        others.forEach(other -> own.removeAll(other.files()));
        for (Path link : linksTo(own)) {
            BusyFiles.delete(link);
        }
        if (!store.isUsersOwn(claim.root())) {
            store.remove(claim.root());
        }
        cacheOf(claim).delete(written(List.of(claim)), claimsFile, written(others));
        store.sweep();
        forget(claim);
    }

    void forget(Claim claim) {
        claims.replace(claim::equals, null);
    }

    /** Deletes what an abandoned pull wrote, unless a model has it. */
    synchronized void discard(List<Path> files) throws IOException {
        cache.delete(files, claimsFile, written(claims()));
    }

    private List<Path> linksTo(List<Path> files) throws IOException {
        return linksTo(files, List.of(links, store.shardsDirectory(), book.namedLinks()));
    }

    static List<Path> linksTo(List<Path> files, List<Path> folders) throws IOException {
        var found = new ArrayList<Path>();
        for (Path folder : folders) {
            for (Path link : GgufListing.flat(folder).files().keySet()) {
                for (Path file : files) {
                    // Where there are no symbolic links it is a hard one, which has a real path of its own.
                    if (Files.exists(file)
                            && Files.isSameFile(link, file)
                            && (Files.isSymbolicLink(link) || !link.toRealPath().equals(file))) {
                        found.add(link);
                    }
                }
            }
        }
        return found;
    }

    /** @param header a file that has the model's header; of a set, the first */
    static ModelFiles.Facts facts(Path header, FileEntry weights, boolean sees) throws IOException {
        ModelFacts facts = ServedModel.cut(
                        header,
                        weights.name(),
                        weights.piecesRoot(),
                        new InfoHash(weights.infoHash()),
                        1,
                        ModelPreset.NONE)
                .facts(0, sees);
        return new ModelFiles.Facts(
                facts.architecture(),
                facts.quantization(),
                facts.layers(),
                facts.hidden(),
                facts.contextLength(),
                facts.chatTemplate(),
                facts.capabilities());
    }

    /** Describes a model that one machine keeps whole. */
    static ModelFiles whole(
            Path file,
            FileEntry weights,
            @Nullable FileEntry projector,
            List<ModelFiles.Origin> origins,
            NodeId machine)
            throws IOException {
        ModelFiles.Facts facts = facts(file, weights, projector != null);
        return new ModelFiles(
                weights,
                projector,
                facts,
                origins,
                List.of(new ModelFiles.Share(machine, new LayerRange(0, facts.layers() - 1))));
    }
}
