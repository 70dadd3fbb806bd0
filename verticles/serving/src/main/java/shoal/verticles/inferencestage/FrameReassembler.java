package shoal.verticles.inferencestage;

import java.nio.ByteBuffer;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PooledBuffer;

/** Joins the frames that come on one stream as {@link KvCacheFrame.CopySlice}s. On that stream's context. */
final class FrameReassembler {
    private final FrameStream stream;
    private final BiConsumer<Frame, @Nullable PooledBuffer> handler;
    private final FrameDecoder decoder;
    private @Nullable PooledBuffer filling;

    /** @param handler gets each frame with the memory of its bulk, as by {@link FrameStream#lendBulk} */
    FrameReassembler(FrameStream stream, BiConsumer<Frame, @Nullable PooledBuffer> handler) {
        this.stream = stream;
        this.handler = handler;
        decoder = new FrameDecoder(StreamKind.STAGE, this::lend);
    }

    void take(KvCacheFrame.CopySlice slice) {
        stream.send(new KvCacheFrame.SliceTaken());
        decoder.feed(slice.bytes(), frame -> {
            PooledBuffer lease = filling;
            filling = null;
            try {
                handler.accept(frame, lease);
            } finally {
                if (lease != null) {
                    lease.release();
                }
            }
        });
    }

    private ByteBuffer lend(int size) {
        PooledBuffer lease = PooledBuffer.of(size);
        filling = lease;
        return lease.bytes();
    }

    /** Call it when the stream is gone. */
    void letGo() {
        if (filling != null) {
            filling.release();
            filling = null;
        }
    }
}
