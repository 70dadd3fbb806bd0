package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.netty.channel.RecvByteBufAllocator;
import java.nio.ByteBuffer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets the transport write a stream's bytes where their frame keeps them, so that they are copied once less. Only while nothing waits to be
 * decoded that was read before: else their place is not known yet. For one stream, on its event loop.
 */
final class ZeroCopyReads implements RecvByteBufAllocator {
    private final RecvByteBufAllocator elsewhere = new AdaptiveRecvByteBufAllocator();
    private final Supplier<ByteBuffer> place;
    private @Nullable ByteBuf inPlace;
    private int waiting;

    /** @param place where the next bytes belong; nothing remains of it if that is not known */
    ZeroCopyReads(Supplier<ByteBuffer> place) {
        this.place = place;
    }

    /** What was read is decoded now; says whether its bytes are in their place. */
    boolean take(ByteBuf bytes) {
        waiting--;
        return bytes == inPlace;
    }

    @Override
    @SuppressWarnings("deprecation") // as in all of Netty
    public Handle newHandle() {
        return new DelegatingHandle(elsewhere.newHandle()) {
            @Override
            public ByteBuf allocate(ByteBufAllocator allocator) {
                if (waiting == 0) {
                    ByteBuffer free = place.get();
                    if (free.hasRemaining()) {
                        ByteBuf bytes = Unpooled.wrappedBuffer(free).clear();
                        inPlace = bytes;
                        return bytes;
                    }
                }
                return super.allocate(allocator);
            }

            @Override
            public void lastBytesRead(int bytes) {
                super.lastBytesRead(bytes);
                if (bytes > 0) {
                    waiting++;
                }
            }
        };
    }
}
