package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.disk.AtomicFile;

/**
 * A store's cache of torrents' metadata, in its folder {@code torrents}, so that nothing is asked for or hashed twice. All
 * of it can be made again, so a torn file counts as missing. All methods block, and are thread-safe.
 */
public final class TorrentMetadataCache {

    private final ModelFileStore store;
    private final Path directory;
    private final Map<Hash256, TorrentInfo> hybrids = new ConcurrentHashMap<>();

    TorrentMetadataCache(ModelFileStore store, Path directory) {
        this.store = store;
        this.directory = directory;
    }

    /** The three torrents under which a whole file is shared. */
    public record Variants(TorrentLink hybrid, TorrentLink v1, TorrentLink v2) {
        /** @param sha1s 20 bytes for each piece */
        public static Variants of(Metainfo file, byte[] sha1s) {
            return new Variants(
                    TorrentLink.of(TorrentInfo.hybrid(file, sha1s), file),
                    TorrentLink.of(TorrentInfo.v1(file, sha1s), file),
                    TorrentLink.of(TorrentInfo.v2(file), file));
        }

        public List<TorrentLink> all() {
            return List.of(hybrid, v1, v2);
        }
    }

    /** Reads the file once for its SHA-1 hashes, unless they are remembered. From then on {@link #findHybrid} knows it. */
    public Variants variants(StoredFile whole) throws IOException {
        Metainfo file = whole.metainfo();
        Path note = directory.resolve(file.piecesRoot() + ".sha1");
        byte[] sha1s = read(note);
        if (sha1s.length != Hash160.SIZE_BYTES * file.pieces().count()) {
            sha1s = FileHasher.sha1s(whole.path(), file.pieces());
            store.pieces().requireUnchanged(file.piecesRoot());
            write(note, sha1s);
        }
        Variants variants = Variants.of(file, sha1s);
        hybrids.putIfAbsent(
                Objects.requireNonNull(variants.hybrid.v2Hash()).hash(),
                Objects.requireNonNull(variants.hybrid.info()));
        return variants;
    }

    /** The hybrid torrent with this v2 info-hash, if its file is here. */
    public Optional<Metainfo> findHybrid(Hash256 infoHash) {
        return Optional.ofNullable(hybrids.get(infoHash))
                .flatMap(hybrid -> store.find(rootOf(hybrid))
                        .filter(file -> file.metainfo().pieces().equals(hybrid.pieces()))
                        .map(file -> Metainfo.ofInfo(
                                hybrid.toBytes(), file.metainfo().pieceLayer(), store.hasher())));
    }

    private static Hash256 rootOf(TorrentInfo hybrid) {
        return Objects.requireNonNull(hybrid.files().getFirst().root());
    }

    /** The link with its info dictionary, if that is remembered. */
    public TorrentLink complete(TorrentLink link) throws IOException {
        byte[] info = link.info() == null ? read(infoNote(link.wireHashes().getFirst())) : new byte[0];
        try {
            return info.length == 0 ? link : link.withInfo(TorrentInfo.parse(info), link.layers());
        } catch (MalformedException torn) {
            return link;
        }
    }

    public void remember(TorrentLink described) throws IOException {
        for (Hash160 hash : described.wireHashes()) {
            write(infoNote(hash), Objects.requireNonNull(described.info()).toBytes());
        }
    }

    private Path infoNote(Hash160 hash) {
        return directory.resolve(hash + ".info");
    }

    /** The pieces root that a provisional file turned out to have when it was fetched before. */
    public Optional<Hash256> rootOf(Metainfo provisional) throws IOException {
        byte[] root = read(rootNote(provisional));
        return root.length == Hash256.SIZE_BYTES ? Optional.of(Hash256.of(root)) : Optional.empty();
    }

    void rememberRoot(Metainfo provisional, Hash256 root) throws IOException {
        write(rootNote(provisional), root.toBytes());
    }

    private Path rootNote(Metainfo provisional) {
        return directory.resolve(provisional.piecesRoot() + ".root");
    }

    void forget(Hash256 piecesRoot) throws IOException {
        hybrids.values().removeIf(hybrid -> rootOf(hybrid).equals(piecesRoot));
        Files.deleteIfExists(directory.resolve(piecesRoot + ".sha1"));
    }

    private static byte[] read(Path note) throws IOException {
        return Files.isRegularFile(note) && Files.size(note) <= TorrentInfo.MAX_BYTES
                ? Files.readAllBytes(note)
                : new byte[0];
    }

    private synchronized void write(Path note, byte[] bytes) throws IOException {
        Files.createDirectories(directory);
        AtomicFile.write(note, ByteBuffer.wrap(bytes), AtomicFile.Option.DURABLE);
    }
}
