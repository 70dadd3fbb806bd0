package shoal.codec.metainfo;

import java.net.URI;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

/**
 * What a magnet link or a .torrent file says: which torrent it is, and where its peers can be found. It has at least one info-hash.
 *
 * @param shoalHash from {@code x.shoal=}: the file's v2-only info-hash or its pieces root. Shoal's peers of every version find the file by it, and it confirms v1 pieces.
 * @param name a label, which need not be a file's name
 * @param length from {@code xl=}; 0 if it is not known
 * @param choice which model of several is meant: a type such as Q4_K_M, or a path; empty for the default
 * @param selected the indexes in {@code so=} (BEP 53); empty for all files
 * @param peers from {@code x.pe=}; each may be a Shoal peer or a torrent client
 * @param info null for a magnet link
 * @param layers the piece layers by root, not yet checked; read only
 */
public record TorrentLink(
        @Nullable Hash160 v1Hash,
        @Nullable InfoHash v2Hash,
        @Nullable Hash256 shoalHash,
        @Nullable String name,
        long length,
        String choice,
        Set<Integer> selected,
        List<URI> trackers,
        List<Endpoint> peers,
        List<URI> webSeeds,
        @Nullable TorrentInfo info,
        Map<Hash256, byte[]> layers) {
    public static final int MAX_TRACKERS = 64;
    public static final int MAX_WEB_SEEDS = 32;

    static final Set<String> TRACKER_SCHEMES = Set.of("http", "https", "udp", "ws", "wss");

    public TorrentLink {
        if (v1Hash == null && v2Hash == null) {
            throw new IllegalArgumentException("a link names no torrent");
        }
        selected = FileIndexes.copyOf(selected);
        trackers = trackers.stream().distinct().limit(MAX_TRACKERS).toList();
        peers = peers.stream().distinct().limit(MagnetLink.MAX_PEERS).toList();
        webSeeds = webSeeds.stream().distinct().limit(MAX_WEB_SEEDS).toList();
        layers = Map.copyOf(layers);
    }

    /** A link to a torrent of one of our files, which names no source yet. */
    public static TorrentLink of(TorrentInfo info, Metainfo file) {
        boolean hasLayer = info.v2Hash() != null && file.pieces().hasLayer();
        return new TorrentLink(
                info.v1Hash(),
                info.v2Hash(),
                info.v1Hash() == null ? null : file.plain().infoHash().hash(),
                file.name(),
                info.v1Hash() == null ? 0 : file.length(),
                "",
                Set.of(),
                List.of(),
                List.of(),
                List.of(),
                info,
                hasLayer ? Map.of(file.piecesRoot(), file.pieceLayer()) : Map.of());
    }

    /** Reads a link as it was pasted. Only the hashes must be valid. @throws MalformedException if it names no torrent, or two */
    public static TorrentLink parseMagnet(String link) {
        return MagnetText.parse(link);
    }

    /** Reads a .torrent file of any version. @throws MalformedException with what is wrong */
    public static TorrentLink parseTorrent(byte[] torrent) {
        return TorrentFile.parse(torrent);
    }

    /** A tracker's address, if it is one that Shoal can speak to: http, https, udp, ws or wss. */
    public static Optional<URI> tracker(String text) {
        try {
            URI address = URI.create(WebAddress.escape(LinkText.clean(text)));
            String scheme = String.valueOf(address.getScheme()).toLowerCase(Locale.ROOT);
            boolean usable = TRACKER_SCHEMES.contains(scheme)
                    && address.getHost() != null
                    && address.getPort() <= 65_535
                    && (address.getPort() > 0 || !scheme.equals("udp"));
            return usable
                    ? Optional.of(URI.create(scheme + ":" + address.getRawSchemeSpecificPart()))
                    : Optional.empty();
        } catch (IllegalArgumentException unreadable) {
            return Optional.empty();
        }
    }

    /**
     * Parses a tracker's address that the user typed.
     *
     * @throws MalformedException if it is not one
     */
    public static URI parseTracker(String text) {
        return tracker(text)
                .orElseThrow(() -> new MalformedException("'" + WebAddress.shown(text)
                        + "' is no tracker. Write it like http://HOST/announce, udp://HOST:PORT or wss://HOST."));
    }

    /** The same torrent with more sources, which go first. */
    public TorrentLink with(List<URI> moreTrackers, List<Endpoint> morePeers, List<URI> moreWebSeeds) {
        return new TorrentLink(
                v1Hash,
                v2Hash,
                shoalHash,
                name,
                length,
                choice,
                selected,
                joined(moreTrackers, trackers),
                joined(morePeers, peers),
                joined(moreWebSeeds, webSeeds),
                info,
                layers);
    }

    public TorrentLink withChoice(String other) {
        return new TorrentLink(
                v1Hash, v2Hash, shoalHash, name, length, other, selected, trackers, peers, webSeeds, info, layers);
    }

    public TorrentLink withShoalHash(Hash256 other) {
        return new TorrentLink(
                v1Hash, v2Hash, other, name, length, choice, selected, trackers, peers, webSeeds, info, layers);
    }

    /** The same link with the dictionary that it names. @throws MalformedException if it names another */
    public TorrentLink withInfo(TorrentInfo found, Map<Hash256, byte[]> foundLayers) {
        if (v1Hash != null && !Objects.equals(v1Hash, found.v1Hash())
                || v2Hash != null && !v2Hash.equals(found.v2Hash())) {
            throw new MalformedException("the metadata is that of another torrent than " + hashText());
        }
        return new TorrentLink(
                found.v1Hash(),
                found.v2Hash(),
                shoalHash,
                name,
                length,
                choice,
                selected,
                trackers,
                peers,
                webSeeds,
                found,
                foundLayers);
    }

    private static <T> List<T> joined(List<T> first, List<T> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    /** The ids under which handshakes, trackers and the DHT know the torrent; version 1 comes first, since all clients know it. */
    public List<Hash160> wireHashes() {
        return Stream.of(v1Hash, v2Hash == null ? null : Hash160.truncated(v2Hash.hash()))
                .filter(Objects::nonNull)
                .toList();
    }

    /** The hash to ask Shoal's peers for; null for a v1 torrent that another program made. */
    public @Nullable Hash256 hashForShoal() {
        return shoalHash != null ? shoalHash : v2Hash == null ? null : v2Hash.hash();
    }

    /** One of its info-hashes in hexadecimal digits. */
    public String hashText() {
        return v2Hash != null ? v2Hash.toHex() : String.valueOf(v1Hash);
    }

    /** What to call it in a message. */
    public String label() {
        return info != null
                ? info.name()
                : name != null && !name.isBlank()
                        ? Torrent.displayName(Bencode.Bytes.ofText(name))
                        : hashText().substring(0, 8);
    }

    public String toMagnet() {
        return MagnetText.write(this);
    }

    /** The bytes of a .torrent file. @throws IllegalStateException if the info dictionary is not known */
    public byte[] toTorrent() {
        return TorrentFile.write(this);
    }

    /** A tracker's or web seed's address may hold a secret, so this shows none. */
    @Override
    public String toString() {
        return label();
    }
}
