package shoal.core.mainline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;

/** What one node answers. */
class ResponderTest {
    private static final long MINUTE = 60_000_000_000L;
    private static final PeerAddress ASKER = address(1, 6881);
    private static final String FILE = "f".repeat(20);

    private final SplittableRandom random = new SplittableRandom(1);
    private final MainlineNode node = new MainlineNode(true, false, false, random);
    private long nowNanos;

    private static PeerAddress address(int host, int port) {
        return PeerAddress.of(new byte[] {50, 0, (byte) (host >> 8), (byte) host}, port);
    }

    private static byte[] query(String method, Object... pairs) {
        var arguments = new HashMap<String, Bencode>(Map.of("id", new Bencode.Bytes("i".repeat(20))));
        for (int i = 0; i < pairs.length; i += 2) {
            arguments.put(
                    (String) pairs[i],
                    pairs[i + 1] instanceof Integer number
                            ? new Bencode.Int(number)
                            : new Bencode.Bytes((String) pairs[i + 1]));
        }
        return new Krpc.Query("tt", method, Bencode.Dict.of(arguments), true).encode();
    }

    private List<Krpc> send(PeerAddress from, byte[] datagram) {
        return node.handle(new MainlineNode.Received(from, ByteBuffer.wrap(datagram)), nowNanos).stream()
                .map(effect ->
                        Krpc.parse(((MainlineNode.Send) effect).datagram().array()))
                .toList();
    }

    private Krpc ask(PeerAddress from, String method, Object... pairs) {
        nowNanos += MINUTE / 300;
        return send(from, query(method, pairs)).getFirst();
    }

    private Bencode.Dict values(PeerAddress from, String method, Object... pairs) {
        return assertInstanceOf(Krpc.Reply.class, ask(from, method, pairs)).values();
    }

    private long code(String method, Object... pairs) {
        return ask(ASKER, method, pairs) instanceof Krpc.Failure failure ? failure.code() : 0;
    }

    private String token(PeerAddress from) {
        return Krpc.text(values(from, "get_peers", "info_hash", FILE), "token");
    }

    /** The examples of BEP 42. */
    @ParameterizedTest
    @CsvSource({
        "124.31.75.21, 5fbfbff10c5d6a4ec8a88e4c6ab4c28b95eee401",
        "21.75.31.124, 5a3ce9c14e7a08645677bbd1cfe7d8f956d53256",
        "65.23.51.170, a5d43220bc8f112a3d426c84764f8c2a1150e616",
        "84.124.73.14, 1b0321dd1bb1fe518101ceef99462b947a01ff41",
        "43.213.53.83, e56f6cbf5b7c4be0237986d5243b87aa6d51305a"
    })
    void idsFitTheirAddresses(String ip, String id) {
        PeerAddress address = PeerAddress.of(InetAddress.ofLiteral(ip).getAddress(), 1);
        assertTrue(NodeIds.fits(Hash160.parse(id), address));
        assertFalse(NodeIds.fits(Hash160.parse(id), ASKER));
        assertTrue(NodeIds.fits(NodeIds.derive(address, random), address));
    }

    @Test
    void anAnnounceNeedsAFreshTokenOfItsOwnAddress() {
        assertEquals(203, code("announce_peer", "info_hash", FILE, "port", 5, "token", token(address(2, 1))));
        String token = token(ASKER);
        assertEquals(203, code("announce_peer", "info_hash", FILE, "port", 0, "token", token));
        nowNanos += 5 * MINUTE;
        assertEquals(0, code("announce_peer", "info_hash", FILE, "port", 5, "implied_port", 1, "token", token));
        assertEquals(
                List.of(ASKER.compact()), Krpc.texts(values(address(2, 1), "get_peers", "info_hash", FILE), "values"));
        nowNanos += 5 * MINUTE;
        assertEquals(203, code("announce_peer", "info_hash", FILE, "port", 5, "token", token));
        assertEquals(204, code("vote"));
        assertEquals(0, code("sample_infohashes", "target", FILE));
    }

    @Test
    void thePeerStoreIsBounded() {
        var store = new PeerStore();
        Hash160 file = Hash160.ofLatin1(FILE);
        IntStream.range(1, 50).forEach(port -> store.put(file, address(1, port), 0));
        assertEquals(PeerStore.MAX_PORTS, store.get(file, ASKER, 0, random).size());
        IntStream.range(2, 300).forEach(host -> store.put(file, address(host, 1), 0));
        assertEquals(
                PeerStore.MAX_PEERS,
                IntStream.range(0, 50)
                        .boxed()
                        .flatMap(_ -> store.get(file, ASKER, 0, random).stream())
                        .distinct()
                        .count());
        IntStream.range(0, PeerStore.MAX_TORRENTS).forEach(_ -> store.put(NodeIds.random(random), ASKER, 0));
        assertEquals(List.of(), store.get(file, ASKER, 0, random));
    }

