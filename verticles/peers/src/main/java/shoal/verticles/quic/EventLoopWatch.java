package shoal.verticles.quic;

import io.netty.channel.EventLoopGroup;
import io.netty.util.concurrent.EventExecutor;
import io.vertx.core.Vertx;
import io.vertx.core.internal.VertxInternal;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.concurrent.RejectedExecutionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Notes each event loop that spends a second of processor time while a task waits for it, be it in one handler or in a backlog of many.
 * Vert.x's own check sees only single handlers, and goes by the clock, so a busy computer sets it off too.
 */
public final class EventLoopWatch {
    private static final Logger LOG = LoggerFactory.getLogger(EventLoopWatch.class);
    private static final long STALL_NANOS = Duration.ofSeconds(1).toNanos();
    private static final long LOOK_MILLIS = 50;

    private final ThreadMXBean threads = ManagementFactory.getThreadMXBean();
    private final EventExecutor loop;
    private final Path log;
    private volatile @Nullable Thread thread;
    private volatile boolean hasAnswered = true;

    /** The loop's processor time when it last answered. */
    private volatile long answeredNanos;

    private boolean isNoted;

    private EventLoopWatch(EventExecutor loop, Path log) {
        this.loop = loop;
        this.log = log;
    }

    /** Watches until Vert.x closes. */
    public static void start(Vertx vertx, Path log) {
        EventLoopGroup group = ((VertxInternal) vertx).nettyEventLoopGroup();
        var watches = new ArrayList<EventLoopWatch>();
        group.forEach(loop -> watches.add(new EventLoopWatch(loop, log)));
        watches.forEach(EventLoopWatch::look);
        Thread.ofPlatform().daemon().name("event-loop-watch").start(() -> {
            while (!group.terminationFuture().awaitUninterruptibly(LOOK_MILLIS)) {
                watches.forEach(EventLoopWatch::look);
            }
        });
    }

    private void look() {
        if (hasAnswered) {
            hasAnswered = false;
            isNoted = false;
            ask();
        } else if (!isNoted
                && thread instanceof Thread busy
                && threads.getThreadCpuTime(busy.threadId()) - answeredNanos >= STALL_NANOS) {
            isNoted = true;
            note(busy);
        }
    }

    private void ask() {
        try {
            loop.execute(() -> {
                answeredNanos = threads.getCurrentThreadCpuTime();
                thread = Thread.currentThread();
                hasAnswered = true;
            });
        } catch (RejectedExecutionException closing) {
            thread = null;
        }
    }

    private void note(Thread busy) {
        String text = Stream.of(busy.getStackTrace())
                .map(frame -> "\tat " + frame + "\n")
                .collect(Collectors.joining(
                        "", Instant.now() + " " + busy.getName() + " has computed for a second without a pause\n", ""));
        try {
            Files.writeString(log, text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException failure) {
            LOG.warn("{} cannot be written ({}): {}", log, failure.getMessage(), text);
        }
    }
}
