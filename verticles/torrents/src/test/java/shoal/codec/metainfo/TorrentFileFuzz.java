package shoal.codec.metainfo;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.net.URI;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.core.bittorrent.FileSpan;
import shoal.verticles.fuzz.Fuzzed;

/** Bencoding, .torrent files, and info dictionaries as peers send them. */
public final class TorrentFileFuzz implements Fuzzed {
    /** A file of three pieces. */
    public static Metainfo file() {
        return Metainfo.of("m.gguf", TorrentTest.hash(TorrentTest.content(40_000), 16_384, 40_000));
    }

    public static TorrentLink hybrid() {
        return TorrentLink.of(TorrentInfo.hybrid(file(), new byte[60]), file());
    }

    static TorrentLink withSources() {
        return hybrid().with(
                        List.of(URI.create("udp://tracker.example:6969"), URI.create("wss://tracker.example/a?b=c")),
                        List.of(new Endpoint("2001:db8::1", 6881)),
                        List.of(URI.create("https://seed.example/m.gguf")));
    }

    @Override
    public List<byte[]> seeds() {
        Bencode entry = Bencode.Dict.of(Map.of(
                "length", new Bencode.Int(9_000),
                "attr", new Bencode.Bytes("x"),
                "path", new Bencode.Items(List.of(new Bencode.Bytes("q4"), new Bencode.Bytes("m.gguf")))));
        Bencode folder = Bencode.Dict.of(Map.of(
                "name", new Bencode.Bytes("models"),
                "piece length", new Bencode.Int(16_384),
                "files", new Bencode.Items(List.of(entry, entry)),
                "pieces", Bencode.Bytes.of(new byte[40])));
        return List.of(
                withSources().toTorrent(),
                file().toTorrent(),
                file().infoBytes(),
                hybrid().info().toBytes(),
                TorrentInfo.v1(file(), new byte[60]).toBytes(),
                folder.encode());
    }

    @Override
    public void read(byte[] input) {
        Fuzzed.mayRefuse(() -> assertArrayEquals(input, Bencode.parse(input).encode()));
        Fuzzed.mayRefuse(() -> TorrentLink.parseTorrent(input).toMagnet());
        Fuzzed.mayRefuse(() -> Metainfo.parse(input).magnetLink());
        Fuzzed.mayRefuse(() -> Metainfo.ofInfo(input, new byte[0]));
        Fuzzed.mayRefuse(() -> {
            TorrentInfo info = TorrentInfo.parse(input);
            for (TorrentInfo.File file : info.files()) {
                file.isKnownAs(Hash256.ZERO);
                if (info.v1Hash() != null && file.length() > 0) {
                    FileSpan.of(info, file, Metainfo.provisional(info, file, null))
                            .storedPieces(new BitSet());
                }
            }
        });
    }
}
