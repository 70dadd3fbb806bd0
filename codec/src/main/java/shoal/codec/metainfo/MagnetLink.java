package shoal.codec.metainfo;

import java.net.URI;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

/**
 * {@code magnet:?xt=urn:btmh:1220…&dn=name&x.pe=host:port} (BEP 9, and BEP 52 for btmh: a multihash, 12 20 for
 * SHA-256).
 *
 * @param name a label, which need not be the file's name or a valid one; null if the link has none
 * @param peers the peers that the link names; at most {@link #MAX_PEERS}
 */
public record MagnetLink(InfoHash infoHash, @Nullable String name, List<Endpoint> peers) {
    public static final int MAX_CHARACTERS = 8_192;
    public static final int MAX_PEERS = 64;

    private static final String START = "magnet:?";
    private static final String TOPIC = "urn:btmh:1220";

    public MagnetLink {
        peers = List.copyOf(peers);
        if (peers.size() > MAX_PEERS) {
            throw new IllegalArgumentException("magnet link has " + peers.size() + " peers, allowed 0.." + MAX_PEERS);
        }
    }

    /** Whether the text is meant as a magnet link, be it valid or not. */
    public static boolean isMeant(String text) {
        return LinkText.clean(text).toLowerCase(Locale.ROOT).startsWith("magnet:");
    }

    /** The http and https URLs among a link's {@code ws} parameters (BEP 19). */
    public static List<URI> webSeeds(String link) {
        return values(link, "ws").stream()
                .map(value -> WebAddress.isMeant(value) ? value : value.replace('+', ' '))
                .flatMap(value -> WebAddress.tryParse(LinkText.decode(value)).stream())
                .distinct()
                .toList();
    }

    /** The encoded values of a key and of its numbered forms, such as {@code xt.1}. */
    static List<String> values(String pasted, String key) {
        if (pasted.length() > MAX_CHARACTERS) {
            throw new MalformedException(
                    "magnet link has " + pasted.length() + " characters, allowed 1.." + MAX_CHARACTERS);
        }
        String link = LinkText.clean(pasted);
        if (!link.regionMatches(true, 0, START, 0, START.length())) {
            throw new MalformedException("a magnet link begins with " + START);
        }
        return Pattern.compile("(?i)(?:^|&) *" + Pattern.quote(key) + "(?:\\.\\w*)?=([^&]*)")
                .matcher(link.substring(START.length()))
                .results()
                .map(parameter -> parameter.group(1))
                .toList();
    }

    static Stream<Endpoint> peer(String value) {
        try {
            return Stream.of(Endpoint.parse(LinkText.decode(value).strip()));
        } catch (MalformedException unreadable) {
            return Stream.empty();
        }
    }

    static String encode(String value) {
        return LinkText.encode(value).replace("%3A", ":");
    }

    /** The link; {@link TorrentLink#parseMagnet} reads it back. */
    @Override
    public String toString() {
        return START + "xt=" + TOPIC + infoHash.toHex()
                + (name == null ? "" : "&dn=" + encode(name))
                + peers.stream().map(peer -> "&x.pe=" + encode(peer.toString())).collect(Collectors.joining());
    }
}
