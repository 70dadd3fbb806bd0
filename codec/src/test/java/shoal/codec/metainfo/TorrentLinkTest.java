package shoal.codec.metainfo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.management.ThreadMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import tools.jackson.databind.JsonNode;

class TorrentLinkTest {
    private static final String V1 = "54d7924656d26c1b1a4712e3a5646ef4bb5610ec";
    private static final String V2 = "5761609441429de481b9cea323c6b167eac96338ac905a181477f5b482fd3b75";

    static Stream<JsonNode> verdicts() throws IOException {
        return TorrentTest.json("verdicts.json").get("verdicts").valueStream();
    }

    /** Piece layers are checked only for the files that are fetched, so what libtorrent refuses for them is left out here, and so is a file that is too large for libtorrent alone. */
    @ParameterizedTest
    @MethodSource("verdicts")
    void agreesWithLibtorrentOnEveryVersion(JsonNode verdict) throws IOException {
        String file = verdict.get("file").asString();
        byte[] torrent = TorrentTest.torrent(file);
        if (verdict.get("accepted").asBoolean() && !file.equals("large_piece_size.torrent")) {
            TorrentLink link = TorrentLink.parseTorrent(torrent);
            assertEquals(verdict.get("v1").asString("null"), String.valueOf(link.v1Hash()));
            assertEquals(verdict.get("v2").asString("null"), String.valueOf(link.v2Hash()));
            assertEquals(
                    link.wireHashes(),
                    TorrentLink.parseTorrent(link.toTorrent()).wireHashes());
        } else if (!file.contains("piece_layer") && !file.equals("v2_large_file.torrent")) {
            assertThrows(MalformedException.class, () -> TorrentLink.parseTorrent(torrent));
        }
    }

    /** libtorrent 2.0.8 gives these hashes for byte i = (i * 131 + (i >> 9)) & 255, in pieces of 64 KiB. */
    @Test
    void ourHybridAndOurV1TorrentAreThoseOfLibtorrent() {
        var bytes = new byte[196_609];
        var sha1s = new ByteWriter();
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) (i * 131 + (i >> 9));
        }
        for (int at = 0; at < bytes.length; at += 65_536) {
            sha1s.putBytes(Hash160.sha1(Arrays.copyOfRange(bytes, at, Math.min(bytes.length, at + 65_536)))
                    .toBytes());
        }
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("model-196609.gguf", tree.finish());
        TorrentInfo hybrid = TorrentInfo.hybrid(file, sha1s.toBytes());
        assertEquals(V1 + V2, "" + hybrid.v1Hash() + hybrid.v2Hash());
        assertEquals(
                "80ec4b65e404504d10ac19908ebf424c0c0d011c",
                String.valueOf(TorrentInfo.v1(file, sha1s.toBytes()).v1Hash()));

        TorrentLink link = TorrentLink.of(hybrid, file)
                .with(
                        List.of(URI.create("udp://t.example:1"), URI.create("wss://t.example/a?k=1&b")),
                        List.of(new Endpoint("::1", 2)),
                        List.of(URI.create("https://w.example/a%20b/")));
        assertEquals(link.toMagnet(), TorrentLink.parseMagnet(link.toMagnet()).toMagnet());
        assertEquals(
                file.infoHash().hash(), TorrentLink.parseMagnet(link.toMagnet()).hashForShoal());
        TorrentLink read = TorrentLink.parseTorrent(link.toTorrent());
        assertEquals(
                List.of(link.trackers(), link.webSeeds(), file.infoHash().hash()),
                List.of(read.trackers(), read.webSeeds(), read.hashForShoal()));
        assertEquals(file, Metainfo.parse(link.toTorrent()).plain());

        Metainfo provisional = Metainfo.provisional(hybrid, hybrid.files().getFirst(), file.piecesRoot());
        assertEquals(
                provisional.piecesRoot(),
                Metainfo.parseStored(provisional.toTorrent()).piecesRoot());
        assertThrows(MalformedException.class, () -> Metainfo.parse(provisional.toTorrent()));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "magnet:?xt=urn:btih:" + V1 + "&tr=udp%3A%2F%2Ft.example%3A80&so=0,2-3",
                " <MAGNET:?XT=URN:BTIH:KTLZERSW2JWBWGSHCLR2KZDO6S5VMEHM&amp;tr=UDP://t.example:80&amp;tr=udp://no.port&amp;so=0%2C2-3>\r\n",
                "magnet:?tr.1=udp://t.example:80&tr.2=dht://x&xl=many&x.shoal=cut&so=2-3,0&xt.1=urn:btih:" + V1
            })
    void readsAV1LinkAsItIsPasted(String text) {
        assertEquals(
                "magnet:?xt=urn:btih:" + V1 + "&so=0,2,3&tr=udp%3A%2F%2Ft.example%3A80",
                TorrentLink.parseMagnet(text).toMagnet());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "magnet:?dn=x | Copy the whole link",
                "magnet:?xt=urn:btih:54d7 | 40 hexadecimal digits, found 4 characters. Copy the whole link",
                "magnet:?xt=urn:btih:" + V1 + "&xt=urn:btih:80ec4b65e404504d10ac19908ebf424c0c0d011c | two torrents"
            })
    void refusesALinkThatNamesNoSingleTorrent(String text, String words) {
        String said = assertThrows(MalformedException.class, () -> TorrentLink.parseMagnet(text))
                .getMessage();
        assertTrue(said.contains(words), said);
    }

    @Test
    void aTorrentThatIsCutOffAnywhereIsRefusedInWords() throws IOException {
        byte[] torrent = TorrentTest.torrent("sample.torrent");
        for (int size = 0; size < torrent.length - 1; size++) {
            byte[] cut = Arrays.copyOf(torrent, size);
            assertThrows(MalformedException.class, () -> TorrentLink.parseTorrent(cut));
        }
    }

    @Test
    void aRangeOfFilesCostsABitForEach() {
        String link = "magnet:?xt=urn:btih:" + V1 + "&so=1,3-99999";
        TorrentLink.parseMagnet(link).toMagnet();
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();
        TorrentLink parsed = TorrentLink.parseMagnet(link);
        long bytes = threads.getCurrentThreadAllocatedBytes() - before;
        assertTrue(bytes < 500_000, bytes + " bytes");
        assertEquals(link, parsed.toMagnet());
        assertEquals(
                List.of(1, 3, 99_999),
                Stream.of(-1, 0, 1, 2, 3, 99_999, 100_000)
                        .filter(parsed.selected()::contains)
                        .toList());
    }
}
