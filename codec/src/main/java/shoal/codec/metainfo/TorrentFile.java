package shoal.codec.metainfo;

import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

/** Reads and writes the .torrent file of a {@link TorrentLink}. */
final class TorrentFile {
    /** A v1 or hybrid torrent of Shoal's names its file's v2-only info-hash beside the info dictionary, as its magnet link does. */
    private static final String SHOAL_HASH = "x.shoal";

    private TorrentFile() {}

    static TorrentLink parse(byte[] torrent) {
        if (torrent.length > Torrent.MAX_BYTES) {
            throw new MalformedException("torrent has " + torrent.length + " bytes, allowed 1.." + Torrent.MAX_BYTES);
        }
        if (torrent.length == 0 || torrent[0] != 'd') {
            throw new MalformedException("torrent is no dictionary");
        }
        // The info-hash covers the bytes as they stand, and some makers do not sort their keys.
        var top = new HashMap<String, Bencode>();
        TorrentInfo info = null;
        for (int at = 1; at >= torrent.length || torrent[at] != 'e'; ) {
            Bencode.Prefix key = Bencode.parsePrefix(torrent, at);
            Bencode.Prefix value = Bencode.parsePrefix(torrent, key.end());
            if (!(key.value() instanceof Bencode.Bytes(String name)) || top.put(name, value.value()) != null) {
                throw new MalformedException("torrent has a key that is no string or is there twice, at byte " + at);
            }
            if (name.equals("info")) {
                info = TorrentInfo.parse(Arrays.copyOfRange(torrent, key.end(), value.end()));
            }
            at = value.end();
        }
        if (info == null) {
            throw new MalformedException("'info' is missing or no dictionary");
        }
        return new TorrentLink(
                info.v1Hash(),
                info.v2Hash(),
                top.get(SHOAL_HASH) instanceof Bencode.Bytes root && root.size() == Hash256.SIZE_BYTES
                        ? Hash256.of(root.toBytes())
                        : null,
                info.name(),
                0,
                "",
                Set.of(),
                Stream.concat(texts(top.get("announce")), texts(top.get("announce-list")))
                        .flatMap(text -> TorrentLink.tracker(text).stream())
                        .toList(),
                List.of(),
                texts(top.get("url-list"))
                        .flatMap(text -> WebAddress.tryParse(text).stream())
                        .toList(),
                info,
                layers(top.get("piece layers")));
    }

    /** The strings in a string, a list, or a list of tiers (BEP 12). */
    private static Stream<String> texts(@Nullable Bencode value) {
        if (value instanceof Bencode.Items(List<Bencode> items)) {
            return items.stream().flatMap(TorrentFile::texts);
        }
        return value instanceof Bencode.Bytes bytes
                ? Stream.of(new String(bytes.toBytes(), StandardCharsets.UTF_8))
                : Stream.empty();
    }

    private static Map<Hash256, byte[]> layers(@Nullable Bencode value) {
        var layers = new HashMap<Hash256, byte[]>();
        if (value instanceof Bencode.Dict dict) {
            dict.entries().forEach((root, layer) -> {
                if (root.length() == Hash256.SIZE_BYTES && layer instanceof Bencode.Bytes hashes) {
                    layers.put(Hash256.of(new Bencode.Bytes(root).toBytes()), hashes.toBytes());
                }
            });
        }
        return layers;
    }

    static byte[] write(TorrentLink link) {
        TorrentInfo info = link.info();
        if (info == null) {
            throw new IllegalStateException("the metadata of " + link + " is not known");
        }
        var top = new TreeMap<String, byte[]>();
        top.put("info", info.toBytes());
        if (!link.trackers().isEmpty()) {
            top.put("announce", text(link.trackers().getFirst()).encode());
            top.put(
                    "announce-list",
                    new Bencode.Items(link.trackers().stream()
                                    .<Bencode>map(tracker -> new Bencode.Items(List.of(text(tracker))))
                                    .toList())
                            .encode());
        }
        if (!link.webSeeds().isEmpty()) {
            top.put(
                    "url-list",
                    new Bencode.Items(link.webSeeds().stream()
                                    .map(TorrentFile::text)
                                    .toList())
                            .encode());
        }
        if (info.v2Hash() != null) {
            var layers = new HashMap<String, Bencode>();
            link.layers()
                    .forEach((root, layer) ->
                            layers.put(Bencode.Bytes.of(root.toBytes()).latin1(), Bencode.Bytes.of(layer)));
            top.put("piece layers", Bencode.Dict.of(layers).encode());
        }
        if (link.shoalHash() != null) {
            top.put(SHOAL_HASH, Bencode.Bytes.of(link.shoalHash().toBytes()).encode());
        }
        var out = new ByteWriter();
        out.putByte('d');
        top.forEach((key, value) -> {
            out.putBytes(new Bencode.Bytes(key).encode());
            out.putBytes(value);
        });
        out.putByte('e');
        return out.toBytes();
    }

    private static Bencode text(URI address) {
        return Bencode.Bytes.ofText(address.toString());
    }
}
