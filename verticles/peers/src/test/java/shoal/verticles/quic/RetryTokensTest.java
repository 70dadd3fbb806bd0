package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.handler.codec.quic.QuicTokenHandler;
import java.net.InetSocketAddress;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

final class RetryTokensTest {
    private static final InetSocketAddress DIALLER = new InetSocketAddress("127.0.0.1", 4000);

    private final AtomicLong now = new AtomicLong();
    private final ByteBuf id = Unpooled.buffer().writeLong(7).writeLong(8).writeInt(9);
    private final QuicTokenHandler tokens = new RetryTokens(_ -> false, now::get);

    private ByteBuf token() {
        ByteBuf token = Unpooled.buffer(0, tokens.maxTokenLength());
        assertTrue(tokens.writeToken(token, id, DIALLER));
        return token;
    }

    @Test
    void aTokenGivesTheFirstIdBackUntilItExpires() {
        ByteBuf token = token();
        now.set(RetryTokens.LIFETIME.toNanos());
        int at = tokens.validateToken(token, DIALLER);
        assertEquals(id, token.slice(at, token.readableBytes() - at));
        now.incrementAndGet();
        assertEquals(-1, tokens.validateToken(token, DIALLER));
    }

    @Test
    void itHoldsForOneAddressAtOneEndpoint() {
        assertEquals(-1, tokens.validateToken(token(), new InetSocketAddress("127.0.0.2", 4000)));
        assertEquals(-1, tokens.validateToken(token(), new InetSocketAddress("127.0.0.1", 4001)));
        assertEquals(-1, new RetryTokens(_ -> false, now::get).validateToken(token(), DIALLER));
    }

    @Test
    void noByteOfItCanBeChangedOrLeftOut() {
        for (int at = 0; at < token().readableBytes(); at++) {
            ByteBuf changed = token();
            assertEquals(-1, tokens.validateToken(changed.setByte(at, changed.getByte(at) ^ 1), DIALLER));
            assertEquals(-1, tokens.validateToken(token().slice(0, at), DIALLER));
        }
    }

    @Test
    void aProvenAddressGetsNoRetry() {
        assertFalse(new RetryTokens(_ -> true, now::get).writeToken(Unpooled.buffer(), id, DIALLER));
    }
}
