package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitOption;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;
import shoal.verticles.disk.AtomicFile;

/**
 * Finds files that are already on this machine, by content and under any name. Candidates have the right size or first
 * piece, and are then hashed in full. The result is cached by size, time and inode. All methods block.
 */
public final class LocalFileFinder {
    private static final Logger LOG = LoggerFactory.getLogger(LocalFileFinder.class);
    private static final int MAX_FILES = 100_000;
    private static final int MAX_DEPTH = 16;
    private static final int MAX_VERSIONS = 4;
    private static final byte[] GGUF = {'G', 'G', 'U', 'F'};

    private final ModelFileStore store;
    private final Path cache;
    private final List<Path> directories;
    private final Supplier<List<Path>> files;

    /** A file with pieces of the one that is wanted. @param checked whether they were hashed just now */
    record Match(Path path, FileFingerprint fingerprint, Bitfield pieces, boolean checked) {}

    /**
     * @param directories these are searched recursively; missing ones are ignored
     * @param files more GGUF files to look at, such as those of other programs
     */
    public LocalFileFinder(ModelFileStore store, List<Path> directories, Supplier<List<Path>> files) {
        this.files = files;
        this.store = store;
        this.directories = List.copyOf(directories);
        cache = store.root().resolve("seen");
    }

    /**
     * Finds the file with this pieces root, or with this info-hash under its own name, its link target's name or the
     * given name. Every GGUF file is hashed for that, once.
     */
    public Optional<Metainfo> identify(Hash256 hash, String name) throws IOException {
        for (Path file : candidates()) {
            try {
                Metainfo own = hashed(file);
                for (Metainfo named : List.of(own.named(String.valueOf(file.getFileName())), own, own.named(name))) {
                    if (named.piecesRoot().equals(hash)
                            || named.infoHash().hash().equals(hash)) {
                        return Optional.of(named);
                    }
                }
            } catch (IOException unreadable) {
                LOG.warn("{} is passed over: {}", file, unreadable.getMessage());
            }
        }
        return Optional.empty();
    }

    /**
     * A split set on this machine that is seeded as one file with this name and hash, or null. The result's path is that of the first
     * part, and only the parts are in the store. They count as in use from now on, and a set with a damaged part is passed over.
     */
    public @Nullable StoredFile joinedSet(String name, Hash256 hash) throws IOException {
        // The store has links to the sets that were pulled, which a copy asks for under a name of its own.
        // One that is still being hashed must not hold up another model.
        List<String> hashed =
                store.list().stream().map(file -> file.metainfo().name()).toList();
        List<Path> pulled = GgufListing.flat(store.shardsDirectory()).files().keySet().stream()
                .filter(file -> SplitSet.joinedName(file.toString()) != null
                        && hashed.containsAll(SplitSet.fileNames(String.valueOf(file.getFileName()))))
                .toList();
        for (Path first : Stream.concat(candidates().stream(), pulled.stream()).toList()) {
            String firstName = String.valueOf(first.getFileName());
            if (!firstName.contains("-00001-of-")
                    || !name.equals(SplitSet.joinedName(firstName)) && !pulled.contains(first)) {
                continue;
            }
            try {
                List<Hash256> parts = soundParts(first);
                Metainfo joined = new SplitGgufView(store, parts).metainfo(name);
                if (joined.piecesRoot().equals(hash) || joined.infoHash().hash().equals(hash)) {
                    for (Hash256 part : parts) {
                        store.integrity().useAsPart(part, joined.piecesRoot());
                    }
                    return new StoredFile(
                            first, joined, Bitfield.all(joined.pieces().count()));
                }
            } catch (IOException | MalformedException incomplete) {
                LOG.warn("{} is passed over: {}", first, incomplete.getMessage());
            }
        }
        return null;
    }

