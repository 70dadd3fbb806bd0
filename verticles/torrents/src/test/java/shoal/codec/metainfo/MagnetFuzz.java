package shoal.codec.metainfo;

import java.util.List;
import shoal.codec.base.WebAddress;
import shoal.verticles.fuzz.Fuzzed;

/** Magnet links. */
public final class MagnetFuzz implements Fuzzed {
    @Override
    public List<byte[]> seeds() {
        return List.of(
                Fuzzed.utf8(TorrentFileFuzz.withSources().withChoice("Q4_K_M").toMagnet() + "&so=0,2-4"),
                Fuzzed.utf8(TorrentFileFuzz.file().magnetLink()));
    }

    @Override
    public void read(byte[] input) {
        String link = Fuzzed.text(input);
        Fuzzed.mayRefuse(() -> TorrentLink.parseMagnet(link).toMagnet());
        WebAddress.redact(link);
    }
}
