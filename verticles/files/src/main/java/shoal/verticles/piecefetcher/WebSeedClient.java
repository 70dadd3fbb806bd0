package shoal.verticles.piecefetcher;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Torrent;
import shoal.verticles.peer.TorrentPeerSink;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.HttpStatusException;
import shoal.verticles.web.PermanentFailureException;

/**
 * One web seed's requests during one fetch: ranges of the file (RFC 9110, section 14), and the .torrent beside it. As
 * in BEP 19, a path that ends with a slash is a folder. It outlives each {@link WebSeed}, so a signed target and a
 * lowered limit survive a pause. Requests block, and the class is thread-safe.
 */
final class WebSeedClient {
    private static final int MAX_CONCURRENT = 6;
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** After this many ranges without a refusal, one more request at a time is tried. */
    private static final int RANGES_PER_INCREASE = 64;

    private final HttpDownloadClient client;
    private final URI address;
    private final @Nullable String likelyName;
    private final Map<String, HttpRangeReader> files = new ConcurrentHashMap<>();
    /** The files of a torrent's folder that the stored file lies in; empty where the server has it as one file. */
    private volatile List<TorrentPeerSink.WebFile> parts = List.of();

    private volatile boolean byHash;
    private int concurrency = MAX_CONCURRENT;
    private int ranges;

    /** @param likelyName what the file is called, as far as that is known before its metadata */
    WebSeedClient(HttpDownloadClient client, URI address, @Nullable String likelyName) {
        this.client = client;
        this.address = address;
        this.likelyName = likelyName;
    }

    static WebSeedClient ofTorrent(HttpDownloadClient client, URI address, List<TorrentPeerSink.WebFile> parts) {
        var server = new WebSeedClient(client, address, null);
        server.parts = List.copyOf(parts);
        return server;
    }

    URI address() {
        return address;
    }

    /** Adopts the other seed's file list, and returns whether that changes the requests. */
    boolean takeFilesOf(WebSeedClient other) {
        boolean differs = !other.parts.isEmpty() && !parts.equals(other.parts);
        parts = differs ? other.parts : parts;
        return differs;
    }

    /** How many requests may run at once. */
    synchronized int concurrency() {
        return concurrency;
    }

    /** Mirrors that limit the connections of a client answer the others with 429 or 503. */
    synchronized void slowDown() {
        concurrency = Math.max(1, concurrency / 2);
        ranges = 0;
    }

    private synchronized void countRange() {
        if (++ranges % RANGES_PER_INCREASE == 0) {
            concurrency = Math.min(MAX_CONCURRENT, concurrency + 1);
        }
    }

    /** The torrent with this info-hash or pieces root, if the server has it. Shoal's own servers take hashes as names. */
    Optional<Metainfo> torrent(Hash256 hash) throws IOException {
        for (String name :
                isFolder() && likelyName != null ? List.of(hash.toHex(), likelyName) : List.of(hash.toHex())) {
            try (HttpDownloadResponse response = client.get(locate(name, ".torrent"), Map.of(), TIMEOUT)) {
                Metainfo found = Metainfo.parse(response.body().readNBytes(Torrent.MAX_BYTES));
                if (found.piecesRoot().equals(hash) || found.infoHash().hash().equals(hash)) {
                    return Optional.of(found);
                }
            } catch (HttpStatusException refusal) {
                if (refusal.isTransient() || refusal.status() == 401) {
                    throw refusal;
                }
            } catch (MalformedException | IllegalArgumentException noTorrent) {
                // Some servers answer every request with a page.
            }
        }
        return Optional.empty();
    }

    byte[] range(Metainfo metainfo, long offset, int size) throws IOException {
        var bytes = new byte[size];
        List<TorrentPeerSink.WebFile> folder = parts;
        for (TorrentPeerSink.WebFile part : folder) {
            long from = Math.max(offset, part.offset());
            long to = Math.min(offset + size, part.offset() + part.length());
            if (from < to) {
                read(
                        part.path(),
                        part.length(),
                        from - part.offset(),
                        ByteBuffer.wrap(bytes, (int) (from - offset), (int) (to - from)));
            }
        }
        boolean askedByHash = byHash;
        try {
            if (folder.isEmpty()) {
                read(
                        askedByHash ? metainfo.piecesRoot().toHex() : metainfo.name(),
                        metainfo.length(),
                        offset,
                        ByteBuffer.wrap(bytes));
            }
            return bytes;
        } catch (HttpStatusException refusal) {
            if (refusal.status() != 409 || askedByHash || !isFolder()) {
                throw refusal;
            }
            byHash = true; // Shoal's own server has several files of this name.
            return range(metainfo, offset, size);
        }
    }

    private void read(String path, long length, long offset, ByteBuffer target) throws IOException {
        HttpRangeReader file = files.computeIfAbsent(path, _ -> new HttpRangeReader(client, locate(path, "")));
        int size = target.remaining();
        String range = offset + "-" + (offset + size - 1);
        try (HttpDownloadResponse response = file.get(Map.of("Range", "bytes=" + range), TIMEOUT)) {
            requireRange(response, "bytes " + range + "/" + length);
            if (response.body().readNBytes(target.array(), target.position(), size) < size) {
                throw new IOException("sent less than it said");
            }
            countRange();
        }
    }

    private static void requireRange(HttpDownloadResponse response, String expected) throws IOException {
        if (response.status() == 200) {
            throw new PermanentFailureException(
                    response.isPage()
                            ? "sends a web page, not the file; use its download link"
                            : "answers a request for a range with the whole file; only a server that gives ranges can be used");
        }
        String found = response.header("Content-Range");
        // An encoded range counts other bytes; reading its body fails with that cause.
        if (!response.isEncoded() && !found.equals(expected) && !found.equals(expected.replaceFirst("/.*", "/*"))) {
            throw new PermanentFailureException("has another file there: Content-Range is "
                    + (found.isEmpty() ? "none" : found) + ", expected " + expected);
        }
    }

    private boolean isFolder() {
        return address.getRawPath().isEmpty() || address.getRawPath().endsWith("/");
    }

    /** Name and ending go before the query, which may sign a whole folder. */
    private URI locate(String name, String ending) {
        // The web seed of a torrent's folder is a folder too, with a slash or without.
        boolean below = isFolder() || name.contains("/");
        String path = address.getRawPath() + (below && !address.getRawPath().endsWith("/") ? "/" : "");
        return URI.create(address.getScheme() + "://" + address.getRawAuthority() + path
                + (below ? LinkText.encode(name).replace("%2F", "/") : "") + ending
                + (address.getRawQuery() == null ? "" : "?" + address.getRawQuery()));
    }

    @Override
    public String toString() {
        return WebAddress.shown(address);
    }
}
