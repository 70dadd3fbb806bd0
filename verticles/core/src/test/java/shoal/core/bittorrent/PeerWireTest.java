package shoal.core.bittorrent;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.core.bittorrent.PeerMessage.HashRange;
import shoal.core.bittorrent.PeerMessage.Signal;

class PeerWireTest {
    private static final PeerMessage HANDSHAKE =
            PeerMessage.Handshake.of(false, Hash160.ofLatin1("h".repeat(20)), Hash160.ofLatin1("p".repeat(20)));

    private static String hex(PeerMessage... messages) {
        ByteBuffer encoded = PeerEncoder.encode(List.of(messages));
        var bytes = new byte[encoded.remaining()];
        encoded.get(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    @Test
    void writesWhatTheBepsSay() {
        assertEquals(
                "13426974546f7272656e742070726f746f636f6c" + "0000000000100004" + "68".repeat(20) + "70".repeat(20),
                hex(HANDSHAKE));
        assertEquals("00000000" + "0000000101" + "000000010e", hex(Signal.KEEP_ALIVE, Signal.UNCHOKE, Signal.HAVE_ALL));
        assertEquals("0000000d06000000020000400000004000", hex(new PeerMessage.Request(new Block(2, 16_384, 16_384))));
        assertEquals("00000003058080", hex(new PeerMessage.Holds(BitSet.valueOf(new long[] {0x101}), 9)));
        assertEquals(
                "d8:msg_typei0e5:piecei3ee",
                new String(((PeerMessage.Extended) MetadataMessage.request(3).toMessage(1)).payload(), ISO_8859_1));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 5, 70, 20_000, 1 << 20})
    void messagesSurviveAnyCutOfTheStream(int longestRead) {
        var random = new SplittableRandom(longestRead);
        var messages = new ArrayList<>(List.of(HANDSHAKE));
        for (int i = 0; i < 60; i++) {
            var data = new byte[1 + random.nextInt(i % 10 == 0 ? 17_000 : 40)];
            random.nextBytes(data);
            var block = new Block(random.nextInt(1000), random.nextInt(1 << 20), data.length);
            var range = new HashRange(Hash256.sha256(data), 2, 512, 512, 3);
            List<PeerMessage> kinds = List.of(
                    Signal.values()[i % Signal.values().length],
                    new PeerMessage.Have(i),
                    new PeerMessage.Holds(BitSet.valueOf(data), 8 * data.length),
                    new PeerMessage.Request(block),
                    new PeerMessage.Cancel(block),
                    new PeerMessage.Reject(block),
                    new PeerMessage.Piece(block, ByteBuffer.wrap(data)),
                    new PeerMessage.Extended(i, data),
                    new PeerMessage.HashRequest(range),
                    new PeerMessage.Hashes(range, data),
                    new PeerMessage.HashReject(range),
                    new PeerMessage.Other(9));
            messages.addAll(kinds);
        }
        ByteBuffer stream = PeerEncoder.encode(messages);
        var decoder = new PeerDecoder();
        var heard = new ArrayList<String>();
        for (int at = 0; at < stream.remaining(); ) {
            int size = Math.min(stream.remaining() - at, 1 + random.nextInt(longestRead));
            decoder.feed(stream.slice(at, size), message -> heard.add(hex(message)));
            at += size;
        }
        assertEquals(messages.stream().map(PeerWireTest::hex).toList(), heard);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "ffffffff | a message has 4294967295 bytes",
                "000000020400 | message 4 is too short",
                "0000000504ffffffff | piece is -1",
                "0000000d06000000000000000000020001 | block size is 131073",
                "00000009070000000000000000 | block size is 0"
            })
    void refusesWhatNoClientSends(String bytes, String words) {
        ByteBuffer stream = ByteBuffer.wrap(HexFormat.of().parseHex(hex(HANDSHAKE) + bytes));
        String said = assertThrows(MalformedException.class, () -> new PeerDecoder().feed(stream, _ -> {}))
                .getMessage();
        assertTrue(said.contains(words), said);
    }

    @Test
    void anEncryptedHandshakeIsTurnedAwayAtItsFirstByte() {
        assertThrows(MalformedException.class, () -> new PeerDecoder().feed(ByteBuffer.wrap(new byte[] {42}), _ -> {}));
    }

