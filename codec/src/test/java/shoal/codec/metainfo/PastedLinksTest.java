package shoal.codec.metainfo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;

class PastedLinksTest {
    private static final String HASH = "0123456789abcdef".repeat(4);
    private static final String TOPIC = "magnet:?xt=urn:btmh:1220" + HASH;
    private static final String LINK = TOPIC + "&x.pe=127.0.0.1:7";

    static List<String> pasted() {
        return List.of(
                LINK.toUpperCase(Locale.ROOT),
                " \t" + LINK + "\r\n",
                "\uFEFF" + LINK + "\u00A0",
                "<" + LINK + ">",
                LINK.replace("1220", "1220\r\n  "),
                LINK.replace("&", "&amp;"),
                LINK.replace("&", "&amp;amp;"),
                LINK.replace("xt=urn:btmh:", "xt.1=urn%3Abtmh%3a"),
                LINK + "&tr=udp://x/100%&x.pe=%&");
    }

    @ParameterizedTest
    @MethodSource("pasted")
    void readsAPastedLinkAsTheCleanOne(String text) {
        assertTrue(MagnetLink.isMeant(text));
        TorrentLink link = TorrentLink.parseMagnet(text);
        assertEquals(InfoHash.parse(HASH), link.v2Hash());
        assertEquals(List.of(new Endpoint("127.0.0.1", 7)), link.peers());
    }

    @ParameterizedTest
    @CsvSource({"100%+Q8, 100% Q8", "a/b:%20c%2B%2B, a/b: c++", "Gr%C3%BC%C3%9Fe #1, Grüße #1"})
    void takesAnyLabel(String written, String label) {
        assertEquals(label, TorrentLink.parseMagnet(TOPIC + "&dn=" + written).name());
    }

    @Test
    void findsTheWebSeedsOfLinksAndTorrents() {
        List<URI> both = List.of(URI.create("http://a/"), URI.create("https://b/c%20d?e=%2B"));
        assertEquals(
                both, MagnetLink.webSeeds(TOPIC + "&WS=HTTP://a/&ws=ftp://x/&ws=https%3A%2F%2Fb%2Fc+d%3Fe%3D%252B"));
        assertEquals(both, urlList("l9:http://a/0:i1e8:ftp://x/19:https://b/c d?e=%2Be"));
        assertEquals(both.subList(0, 1), urlList("9:http://a/"));
    }

    @ParameterizedTest
    @CsvSource({
        "' HTTPS://h/a b[1].gguf#top ', https://h/a%20b%5B1%5D.gguf",
        "http://h/100%/ü?a=%2F&amp;b=|, http://h/100%25/%C3%BC?a=%2F&b=%7C",
        "http://me@work:p$w@[::1]:8/a, http://me%40work:p$w@[::1]:8/a"
    })
    void readsAPastedUrl(String text, String url) {
        assertEquals(url, WebAddress.parse(text).toString());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "http://me:secret@h:99999/a?secret",
                "http://me:secret/x@h/a",
                "http://h:x/a?b=c@secret",
                "ftp://h/a?secret"
            })
    void refusesAUrlWithoutShowingItsSecrets(String text) {
        String message = String.valueOf(assertThrows(MalformedException.class, () -> WebAddress.parse(text))
                .getMessage());
        assertFalse(message.contains("secret"), message);
    }

    @Test
    void redactsTheLinksInAMessage() {
        assertEquals(
                "not understood: 'https://h/a', 'magnet:'.",
                WebAddress.redact("not understood: 'https://me:secret@h/a?secret', 'magnet:?ws=secret'."));
    }

    private static List<URI> urlList(String value) {
        String info = "d6:lengthi1e4:name1:a12:piece lengthi16384e6:pieces20:" + "x".repeat(20) + "e";
        String torrent = "d4:info" + info + "8:url-list" + value + "e";
        return TorrentLink.parseTorrent(torrent.getBytes(StandardCharsets.UTF_8))
                .webSeeds();
    }
}
