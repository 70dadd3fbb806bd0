package shoal.core.mainline;

import static org.junit.jupiter.api.Assertions.assertFalse;

import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.codec.wire.Frame;
import shoal.verticles.fuzz.Fuzzed;

/** Datagrams to a node of the Mainline DHT that is looking a torrent up. They get the transaction ids and tokens that they need. */
public final class MainlineFuzz implements Fuzzed {
    private static final Hash160 ID = Hash160.sha1(new byte[0]);
    private static final PeerAddress ROUTER = PeerAddress.of(new byte[] {(byte) 192, 0, 2, 1}, 6881);
    private static final String ASKED = "ASKD";
    private static final String TOKEN = "THETOKEN";

    @Override
    public List<byte[]> seeds() {
        Bencode id = Krpc.bytes(ID);
        Bencode token = new Bencode.Bytes(TOKEN);
        var node = new DhtContact(Hash160.sha1(new byte[1]), PeerAddress.of(new byte[] {(byte) 192, 0, 2, 2}, 1));
        byte[] getPeers = query("get_peers", Map.of("id", id, "info_hash", id, "want", Krpc.list(List.of("n4", "n6"))));
        byte[] get = query("get", Map.of("id", id, "target", Krpc.bytes(Hash160.sha1(id.encode()))));
        byte[] reply = new Krpc.Reply(
                        ASKED,
                        Bencode.Dict.of(Map.of(
                                "id",
                                id,
                                "token",
                                token,
                                "nodes",
                                new Bencode.Bytes(DhtContact.compact(List.of(node))),
                                "values",
                                Krpc.list(List.of(ROUTER.compact())))),
                        ROUTER)
                .encode();
        return List.of(
                Fuzzed.join(query("ping", Map.of("id", id)), query("find_node", Map.of("id", id, "target", id))),
                Fuzzed.join(
                        getPeers,
                        query(
                                "announce_peer",
                                Map.of("id", id, "info_hash", id, "token", token, "port", new Bencode.Int(7))),
                        getPeers),
                Fuzzed.join(get, query("put", Map.of("id", id, "token", token, "v", id)), get),
                Fuzzed.join(
                        get,
                        query(
                                "put",
                                Map.of(
                                        "id",
                                        id,
                                        "token",
                                        token,
                                        "v",
                                        id,
                                        "seq",
                                        new Bencode.Int(1),
                                        "salt",
                                        id,
                                        "k",
                                        Bencode.Bytes.of(new byte[32]),
                                        "sig",
                                        Bencode.Bytes.of(new byte[64])))),
                Fuzzed.join(reply, reply, reply, new Krpc.Failure(ASKED, 201, "no").encode()));
    }

    private static byte[] query(String method, Map<String, Bencode> arguments) {
        return new Krpc.Query("t", method, Bencode.Dict.of(arguments), false).encode();
    }

    @Override
    public void read(byte[] input) {
        var run = new Run();
        run.feed(new MainlineNode.Routers(List.of(ROUTER)));
        run.feed(new MainlineNode.Track(ID, 6881));
        for (byte[] datagram : Fuzzed.split(input)) {
            String text = Bencode.Bytes.of(datagram).latin1().replace(TOKEN, run.token);
            PeerAddress from = ROUTER;
            if (text.contains(ASKED) && run.asked.pollLastEntry() instanceof Map.Entry<String, PeerAddress> question) {
                text = text.replace(ASKED, question.getKey());
                from = question.getValue();
            }
            run.feed(new MainlineNode.Received(from, ByteBuffer.wrap(Fuzzed.latin1(text))));
        }
        run.now += 4_000_000_000L;
        run.feed(new MainlineNode.Tick());
    }

    private static final class Run {
        final MainlineNode node = new MainlineNode(true, true, false, new SplittableRandom(1));
        final LinkedHashMap<String, PeerAddress> asked = new LinkedHashMap<>();
        String token = TOKEN;
        long now;

        void feed(MainlineNode.Input input) {
            for (MainlineNode.Effect effect : node.handle(input, now)) {
                if (effect instanceof MainlineNode.Send send) {
                    assertFalse(send.to().isLocal(), "the internet has steered it to " + send.to());
                    Krpc sent = Krpc.parse(Frame.copy(send.datagram()));
                    if (sent instanceof Krpc.Query) {
                        asked.put(sent.transaction(), send.to());
                    } else if (sent instanceof Krpc.Reply reply
                            && reply.values().get("token") != null) {
                        token = Krpc.text(reply.values(), "token");
                    }
                }
            }
        }
    }
}
