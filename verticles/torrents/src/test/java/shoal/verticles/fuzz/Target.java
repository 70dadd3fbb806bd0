package shoal.verticles.fuzz;

import java.util.List;
import java.util.concurrent.Callable;
import shoal.codec.command.EnvelopeFuzz;
import shoal.codec.gguf.GgufFuzz;
import shoal.codec.metainfo.MagnetFuzz;
import shoal.codec.metainfo.TorrentFileFuzz;
import shoal.codec.wire.FrameFuzz;
import shoal.core.dht.DhtFuzz;
import shoal.core.mainline.MainlineFuzz;
import shoal.core.member.MemberFuzz;
import shoal.core.tracker.AnnounceFuzz;
import shoal.core.utp.UtpFuzz;
import shoal.verticles.identity.PemFuzz;
import shoal.verticles.lan.NameFuzz;
import shoal.verticles.lan.RouterFuzz;
import shoal.verticles.mesh.MeshFuzz;
import shoal.verticles.mesh.RecordFuzz;
import shoal.verticles.quic.DatagramFuzz;
import shoal.verticles.quic.RelayFuzz;
import shoal.verticles.torrent.PeerWireFuzz;
import shoal.verticles.torrent.mse.MseFuzz;
import shoal.verticles.torrent.webrtc.TabFuzz;
import shoal.verticles.tracker.TrackerFuzz;

/** The parsers that one long run of the fuzzer covers. */
enum Target {
    FRAMES(() -> List.of(new FrameFuzz(), new FrameFuzz.Inner(), new MemberFuzz(), new EnvelopeFuzz())),
    FILES(() -> List.of(new TorrentFileFuzz(), new MagnetFuzz(), new GgufFuzz())),
    WIRE(() -> List.of(new PeerWireFuzz(), new MseFuzz(), new UtpFuzz())),
    DISCOVERY(() -> List.of(new MainlineFuzz(), new TrackerFuzz(), new AnnounceFuzz(), new TabFuzz())),
    PORTS(() -> List.of(new DatagramFuzz(), new MeshFuzz(), new RouterFuzz(), new RouterFuzz.Upnp())),
    NAMES(() -> List.of(new NameFuzz(), new PemFuzz())),
    SESSIONS(() -> List.of(new DhtFuzz(), new RelayFuzz(), new RecordFuzz()));

    final Callable<List<Fuzzed>> parsers;

    Target(Callable<List<Fuzzed>> parsers) {
        this.parsers = parsers;
    }
}
