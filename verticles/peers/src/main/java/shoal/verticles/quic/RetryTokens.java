package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.handler.codec.quic.QuicTokenHandler;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * The tokens of Retry packets, by which a dialler proves that it receives at its address (RFC 9000, section 8.1.2). A token is a seal,
 * the time, and the first connection id; the seal covers those and the address, under a key that only this endpoint has. On the
 * endpoint's event loop.
 */
final class RetryTokens implements QuicTokenHandler {
    /** A dialler gives up sooner. */
    static final Duration LIFETIME = Duration.ofSeconds(10);

    private static final int ID_AT = DatagramMac.SIZE_BYTES + Long.BYTES;
    private static final int LONGEST_ID_BYTES = 20;
    private static final int INVALID = -1;

    private final DatagramMac seal = new DatagramMac(DatagramMac.newKey());
    private final Predicate<InetSocketAddress> isProven;
    private final LongSupplier nanos;

    /** Added to the clock, which would tell how long the machine has run. */
    private final long offset = DatagramMac.RANDOM.nextLong();

    /** @param isProven whether something else has proven an address, so that the round trip is saved */
    RetryTokens(Predicate<InetSocketAddress> isProven, LongSupplier nanos) {
        this.isProven = isProven;
        this.nanos = nanos;
    }

    @Override
    public boolean writeToken(ByteBuf out, ByteBuf id, InetSocketAddress address) {
        if (isProven.test(address)) {
            return false;
        }
        ByteBuf content = Unpooled.buffer(maxTokenLength())
                .writeLong(nanos.getAsLong() + offset)
                .writeBytes(id, id.readerIndex(), id.readableBytes());
        ByteBuf sealed = seal.append(covered(content, address));
        out.writeBytes(sealed, sealed.writerIndex() - DatagramMac.SIZE_BYTES, DatagramMac.SIZE_BYTES)
                .writeBytes(content);
        return true;
    }

    /** @return where the first connection id begins */
    @Override
    public int validateToken(ByteBuf token, InetSocketAddress address) {
        int size = token.readableBytes();
        if (size < ID_AT || size > maxTokenLength()) {
            return INVALID;
        }
        ByteBuf content = token.slice(token.readerIndex() + DatagramMac.SIZE_BYTES, size - DatagramMac.SIZE_BYTES);
        ByteBuf message = covered(content, address);
        int sealedBytes = message.readableBytes();
        message.writeBytes(token, token.readerIndex(), DatagramMac.SIZE_BYTES);
        long age = nanos.getAsLong() + offset - content.getLong(0);
        return seal.holds(message, sealedBytes) && age <= LIFETIME.toNanos() ? ID_AT : INVALID;
    }

    private static ByteBuf covered(ByteBuf content, InetSocketAddress address) {
        byte[] host = address.getAddress().getAddress();
        return Unpooled.buffer()
                .writeByte(host.length)
                .writeBytes(host)
                .writeShort(address.getPort())
                .writeBytes(content, content.readerIndex(), content.readableBytes());
    }

    @Override
    public int maxTokenLength() {
        return ID_AT + LONGEST_ID_BYTES;
    }
}
