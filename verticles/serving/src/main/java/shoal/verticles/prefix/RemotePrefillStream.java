package shoal.verticles.prefix;

import io.vertx.core.Future;
import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import shoal.codec.base.Bounds;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.PrefillMessage;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;

/** The client's end of a remote prefill's stream, for a thread that may wait. */
final class RemotePrefillStream implements AutoCloseable {
    private static final int MOST_UNREAD = 32;
    private static final long LOOK_NANOS = 50_000_000;

    private final BlockingQueue<Frame> heard = new LinkedBlockingQueue<>();
    private final Future<FrameStream> stream;
    private final BooleanSupplier goesOn;

    RemotePrefillStream(Future<PeerConnection> peer, BooleanSupplier goesOn) {
        this.goesOn = goesOn;
        stream = peer.compose(connected -> connected.open(StreamKind.PREFILL))
                .onFailure(failure -> broken(String.valueOf(failure.getMessage())));
        onStream(open -> open.onEnd(() -> broken("it has ended the transfer"))
                .onClose(() -> broken("it is gone"))
                .onFrame(frame -> {
                    heard.add(frame);
                    if (heard.size() >= MOST_UNREAD) {
                        open.pause();
                    }
                }));
    }

    private void broken(String why) {
        heard.add(new ConnectionFrame.Refused(ErrorCode.LOST, Bounds.abridge(why, Frame.MAX_MESSAGE_CHARACTERS)));
    }

    private void onStream(Consumer<FrameStream> action) {
        stream.onSuccess(open -> open.context().runOnContext(_ -> action.accept(open)));
    }

    void send(PrefillMessage message) {
        Frame frame = message.toFrame();
        onStream(open -> open.send(frame));
    }

    /**
     * @param untilNanos by {@link System#nanoTime}
     * @throws IOException with words for the user if the other machine refuses, is gone or late, or says something else
     */
    <M extends PrefillMessage> M next(Class<M> expected, long untilNanos) throws IOException {
        Frame frame = null;
        while (frame == null) {
            if (!goesOn.getAsBoolean()) {
                throw new CancellationException();
            }
            if (heard.isEmpty()) {
                onStream(FrameStream::resume);
            }
            if (System.nanoTime() - untilNanos > 0 && heard.isEmpty()) {
                throw new IOException("it does not answer in time");
            }
            try {
                frame = heard.poll(LOOK_NANOS, TimeUnit.NANOSECONDS);
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
                throw new CancellationException();
            }
        }
        if (frame instanceof ConnectionFrame.Refused refusal) {
            throw new IOException(refusal.message());
        }
        PrefillMessage message = PrefillMessage.of(frame);
        if (!expected.isInstance(message)) {
            throw new IOException("it answers out of turn");
        }
        return expected.cast(message);
    }

    @Override
    public void close() {
        onStream(FrameStream::reset);
    }
}