    @Test
    void repliesAreBoundedForOneAddressAndForAll() {
        byte[] ping = query("ping");
        int toOne = IntStream.range(1, 500)
                .map(port -> send(address(1, port), ping).size())
                .sum();
        assertEquals(Responder.BURST_SECONDS * Responder.REPLIES_PER_SECOND_TO_ONE, toOne);
        int toOthers = IntStream.range(2, 2000)
                .map(host -> send(address(host, 1), ping).size())
                .sum();
        assertEquals(Responder.BURST_SECONDS * Responder.REPLIES_PER_SECOND, toOne + toOthers);
    }

    @Test
    void aReadOnlyNodeAnswersNobody() {
        assertEquals(
                List.of(),
                new MainlineNode(true, true, true, random)
                        .handle(new MainlineNode.Received(ASKER, ByteBuffer.wrap(query("ping"))), 0));
    }

    @Test
    void damagedDatagramsHarmNothing() {
        byte[] whole = query("put", "token", token(ASKER), "v", "x", "seq", 1, "info_hash", FILE, "target", FILE);
        for (int i = 0; i < 3000; i++) {
            byte[] damaged = Arrays.copyOf(whole, i % 5 == 0 ? random.nextInt(1, whole.length) : whole.length);
            damaged[random.nextInt(damaged.length)] = (byte) random.nextInt(256);
            nowNanos += MINUTE / 600;
            assertTrue(send(ASKER, damaged).size() <= 2);
        }
        assertEquals(0, code("ping"));
    }

    @Test
    void immutableItemsAreKeptUnderTheirHashForTwoHours() {
        String target =
                Hash160.parse("e5f96f6f38320f0f33959cb4d3d656452117aadb").toLatin1(); // The example of BEP 44.
        assertEquals(203, code("put", "v", "Hello World!"));
        assertEquals(205, code("put", "token", token(ASKER), "v", "x".repeat(997)));
        assertEquals(0, code("put", "token", token(ASKER), "v", "Hello World!"));
        assertEquals("Hello World!", Krpc.text(values(ASKER, "get", "target", target), "v"));
        nowNanos += 120 * MINUTE;
        assertNull(values(ASKER, "get", "target", target).get("v"));
    }

    @Test
    void signedItemsOnlyMoveForward() throws GeneralSecurityException {
        KeyPair pair = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        String key = Bencode.Bytes.of(pair.getPublic().getEncoded()).latin1().substring(12);
        String token = token(ASKER);
        String second = sign(pair, "4:salt1:s3:seqi2e1:v3:two");
        assertEquals(206, code("put", "token", token, "k", key, "salt", "s", "seq", 2, "v", "odd", "sig", second));
        assertEquals(206, code("put", "token", token, "k", "short", "salt", "s", "seq", 2, "v", "two", "sig", second));
        assertEquals(
                207,
                code("put", "token", token, "k", key, "salt", "s".repeat(65), "seq", 2, "v", "two", "sig", second));
        assertEquals(0, code("put", "token", token, "k", key, "salt", "s", "seq", 2, "v", "two", "sig", second));
        assertEquals(
                302,
                code(
                        "put",
                        "token",
                        token,
                        "k",
                        key,
                        "salt",
                        "s",
                        "seq",
                        1,
                        "v",
                        "one",
                        "sig",
                        sign(pair, "4:salt1:s3:seqi1e1:v3:one")));
        assertEquals(
                301,
                code(
                        "put",
                        "token",
                        token,
                        "k",
                        key,
                        "salt",
                        "s",
                        "seq",
                        3,
                        "cas",
                        1,
                        "v",
                        "new",
                        "sig",
                        sign(pair, "4:salt1:s3:seqi3e1:v3:new")));
        String target = Hash160.sha1(new Bencode.Bytes(key + "s").toBytes()).toLatin1();
        assertEquals(second, Krpc.text(values(ASKER, "get", "target", target, "seq", 1), "sig"));
        assertNull(values(ASKER, "get", "target", target, "seq", 2).get("v"));
    }

    private static String sign(KeyPair pair, String text) throws GeneralSecurityException {
        var signer = Signature.getInstance("Ed25519");
        signer.initSign(pair.getPrivate());
        signer.update(new Bencode.Bytes(text).toBytes());
        return Bencode.Bytes.of(signer.sign()).latin1();
    }

    @ParameterizedTest
    @CsvSource({"192.0.2.1, 1", "127.0.0.1, 2"})
    void aSenderOnLoopbackIsAskedInTurnOnlyInALocalDht(String router, int datagrams) {
        node.handle(
                new MainlineNode.Routers(
                        List.of(PeerAddress.of(InetAddress.ofLiteral(router).getAddress(), 1))),
                0);
        byte[] ping =
                new Krpc.Query("tt", "ping", Bencode.Dict.of(Map.of("id", new Bencode.Bytes(FILE))), false).encode();
        assertEquals(
                datagrams,
                send(PeerAddress.of(new byte[] {127, 0, 0, 1}, 2), ping).size());
    }
}
