package shoal.verticles.experts;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.holders.RangeProof;
import shoal.engine.expert.ExpertBuffer;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;

/** One expert on its way from one peer. The event loop queues the frames, and the thread that waits copies and verifies them. */
final class ExpertDownload {
    private final BlockingQueue<Frame> frames = new LinkedBlockingQueue<>();
    private final List<RangeProof> proofs;
    private volatile @Nullable FrameStream stream;
    private volatile boolean over;
    private long unqueuedBytes;
    private ByteBuffer unread = ByteBuffer.allocate(0);
    private boolean fromMemory;

    ExpertDownload(List<RangeProof> proofs) {
        this.proofs = proofs;
        unqueuedBytes = proofs.stream().mapToLong(RangeProof::wireBytes).sum();
    }

    /** On the context that is to own the stream. */
    void begin(PeerConnection peer, ExpertFrame.RequestExpert request) {
        peer.open(StreamKind.EXPERTS)
                .onFailure(failure -> fail(String.valueOf(failure.getMessage())))
                .onSuccess(opened -> {
                    stream = opened;
                    opened.onFrame(this::hear)
                            .onEnd(() -> fail("it ended the stream"))
                            .onClose(() -> fail("the stream is gone"));
                    if (over) {
                        opened.reset();
                    } else {
                        opened.send(request).onSuccess(_ -> opened.end());
                    }
                });
    }

    private void hear(Frame frame) {
        unqueuedBytes -=
                frame instanceof ExpertFrame.ExpertData data ? data.bytes().remaining() : 1;
        if (unqueuedBytes < 0) {
            throw new MalformedException("more came than the expert has");
        }
        frames.add(frame);
    }

    void fail(String why) {
        frames.add(new ConnectionFrame.Refused(ErrorCode.LOST, Bounds.abridge(why, Frame.MAX_MESSAGE_CHARACTERS)));
    }

    /**
     * Fills the buffer, and returns the margins of its parts. Nothing is verified yet.
     *
     * @param timeoutNanos for each frame
     * @throws PeerRefusedException with {@link ErrorCode#LOST} if the peer is gone or too slow
     */
    List<RangeProof.Margins> await(ExpertBuffer into, long timeoutNanos) throws InterruptedException {
        boolean whole = false;
        try {
            var all = new ArrayList<RangeProof.Margins>();
            for (int part = 0; part < proofs.size(); part++) {
                RangeProof.Margins margins = proofs.get(part).emptyMargins();
                fill(ByteBuffer.wrap(margins.before()), timeoutNanos);
                fill(into.part(part).asByteBuffer(), timeoutNanos);
                fill(ByteBuffer.wrap(margins.after()), timeoutNanos);
                all.add(margins);
            }
            whole = true;
            return all;
        } finally {
            over = true;
            FrameStream open = stream;
            if (!whole && open != null) {
                open.context().runOnContext(_ -> open.reset());
            }
        }
    }

    boolean cameFromMemory() {
        return fromMemory;
    }

    private void fill(ByteBuffer target, long timeoutNanos) throws InterruptedException {
        while (target.hasRemaining()) {
            if (!unread.hasRemaining()) {
                unread = next(timeoutNanos);
            }
            int count = Math.min(unread.remaining(), target.remaining());
            target.put(unread.slice(unread.position(), count));
            unread.position(unread.position() + count);
        }
    }

    private ByteBuffer next(long timeoutNanos) throws InterruptedException {
        return switch (frames.poll(timeoutNanos, TimeUnit.NANOSECONDS)) {
            case null -> throw new PeerRefusedException(ErrorCode.LOST, "it does not answer");
            case ExpertFrame.ExpertData data -> {
                // A peer that trickles tiny frames must not hold a token for as long as it likes.
                if (data.bytes().remaining() < ExpertFrame.ExpertData.MAX_BYTES
                        && unread.limit() > 0
                        && unread.limit() < ExpertFrame.ExpertData.MAX_BYTES) {
                    throw new PeerRefusedException(ErrorCode.MALFORMED, "only an expert's last frame may be short");
                }
                fromMemory = data.fromMemory();
                yield data.bytes().slice();
            }
            case ConnectionFrame.Refused(ErrorCode code, String message) ->
                throw new PeerRefusedException(code, message);
            case Frame other -> throw new PeerRefusedException(ErrorCode.MALFORMED, "it sent " + other.type());
        };
    }
}
