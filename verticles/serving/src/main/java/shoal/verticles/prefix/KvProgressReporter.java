package shoal.verticles.prefix;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import shoal.core.prefix.KvMessage;
import shoal.verticles.peer.FrameStream;

/** Tells a coordinator each second whether the work on its request has advanced, since its deadlines count from that. Any thread may report. */
final class KvProgressReporter {
    private static final long WORD_MILLIS = 1000;

    /** A lookup takes a node for asleep after a second of silence. */
    private static final long FIRST_WORD_MILLIS = 250;

    private final AtomicBoolean hasAdvanced = new AtomicBoolean();
    private volatile int secondsLeft;
    private volatile boolean isSteady;
    private volatile boolean isAbandoned;

    /** Sends the words until there is an answer. */
    void tell(FrameStream stream, Future<?> answer) {
        Vertx vertx = stream.context().owner();
        long timer = vertx.setPeriodic(FIRST_WORD_MILLIS, WORD_MILLIS, _ -> {
            if (hasAdvanced.getAndSet(false) || isSteady) {
                stream.send(new KvMessage.Working(secondsLeft).toFrame());
            }
        });
        answer.onComplete(_ -> vertx.cancelTimer(timer));
        stream.onClose(() -> isAbandoned = true);
    }

    void advanced() {
        hasAdvanced.set(true);
    }

    /** The work only copies within this machine, and counts as advancing until it ends. */
    void steady() {
        isSteady = true;
    }

    /** A step of this size begins. The result takes how much of it is done. */
    LongConsumer step(long size) {
        long begunNanos = System.nanoTime();
        var last = new AtomicLong();
        return done -> {
            if (done > last.getAndSet(done)) {
                secondsLeft = (int) ((System.nanoTime() - begunNanos) / 1e9 * Math.max(0, size - done) / done);
                advanced();
            }
        };
    }

    /** Whether the coordinator is gone, or has given up. */
    boolean isAbandoned() {
        return isAbandoned;
    }
}