    /** Puts the header and some ranges of a {@link #joinedSet} into the store, since a process fetches nothing from itself. */
    public void takeFromJoinedSet(String name, Hash256 hash, List<ByteRange> ranges) throws IOException {
        StoredFile set = joinedSet(name, hash);
        if (set == null) {
            return;
        }
        var joined = new SplitGgufView(store, soundParts(set.path()));
        long size = ranges.stream().mapToLong(ByteRange::size).sum();
        Pieces pieces = store.begin(set.metainfo(), size).metainfo().pieces();
        Bitfield wanted = StoredFile.covering(
                pieces,
                Stream.concat(Stream.of(new ByteRange(0, joined.headerBytes())), ranges.stream())
                        .toList());
        Bitfield here = store.find(set.piecesRoot()).orElseThrow().verified();
        for (int piece = wanted.nextSet(0); piece >= 0; piece = wanted.nextSet(piece + 1)) {
            if (here.get(piece)) {
                continue;
            }
            ByteBuffer bytes = ByteBuffer.allocate(pieces.sizeOf(piece));
            joined.read(pieces.offsetOf(piece), bytes.capacity(), bytes);
            store.pieces().write(set.piecesRoot(), piece, bytes.flip());
        }
        if (store.find(set.piecesRoot()).orElseThrow().isWhole()) {
            store.settle(set.piecesRoot());
        }
    }

    private List<Hash256> soundParts(Path first) throws IOException {
        var parts = new ArrayList<Hash256>();
        for (String part : SplitSet.fileNames(String.valueOf(first.getFileName()))) {
            parts.add(soundPart(first.resolveSibling(part)));
        }
        return parts;
    }

    private Hash256 soundPart(Path file) throws IOException {
        StoredFile part = store.adoption().adopt(file);
        if (!part.isWhole()) {
            throw new IOException(file + " is damaged");
        }
        return part.piecesRoot();
    }

    private Metainfo hashed(Path file) throws IOException {
        Path path = file.toRealPath();
        FileFingerprint now = FileFingerprint.of(path);
        Path note = note(path, "whole", ".known");
        if (Files.exists(note)) {
            CachedFileHashes known = CachedFileHashes.read(note);
            if (known != null
                    && known.path().equals(path)
                    && known.fingerprint().equals(now)) {
                return known.metainfo();
            }
        }
        Metainfo metainfo = store.hash(path, now);
        Files.createDirectories(cache);
        AtomicFile.write(note, new CachedFileHashes(path, now, metainfo).toBytes());
        return metainfo;
    }

    /** Files that have pieces of this one, whole ones first. */
    List<Match> find(Metainfo wanted) throws IOException {
        var matches = new ArrayList<Match>();
        for (Path file : candidates()) {
            try {
                Match match = match(file.toRealPath(), wanted);
                if (match != null && match.pieces().isFull()) {
                    return List.of(match);
                }
                if (match != null && !match.pieces().isEmpty()) {
                    matches.add(match);
                }
            } catch (IOException unreadable) {
                LOG.warn("{} is passed over: {}", file, unreadable.getMessage());
            }
        }
        matches.sort((one, other) ->
                Integer.compare(other.pieces().count(), one.pieces().count()));
        return matches;
    }

    /**
     * Reuses local data for a {@link ModelFileStore#begin begun} file. A complete file is served and mapped in place.
     * Otherwise room is made for the wanted pieces, and matching ones are copied.
     *
     * @param taken receives the size of each copied piece
     * @throws IOException if there is no room
     */
    public StoredFile take(Metainfo wanted, Bitfield pieces, LongConsumer taken) throws IOException {
        StoredFile here = store.find(wanted.piecesRoot()).orElseThrow();
        List<Match> found = find(wanted);
        if (!found.isEmpty() && found.getFirst().pieces().isFull()) {
            Match copy = found.getFirst();
            StoredFile whole = store.adoption().adoptAs(wanted, copy.path(), copy.fingerprint(), copy.checked());
            taken.accept(wanted.length() - here.heldBytes());
            return whole;
        }
        store.begin(wanted, pieces.minus(here.verified()).sizeIn(wanted.pieces()));
        for (Match match : found) {
            copy(wanted, match, pieces, taken);
        }
        return store.find(wanted.piecesRoot()).orElseThrow();
    }

