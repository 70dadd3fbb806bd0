package shoal.codec.metainfo;

import java.math.BigInteger;
import java.util.BitSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;

/** Reads and writes the magnet link (BEP 9 and 53) of a {@link TorrentLink}. */
final class MagnetText {
    private static final String V1 = "urn:btih:";
    private static final String V2 = "urn:btmh:1220";
    private static final String BASE32 = "abcdefghijklmnopqrstuvwxyz234567";
    private static final Pattern RANGE = Pattern.compile("(\\d{1,5})(?:-(\\d{1,5}))?");

    private MagnetText() {}

    static TorrentLink parse(String link) {
        InfoHash v2Hash = single(topics(link, V2).map(InfoHash::parse));
        // A link that has worked by its v2 hash keeps working, whatever stands beside that.
        Hash160 v1Hash = single(topics(link, V1)
                .filter(hash -> v2Hash == null || hash.matches("[0-9a-f]{40}|[a-z2-7]{32}"))
                .map(MagnetText::v1Hash));
        if (v1Hash == null && v2Hash == null) {
            throw new MalformedException("magnet link has no xt=" + V1 + "… and no xt=" + V2
                    + "…. Copy the whole link, and put it in quotes.");
        }
        String own = last(link, "x.shoal").strip();
        String length = last(link, "xl").strip();
        List<String> names = MagnetLink.values(link, "dn");
        return new TorrentLink(
                v1Hash,
                v2Hash,
                own.matches("\\p{XDigit}{64}") ? Hash256.parse(own) : null,
                names.isEmpty() ? null : LinkText.decode(names.getLast().replace('+', ' ')),
                length.matches("\\d{1,14}") ? Long.parseLong(length) : 0,
                last(link, "x.file").strip(),
                selected(last(link, "so")),
                MagnetLink.values(link, "tr").stream()
                        .flatMap(value -> TorrentLink.tracker(LinkText.decode(value)).stream())
                        .toList(),
                MagnetLink.values(link, "x.pe").stream()
                        .flatMap(MagnetLink::peer)
                        .toList(),
                MagnetLink.webSeeds(link),
                null,
                Map.of());
    }

    private static Stream<String> topics(String link, String kind) {
        return MagnetLink.values(link, "xt").stream()
                .map(topic -> LinkText.decode(topic).strip().toLowerCase(Locale.ROOT))
                .filter(topic -> topic.startsWith(kind))
                .map(topic -> topic.substring(kind.length()));
    }

    private static <T> @Nullable T single(Stream<T> hashes) {
        List<T> all = hashes.distinct().toList();
        if (all.size() > 1) {
            throw new MalformedException("magnet link names two torrents");
        }
        return all.isEmpty() ? null : all.getFirst();
    }

    private static String last(String link, String key) {
        List<String> values = MagnetLink.values(link, key);
        return values.isEmpty() ? "" : LinkText.decode(values.getLast());
    }

    /** Older links spell the hash in base 32 (RFC 4648). */
    private static Hash160 v1Hash(String text) {
        if (!text.matches("[a-z2-7]{32}")) {
            return Hash160.parse(text);
        }
        BigInteger value = BigInteger.ZERO;
        for (char digit : text.toCharArray()) {
            value = value.shiftLeft(5).or(BigInteger.valueOf(BASE32.indexOf(digit)));
        }
        return Hash160.of(value.setBit(160).toByteArray(), 1);
    }

    private static Set<Integer> selected(String ranges) {
        var indexes = new BitSet();
        RANGE.matcher(ranges).results().forEach(range -> {
            int first = Integer.parseInt(range.group(1));
            indexes.set(first, 1 + Math.max(first, range.group(2) == null ? first : Integer.parseInt(range.group(2))));
        });
        return new FileIndexes(indexes);
    }

    static String write(TorrentLink link) {
        var text = new StringJoiner("&", "magnet:?", "");
        if (link.v1Hash() != null) {
            text.add("xt=" + V1 + link.v1Hash());
        }
        if (link.v2Hash() != null) {
            text.add("xt=" + V2 + link.v2Hash());
        }
        if (link.name() != null) {
            text.add("dn=" + MagnetLink.encode(link.name()));
        }
        if (link.length() > 0) {
            text.add("xl=" + link.length());
        }
        if (link.shoalHash() != null) {
            text.add("x.shoal=" + link.shoalHash());
        }
        if (!link.choice().isEmpty()) {
            text.add("x.file=" + LinkText.encode(link.choice()));
        }
        if (!link.selected().isEmpty()) {
            text.add("so=" + FileIndexes.text(link.selected()));
        }
        link.trackers().forEach(tracker -> text.add("tr=" + LinkText.encode(tracker.toString())));
        link.webSeeds().forEach(seed -> text.add("ws=" + LinkText.encode(seed.toString())));
        link.peers().forEach(peer -> text.add("x.pe=" + MagnetLink.encode(peer.toString())));
        return text.toString();
    }
}
