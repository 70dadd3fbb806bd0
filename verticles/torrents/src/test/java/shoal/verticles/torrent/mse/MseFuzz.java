package shoal.verticles.torrent.mse;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;
import javax.crypto.Cipher;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.wire.Frame;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.verticles.fuzz.Fuzzed;
import shoal.verticles.torrent.MemoryStream;

/** The encrypted handshake. An input is sent as it is, and again encrypted behind a valid exchange of keys. */
public final class MseFuzz implements Fuzzed {
    private static final Hash160 TORRENT = Hash160.sha1(new byte[0]);

    /** With this as the caller's key, it is the shared secret too. */
    private static final byte[] ONE = ByteBuffer.allocate(96).put(95, (byte) 1).array();

    @Override
    public List<byte[]> seeds() {
        byte[] hello = Frame.copy(PeerEncoder.encode(List.of(PeerMessage.Handshake.of(true, TORRENT, TORRENT))));
        return List.of(hello, offer(1, hello), offer(2, hello));
    }

    private static byte[] offer(int methods, byte[] hello) {
        return new ByteWriter()
                .putLong(0)
                .putInt(methods)
                .putShort(3)
                .putBytes(new byte[3])
                .putShort(hello.length)
                .putBytes(hello)
                .toBytes();
    }

    @Override
    public void read(byte[] input) {
        List<ByteBuffer> reads =
                Fuzzed.split(input).stream().map(ByteBuffer::wrap).toList();
        call(reads.stream().map(ByteBuffer::duplicate));
        byte[] named = MseHandshake.hash("req2", TORRENT.toBytes());
        byte[] mask = MseHandshake.hash("req3", ONE);
        for (int i = 0; i < named.length; i++) {
            named[i] ^= mask[i];
        }
        ByteBuffer start = new ByteWriter()
                .putBytes(ONE)
                .putBytes(new byte[input.length % 600])
                .putBytes(MseHandshake.hash("req1", ONE))
                .putBytes(named)
                .asBuffer();
        Cipher cipher = MseHandshake.rc4(MseHandshake.hash("keyA", ONE, TORRENT.toBytes()));
        call(Stream.concat(Stream.of(start), reads.stream().map(read -> MseHandshake.apply(cipher, read))));
    }

    private static void call(Stream<ByteBuffer> reads) {
        var below = new MemoryStream(null);
        var called = new CalledStream(below, () -> List.of(TORRENT));
        called.onBytes(called::write);
        reads.forEach(below::receive);
    }
}
