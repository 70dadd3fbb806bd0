package shoal.core.tracker;

import java.net.URI;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.verticles.fuzz.Fuzzed;

/** What trackers answer by HTTP and by UDP. */
public final class AnnounceFuzz implements Fuzzed {
    private static final Hash160 ID = Hash160.sha1(new byte[0]);
    public static final AnnounceRequest REQUEST =
            new AnnounceRequest(ID, ID, 6881, 0, 0, 9, AnnounceEvent.STARTED, 50, 1, "id");

    @Override
    public List<byte[]> seeds() {
        Bencode word = new Bencode.Bytes("word");
        Bencode number = new Bencode.Int(60);
        PeerAddress peer = PeerAddress.of(new byte[] {(byte) 192, 0, 2, 1}, 6881);
        Bencode listed = Bencode.Dict.of(Map.of("ip", new Bencode.Bytes(peer.host()), "port", number));
        return List.of(
                Bencode.Dict.of(Map.of("failure reason", word)).encode(),
                Bencode.Dict.of(Map.of(
                                "interval",
                                number,
                                "min interval",
                                number,
                                "tracker id",
                                word,
                                "warning message",
                                word,
                                "peers",
                                new Bencode.Items(List.of(listed)),
                                "peers6",
                                new Bencode.Bytes(peer.compact().repeat(3))))
                        .encode(),
                Fuzzed.join(
                        new ByteWriter().putInt(0).putInt(1).putLong(7).toBytes(),
                        new ByteWriter()
                                .putInt(1)
                                .putInt(1)
                                .putInt(60)
                                .putLong(0)
                                .putBytes(Fuzzed.latin1(peer.compact().repeat(3)))
                                .toBytes()));
    }

    @Override
    public void read(byte[] input) {
        Fuzzed.mayRefuse(() -> AnnounceReply.parse(input));
        var announce =
                new UdpAnnounce(URI.create("udp://tracker.example:1/announce"), REQUEST, 1, input.length % 2 == 0);
        announce.handle(new UdpAnnounce.Tick(), 0);
        Fuzzed.split(input)
                .forEach(datagram -> announce.handle(new UdpAnnounce.Received(ByteBuffer.wrap(datagram)), 0));
    }
}
