package shoal.verticles.torrent.spi;

import static org.junit.jupiter.api.Assertions.assertNotNull;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.metainfo.Metainfo;

/** A swarm that notes the peers that a discovery finds. */
public final class RecordingSwarm implements Swarm {
    private final Hash160 infoHash;
    private final int port;
    private final List<URI> trackers;
    private final BlockingQueue<Endpoint> found = new LinkedBlockingQueue<>();
    private volatile boolean isPublic = true;
    private @Nullable SharedFile file;

    public RecordingSwarm(String name, int port, String... trackers) {
        infoHash = Hash160.ofLatin1((name + "\u00ff".repeat(20)).substring(0, 20));
        this.port = port;
        this.trackers = Stream.of(trackers).map(URI::create).toList();
    }

    /** Calls a discovery or a dialer as the torrent verticle does. */
    public static <T> T on(Context context, Callable<T> call) throws Exception {
        var task = new FutureTask<>(call);
        context.runOnContext(_ -> task.run());
        return task.get(60, TimeUnit.SECONDS);
    }

    public static <T> T awaitOn(Context context, Callable<Future<T>> call) throws Exception {
        return on(context, call).toCompletionStage().toCompletableFuture().get(60, TimeUnit.SECONDS);
    }

    public Endpoint nextFound() throws InterruptedException {
        Endpoint peer = found.poll(60, TimeUnit.SECONDS);
        assertNotNull(peer, "no peer was found");
        return peer;
    }

    public void turnPrivate() {
        isPublic = false;
    }

    @Override
    public Hash160 infoHash() {
        return infoHash;
    }

    @Override
    public Hash160 peerId() {
        return Hash160.ofLatin1((port + "-".repeat(20)).substring(0, 20));
    }

    @Override
    public String name() {
        return "model.gguf";
    }

    @Override
    public boolean isV2() {
        return false;
    }

    @Override
    public List<URI> trackers() {
        return trackers;
    }

    @Override
    public boolean isPublic() {
        return isPublic;
    }

    @Override
    public int port() {
        return port;
    }

    @Override
    public Progress progress() {
        return new Progress(0, 0, -1);
    }

    @Override
    public int room() {
        return 50;
    }

    @Override
    public void found(List<Endpoint> peers) {
        found.addAll(peers);
    }

    @Override
    public void connected(ByteStream stream, boolean initiator) {
        stream.onBytes(_ -> {});
    }

    @Override
    public @Nullable SharedFile file() {
        return file;
    }

    /** Gives it a whole file, whose uploads wait for their turn for ever. */
    public RecordingSwarm sharing(Metainfo metainfo) {
        file = new SharedFile() {
            @Override
            public Metainfo metainfo() {
                return metainfo;
            }

            @Override
            public BitSet verified() {
                var all = new BitSet();
                all.set(0, metainfo.pieces().count());
                return all;
            }

            @Override
            public Runnable onVerified(IntConsumer listener) {
                return () -> {};
            }

            @Override
            public Future<Void> upload(String taker, long offset, int size, Function<ByteBuffer, Future<Void>> send) {
                Objects.checkFromIndexSize(offset, size, metainfo.length());
                return Promise.<Void>promise().future();
            }

            @Override
            public void left(String taker) {}
        };
        return this;
    }
}