    @Test
    void anExtensionHandshakeUpdatesTheOneBeforeAndPassesOverNonsense() {
        ExtensionHandshake first = ExtensionHandshake.NONE.updatedBy(
                "d1:v6:ab\u001b[2J1:pi70000e4:reqqi500e1:md6:ut_pexi2e11:ut_metadatai3eee".getBytes(ISO_8859_1));
        assertEquals(new ExtensionHandshake(3, 2, 0, 0, 500, "ab[2J"), first);
        assertEquals(
                new ExtensionHandshake(3, 0, 99, 0, 500, "ab[2J"),
                first.updatedBy("d1:md6:ut_pexi0ee13:metadata_sizei99ee".getBytes(ISO_8859_1)));
        assertThrows(MalformedException.class, () -> first.updatedBy("d1:m".getBytes(ISO_8859_1)));
    }

    @Test
    void peerExchangeCarriesBothFamilies() {
        var message = new PexMessage(
                List.of(PeerAddress.of(new byte[] {10, 0, 0, 1}, 6881), PeerAddress.of(new byte[16], 1)),
                List.of(PeerAddress.of(new byte[4], 2)));
        assertEquals(message, PexMessage.parse(((PeerMessage.Extended) message.toMessage(1)).payload()));
    }

    @Test
    void anAddressIsDialledLessOftenAfterEachFailureAndNotDuringABan() {
        var list = new PeerList();
        var peer = new Endpoint("10.0.0.1", 1);
        long second = 1_000_000_000L;
        list.add(peer, false);
        long now = 0;
        for (long pause = second / 2; pause <= 8 * second; pause *= 2) {
            assertEquals(List.of(peer), list.take(5, now));
            assertEquals(List.of(), list.take(5, now + 100 * second), "it is busy");
            list.ended(peer, "does not answer", false, now, now);
            assertEquals(List.of(), list.take(5, now + pause - 1));
            now += pause;
        }
        assertEquals(List.of("10.0.0.1:1 (does not answer)"), list.describe().toList());
        list.take(1, now);
        list.ended(peer, "lies", true, now + 60 * second, now);
        assertEquals(List.of(), list.take(1, now + 59 * second));
    }

    @Test
    void aFullListKeepsNamedAddressesAndForgetsFailedOnes() {
        var list = new PeerList();
        IntStream.rangeClosed(1, PeerList.MAX_ADDRESSES + 1)
                .forEach(host -> list.add(new Endpoint("host" + host, 1), host == 1));
        List<Endpoint> all = list.take(5000, 0);
        assertEquals(PeerList.MAX_ADDRESSES, all.size());
        all.subList(0, 2).forEach(peer -> list.ended(peer, "", false, 0, 0));
        list.add(new Endpoint("10.0.0.2", 1), false);
        assertEquals(List.of(all.getFirst(), new Endpoint("10.0.0.2", 1)), list.take(5000, Long.MAX_VALUE));
    }

    @Test
    void aLengthAloneTakesNoMemory() {
        var decoder = new PeerDecoder();
        Hash160 id = Hash160.sha1(new byte[0]);
        decoder.feed(PeerEncoder.encode(List.of(PeerMessage.Handshake.of(false, id, id))), _ -> {});
        Consumer<PeerMessage> none = _ -> {};
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();
        decoder.feed(ByteBuffer.allocate(5).putInt(0, PeerDecoder.MAX_MESSAGE_BYTES), none);
        long bytes = threads.getCurrentThreadAllocatedBytes() - before;
        assertTrue(bytes < 100_000, bytes + " bytes");
    }

    @Test
    void oneHostsPortsDoNotFillTheListOfAddresses() {
        var list = new PeerList();
        for (int port = 1; port <= PeerList.MAX_ADDRESSES; port++) {
            list.add(new Endpoint("192.0.2.1", port), port == PeerList.MAX_ADDRESSES);
        }
        list.add(new Endpoint("192.0.2.2", 1), false);
        assertEquals(16 + 2, list.take(PeerList.MAX_ADDRESSES, 0).size());
    }
}
