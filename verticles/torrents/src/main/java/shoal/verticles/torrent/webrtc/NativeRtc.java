package shoal.verticles.torrent.webrtc;

import dev.onvoid.webrtc.PeerConnectionFactory;
import dev.onvoid.webrtc.media.audio.HeadlessAudioDeviceModule;
import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import shoal.bridge.library.LibraryLoading;
import shoal.verticles.config.IceServers;
import shoal.verticles.driver.RateLimitedLog;

/**
 * WebRTC by webrtc-java. Its calls wait for its own threads, and its callbacks must not wait at all, so one thread of ours makes all
 * calls and owns the native objects.
 */
final class NativeRtc implements Rtc {
    private static final int MAX_MESSAGE = 256 << 10;

    final PeerConnectionFactory factory;

    /** The library sends a buffer's whole capacity, so each message is copied to a slice of this one. */
    final ByteBuffer staging = ByteBuffer.allocateDirect(MAX_MESSAGE);

    private final RateLimitedLog log = new RateLimitedLog(NativeRtc.class);
    private final Context context;
    private final ScheduledExecutorService thread = new ScheduledThreadPoolExecutor(
            1, Thread.ofPlatform().daemon().name("webrtc").factory(), new ThreadPoolExecutor.DiscardPolicy());

    /** Loads the library, so it blocks. @throws LinkageError where it or its natives are missing */
    static Rtc load(Context context) {
        return new NativeRtc(context);
    }

    private NativeRtc(Context context) {
        this.context = context;
        factory = LibraryLoading.toItsEnd(() -> new PeerConnectionFactory(new HeadlessAudioDeviceModule()));
    }

    @Override
    public Connection connect(List<IceServers.Server> servers, boolean relayOnly, Listener listener) {
        return new NativeConnection(this, servers, relayOnly, listener);
    }

    void call(Runnable task) {
        callLater(0, task);
    }

    void callLater(long millis, Runnable task) {
        thread.schedule(
                () -> {
                    try {
                        task.run();
                    } catch (RuntimeException
                            | Error failure) { // The library throws plain Errors, and the executor would hide them.
                        log.warn("a call of the WebRTC library failed: {}", failure.toString());
                    }
                },
                millis,
                TimeUnit.MILLISECONDS);
    }

    /** Runs a task on the verticle's context. */
    void tell(Runnable task) {
        context.runOnContext(_ -> task.run());
    }

    @Override
    public Future<Void> close() {
        Promise<Void> closed = Promise.promise();
        call(() -> {
            try {
                factory.dispose();
            } finally {
                thread.shutdownNow();
                tell(closed::complete);
            }
        });
        return closed.future();
    }
}
