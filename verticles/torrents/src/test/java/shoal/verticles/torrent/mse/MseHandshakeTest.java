package shoal.verticles.torrent.mse;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import shoal.codec.base.MalformedException;

/** FindingPeersIT has the encrypted handshakes of real clients. */
class MseHandshakeTest {
    private final List<ByteBuffer> sent = new ArrayList<>();
    private final MseHandshake handshake = new MseHandshake(List::of, sent::add);

    @Test
    void aPlainHandshakePassesUnchangedHoweverItIsCut() {
        ByteBuffer plain = StandardCharsets.US_ASCII.encode("\u0013BitTorrent protocol and more");
        assertNull(handshake.take(plain.slice(0, 19)));
        assertEquals(new MseHandshake.Outcome(plain, null, null), handshake.take(plain.slice(19, plain.limit() - 19)));
        assertEquals(List.of(), sent);
    }

    @Test
    void noiseIsRefusedBehindTheLongestPadding() {
        var noise = new byte[96 + 512 + 21];
        new SplittableRandom(1).nextBytes(noise);
        for (int i = 0; i < noise.length - 1; i++) {
            assertNull(handshake.take(ByteBuffer.wrap(noise, i, 1)));
        }
        assertThrows(MalformedException.class, () -> handshake.take(ByteBuffer.wrap(noise, noise.length - 1, 1)));
        assertEquals(1, sent.size());
    }
}
