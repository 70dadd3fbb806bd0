package shoal.core.swarm;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.StateMachine;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.KvCacheFrame;

/**
 * Sends frames in slices, spaced by a {@link RequestPacer}, so that a frame of megabytes forms no queue on the way. The receiver confirms each
 * slice.
 */
public final class PacedFrames implements StateMachine<PacedFrames.Input, PacedFrames.Effect> {
    public sealed interface Input {
        /** Its bulk buffer must stay as it is until {@link Effect.Arrived}. */
        record Queue(Frame frame) implements Input {}

        /** A {@link KvCacheFrame.SliceTaken} has come. */
        record Taken() implements Input {}

        record Tick() implements Input {}
    }

    public sealed interface Effect {
        record Send(KvCacheFrame.CopySlice slice) implements Effect {}

        /** The receiver has all frames that were queued. */
        record Arrived() implements Effect {}
    }

    /** @param alone whether nothing else was in flight when it was sent */
    private record Sent(int bytes, boolean alone, long nanos) {}

    private final ArrayDeque<ByteBuffer> waiting = new ArrayDeque<>();
    private final ArrayDeque<Sent> inFlight = new ArrayDeque<>();
    private final RequestPacer pacer;
    private long bytesInFlight;

    public PacedFrames(long nowNanos) {
        pacer = new RequestPacer(nowNanos);
    }

    @Override
    public List<Effect> handle(Input input, long nowNanos) {
        var effects = new ArrayList<Effect>();
        if (input instanceof Input.Queue(Frame frame)) {
            FrameEncoder.encode(frame).stream().filter(ByteBuffer::hasRemaining).forEach(waiting::add);
        } else if (input instanceof Input.Taken && inFlight.poll() instanceof Sent slice) {
            bytesInFlight -= slice.bytes;
            // A frame's head or end is quicker than any block, and would pass for the empty path's delay.
            if (slice.bytes >= Pieces.BLOCK_SIZE) {
                pacer.answered(slice.bytes, nowNanos - slice.nanos, slice.alone, nowNanos);
            }
            if (inFlight.isEmpty() && waiting.isEmpty()) {
                effects.add(new Effect.Arrived());
            }
        }
        while (deadlineNanos() <= nowNanos) {
            ByteBuffer part = waiting.getFirst();
            int bytes = Math.min(
                    part.remaining(),
                    Math.min(KvCacheFrame.CopySlice.MAX_BYTES, pacer.blocksPerRequest() * Pieces.BLOCK_SIZE));
            effects.add(new Effect.Send(new KvCacheFrame.CopySlice(part.slice(part.position(), bytes))));
            if (!part.position(part.position() + bytes).hasRemaining()) {
                waiting.remove();
            }
            inFlight.add(new Sent(bytes, bytesInFlight == 0, nowNanos));
            bytesInFlight += bytes;
            pacer.requested(bytes, nowNanos);
        }
        return effects;
    }

    @Override
    public long deadlineNanos() {
        return waiting.isEmpty() ? Long.MAX_VALUE : pacer.freeAtNanos(bytesInFlight);
    }
}