    /** Files here and in the store that may be another version of this one: their size is within a quarter of its, the nearest first. */
    public List<Path> otherVersions(Metainfo wanted) throws IOException {
        Stream<Path> stored = store.list().stream()
                .filter(file -> !file.piecesRoot().equals(wanted.piecesRoot()))
                .map(StoredFile::path);
        return Stream.concat(stored, candidates().stream())
                .distinct()
                .map(file -> Map.entry(file, Math.abs(file.toFile().length() - wanted.length())))
                .filter(near -> near.getValue() <= wanted.length() / 4 && beginsAsGguf(near.getKey()))
                .sorted(Map.Entry.comparingByValue())
                .limit(MAX_VERSIONS)
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Builds those of the pieces that other versions have at any offset. The wanted file's header must be verified already. */
    public StoredFile takeShifted(StoredFile wanted, Bitfield pieces, List<Path> versions) {
        StoredFile now = wanted;
        for (Path version : versions) {
            if (!now.verified().containsAll(pieces)) {
                PieceReuse.copy(version, store, now, pieces.minus(now.verified()));
                now = store.find(wanted.piecesRoot()).orElseThrow();
            }
        }
        return now;
    }

    private void copy(Metainfo wanted, Match match, Bitfield pieces, LongConsumer taken) throws IOException {
        Bitfield here =
                store.find(wanted.piecesRoot()).map(StoredFile::verified).orElseThrow();
        Bitfield useful = match.pieces().and(pieces).minus(here);
        Pieces shape = wanted.pieces();
        try (FileChannel channel = FileChannel.open(match.path(), StandardOpenOption.READ)) {
            for (int piece = useful.nextSet(0); piece >= 0; piece = useful.nextSet(piece + 1)) {
                ByteBuffer data = ByteBuffer.allocate(shape.sizeOf(piece));
                StoreFileMover.readFully(channel, data, shape.offsetOf(piece), match.path());
                if (store.pieces().write(wanted.piecesRoot(), piece, data.flip())) {
                    taken.accept(shape.sizeOf(piece));
                }
            }
        }
    }

    /** Returns the wanted pieces that the file has, or null if neither its size nor its first piece matches. */
    private @Nullable Match match(Path file, Metainfo wanted) throws IOException {
        FileFingerprint now = FileFingerprint.of(file);
        boolean sameSize = now.size() == wanted.length();
        if (!sameSize && !store.hasPiece(file, wanted, 0)) {
            return null;
        }
        Path note = note(
                file,
                now.size() + "." + now.modifiedNanos() + "." + now.fileKey() + "."
                        + wanted.piecesRoot().toHex() + "." + wanted.pieceLength(),
                ".bits");
        int count = wanted.pieces().count();
        if (Files.exists(note)
                && Files.size(note) == (count + 7) / 8
                && !store.integrity().isDamaged(now)) {
            return new Match(file, now, Bitfield.parse(Files.readAllBytes(note), count), false);
        }
        Bitfield pieces = store.verify(file, wanted);
        if (FileFingerprint.of(file).equals(now)) {
            Files.createDirectories(cache);
            AtomicFile.write(note, ByteBuffer.wrap(pieces.toBytes()));
        }
        return new Match(file, now, pieces, true);
    }

    private Path note(Path file, String what, String ending) {
        byte[] name = (file + "\n" + what).getBytes(StandardCharsets.UTF_8);
        return cache.resolve(Hash256.sha256(name).toHex() + ending);
    }

    /** Files that begin as GGUF files do, in the order of their paths. */
    private List<Path> candidates() throws IOException {
        var found = new ArrayList<Path>();
        for (Path directory : directories) {
            if (!Files.isDirectory(directory)) {
                continue;
            }
            Files.walkFileTree(
                    directory, EnumSet.of(FileVisitOption.FOLLOW_LINKS), MAX_DEPTH, new SimpleFileVisitor<>() {
                        @Override
                        public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                            if (attributes.isRegularFile() && attributes.size() > GGUF.length && beginsAsGguf(file)) {
                                found.add(file);
                            }
                            return found.size() < MAX_FILES ? FileVisitResult.CONTINUE : FileVisitResult.TERMINATE;
                        }

                        @Override
                        public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes)
                                throws IOException {
                            boolean own = directory.toRealPath().startsWith(store.root());
                            return own ? FileVisitResult.SKIP_SUBTREE : FileVisitResult.CONTINUE;
                        }

                        @Override
                        public FileVisitResult visitFileFailed(Path file, IOException unreadable) {
                            return FileVisitResult.CONTINUE;
                        }
                    });
        }
        found.sort(null);
        found.addAll(files.get());
        return found;
    }

    private static boolean beginsAsGguf(Path file) {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            ByteBuffer start = ByteBuffer.allocate(GGUF.length);
            StoreFileMover.readFully(channel, start, 0, file);
            return start.flip().equals(ByteBuffer.wrap(GGUF));
        } catch (IOException unreadable) {
            return false;
        }
    }
}
